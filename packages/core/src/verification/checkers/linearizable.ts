import { checkArgument, fields } from '../../base/argument-checks.ts';
import { assert } from '../../base/assert.ts';
import { checkEvents, MODEL, SEARCH_OPTIONS } from './arguments.ts';
import {
  buildOperation,
  checkEvent,
  describeByPosition,
  type HistoryEvent,
  type Operation,
  type Outcome,
  type PositionFormatter,
} from './history.ts';
import { AllKeysSearch } from './linearizable/all-keys-search.ts';
import { type ColumnarHistory, toColumns } from './linearizable/columns.ts';
import { explainIncompleteSearch, explainUnknownResult, explainViolation } from './linearizable/explain.ts';
import { KeyHistory } from './linearizable/key-history.ts';
import { getModelByName, isAlias, ModelInference, resolveAlias } from './models/infer.ts';
import { createModelLookup, describeAssumption, getInitialValue, type InitialValues } from './models/initial-value.ts';
import type { Model } from './models/model.ts';

/** Options of `checkLinearizable`. */
export interface CheckOptions extends InitialValues {
  /** The sequential specification, or the name of one in `MODELS`. By default, it is inferred from the operations. */
  readonly model?: Model | string;
  /**
   * Maximum number of search states to explore for one key before the result is `unknown`. Default: one million, or 10
   * for each event of the key, whichever is greater.
   */
  readonly maxStates?: number;
  /**
   * The minimum number of `ok` operations. With fewer, the result is `unknown`, because the history proves nothing.
   * Default: 1.
   */
  readonly minimumOk?: number;
  /** Formats an event's position for error messages. Pass `RecordedHistory.where` to get line numbers. */
  readonly where?: PositionFormatter;
}

/** The result of a linearizability check. */
export interface Verdict {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /**
   * Why the result is `unknown`. For an `invalid` result, why the reported violation may not be the earliest. Otherwise
   * null.
   */
  readonly reason: string | null;
  /** Name of the model. */
  readonly model: string;
  /** Operation counts by name (`f`) and outcome. An operation that never completed counts as `info` (indeterminate). */
  readonly operations: Readonly<Record<string, Readonly<Record<Outcome, number>>>>;
  /** Number of keys in the history. */
  readonly keys: number;
  /** Number of search states explored. */
  readonly states: number;
  readonly violation?: Violation;
  /**
   * The initial value assumed for the violation's key, as a phrase such as `key "x" held no value at first`. It warns
   * that a different initial value might explain the history. Set only if the initial value was neither given nor
   * revealed by an earlier response.
   */
  readonly assumed?: string;
}

