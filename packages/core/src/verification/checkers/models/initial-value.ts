import { PolderError } from '../../../base/error.ts';
import { addTo } from '../add-to.ts';
import { checkEvents } from '../arguments.ts';
import { canonicalJson, type HistoryEvent, type Operation, pairOperations } from '../history.ts';
import { IMPOSSIBLE, type Model } from './model.ts';
import { isRegister, registerWithInitialValue } from './registers.ts';

/** The initial values of objects before the first event of a history, as a read would return them. */
export interface InitialValues {
  /** The initial value of every object. By default objects start empty: a register holds null and a counter holds 0. */
  readonly firstValue?: unknown;
  /** Initial values for individual keys. */
  readonly firstValues?: ReadonlyMap<string, unknown>;
}

/** Returns a function that maps each key to a model with that key's initial value. Throws `InvalidFirstValue`. */
export function createModelLookup(model: Model, { firstValue, firstValues }: InitialValues): (key: string) => Model {
  const defaultModel = firstValue === undefined ? model : withInitialValue(model, firstValue);
  const modelsByKey = new Map([...(firstValues ?? [])].map(([key, value]) => [key, withInitialValue(model, value)]));
  return (key) => modelsByKey.get(key) ?? defaultModel;
}

/** Returns a key's initial value, or null if the object started empty. */
export function getInitialValue(key: string, { firstValue, firstValues }: InitialValues): unknown {
  return (firstValues?.has(key) === true ? firstValues.get(key) : firstValue) ?? null;
}

/**
 * Infers the initial value of each key, for the `firstValues` option. A value counts as initial if it was read before
 * any write returned, and no concurrent write could have produced it.
 * Use this only if the store already held data when the recording began. Otherwise it can hide a bug: a read of a value
 * that nobody wrote would pass as a read of the initial value. Throws `MalformedHistory`.
 */
export function inferInitialValues(history: readonly HistoryEvent[]): ReadonlyMap<string, unknown> {
  checkEvents(history, 'inferInitialValues(events)');
  const initialValues = new Map<string, unknown>();
  const byKey = new Map<string, Operation[]>();
  for (const operation of pairOperations(history)) {
    if (operation.outcome !== 'fail') addTo(byKey, operation.key, operation);
  }
  for (const [key, operations] of byKey) {
    const changes = operations.filter(({ f }) => !READ_FUNCTIONS.has(f));
    const observations = operations.filter(
      ({ f, outcome }) => outcome === 'ok' && (READ_FUNCTIONS.has(f) || f === 'cas'),
    );
    // If no observation qualifies, search again without the `cas` operations of unknown outcome. Such a `cas` takes
    // effect only if the key holds its expected value, and no response has shown that the key started with that value.
    const certainChanges = changes.filter(({ f, outcome }) => f !== 'cas' || outcome === 'ok');
    const initialObservation =
      observations.find((each) => revealsInitialValue(each, changes)) ??
      observations.find((each) => revealsInitialValue(each, certainChanges));
    if (initialObservation !== undefined) initialValues.set(key, observedValue(initialObservation));
  }
  return initialValues;
}

const READ_FUNCTIONS: ReadonlySet<string> = new Set(['read', 'get']);
/** Functions that replace a value completely. The result of others, such as append, depends on the previous value. */
const OVERWRITING_FUNCTIONS: ReadonlySet<string> = new Set(['write', 'put', 'cas']);

/**
 * Whether `observation` must have seen the initial value, because none of the `changes` can explain its result.
 * `changes` must be in invocation order.
 */
function revealsInitialValue(observation: Operation, changes: readonly Operation[]): boolean {
  for (const change of changes) {
    if (change.invokedAt > observation.completedAt) return true;
    if (change === observation) continue;
    const { f, value, completedAt } = change;
    if (!OVERWRITING_FUNCTIONS.has(f) || completedAt < observation.invokedAt) return false;
    if (canonicalJson(f === 'cas' ? casValues(value)[1] : value) === canonicalJson(observedValue(observation)))
      return false;
  }
  return true;
}

/** Returns the value that a read or a cas must have found. */
function observedValue({ f, value }: Operation): unknown {
  return f === 'cas' ? casValues(value)[0] : value;
}

/**
 * Returns the old and the new value of a `cas`. A malformed `cas` gives an empty array here, and the model rejects it
 * later.
 */
function casValues(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** How to describe each model's default initial state. */
const EMPTY_DESCRIPTIONS: ReadonlyMap<string, string> = new Map([
  ['cas-register', 'held no value'],
  ['register', 'held no value'],
  ['append-log', 'was empty'],
  ['queue', 'was empty'],
  ['set', 'was empty'],
  ['lock', 'was free'],
  ['counter', 'was 0'],
  ['text', 'was empty'],
]);

/**
 * Describes the initial value that was assumed for the key of a violation (see `Verdict.assumed`). Returns null if the
 * assumption does not matter: either the caller gave the initial value, or an earlier operation revealed or overwrote
 * it.
 */
export function describeAssumption(
  model: Model,
  { key, invokedAt }: Operation,
  keyOperations: readonly Operation[],
  { firstValue, firstValues }: InitialValues,
): string | null {
  const emptyDescription = EMPTY_DESCRIPTIONS.get(model.name);
  if (emptyDescription === undefined || firstValue !== undefined || firstValues?.has(key) === true) return null;
  const isInitialValueIrrelevant = keyOperations.some(({ f, value, outcome, completedAt }) => {
    if (outcome !== 'ok' || completedAt > invokedAt) return false;
    const call = { f, key, argument: value, result: undefined };
    // `answers` means that the operation returns a result. `canWait` marks operations such as an append, which are
    // legal in any state and so reveal nothing about the initial value.
    return model.functions[f]?.answers === true || model.overwrites?.(call) === true || model.canWait?.(call) !== true;
  });
  if (isInitialValueIrrelevant) return null;
  return `${key === '' ? `the ${model.name}` : `key ${JSON.stringify(key)}`} ${emptyDescription} at first`;
}

function withInitialValue(model: Model, value: unknown): Model {
  if (isRegister(model)) return registerWithInitialValue(model, value);
  if (model.holding === undefined)
    throw invalidFirstValueError(
      `the model ${model.name} does not support the option firstValue: implement the model's holding() method, or omit the option`,
    );
  if (model.holding(value) === IMPOSSIBLE)
    throw invalidFirstValueError(
      `${canonicalJson(value)} is not a valid first value for the model ${model.name}: give what a read of it returns`,
    );
  return { ...model, initial: () => model.holding?.(value) };
}

function invalidFirstValueError(message: string): PolderError {
  return new PolderError('InvalidFirstValue', message);
}
