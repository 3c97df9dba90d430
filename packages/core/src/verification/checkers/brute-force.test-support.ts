/**
 * A reference checker that shares no code with the real ones. It tries every subset of the indeterminate operations, in
 * every order, against simple reference models.
 */
import type { HistoryEvent } from './index.ts';

export interface Span {
  readonly f: string;
  readonly argument: unknown;
  /** `undefined` if the result is unknown. */
  readonly result: unknown;
  readonly from: number;
  readonly to: number;
  readonly must: boolean;
}

/** A reference model. `apply` returns the next state, or null if the result is impossible. States are JSON values. */
export type ReferenceModel = { readonly initial: unknown; apply(state: unknown, span: Span): { state: unknown } | null };

const isEqual = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
const stateIf = (condition: boolean, state: unknown): { state: unknown } | null => (condition ? { state } : null);
const asList = (state: unknown): unknown[] => state as unknown[];

const register: ReferenceModel = {
  initial: null,
  apply(state, { f, argument, result }) {
    if (f === 'read') return stateIf(result === undefined || isEqual(result, state), state);
    if (f === 'write') return { state: argument };
    const [old, next] = argument as [unknown, unknown];
    return stateIf(isEqual(old, state), next);
  },
};

export const REFERENCE_MODELS: Readonly<Record<string, ReferenceModel>> = {
  register,
  'cas-register': register,
  'append-log': {
    initial: [],
    apply(state, { f, argument, result }) {
      if (f === 'append') return { state: [...asList(state), argument] };
      return stateIf(result === undefined || isEqual(result ?? [], state), state);
    },
  },
  queue: {
    initial: [],
    apply(state, { f, argument, result }) {
      if (f === 'enqueue') return { state: [...asList(state), argument] };
      const [first, ...rest] = asList(state);
      if (first === undefined) return stateIf(result === undefined || result === null, state);
      return stateIf(result === undefined || isEqual(first, result), rest);
    },
  },
  set: {
    initial: [],
    apply(state, { f, argument, result }) {
      const sorted = (values: unknown[]): unknown[] =>
        [...new Set(values)].sort((a, b) => (a as number) - (b as number));
      if (f === 'add') return { state: sorted([...asList(state), argument]) };
      return stateIf(result === undefined || isEqual(sorted(asList(result ?? [])), state), state);
    },
  },
  lock: {
    initial: null,
    apply(state, { f, argument }) {
      const holder = argument ?? 'somebody';
      return f === 'acquire' ? stateIf(state === null, holder) : stateIf(state === holder, null);
    },
  },
  text: {
    initial: '',
    apply(state, { f, argument, result }) {
      if (f === 'read') return stateIf(result === undefined || isEqual(result ?? '', state), state);
      return { state: f === 'write' ? argument : `${state as string}${argument as string}` };
    },
  },
  counter: {
    initial: 0,
    apply(state, { f, argument, result }) {
      if (f === 'read') return stateIf(result === undefined || result === state, state);
      return { state: (state as number) + (f === 'add' ? (argument as number) : f === 'increment' ? 1 : -1) };
    },
  },
};

/**
 * Returns the spans of the first `length` events. An operation still open at that point is optional, but must agree
 * with its eventual outcome.
 */
export function toSpans(events: readonly HistoryEvent[], length = events.length): Span[] {
  const spans: Span[] = [];
  for (const [from, event] of events.slice(0, length).entries()) {
    if (event.type !== 'invoke') continue;
    const after = events.findIndex((other, at) => at > from && other.process === event.process);
    const end = after < 0 ? undefined : events[after];
    if (end?.type === 'fail') continue;
    const must = end?.type === 'ok' && after < length;
    const hasResult = event.f === 'read' || event.f === 'dequeue';
    const result = end?.type === 'ok' && hasResult ? end.value : undefined;
    const to = must ? after : Number.POSITIVE_INFINITY;
    spans.push({ f: event.f, argument: event.value, result, from, to, must });
  }
  return spans;
}

