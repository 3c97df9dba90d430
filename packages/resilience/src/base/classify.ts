/** What an error or a returned response says: whether the work was done, whether doing it again can help, and whose fault it was. */
import type { Call } from '../pipeline/call.ts';
import { byConnection, isBadJson, isInvalidRequest, tellsOfLoss } from './connection-error.ts';
import { byDatabase } from './database-error.ts';
import { checkOutcome } from './options.ts';
import { isResilienceError, type Outcome, type OutcomePredicate, type ResilienceCode } from './outcome.ts';
import { byService, statusOf, statusOfError } from './service-error.ts';

interface Meaning {
  /** Whether a retry policy repeats it, unless it is told otherwise. */
  readonly retry: boolean;
  /** Whether the work may have been carried out, so that only idempotent work is repeated. */
  readonly ambiguous: boolean;
  /** What it says about the target. */
  readonly target: 'works' | 'fails' | 'nothing';
}

const meaning = (retry: boolean, ambiguous: boolean, target: Meaning['target']): Meaning => ({
  retry,
  ambiguous,
  target,
});

/** How a call can end. All policies judge by this table. */
const MEANINGS = {
  success: meaning(false, false, 'works'),
  /** The target was not reached, or turned the call away because it is in trouble. */
  refused: meaning(true, false, 'fails'),
  /** The target works, but this caller has to call less. */
  limited: meaning(true, false, 'works'),
  /** A policy turned the call away before it reached the target. */
  held: meaning(true, false, 'nothing'),
  /** Another caller was faster, for example in a transaction. */
  conflict: meaning(true, false, 'works'),
  /** As `refused`, if the answer says when to come back. Otherwise it may come from a proxy that lost the connection after the work. */
  unavailable: meaning(true, true, 'fails'),
  /** No readable answer, or a late one. */
  unknown: meaning(true, true, 'fails'),
  /** An answer that the target failed in a way that trying again rarely cures. */
  broken: meaning(true, true, 'fails'),
  /** An error that tells nothing more. */
  failed: meaning(true, false, 'fails'),
  /** The caller's mistake. */
  client: meaning(false, false, 'works'),
  bug: meaning(false, false, 'nothing'),
  aborted: meaning(false, false, 'nothing'),
  /** A policy's last word. */
  final: meaning(false, false, 'nothing'),
} satisfies Readonly<Record<string, Meaning>>;

export type Ending = keyof typeof MEANINGS;

/** More links of a chain of causes than any library makes. */
const MAX_LINKS = 30;

const BUG_NAMES = new Set([
  'TypeError',
  'ReferenceError',
  'SyntaxError',
  'RangeError',
  'EvalError',
  'URIError',
  'AssertionError',
]);

export function classify(outcome: Outcome<unknown>): Ending {
  return outcome.ok ? byStatus(statusOf(outcome.value), 'success') : judgeError(outcome.error, new Set());
}

export function meaningOf(ending: Ending): Meaning {
  return MEANINGS[ending];
}

/** Clients wrap errors, so an error that leaves the question open is judged by its causes. */
function judgeError(error: unknown, seen: Set<unknown>): Ending {
  if (typeof error !== 'object' || error === null || seen.has(error) || seen.size >= MAX_LINKS) return 'failed';
  seen.add(error);
  if (isResilienceError(error)) return POLICY_ENDINGS.get(error.code) ?? 'final';
  const { name, code, message, cause } = error as Readonly<Record<string, unknown>>;
  const text = typeof message === 'string' ? message : '';
  if (text === 'fetch failed' && isInvalidRequest(cause)) return 'bug';
  const definite = byConnection(name, code, text) ?? byDatabase(error, text) ?? byService(error, text);
  if (definite !== undefined) return definite;

  const status = statusOfError(error, text);
  const byAnswer = byStatus(status, 'failed');
  // An error beside a good status: the answer could not be read.
  if (status !== undefined && status >= 200 && status < 400) return 'unknown';
  if (status !== undefined && status >= 500 && byAnswer === 'failed') return 'broken';
  if (byAnswer !== 'failed' && status !== 503) return byAnswer;

  const inner = judgeCauses(error, seen);
  // Somebody's own "503" may stand for a connection that was refused or lost.
  if (status === 503) return inner === 'refused' || inner === 'unknown' ? inner : 'unavailable';
  const isBug = typeof name === 'string' && BUG_NAMES.has(name);
  if (isBadJson(name, text)) return 'unknown';
  if (code === 'ERR_NETWORK' || tellsOfLoss(text, isBug)) return SAYS_MORE.has(inner) ? inner : 'unknown';
  if (name === 'AbortError' || code === 'ABORT_ERR') return inner === 'unknown' ? 'unknown' : 'aborted';
  if (isBug) return inner === 'refused' || inner === 'unknown' ? inner : 'bug';
  return inner === 'bug' ? 'failed' : inner;
}

