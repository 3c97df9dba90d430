/** Consistency checks of a run's client history. */
import { checkArgument, FUNCTION, fields, kind, NON_NEGATIVE, STRING } from '../../../base/argument-checks.ts';
import {
  checkLinearizable,
  checkTransactions,
  type HistoryEvent,
  LinearizabilityChecker,
  MODELS,
  pairOperations,
} from '../../checkers/index.ts';
import { copyOf } from '../json-codecs.ts';
import type { States } from '../participants/index.ts';

/** The result of a check. */
export interface Judgement {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /** Says what is wrong, or why the result is unknown. Empty if the history is valid. */
  readonly sentence: string;
  /** One event of each offending operation. A program's story then leaves out all other operations. */
  readonly operations?: readonly Pick<HistoryEvent, 'index'>[];
}

/** An incremental checker for one history. */
export interface Judge {
  /** The name of the rule that it checks, for reports. */
  readonly name: string;
  /** Adds an event. Returns a sentence as soon as something can no longer be explained, else null. */
  add(event: HistoryEvent): string | null;
  /**
   * Judges the history so far. `states` are the members' final states in the order of their numbers, null for those
   * that are down.
   */
  judge(states?: States<unknown>): Judgement;
}

/** A check that a scenario applies to the history of each run. */
export interface Check {
  /** Starts to check a new history. `model` is the workload's description of what its operations mean. */
  begin(model: string): Judge;
}

/** Limits an undecidable history to about a second per key. */
const MAX_STATES = 100_000;

const VALID: Judgement = { result: 'valid', sentence: '' };
/** The name of a judge that accepts everything, because the model says nothing about the operations. */
export const NOTHING = '';

/**
 * Checks linearizability: some order of the operations, each placed between its invocation and its response, must
 * explain every response. The run ends at the first response that cannot be explained. A history that needs more work
 * than `maxStates` allows (see `LinearizabilityChecker`) is undecided.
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
          // This checker forgets what it no longer needs. A search over the whole history can explain the violation
          // better.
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

/**
 * Checks that transactions on lists (`append`, `r`) have no anomaly, with the order in real time taken into account.
 * The method is Elle's.
 */
export function strictlySerializable(): Check {
  return atEnd('Strict serializability', (history) => {
    const operations = pairOperations(history);
    const verdict = checkTransactions(operations, { model: 'strict-serializable' });
    return { result: verdict.result, sentence: verdict.violations[0]?.sentence ?? verdict.reason ?? '' };
  });
}

const BALANCES = /* @__PURE__ */ kind(Array.isArray, 'a list of balances');

/** Checks that the balances in every `read` of all accounts add up to `total`. */
export function conserved(total: number): Check {
  checkArgument(kind(Number.isFinite, 'a number'), total, 'total', 'conserved(100)');
  return atEnd('Conservation', (history) => {
    let reads = 0;
    for (const { type, f, value, process } of history) {
      if (type !== 'ok' || f !== 'read') continue;
      reads++;
      checkArgument(
        BALANCES,
        value,
        'the value of a read',
        'conserved(100), with a workload whose reads return all balances',
      );
      const balances = value as readonly number[];
      const sum = balances.reduce((all, balance) => all + balance, 0);
      if (sum === total) continue;
      return { result: 'invalid', sentence: `Process ${process} read ${balances.join(' + ')} = ${sum}, not ${total}.` };
    }
    return reads > 0 ? VALID : { result: 'unknown', sentence: 'nobody has read the accounts' };
  });
}

/** Checks whatever the workload's model requires: linearizability, strict serializability or a constant total. */
export function consistent(): Check {
  const begin = (model: string): Judge => {
    if (MODELS.some(({ name }) => name === model)) return linearizable().begin(model);
    if (model === 'list-append') return strictlySerializable().begin(model);
    const [bank, total] = model.split(' ');
    return bank === 'bank' ? conserved(Number(total)).begin(model) : atEnd(NOTHING, () => VALID).begin(model);
  };
  return { begin };
}

/**
 * Creates a custom check of the whole history at the end of a run. `states` are the members' final states, as
 * invariants see them: states[0] is member 1's state, or null if it is down. With an `eventually`, the members have
 * settled first.
 */
export function check<State = unknown>(
  name: string,
  judge: (history: readonly HistoryEvent[], model: string, states: States<State>) => Judgement,
): Check {
  const usage = "check('Unique', (history) => ({ result: 'valid', sentence: '' }))";
  checkArgument(STRING, name, 'name', usage);
  checkArgument(FUNCTION, judge, 'judge', usage);
  // It gets a copy, because a check that sorts a list would change what other checks and the report see.
  return atEnd(name, (history, model, states) => judge(copyOf(history), model, states as States<State>));
}

/** Like `check`, for Polder's own checks, which change nothing in the history and so need no copy. */
export function atEnd(
  name: string,
  judge: (history: readonly HistoryEvent[], model: string, states: States<unknown>) => Judgement,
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
        judge: (states = []) => judge(history, model, states),
      };
    },
  };
}