/** Whether the history of one object is linearizable. */
export function isLinearizable(events: readonly HistoryEvent[], model: ReferenceModel, length = events.length): boolean {
  const canLinearize = (rest: readonly Span[], state: unknown): boolean => {
    if (rest.every((span) => !span.must)) return true;
    return rest.some((span, i) => {
      if (rest.some((other) => other.to < span.from)) return false;
      const next = model.apply(state, span);
      return next !== null && canLinearize([...rest.slice(0, i), ...rest.slice(i + 1)], next.state);
    });
  };
  return canLinearize(toSpans(events, length), model.initial);
}

/** A template for an operation: its invocation and its outcome. */
export interface Kind {
  readonly f: string;
  readonly argument: unknown;
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The result, if the outcome is `ok`. */
  readonly result?: unknown;
}

/**
 * Builds a history from an interleaving. In `shape`, each operation's number appears twice: for its invocation, and
 * then for its completion. Each operation has its own process.
 */
export function buildHistory(shape: readonly number[], kinds: readonly Kind[]): HistoryEvent[] {
  const invokedProcesses = new Set<number>();
  return shape.map((process, index) => {
    const { f, argument, outcome, result } = kinds[process] as Kind;
    const type = invokedProcesses.has(process) ? outcome : 'invoke';
    invokedProcesses.add(process);
    const value = type === 'ok' ? (result === undefined ? argument : result) : argument;
    return { index, process, type, f, key: '', value, time: index };
  });
}

/** Returns every interleaving of the invocations and completions of this many operations. */
export function allInterleavings(operations: number): number[][] {
  const all: number[][] = [];
  const extend = (shape: readonly number[], invoked: number, open: readonly number[]): void => {
    if (shape.length === 2 * operations) return void all.push([...shape]);
    if (invoked < operations) extend([...shape, invoked], invoked + 1, [...open, invoked]);
    for (const one of open) {
      const left = open.filter((other) => other !== one);
      extend([...shape, one], invoked, left);
    }
  };
  extend([], 0, []);
  return all;
}

function kind(f: string, argument: unknown, outcome: Kind['outcome'], result?: unknown): Kind {
  return result === undefined ? { f, argument, outcome } : { f, argument, outcome, result };
}

function mutationKinds(f: string, ...arguments_: unknown[]): Kind[] {
  return arguments_.flatMap((argument) => [kind(f, argument, 'ok'), kind(f, argument, 'info')]);
}

function queryKinds(f: string, ...results: unknown[]): Kind[] {
  return [...results.map((result) => kind(f, null, 'ok', result)), kind(f, null, 'info')];
}

/** The operations to sample for each model. They use few values, so that they conflict often. */
export const KINDS: Readonly<Record<string, readonly Kind[]>> = {
  register: [...queryKinds('read', null, 1, 2, 3), ...mutationKinds('write', 1, 2), kind('write', 3, 'fail')],
  'cas-register': [
    ...queryKinds('read', null, 1, 2),
    ...mutationKinds('write', 1, 2),
    ...mutationKinds('cas', [1, 2], [null, 1], [2, 2]),
    kind('cas', [1, 2], 'fail'),
  ],
  'append-log': [
    ...queryKinds('read', [], [1], [1, 2], [2, 1], [2], [1, 1]),
    ...mutationKinds('append', 1, 2),
    kind('append', 1, 'fail'),
  ],
  queue: [...queryKinds('dequeue', null, 1, 2), ...mutationKinds('enqueue', 1, 2), kind('enqueue', 1, 'fail')],
  set: [...queryKinds('read', [], [1], [2, 1]), ...mutationKinds('add', 1, 2), kind('add', 2, 'fail')],
  lock: [
    ...mutationKinds('acquire', null, 'a'),
    ...mutationKinds('release', null, 'a'),
    kind('acquire', null, 'fail'),
    kind('release', 'a', 'fail'),
  ],
  text: [
    ...queryKinds('read', '', null, 'a', 'ab', 'b'),
    ...mutationKinds('write', 'a', 'b'),
    ...mutationKinds('append', 'a', 'b'),
    kind('append', 'b', 'fail'),
  ],
  counter: [
    ...queryKinds('read', 0, 1, 2, 3, -1),
    ...mutationKinds('add', 1, 2),
    ...mutationKinds('decrement', null),
    kind('increment', null, 'info'),
    kind('increment', null, 'fail'),
  ],
};
