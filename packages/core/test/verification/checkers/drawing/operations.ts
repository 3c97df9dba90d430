import type { DrawnOperation } from '../../../../src/verification/checkers/drawing/history-drawing.ts';
import type { Outcome } from '../../../../src/verification/checkers/history.ts';

/** `invokedAt` and `completedAt` are positions in the history. Without `completedAt`, the outcome is unknown. */
export function operation(
  process: number,
  f: string,
  value: unknown,
  invokedAt: number,
  completedAt = Number.POSITIVE_INFINITY,
  overrides: { readonly key?: string; readonly outcome?: Outcome } = {},
): DrawnOperation {
  const outcome = completedAt === Number.POSITIVE_INFINITY ? 'info' : 'ok';
  return { f, key: 'x', process, outcome, value, invokedAt, completedAt, ...overrides };
}

/** Returns sequential operations: the i-th is invoked at 2i and returns at 2i + 1. */
export function sequentialOperations(
  count: number,
  getOverrides: (i: number) => Partial<DrawnOperation>,
): DrawnOperation[] {
  return Array.from({ length: count }, (_, i) => ({
    ...operation(i % 3, 'write', i, 2 * i, 2 * i + 1),
    ...getOverrides(i),
  }));
}
