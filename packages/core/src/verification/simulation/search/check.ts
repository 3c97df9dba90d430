/** Consistency checks of a run's client history. */
import {
  checkArgument,
  createValidator,
  FUNCTION,
  fields,
  NON_NEGATIVE,
  STRING,
} from '../../../base/argument-checks.ts';
import {
  checkLinearizable,
  checkTransactions,
  type HistoryEvent,
  LinearizabilityChecker,
  pairOperations,
} from '../../checkers/index.ts';
import { MODELS } from '../../checkers/models/infer.ts';
import type { HostStates } from '../host-states.ts';
import { deepCopy } from '../json-codecs.ts';
import type { States } from '../participants/index.ts';

/** The result of a check. */
export interface CheckResult {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /** One sentence that says what is wrong, or why the result is unknown. Empty if the history is valid. */
  readonly sentence: string;
  /**
   * One event from each offending operation. If given, the failure report of a `program` scenario shows only these
   * operations.
   */
  readonly operations?: readonly Pick<HistoryEvent, 'index'>[];
}

/** An incremental checker for one history. */
export interface HistoryChecker {
  /** The name of the property that is checked, for reports. */
  readonly name: string;
  /** Adds an event. Returns an error message as soon as the history is invalid, else null. */
  add(event: HistoryEvent): string | null;
  /**
   * Returns the verdict on the history so far. `states` are the members' final states, ordered by ID, with null for
   * those that are down. `hosts` has those of a program's hosts by name.
   */
  judge(states?: States<unknown>, hosts?: HostStates<unknown>): CheckResult;
}

/** A check that a scenario applies to the history of each run. */
export interface Check {
  /**
   * Creates a checker for a new history. `model` names the semantics of the workload's operations, such as `register`.
   */
  begin(model: string): HistoryChecker;
}

/** Limits the linearizability search to about one second per key. Beyond that, the result is `unknown`. */
const MAX_STATES = 100_000;

const VALID: CheckResult = { result: 'valid', sentence: '' };
/** The name of the checker that accepts everything, used for models without consistency requirements. */
export const NO_OP_CHECKER_NAME = '';

/**
 * Checks linearizability. Each operation must appear to take effect at one point between its invocation and its
 * response. The run ends at the first response that makes this impossible. If the search exceeds `maxStates` (see
 * `LinearizabilityChecker`), the result is `unknown`.
 */
export function linearizable(options: { readonly maxStates?: number } = {}): Check {
  checkArgument(
    fields({ maxStates: NON_NEGATIVE }),
    options,
    'options',
    'linearizable(), or linearizable({ maxStates: 1_000_000 })',
  );
  const { maxStates = MAX_STATES } = options;
  return {
    begin: (model) => {
      const checker = new LinearizabilityChecker(model, { maxStates });
      const history: HistoryEvent[] = [];
      return {
        name: 'Linearizability',
        add: (event) => {
          history.push(event);
          const violation = checker.add(event);
          if (violation === null) return null;
          // The online checker discards old operations. A search over the whole history explains the violation better.
          return (checkLinearizable(history, { model, maxStates }).violation ?? violation).sentence;
        },
        judge: () => {
          const { result, reason } = checker.verdict();
          return { result, sentence: reason ?? '' };
        },
      };
    },
  };
}

/** Checks that list-append transactions (`append`, `r`) are strictly serializable, using Elle's method. */
export function strictlySerializable(): Check {
  return createEndOfRunCheck('Strict serializability', (history) => {
    const operations = pairOperations(history);
    const verdict = checkTransactions(operations, { model: 'strict-serializable' });
    return { result: verdict.result, sentence: verdict.violations[0]?.sentence ?? verdict.reason ?? '' };
  });
}

const BALANCES_VALIDATOR = /* @__PURE__ */ createValidator(Array.isArray, 'a list of balances');

/** Checks that the balances in every `read` of all accounts add up to `total`. */
export function conserved(total: number): Check {
  checkArgument(createValidator(Number.isFinite, 'a number'), total, 'total', 'conserved(100)');
  return createEndOfRunCheck('Conservation', (history) => {
    let readCount = 0;
    for (const { type, f, value, process } of history) {
      if (type !== 'ok' || f !== 'read') continue;
      readCount++;
      checkArgument(
        BALANCES_VALIDATOR,
        value,
        'the value of a read',
        'conserved(100), with a workload whose reads return all balances',
      );
      const balances = value as readonly number[];
      const sum = balances.reduce((subtotal, balance) => subtotal + balance, 0);
      if (sum === total) continue;
      return { result: 'invalid', sentence: `Process ${process} read ${balances.join(' + ')} = ${sum}, not ${total}.` };
    }
    return readCount > 0 ? VALID : { result: 'unknown', sentence: 'no client read the accounts' };
  });
}

/** Checks whatever the workload's model requires: linearizability, strict serializability or a constant total. */
export function consistent(): Check {
  const begin = (model: string): HistoryChecker => {
    if (MODELS.some(({ name }) => name === model)) return linearizable().begin(model);
    if (model === 'list-append') return strictlySerializable().begin(model);
    const [modelName, total] = model.split(' ');
    return modelName === 'bank'
      ? conserved(Number(total)).begin(model)
      : createEndOfRunCheck(NO_OP_CHECKER_NAME, () => VALID).begin(model);
  };
  return { begin };
}

/**
 * Creates a custom check of the whole history at the end of a run. If the scenario has an `eventually` condition, the
 * check runs after the members have settled.
 *
 * @param name The name under which a violation is reported.
 * @param judge Returns the verdict. It receives a copy of the history, the name of the workload's model, and the
 *   members' final states as invariants see them: `states[0]` is member 1's state, or null if it is down. The last
 *   argument has the states of a program's `hosts` by name.
 */
export function check<State = unknown>(
  name: string,
  judge: (
    history: readonly HistoryEvent[],
    model: string,
    states: States<State>,
    hosts: HostStates<State>,
  ) => CheckResult,
): Check {
  const usage = "check('Unique', (history) => ({ result: 'valid', sentence: '' }))";
  checkArgument(STRING, name, 'name', usage);
  checkArgument(FUNCTION, judge, 'judge', usage);
  // The callback gets a copy of the history, so that it cannot affect other checks or the report by mutating it.
  return createEndOfRunCheck(name, (history, model, states, hosts) =>
    judge(deepCopy(history), model, states as States<State>, hosts as HostStates<State>),
  );
}

/** Like `check`, for Polder's own checks, which do not mutate the history and so need no copy. */
export function createEndOfRunCheck(
  name: string,
  checkHistory: (
    history: readonly HistoryEvent[],
    model: string,
    states: States<unknown>,
    hosts: HostStates<unknown>,
  ) => CheckResult,
): Check {
  return {
    begin: (model) => {
      const history: HistoryEvent[] = [];
      return {
        name,
        add: (event) => {
          history.push(event);
          return null;
        },
        judge: (states = [], hosts = {}) => checkHistory(history, model, states, hosts),
      };
    },
  };
}
