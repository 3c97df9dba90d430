/**
 * A reference checker for CC, CCv and CM. It applies the definitions in section 2 of Bouajjani et al. (POPL 2017)
 * directly, by trying every causal order.
 */
import { subsets } from '../recorded.test-support.ts';
import type { RecordedOperation } from '../recorded.ts';
import type { CausalModel } from './index.ts';

/** A partial order. Element i is a bitmask of the operations that come after operation i. */
type Order = readonly number[];

/** For small read/write histories. Passes if some subset of the indeterminate writes makes the history causal. */
export function isCausal(history: readonly RecordedOperation[], model: CausalModel): boolean {
  const ok = history.filter(({ outcome }) => outcome === 'ok');
  const info = history.filter(({ outcome, f }) => outcome === 'info' && f === 'write');
  return subsets(info).some((happened) => {
    const operations = [...ok, ...happened].sort((a, b) => a.invokedAt - b.invokedAt);
    return ordersExtending(programOrder(operations)).some((order) => satisfies(operations, order, model));
  });
}

function programOrder(operations: readonly RecordedOperation[]): Order {
  return operations.map((before) => {
    let mask = 0;
    for (const [at, after] of operations.entries()) {
      const isLater = after.process === before.process && after.invokedAt > before.invokedAt;
      if (isLater && before.outcome === 'ok') mask |= 1 << at;
    }
    return mask;
  });
}

const orderCache = new Map<string, Order[]>();

/** Returns every strict partial order that contains the given one. */
function ordersExtending(start: Order): Order[] {
  const cached = orderCache.get(start.join());
  if (cached !== undefined) return cached;
  const found = new Map<string, Order>([[start.join(), start]]);
  for (const order of found.values()) {
    for (let a = 0; a < order.length; a++) {
      for (let b = 0; b < order.length; b++) {
        if (a === b || isBefore(order, a, b) || isBefore(order, b, a)) continue;
        const next = order.map((mask, at) =>
          at === a || isBefore(order, at, a) ? mask | (1 << b) | (order[b] ?? 0) : mask,
        );
        found.set(next.join(), next);
      }
    }
  }
  orderCache.set(start.join(), [...found.values()]);
  return [...found.values()];
}

function isBefore(order: Order, before: number, after: number): boolean {
  return ((order[before] ?? 0) & (1 << after)) !== 0;
}

function satisfies(operations: readonly RecordedOperation[], order: Order, model: CausalModel): boolean {
  const all = operations.map((_, at) => at);
  const past = (at: number): number[] => all.filter((other) => isBefore(order, other, at));
  const explains = (sequence: readonly number[], isChecked: (at: number) => boolean): boolean => {
    const state = new Map<string, unknown>();
    return sequence.every((at) => {
      const { f, key, value } = operations[at] as RecordedOperation;
      if (f === 'write') state.set(key, value);
      return f === 'write' || !isChecked(at) || (state.get(key) ?? null) === value;
    });
  };
  if (model === 'CCv') {
    return someExtension(order, all, (total) =>
      all.every((at) => explains([...total.filter((other) => isBefore(order, other, at)), at], (other) => other === at)),
    );
  }
  const isInSessionPrefix = (at: number, other: number): boolean =>
    operations[at]?.process === operations[other]?.process && other <= at && operations[other]?.outcome === 'ok';
  return all.every((at) =>
    someExtension(order, past(at), (sequence) =>
      explains([...sequence, at], (other) => other === at || (model === 'CM' && isInSessionPrefix(at, other))),
    ),
  );
}

/** Whether some linear extension of `order` over the items satisfies `passes`. */
function someExtension(order: Order, items: readonly number[], passes: (total: readonly number[]) => boolean): boolean {
  const extend = (total: readonly number[], rest: readonly number[]): boolean => {
    if (rest.length === 0) return passes(total);
    return rest.some((next) => {
      const others = rest.filter((other) => other !== next);
      return !others.some((other) => isBefore(order, other, next)) && extend([...total, next], others);
    });
  };
  return extend([], items);
}
