import type { RecordedOperation } from '../../../src/verification/checkers/recorded.ts';

/** Shorthand for an operation in a test history. */
export type OperationTuple = readonly [
  process: number,
  f: string,
  value: unknown,
  key?: string,
  outcome?: RecordedOperation['outcome'],
];

/** Returns sequential operations: the i-th lasts from 2i to 2i + 1. */
export function sequentialHistory(...operations: readonly OperationTuple[]): RecordedOperation[] {
  return operations.map(([process, f, value, key = 'x', outcome = 'ok'], index) => {
    const completedAt = outcome === 'info' ? Number.POSITIVE_INFINITY : 2 * index + 1;
    return { process, f, key, value, outcome, invokedAt: 2 * index, completedAt };
  });
}

/** Returns how many random histories a property test tries. POLDER_RANDOM_HISTORIES raises the number (see SPEC.md). */
export function historyCount(defaultCount: number): number {
  const requested = Number(process.env['POLDER_RANDOM_HISTORIES'] ?? 0);
  return Math.max(defaultCount, Number.isSafeInteger(requested) ? requested : 0);
}

/** Parameters for fast-check: a fixed seed by default, and a random one if POLDER_RANDOM_HISTORIES is set. */
export function propertyOptions(defaultCount: number): { numRuns: number; seed?: number } {
  return process.env['POLDER_RANDOM_HISTORIES'] === undefined
    ? { numRuns: defaultCount, seed: 1 }
    : { numRuns: historyCount(defaultCount) };
}

/** Test timeout, raised to an hour if POLDER_RANDOM_HISTORIES is set. */
export const TIMEOUT_MS = process.env['POLDER_RANDOM_HISTORIES'] === undefined ? 60_000 : 3_600_000;

export function permutations<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, index) =>
    permutations([...items.slice(0, index), ...items.slice(index + 1)]).map((rest) => [item, ...rest]),
  );
}

export function subsets<Item>(items: readonly Item[]): Item[][] {
  const [first, ...rest] = items;
  if (first === undefined) return [[]];
  return subsets(rest).flatMap((subset) => [subset, [first, ...subset]]);
}
