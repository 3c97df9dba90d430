/**
 * A reference checker that shares no code with the real ones. It tries every subset of the indeterminate operations, in
 * every order, against simple reference models.
 */
import type { HistoryEvent } from '../../../src/verification/checkers/index.ts';

export interface OperationSpan {
  /** The operation's name, such as `read` (Jepsen's `:f`). */
  readonly f: string;
  readonly argument: unknown;
  /** `undefined` if the result is unknown. */
  readonly result: unknown;
  readonly invokeIndex: number;
  readonly endIndex: number;
  /** Whether a linearization must include the operation, because it completed successfully. */
  readonly isRequired: boolean;
}

/** A reference model. `apply` returns the next state, or null if the result is impossible. States are JSON values. */
export type ReferenceModel = {
  readonly initial: unknown;
  apply(state: unknown, span: OperationSpan): { state: unknown } | null;
};

const isEqual = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
const acceptIf = (condition: boolean, state: unknown): { state: unknown } | null => (condition ? { state } : null);
const asList = (state: unknown): unknown[] => state as unknown[];

const register: ReferenceModel = {
  initial: null,
  apply(state, { f, argument, result }) {
    if (f === 'read') return acceptIf(result === undefined || isEqual(result, state), state);
    if (f === 'write') return { state: argument };
    const [old, next] = argument as [unknown, unknown];
    return acceptIf(isEqual(old, state), next);
  },
};

export const REFERENCE_MODELS: Readonly<Record<string, ReferenceModel>> = {
  register,
  'cas-register': register,
  'append-log': {
    initial: [],
    apply(state, { f, argument, result }) {
      if (f === 'append') return { state: [...asList(state), argument] };
      return acceptIf(result === undefined || isEqual(result ?? [], state), state);
    },
  },
  queue: {
    initial: [],
    apply(state, { f, argument, result }) {
      if (f === 'enqueue') return { state: [...asList(state), argument] };
      const [first, ...rest] = asList(state);
      if (first === undefined) return acceptIf(result === undefined || result === null, state);
      return acceptIf(result === undefined || isEqual(first, result), rest);
    },
  },
  set: {
    initial: [],
    apply(state, { f, argument, result }) {
      const sorted = (values: unknown[]): unknown[] =>
        [...new Set(values)].sort((a, b) => (a as number) - (b as number));
      if (f === 'add') return { state: sorted([...asList(state), argument]) };
      return acceptIf(result === undefined || isEqual(sorted(asList(result ?? [])), state), state);
    },
  },
  lock: {
    initial: null,
    apply(state, { f, argument }) {
      const holder = argument ?? 'somebody';
      return f === 'acquire' ? acceptIf(state === null, holder) : acceptIf(state === holder, null);
    },
  },
  text: {
    initial: '',
    apply(state, { f, argument, result }) {
      if (f === 'read') return acceptIf(result === undefined || isEqual(result ?? '', state), state);
      return { state: f === 'write' ? argument : `${state as string}${argument as string}` };
    },
  },
  counter: {
    initial: 0,
    apply(state, { f, argument, result }) {
      if (f === 'read') return acceptIf(result === undefined || result === state, state);
      return { state: (state as number) + (f === 'add' ? (argument as number) : f === 'increment' ? 1 : -1) };
    },
  },
};

/**
 * Returns the operations invoked in the first `length` events, each with the event range it spans. A linearization may
 * omit an operation that is still pending after those events. If included, the operation must produce the result that
 * it later returned.
 */
export function toSpans(events: readonly HistoryEvent[], length = events.length): OperationSpan[] {
  const spans: OperationSpan[] = [];
  for (const [invokeIndex, event] of events.slice(0, length).entries()) {
    if (event.type !== 'invoke') continue;
    const completionIndex = events.findIndex(
      (other, position) => position > invokeIndex && other.process === event.process,
    );
    const completion = completionIndex < 0 ? undefined : events[completionIndex];
    if (completion?.type === 'fail') continue;
    const isRequired = completion?.type === 'ok' && completionIndex < length;
    const hasResult = event.f === 'read' || event.f === 'dequeue';
    const result = completion?.type === 'ok' && hasResult ? completion.value : undefined;
    const endIndex = isRequired ? completionIndex : Number.POSITIVE_INFINITY;
    spans.push({ f: event.f, argument: event.value, result, invokeIndex, endIndex, isRequired });
  }
  return spans;
}

/** Whether the history of one object is linearizable. */
export function isLinearizable(
  events: readonly HistoryEvent[],
  model: ReferenceModel,
  length = events.length,
): boolean {
  const canLinearize = (rest: readonly OperationSpan[], state: unknown): boolean => {
    if (rest.every((span) => !span.isRequired)) return true;
    return rest.some((span, i) => {
      if (rest.some((other) => other.endIndex < span.invokeIndex)) return false;
      const next = model.apply(state, span);
      return next !== null && canLinearize([...rest.slice(0, i), ...rest.slice(i + 1)], next.state);
    });
  };
  return canLinearize(toSpans(events, length), model.initial);
}

