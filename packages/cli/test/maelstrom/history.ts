import type { Operation } from '../../src/maelstrom/workloads/workload.ts';

/** The fields of an operation that matter to a test. The others get defaults. */
export type PartialOperation = Pick<Operation, 'f' | 'value'> & Partial<Operation>;

/** Builds a history. The operations are sequential, unless they specify their own `invokedAt` and `completedAt`. */
export function history(...operations: readonly PartialOperation[]): Operation[] {
  return operations.map((operation, index) => ({
    process: 0,
    node: 'n1',
    final: false,
    outcome: 'ok',
    result: null,
    error: null,
    invokedAt: 2 * index,
    completedAt: operation.outcome === 'info' ? Number.POSITIVE_INFINITY : 2 * index + 1,
    invokedMs: 20 * index,
    completedMs: 20 * index + 10,
    ...operation,
  }));
}
