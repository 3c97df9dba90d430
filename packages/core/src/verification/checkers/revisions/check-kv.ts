import { COUNT, checkArgument, FUNCTION, fields } from '../../../base/argument-checks.ts';
import { assert } from '../../../base/assert.ts';
import { checkEvents, POSITIVE } from '../arguments.ts';
import {
  canonicalJson,
  clientOf,
  describeByPosition,
  type HistoryEvent,
  malformedHistoryError,
  type Operation,
  type Outcome,
  type PositionFormatter,
  pairOperations,
} from '../history.ts';
import { type Call, toCalls } from './calls.ts';
import { KV_FUNCTIONS, validateRequest, validateResponse } from './kv-operation.ts';
import { Replay, type ReplayResult } from './replay.ts';

/** Options of `checkKv`. */
export interface KvOptions {
  /** The revision of the empty store before the first operation. Default: 1, as in etcd. */
  readonly firstRevision?: number;
  /** Maximum number of states to explore before the result is `unknown`. Default: one million. */
  readonly maxStates?: number;
  /** Minimum number of successful operations for a `valid` result, as in `checkLinearizable`. */
  readonly minimumOk?: number;
  /** Formats an event's position for error messages, for example as a line number. */
  readonly where?: PositionFormatter;
}

/** The result of `checkKv`. */
export interface KvVerdict {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /**
   * For `unknown`, why the check was inconclusive. For `invalid`, set only if the reported violation may not be the
   * earliest. Otherwise null.
   */
  readonly reason: string | null;
  /** Operation counts by function and outcome. */
  readonly operations: Readonly<Record<string, Readonly<Record<Outcome, number>>>>;
  /** The highest revision in any response. */
  readonly lastRevision: number;
  /** Number of states explored. */
  readonly states: number;
  readonly violation?: KvViolation;
}

