import type { RecordedOperation } from '../../../../src/verification/checkers/recorded.ts';
import { permutations, subsets } from '../recorded.ts';

/** One step of a transaction. */
type MicroOperation = readonly [f: string, key: unknown, value: unknown];

/**
 * Checks serializability by brute force, sharing no code with the real checker. It tries every subset of the
 * indeterminate transactions together with the committed ones, in every order. Returns whether some order explains
 * every read. With `strict`, the order must respect real time.
 */
export function isSerializable(history: readonly RecordedOperation[], strict = false): boolean {
  const committed = history.filter(({ outcome }) => outcome === 'ok');
  const indeterminate = history.filter(({ outcome }) => outcome === 'info');
  return subsets(indeterminate).some((appliedTransactions) =>
    permutations([...committed, ...appliedTransactions]).some(
      (order) => (!strict || respectsRealTime(order)) && explainsReads(order),
    ),
  );
}

function respectsRealTime(order: readonly RecordedOperation[]): boolean {
  return order.every((later, index) =>
    order.slice(0, index).every((earlier) => earlier.invokedAt <= later.completedAt),
  );
}

function explainsReads(order: readonly RecordedOperation[]): boolean {
  const state = new Map<unknown, unknown[]>();
  return order.every(({ value, outcome }) =>
    (value as MicroOperation[]).every(([f, key, argument]) => {
      const list = state.get(key) ?? [];
      if (f !== 'r') state.set(key, [...list, argument]);
      if (f !== 'r' || outcome !== 'ok') return true;
      if (Array.isArray(argument)) return JSON.stringify(argument) === JSON.stringify(list);
      return (list.at(-1) ?? null) === argument;
    }),
  );
}

/**
 * Whether the version order is fully determined: for each key, at most one committed transaction appended an element
 * that no read returned.
 */
export function isFullyObserved(history: readonly RecordedOperation[]): boolean {
  const observed = new Map<unknown, Set<unknown>>();
  const committed = history.filter(({ outcome }) => outcome === 'ok');
  for (const { value } of committed) {
    for (const [f, key, list] of value as MicroOperation[]) {
      const seen = observed.get(key) ?? new Set();
      if (f === 'r') for (const element of list as unknown[]) seen.add(element);
      observed.set(key, seen);
    }
  }
  const hasObservedAppend = (value: unknown): boolean =>
    (value as MicroOperation[]).some(([f, key, element]) => f === 'append' && observed.get(key)?.has(element) === true);
  return [...observed].every(([key, seen]) => {
    const unobservedWriters = history.filter(
      ({ value, outcome }) =>
        outcome !== 'fail' &&
        (outcome === 'ok' || hasObservedAppend(value)) &&
        (value as MicroOperation[]).some(([f, name, element]) => f === 'append' && name === key && !seen.has(element)),
    );
    return unobservedWriters.length <= 1;
  });
}