/** What a cause can add to the news that a connection failed. */
const SAYS_MORE: ReadonlySet<Ending> = new Set<Ending>(['refused', 'limited', 'held', 'client', 'final']);

function judgeCauses(error: object, seen: Set<unknown>): Ending {
  // `original` is Sequelize's name for the cause, `networkError` that of GraphQL's clients.
  const { cause, original, networkError, errors } = error as Readonly<Record<string, unknown>>;
  const several: readonly unknown[] = Array.isArray(errors) ? errors.slice(0, MAX_LINKS) : [];
  const endings = [cause, original, networkError, ...several].map((each) => judgeError(each, seen));
  // One of several attempts that may have been carried out is enough.
  const ambiguous = endings.find((ending) => MEANINGS[ending].ambiguous);
  return ambiguous ?? endings.find((ending) => ending !== 'failed') ?? 'failed';
}

/** All other codes are a policy's last word, also those of a newer copy of this package. */
const POLICY_ENDINGS: ReadonlyMap<string, Ending> = new Map<ResilienceCode, Ending>([
  ['TIMEOUT', 'unknown'],
  ['REJECTED', 'held'],
  ['RATE_LIMITED', 'held'],
]);

/** 520 and 524 are Cloudflare's: the server's answer was lost or late. */
const UNKNOWN_STATUSES = new Set([408, 500, 502, 504, 520, 524]);

/** A returned 503 counts as refused: the program that asked for its repetition knows what it sent. */
function byStatus(status: number | undefined, otherwise: Ending): Ending {
  if (status === undefined || status < 400) return otherwise;
  if (status === 429) return 'limited';
  if (status === 425 || status === 503) return 'refused';
  if (UNKNOWN_STATUSES.has(status)) return 'unknown';
  return status < 500 ? 'client' : 'failed';
}

const TRANSIENT: ReadonlySet<Ending> = new Set<Ending>(['refused', 'limited', 'held', 'unavailable', 'unknown']);

/**
 * Failures that trying again may cure: refused or broken connections, time-outs, unreadable answers, and the statuses 408, 425, 429,
 * 500, 502, 503, 504, 520 and 524, of an error or of a returned response. An error that tells nothing is not among them.
 */
export function isTransient(outcome: Outcome<unknown>): boolean {
  checkOutcome(outcome, 'isTransient');
  return TRANSIENT.has(classify(outcome));
}

/**
 * What counts against the target: not the caller's abort, a client's error (4xx, or a database's violated constraint), a lost race
 * against another transaction, a programming error, nor what a policy refused of itself. Returned responses count by their status.
 */
export function isTargetFailure(outcome: Outcome<unknown>): boolean {
  checkOutcome(outcome, 'isTargetFailure');
  return targetOf(outcome) === 'fails';
}

/** What a call's end says about the target; `ignored` says nothing. */
export type Verdict = 'success' | 'failure' | 'ignored';

const VERDICTS = { works: 'success', fails: 'failure', nothing: 'ignored' } as const;

/**
 * What a call's end says to the stage at this depth. `on` says which outcomes are failures of the target; default: `isTargetFailure` of
 * errors.
 */
export function verdictOf(call: Call, depth: number, on: OutcomePredicate | undefined): Verdict {
  if (!call.ok && call.cancelledOutside(depth)) {
    // A time-out further out, while the target was at work, says something about the target. Nothing else does.
    const timedOut = isResilienceError(call.error) && call.error.code === 'TIMEOUT';
    return timedOut && call.begun ? 'failure' : 'ignored';
  }
  const outcome = call.outcome();
  if (on?.(outcome)) return 'failure';
  if (outcome.ok) return 'success';
  if (on !== undefined) return isAnswer(outcome.error) ? 'success' : 'ignored';
  return VERDICTS[targetOf(outcome)];
}

function targetOf(outcome: Outcome<unknown>): Meaning['target'] {
  if (!outcome.ok && isResilienceError(outcome.error) && outcome.error.code === 'BUDGET_EXHAUSTED') {
    return targetOf({ ok: false, error: outcome.error.cause });
  }
  return MEANINGS[classify(outcome)].target;
}

/** Whether an error came from the target, such as "not found". If it is no failure, the target works. */
function isAnswer(error: unknown): boolean {
  return ANSWERS.has(classify({ ok: false, error })) || statusOf(error) !== undefined;
}

const ANSWERS: ReadonlySet<Ending> = new Set<Ending>([
  'limited',
  'conflict',
  'unavailable',
  'broken',
  'failed',
  'client',
]);

/** Whether a caller is better served by a substitute: not for its own mistakes. */
export function isWorthHiding(outcome: Outcome<unknown>): boolean {
  return !outcome.ok && !OWN_MISTAKES.has(classify(outcome));
}

const OWN_MISTAKES: ReadonlySet<Ending> = new Set<Ending>(['bug', 'client', 'aborted']);
