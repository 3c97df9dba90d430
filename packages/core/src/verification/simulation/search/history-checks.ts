/**
 * Feeds a run's history to its checks. It imports none of them, so a run without checks, as in the lab, loads no
 * checker.
 */
import { draw, scaled } from '../../../base/random.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import { Violation } from '../errors.ts';
import type { States } from '../participants/index.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Check, Judge } from './check.ts';
import type { Spec } from './spec.ts';
import { judgementOf, missingOf } from './user-functions.ts';

/** Passes the history of a run to the scenario's checks, and each event only once. */
export class HistoryChecks {
  /** Why a check could not decide, or null. */
  unknown: string | null = null;
  /** The indexes of the events that a failed check blamed. */
  culprits: readonly number[] = [];
  readonly #checks: readonly Check[];
  readonly #model: string;
  readonly #nowUs: () => number;
  #judges: readonly Judge[] = [];
  /** Number of events that the checks have received. */
  #received = 0;
  #violation: Violation | null = null;

  constructor(checks: readonly Check[], model: string, nowUs: () => number) {
    this.#checks = checks;
    this.#model = model;
    this.#nowUs = nowUs;
    this.restart(null);
  }

  /** The names of the checks. */
  get names(): readonly string[] {
    return this.#judges.map(({ name }) => name);
  }

  /** Starts again, after a run was loaded. The checks will then receive the whole history. */
  restart(unknown: string | null): void {
    this.unknown = unknown;
    this.#judges = this.#checks.map((check) => check.begin(this.#model));
    this.#received = 0;
    this.culprits = [];
    this.#violation = null;
  }

  /**
   * Passes new events to the checks. Throws `Violation` once the history is invalid, and again on every later call,
   * because a member that responds synchronously may catch it.
   */
  update(history: readonly HistoryEvent[]): void {
    if (this.#violation !== null) throw this.#violation;
    for (; this.#received < history.length; this.#received++) {
      for (const judge of this.#judges) {
        const sentence = judge.add(history[this.#received] as HistoryEvent);
        if (sentence === null) continue;
        if (typeof sentence !== 'string') missingOf(`\`add\` of the check "${judge.name}"`, sentence);
        this.#violation = new Violation(judge.name, sentence, this.#nowUs());
        throw this.#violation;
      }
    }
  }

  /** Judges the whole history and the members' final states. Throws `Violation` if it is invalid. */
  finish(history: readonly HistoryEvent[], states: States<unknown>): void {
    this.update(history);
    for (const judge of this.#judges) {
      const { result, sentence, operations = [] } = judgementOf(judge, judge.judge(states));
      if (result === 'unknown') this.unknown ??= `${judge.name}: ${sentence}`;
      if (result !== 'invalid') continue;
      this.culprits = operations.map(({ index }) => index);
      throw new Violation(judge.name, sentence, this.#nowUs());
    }
  }
}

/**
 * Mutation testing of the checks: how many responses of a valid history were altered, and how many of those were
 * detected.
 */
export interface Alterations {
  readonly tried: number;
  readonly noticed: number;
}

export const NO_ALTERATIONS: Alterations = { tried: 0, noticed: 0 };
/** Only the beginning of a history is judged again, because some checks take long. */
const EVENTS = 300;
const TRIES = 4;
/** The random stream for mutations, which is separate from the run's. */
const CONCERN = 0xa17e;
/** A value that no workload writes. */
const STRANGE = 987_654_321;

/** Tries alterations until a check notices one. */
export function tryAlterations<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  seed: number,
  history: readonly HistoryEvent[],
  states: readonly unknown[],
): Alterations {
  const beginning = history.slice(0, EVENTS);
  const answers = beginning.filter(({ type }) => type === 'ok');
  if (spec.checks.length === 0 || answers.length === 0) return NO_ALTERATIONS;
  let [tried, noticed] = [0, 0];
  while (tried < TRIES && noticed === 0) {
    tried++;
    const pick = (n: number): HistoryEvent =>
      answers[scaled(draw(seed, CONCERN, tried, n), answers.length)] as HistoryEvent;
    if (isNoticed(spec, altered(beginning, pick(0), pick(1), tried), states)) noticed++;
  }
  // The real history comes last, for checks that keep what they have seen.
  isNoticed(spec, history, states);
  return { tried, noticed };
}

/** Returns the history with one response replaced, by another client's or by an impossible one. */
function altered(
  history: readonly HistoryEvent[],
  answer: HistoryEvent,
  other: HistoryEvent,
  attempt: number,
): readonly HistoryEvent[] {
  const isNew = JSON.stringify(answer.value) === JSON.stringify(other.value) || attempt % 2 === 0;
  const value = isNew ? STRANGE : other.value;
  // Some checks look only at what clients asked for. So every other new value was also asked for.
  const invoked = attempt % 4 === 0 ? history.findLast((event) => isInvocationOf(event, answer)) : undefined;
  return history.map((event) => (event === answer || event === invoked ? { ...event, value } : event));
}

function isInvocationOf({ type, process, index }: HistoryEvent, answer: HistoryEvent): boolean {
  return type === 'invoke' && process === answer.process && index < answer.index;
}

function isNoticed<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  history: readonly HistoryEvent[],
  states: readonly unknown[],
): boolean {
  try {
    new HistoryChecks(spec.checks, spec.workload?.model ?? '', () => 0).finish(history, states);
    return false;
  } catch {
    // A violation, or a check that cannot even read such an answer.
    return true;
  }
}