/** Where a history stops being linearizable. */
export interface Violation {
  readonly key: string;
  /**
   * The length of a non-linearizable prefix of the history. It is the shortest such prefix, unless the verdict has a
   * `reason`.
   */
  readonly prefixLength: number;
  /** The first operation that cannot be linearized. */
  readonly operation: Operation;
  /**
   * A linearization of the key's operations that explains every response before the violation. Empty if the search for
   * it exceeded `maxStates`.
   */
  readonly order: readonly Operation[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

const USAGE = "checkLinearizable(events, { model: 'register' })";
const OPTIONS = /* @__PURE__ */ fields<CheckOptions>({ ...SEARCH_OPTIONS, model: MODEL });
const DEFAULT_MAX_STATES = 1_000_000;
const DEFAULT_STATES_PER_EVENT = 10;

/**
 * Checks whether a history is linearizable (Herlihy and Wing, 1990). Each operation must appear to take effect at one
 * instant between its invocation and its return, and the resulting order must explain every response. Keys are checked
 * separately if the model says that they are independent (section 3.3). Throws `MalformedHistory` and `UnknownModel`.
 *
 * @param rawHistory The invocations and completions of all clients in real-time order, such as the `events` from
 *   `readHistory`.
 * @param options The model, its initial values, and the limits of the search.
 */
export function checkLinearizable(rawHistory: readonly HistoryEvent[], options: CheckOptions = {}): Verdict {
  checkEvents(rawHistory, USAGE);
  checkArgument(OPTIONS, options, 'options', USAGE);
  const { minimumOk = 1, where = describeByPosition } = options;
  const model = resolveModel(rawHistory, options, where);
  const history = rawHistory.some(({ f }) => isAlias(f, model))
    ? rawHistory.map((event) => resolveAlias(model, event))
    : rawHistory;
  const columns = toColumns(history, model, where);
  const getModel = createModelLookup(model, options);
  const search = new AllKeysSearch(history, columns, getModel);
  search.run((events) => resolveMaxStates(events, options.maxStates));
  const { exploredStates, undecidedSearches, violation: firstViolation } = search;
  const operations = Object.fromEntries(
    [...columns.counts].map(([f, [ok = 0, fail = 0, info = 0]]) => [f, { ok, fail, info }]),
  );
  const summary = { model: model.name, operations, keys: columns.keys.length, states: exploredStates };
  if (firstViolation !== null) {
    return {
      result: 'invalid',
      reason: explainIncompleteSearch(search.incompletelyCheckedKeys().map((key) => columns.keys[key] as string)),
      ...summary,
      ...buildViolation(history, columns, firstViolation, getModel, options),
    };
  }
  const okCount = Object.values(operations).reduce((sum, each) => sum + each.ok, 0);
  const [firstUndecided] = undecidedSearches;
  const limit =
    firstUndecided?.exhausted === 'states'
      ? `${resolveMaxStates(columns.eventsByKey[firstUndecided.key] as Int32Array, options.maxStates)} states`
      : null;
  const undecidedKeys = undecidedSearches.map(({ key }) => columns.keys[key] as string);
  const reason = explainUnknownResult(undecidedKeys, limit, okCount, minimumOk);
  return { result: reason === null ? 'valid' : 'unknown', reason, ...summary };
}

function resolveModel(
  history: readonly HistoryEvent[],
  { model }: CheckOptions,
  formatPosition: PositionFormatter,
): Model {
  if (typeof model === 'string') return getModelByName(model);
  if (model !== undefined) return model;
  const inference = new ModelInference();
  for (let position = 0; position < history.length; position++) {
    inference.add(checkEvent(history[position], position, formatPosition), position, formatPosition);
  }
  return inference.model;
}

function resolveMaxStates(events: Int32Array, maxStates: number | undefined): number {
  if (maxStates === undefined) return Math.max(DEFAULT_MAX_STATES, DEFAULT_STATES_PER_EVENT * events.length);
  return maxStates;
}

function buildViolation(
  history: readonly HistoryEvent[],
  columns: ColumnarHistory,
  { key, operation }: NonNullable<AllKeysSearch['violation']>,
  getModel: (key: string) => Model,
  options: CheckOptions,
): Pick<Verdict, 'violation' | 'assumed'> {
  const keyName = columns.keys[key] as string;
  const model = getModel(keyName);
  const events = columns.eventsByKey[key] as Int32Array;
  const operationAt = (operationIndex: number): Operation => {
    const [invokedAt, completedAt] = [
      columns.invokedAt[operationIndex] as number,
      columns.completedAt[operationIndex] as number,
    ];
    const completion = completedAt < 0 ? null : (history[completedAt] as HistoryEvent);
    return buildOperation(history[invokedAt] as HistoryEvent, invokedAt, completion, completedAt);
  };
  const keyOperations = [...events].filter((event) => event >= 0).map(operationAt);
  const violatingOperation = operationAt(operation);
  assert(
    Number.isFinite(violatingOperation.completedAt),
    'only an operation that returned can be impossible to linearize',
  );
  const maxStates = resolveMaxStates(events, options.maxStates);
  const order = new KeyHistory(history, columns, events, model, maxStates).linearizeBefore(operation);
  const violation = {
    key: violatingOperation.key,
    prefixLength: violatingOperation.completedAt + 1,
    operation: violatingOperation,
    order: order.map(operationAt),
    sentence: explainViolation(violatingOperation, keyOperations, model, getInitialValue(keyName, options)),
  };
  const assumed = describeAssumption(model, violatingOperation, keyOperations, options);
  return assumed === null ? { violation } : { violation, assumed };
}