/** Where a history stops being linearizable. */
export interface KvViolation {
  /**
   * Length of a prefix that is not linearizable, whatever follows it. It is the shortest such prefix, unless the
   * verdict has a `reason`.
   */
  readonly prefixLength: number;
  /** The last operation of that prefix. */
  readonly operation: Operation;
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

const USAGE = 'checkKv(events, { firstRevision: 1 })';
const OPTIONS_VALIDATOR = /* @__PURE__ */ fields<KvOptions>({
  firstRevision: COUNT,
  maxStates: POSITIVE,
  minimumOk: COUNT,
  where: FUNCTION,
});
const DEFAULT_MAX_STATES = 1_000_000;

/**
 * Checks the linearizability of a store with revisions, such as etcd (see `kv-operation.ts`). The history is replayed
 * in revision order, under these rules:
 * - A successful write created the revision that its response reports.
 * - A write of unknown outcome may have created any revision that no other write claims.
 * - Every other operation observed the state at the revision that its response reports.
 * - If operation B began after operation A returned, B must not have an older revision than A.
 * Throws `MalformedHistory`.
 */
export function checkKv(history: readonly HistoryEvent[], options: KvOptions = {}): KvVerdict {
  checkEvents(history, USAGE);
  checkArgument(OPTIONS_VALIDATOR, options, 'options', USAGE);
  const { where = describeByPosition, minimumOk = 1, maxStates = DEFAULT_MAX_STATES } = options;
  const firstRevision = options.firstRevision ?? 1;
  const operations = pairOperations(history, where);
  checkValues(history, operations, where);
  const calls = toCalls(history, operations);
  const replayPrefix = (length: number): ReplayResult => new Replay(calls, length, firstRevision, maxStates).run();
  const result = replayPrefix(history.length);
  const summary = {
    operations: countOperations(operations),
    lastRevision: calls.reduce((last, call) => Math.max(last, call.response?.revision ?? 0), firstRevision),
    states: result.states,
  };
  if (result.type === 'invalid') {
    const { reason, violation } = findShortestViolation(calls, history.length, replayPrefix);
    return { result: 'invalid', reason, ...summary, violation };
  }
  const okCount = operations.filter((operation) => operation.outcome === 'ok').length;
  const reason = getUnknownReason(result, maxStates, okCount, minimumOk);
  return { result: reason === null ? 'valid' : 'unknown', reason, ...summary };
}

/** Whether the history looks like that of a store with revisions, judging by its function names and request shapes. */
export function isKvHistory(history: readonly HistoryEvent[]): boolean {
  checkEvents(history, 'isKvHistory(events)');
  if (history.length === 0) return false;
  return history.every(({ f, type, value }) => {
    return KV_FUNCTIONS.includes(f) && (type !== 'invoke' || (typeof value === 'object' && !Array.isArray(value)));
  });
}

/**
 * Finds the shortest prefix that is not linearizable. Every longer prefix is also non-linearizable, so binary search
 * works.
 */
function findShortestViolation(
  calls: readonly Call[],
  length: number,
  replayPrefix: (end: number) => ReplayResult,
): { reason: string | null; violation: KvViolation } {
  let [legalLength, illegalLength] = [0, length];
  let isShortestProven = true;
  while (illegalLength - legalLength > 1) {
    const middle = Math.floor((legalLength + illegalLength) / 2);
    const { type } = replayPrefix(middle);
    if (type === 'invalid') illegalLength = middle;
    else [legalLength, isShortestProven] = [middle, type !== 'unknown'];
  }
  const last = calls.find((call) => call.operation.completedAt === illegalLength - 1);
  const result = replayPrefix(illegalLength);
  assert(last !== undefined && result.type === 'invalid', 'only a completion can make a history non-linearizable');
  return {
    reason: isShortestProven
      ? null
      : 'the check of a shorter prefix exceeded maxStates, so there may be an earlier violation',
    violation: {
      prefixLength: illegalLength,
      operation: last.operation,
      sentence: explainViolation(last.operation, result.reason),
    },
  };
}

function checkValues(
  history: readonly HistoryEvent[],
  operations: readonly Operation[],
  formatPosition: PositionFormatter,
): void {
  for (const { f, outcome, invokedAt, completedAt } of operations) {
    const request = history[invokedAt]?.value;
    if (!KV_FUNCTIONS.includes(f)) {
      throw malformedHistoryError(
        formatPosition(invokedAt),
        `has the unknown f ${JSON.stringify(f)}: use one of ${KV_FUNCTIONS.join(', ')}`,
      );
    }
    const requestProblem = validateRequest(f, request);
    if (requestProblem !== null) throw malformedHistoryError(formatPosition(invokedAt), requestProblem);
    if (outcome !== 'ok') continue;
    const responseProblem = validateResponse(f, request, history[completedAt]?.value);
    if (responseProblem !== null) throw malformedHistoryError(formatPosition(completedAt), responseProblem);
  }
}

function countOperations(operations: readonly Operation[]): Record<string, Record<Outcome, number>> {
  const counts = Object.fromEntries(KV_FUNCTIONS.map((f) => [f, { ok: 0, fail: 0, info: 0 }]));
  for (const { f, outcome } of operations) {
    const count = counts[f];
    if (count !== undefined) count[outcome]++;
  }
  return counts;
}

function getUnknownReason(result: ReplayResult, maxStates: number, okCount: number, minimumOk: number): string | null {
  if (result.type === 'unknown') {
    return `too many ways to fill revision ${result.revision} with writes of unknown outcome (${maxStates} states): raise maxStates, or read more often`;
  }
  if (okCount >= minimumOk) return null;
  return `only ${okCount} operations succeeded, but at least ${minimumOk} are required: run for longer`;
}

function explainViolation(operation: Operation, reason: string): string {
  const { f, value, invokeIndex, completeIndex } = operation;
  return `Process ${clientOf(operation)}'s ${f} (events ${invokeIndex} to ${completeIndex}) answered ${canonicalJson(value)}, but ${reason}.`;
}
