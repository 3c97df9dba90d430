/**
 * Feeds a run's history to its checks. This module deliberately imports no checker. That keeps checker code out of
 * bundles that do not need it, such as the browser lab.
 */
import { randomAt, scaleRandom } from '../../../base/random.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import { Violation } from '../errors.ts';
import type { HostStates } from '../host-states.ts';
import type { States } from '../participants/index.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Check, HistoryChecker } from './check.ts';
import type { Spec } from './spec.ts';
import { requireStringOrNull, requireVerdict } from './user-functions.ts';

export interface FinalStates {
  readonly states: States<unknown>;
  readonly hosts: HostStates<unknown>;
}

/** Passes the history of a run to the scenario's checks. Each event is passed only once. */
export class HistoryChecks {
  /** Why a check could not decide, or null. */
  undecidedReason: string | null = null;
  /** The history events that made a check fail. */
  offendingEventIndexes: readonly number[] = [];
  readonly #checks: readonly Check[];
  readonly #model: string;
  readonly #nowUs: () => number;
  /** One checker per check. A check is a definition, and its checker holds the state for this run. */
  #checkers: readonly HistoryChecker[] = [];
  /** Number of events that the checks have received. */
  #receivedCount = 0;
  #violation: Violation | null = null;

  constructor(checks: readonly Check[], model: string, nowUs: () => number) {
    this.#checks = checks;
    this.#model = model;
    this.#nowUs = nowUs;
    this.reset(null);
  }

  /** The names of the checks. */
  get names(): readonly string[] {
    return this.#checkers.map(({ name }) => name);
  }

  /** Resets the checks after a saved run was loaded. They will then receive the whole history again. */
  reset(undecidedReason: string | null): void {
    this.undecidedReason = undecidedReason;
    this.#checkers = this.#checks.map((check) => check.begin(this.#model));
    this.#receivedCount = 0;
    this.offendingEventIndexes = [];
    this.#violation = null;
  }

  /**
   * Passes new events to the checks. Throws `Violation` once the history is invalid. Every later call throws it again:
   * if a member responds synchronously, this method runs inside the member's code, which may swallow the first error.
   */
  update(history: readonly HistoryEvent[]): void {
    if (this.#violation !== null) throw this.#violation;
    for (; this.#receivedCount < history.length; this.#receivedCount++) {
      for (const checker of this.#checkers) {
        const message = checker.add(history[this.#receivedCount] as HistoryEvent);
        if (message === null) continue;
        if (typeof message !== 'string') requireStringOrNull(`\`add\` of the check "${checker.name}"`, message);
        this.#violation = new Violation(checker.name, message, this.#nowUs());
        throw this.#violation;
      }
    }
  }

  /** Checks the whole history and the members' final states. Throws `Violation` if the history is invalid. */
  finish(history: readonly HistoryEvent[], { states, hosts }: FinalStates): void {
    this.update(history);
    for (const checker of this.#checkers) {
      const { result, sentence: message, operations = [] } = requireVerdict(checker, checker.judge(states, hosts));
      if (result === 'unknown') this.undecidedReason ??= `${checker.name}: ${message}`;
      if (result !== 'invalid') continue;
      this.offendingEventIndexes = operations.map(({ index }) => index);
      throw new Violation(checker.name, message, this.#nowUs());
    }
  }
}

/**
 * The result of mutation-testing the checks: how many responses of a valid history were altered (`tried`), and how many
 * of those mutations the checks detected (`noticed`).
 */
export interface MutationCounts {
  readonly tried: number;
  readonly noticed: number;
}

export const NO_MUTATIONS: MutationCounts = { tried: 0, noticed: 0 };
/**
 * After a mutation, only this many events from the start of the history are rechecked, because some checks are slow.
 */
const PREFIX_EVENTS = 300;
const MAX_ATTEMPTS = 4;
/** The random stream for mutations, which is separate from the run's. */
const MUTATION_STREAM = 0xa17e;
/** A value that no workload writes. */
const IMPOSSIBLE_VALUE = 987_654_321;

/** Tests the checks: corrupts one response per attempt, until a check detects it or `MAX_ATTEMPTS` is reached. */
export function tryMutations<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  seed: number,
  history: readonly HistoryEvent[],
  states: FinalStates,
): MutationCounts {
  const prefix = history.slice(0, PREFIX_EVENTS);
  const responses = prefix.filter(({ type }) => type === 'ok');
  if (spec.checks.length === 0 || responses.length === 0) return NO_MUTATIONS;
  let [mutatedCount, detectedCount] = [0, 0];
  while (mutatedCount < MAX_ATTEMPTS && detectedCount === 0) {
    mutatedCount++;
    const pickResponse = (n: number): HistoryEvent =>
      responses[scaleRandom(randomAt(seed, MUTATION_STREAM, mutatedCount, n), responses.length)] as HistoryEvent;
    if (isRejectedByChecks(spec, mutateResponse(prefix, pickResponse(0), pickResponse(1), mutatedCount), states))
      detectedCount++;
  }
  // A check may remember the last history that it saw, so finish with the unmutated one.
  isRejectedByChecks(spec, history, states);
  return { tried: mutatedCount, noticed: detectedCount };
}

/**
 * Returns the history with the value of one response replaced, either by another response's value or by an impossible
 * one.
 */
function mutateResponse(
  history: readonly HistoryEvent[],
  response: HistoryEvent,
  otherResponse: HistoryEvent,
  attempt: number,
): readonly HistoryEvent[] {
  const useImpossibleValue =
    JSON.stringify(response.value) === JSON.stringify(otherResponse.value) || attempt % 2 === 0;
  const value = useImpossibleValue ? IMPOSSIBLE_VALUE : otherResponse.value;
  // Some checks only compare responses with invocations, so every fourth attempt also mutates the invocation.
  const invocation = attempt % 4 === 0 ? history.findLast((event) => isInvocationOf(event, response)) : undefined;
  return history.map((event) => (event === response || event === invocation ? { ...event, value } : event));
}

function isInvocationOf({ type, process, index }: HistoryEvent, response: HistoryEvent): boolean {
  return type === 'invoke' && process === response.process && index < response.index;
}

function isRejectedByChecks<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  history: readonly HistoryEvent[],
  states: FinalStates,
): boolean {
  try {
    new HistoryChecks(spec.checks, spec.workload?.model ?? '', () => 0).finish(history, states);
    return false;
  } catch {
    // Either a violation, or a check that throws on the malformed response. Both count as detection.
    return true;
  }
}
