/**
 * A reference checker for causal consistency (CC), causal convergence (CCv) and causal memory (CM). It applies the
 * definitions in section 2 of Bouajjani et al. (POPL 2017) directly, by trying every causal order.
 */

import type { CausalModel } from '../../../../src/verification/checkers/causal/model.ts';
import type { RecordedOperation } from '../../../../src/verification/checkers/recorded.ts';
import { subsets } from '../recorded.ts';

/** A partial order. Element i is a bitmask of the operations that come after operation i. */
type Order = readonly number[];

/**
 * Checks a small read/write history. Indeterminate writes may or may not have taken effect, so every subset of them is
 * tried.
 */
export function isCausal(history: readonly RecordedOperation[], model: CausalModel): boolean {
  const successful = history.filter(({ outcome }) => outcome === 'ok');
  const indeterminateWrites = history.filter(({ outcome, f }) => outcome === 'info' && f === 'write');
  return subsets(indeterminateWrites).some((appliedWrites) => {
    const operations = [...successful, ...appliedWrites].sort((a, b) => a.invokedAt - b.invokedAt);
    return findExtendingOrders(programOrder(operations)).some((order) => satisfies(operations, order, model));
  });
}

function programOrder(operations: readonly RecordedOperation[]): Order {
  return operations.map((before) => {
    let mask = 0;
    for (const [index, after] of operations.entries()) {
      const isLater = after.process === before.process && after.invokedAt > before.invokedAt;
      if (isLater && before.outcome === 'ok') mask |= 1 << index;
    }
    return mask;
  });
}

const orderCache = new Map<string, Order[]>();

/** Returns every strict partial order that contains the given one. */
function findExtendingOrders(baseOrder: Order): Order[] {
  const cached = orderCache.get(baseOrder.join());
  if (cached !== undefined) return cached;
  const extensions = new Map<string, Order>([[baseOrder.join(), baseOrder]]);
  for (const order of extensions.values()) {
    for (let a = 0; a < order.length; a++) {
      for (let b = 0; b < order.length; b++) {
        if (a === b || isBefore(order, a, b) || isBefore(order, b, a)) continue;
        const next = order.map((mask, index) =>
          index === a || isBefore(order, index, a) ? mask | (1 << b) | (order[b] ?? 0) : mask,
        );
        extensions.set(next.join(), next);
      }
    }
  }
  orderCache.set(baseOrder.join(), [...extensions.values()]);
  return [...extensions.values()];
}

function isBefore(order: Order, before: number, after: number): boolean {
  return ((order[before] ?? 0) & (1 << after)) !== 0;
}

function satisfies(operations: readonly RecordedOperation[], order: Order, model: CausalModel): boolean {
  const indexes = operations.map((_, index) => index);
  const getCausalPast = (index: number): number[] => indexes.filter((other) => isBefore(order, other, index));
  const isLegalSequence = (sequence: readonly number[], isChecked: (index: number) => boolean): boolean => {
    const state = new Map<string, unknown>();
    return sequence.every((index) => {
      const { f, key, value } = operations[index] as RecordedOperation;
      if (f === 'write') state.set(key, value);
      return f === 'write' || !isChecked(index) || (state.get(key) ?? null) === value;
    });
  };
  if (model === 'CCv') {
    return someLinearExtension(order, indexes, (totalOrder) =>
      indexes.every((index) =>
        isLegalSequence(
          [...totalOrder.filter((other) => isBefore(order, other, index)), index],
          (other) => other === index,
        ),
      ),
    );
  }
  const isInSessionPrefix = (index: number, other: number): boolean =>
    operations[index]?.process === operations[other]?.process && other <= index && operations[other]?.outcome === 'ok';
  return indexes.every((index) =>
    someLinearExtension(order, getCausalPast(index), (sequence) =>
      isLegalSequence(
        [...sequence, index],
        (other) => other === index || (model === 'CM' && isInSessionPrefix(index, other)),
      ),
    ),
  );
}

/** Whether some linear extension of `order` over the items satisfies `predicate`. */
function someLinearExtension(
  order: Order,
  items: readonly number[],
  predicate: (totalOrder: readonly number[]) => boolean,
): boolean {
  const extend = (totalOrder: readonly number[], rest: readonly number[]): boolean => {
    if (rest.length === 0) return predicate(totalOrder);
    return rest.some((next) => {
      const others = rest.filter((other) => other !== next);
      return !others.some((other) => isBefore(order, other, next)) && extend([...totalOrder, next], others);
    });
  };
  return extend([], items);
}