/** A template for an operation: its invocation and its outcome. */
export interface OperationTemplate {
  readonly f: string;
  readonly argument: unknown;
  /** As in Jepsen, `info` means that the outcome is indeterminate. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The result, if the outcome is `ok`. */
  readonly result?: unknown;
}

/**
 * Builds a history from an interleaving. The interleaving lists each operation's number twice: first for the
 * invocation, then for the completion. Each operation has its own process.
 */
export function buildHistory(interleaving: readonly number[], templates: readonly OperationTemplate[]): HistoryEvent[] {
  const invokedProcesses = new Set<number>();
  return interleaving.map((process, index) => {
    const { f, argument, outcome, result } = templates[process] as OperationTemplate;
    const type = invokedProcesses.has(process) ? outcome : 'invoke';
    invokedProcesses.add(process);
    const value = type === 'ok' ? (result === undefined ? argument : result) : argument;
    return { index, process, type, f, key: '', value, time: index };
  });
}

/** Returns every interleaving of the invocations and completions of this many operations. */
export function allInterleavings(operationCount: number): number[][] {
  const interleavings: number[][] = [];
  const extend = (
    interleaving: readonly number[],
    invokedCount: number,
    pendingOperations: readonly number[],
  ): void => {
    if (interleaving.length === 2 * operationCount) return void interleavings.push([...interleaving]);
    if (invokedCount < operationCount)
      extend([...interleaving, invokedCount], invokedCount + 1, [...pendingOperations, invokedCount]);
    for (const operation of pendingOperations) {
      const stillPending = pendingOperations.filter((other) => other !== operation);
      extend([...interleaving, operation], invokedCount, stillPending);
    }
  };
  extend([], 0, []);
  return interleavings;
}

function createTemplate(
  f: string,
  argument: unknown,
  outcome: OperationTemplate['outcome'],
  result?: unknown,
): OperationTemplate {
  return result === undefined ? { f, argument, outcome } : { f, argument, outcome, result };
}

function createMutationTemplates(f: string, ...arguments_: unknown[]): OperationTemplate[] {
  return arguments_.flatMap((argument) => [createTemplate(f, argument, 'ok'), createTemplate(f, argument, 'info')]);
}

function createQueryTemplates(f: string, ...results: unknown[]): OperationTemplate[] {
  return [...results.map((result) => createTemplate(f, null, 'ok', result)), createTemplate(f, null, 'info')];
}

/** The operations to sample for each model. They use few values, so that they conflict often. */
export const OPERATION_TEMPLATES: Readonly<Record<string, readonly OperationTemplate[]>> = {
  register: [
    ...createQueryTemplates('read', null, 1, 2, 3),
    ...createMutationTemplates('write', 1, 2),
    createTemplate('write', 3, 'fail'),
  ],
  'cas-register': [
    ...createQueryTemplates('read', null, 1, 2),
    ...createMutationTemplates('write', 1, 2),
    ...createMutationTemplates('cas', [1, 2], [null, 1], [2, 2]),
    createTemplate('cas', [1, 2], 'fail'),
  ],
  'append-log': [
    ...createQueryTemplates('read', [], [1], [1, 2], [2, 1], [2], [1, 1]),
    ...createMutationTemplates('append', 1, 2),
    createTemplate('append', 1, 'fail'),
  ],
  queue: [
    ...createQueryTemplates('dequeue', null, 1, 2),
    ...createMutationTemplates('enqueue', 1, 2),
    createTemplate('enqueue', 1, 'fail'),
  ],
  set: [
    ...createQueryTemplates('read', [], [1], [2, 1]),
    ...createMutationTemplates('add', 1, 2),
    createTemplate('add', 2, 'fail'),
  ],
  lock: [
    ...createMutationTemplates('acquire', null, 'a'),
    ...createMutationTemplates('release', null, 'a'),
    createTemplate('acquire', null, 'fail'),
    createTemplate('release', 'a', 'fail'),
  ],
  text: [
    ...createQueryTemplates('read', '', null, 'a', 'ab', 'b'),
    ...createMutationTemplates('write', 'a', 'b'),
    ...createMutationTemplates('append', 'a', 'b'),
    createTemplate('append', 'b', 'fail'),
  ],
  counter: [
    ...createQueryTemplates('read', 0, 1, 2, 3, -1),
    ...createMutationTemplates('add', 1, 2),
    ...createMutationTemplates('decrement', null),
    createTemplate('increment', null, 'info'),
    createTemplate('increment', null, 'fail'),
  ],
};
