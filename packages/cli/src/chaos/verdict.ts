import { checkLinearizable, type HistoryEvent, type Verdict } from '@polder/core/checkers';
import type { KvVerdict } from '@polder/core/checkers/internal';
import { pluralize } from '../format-count.ts';

/** The minimum numbers of successful operations. With fewer, a run is inconclusive. */
export const MIN_SUCCESSES = { read: 200, write: 200, cas: 20 } as const;

export function hasEnoughSuccesses(history: readonly HistoryEvent[]): boolean {
  const countSuccesses = (operation: string): number =>
    history.filter(({ type, f }) => type === 'ok' && f === operation).length;
  return Object.entries(MIN_SUCCESSES).every(([f, minimum]) => countSuccesses(f) >= minimum);
}

export interface ChaosRunVerdict {
  readonly passed: boolean;
  readonly lines: readonly string[];
}

/** Checks every key for linearizability. A run also fails if too few operations succeeded. */
export function checkHistory(
  history: readonly HistoryEvent[],
  minimum: Readonly<typeof MIN_SUCCESSES | Record<keyof typeof MIN_SUCCESSES, number>> = MIN_SUCCESSES,
): ChaosRunVerdict {
  const verdict = checkLinearizable(history);
  const lines = [...formatOperationCounts(verdict), formatResult(verdict)];
  let meetsMinimums = true;
  for (const f of ['read', 'write', 'cas'] as const) {
    const successCount = verdict.operations[f]?.ok ?? 0;
    if (successCount >= minimum[f]) continue;
    meetsMinimums = false;
    lines.push(`too few operations: ${successCount} successful ${f}s, at least ${minimum[f]} are needed`);
  }
  return { passed: verdict.result === 'valid' && meetsMinimums, lines };
}

export function formatOperationCounts(verdict: Pick<Verdict, 'operations'> & { readonly keys?: number }): string[] {
  const counts = Object.entries(verdict.operations).map(
    ([f, { ok, fail, info }]) => `${f} ${ok} ok, ${fail} failed, ${info} unknown`,
  );
  return [
    `operations${verdict.keys === undefined ? '' : ` on ${pluralize(verdict.keys, 'key')}`}: ${counts.join('; ')}`,
  ];
}

export function formatResult(verdict: Verdict | KvVerdict): string {
  switch (verdict.result) {
    case 'valid':
      return 'linearizable: one order of the operations explains every answer';
    case 'invalid':
      return `NOT linearizable: ${verdict.violation?.sentence ?? ''}`;
    case 'unknown':
      return `unknown: ${verdict.reason ?? 'the search gave up'}`;
  }
}
