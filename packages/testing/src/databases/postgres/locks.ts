/** Advisory locks, which the simulator manages itself, and the wait-for graph of all locks. */
import type { Lock, Session } from './session.ts';
import { splitStatements } from './sql-script.ts';
import { hasStatement } from './sql-text.ts';

/** Errors that end a lock wait. Each string is the five-character SQLSTATE, directly followed by the message. */
export const CANCELLED = '57014canceling statement due to user request';
export const STATEMENT_TIMEOUT = '57014canceling statement due to statement timeout';
export const DEADLOCK = '40P01deadlock detected';
const LOCK_TIMEOUT = '55P03canceling statement due to lock timeout';
const SHORT_TIMEOUT_MS = 1_000;
const TIMEOUT_ASSIGNMENT = /\b(?:lock|statement)_timeout\W+(?:to\W+|E')?(\d+ ?[a-z]*)/gi;
const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/** Returns the other sessions that hold an advisory lock conflicting with the requested lock. */
export function findAdvisoryHolders(sessions: Iterable<Session>, { key, mode }: Lock, requester: Session): Session[] {
  const conflicts = (held: Lock): boolean => held.key === key && [held.mode, mode].includes('ExclusiveLock');
  return [...sessions].filter((session) => session !== requester && session.locks.some(conflicts));
}

/** Whether the session is part of a cycle in the wait-for graph. */
export function isDeadlocked(session: Session): boolean {
  const getBlockers = ({ pauseReason, lockWait }: Session): readonly Session[] =>
    (pauseReason === 'lock' && lockWait?.getHolders()) || [];
  const reachableSessions = new Set(getBlockers(session));
  for (const holder of reachableSessions) for (const next of getBlockers(holder)) reachableSessions.add(next);
  return reachableSessions.has(session);
}

/** Returns a lock wait's timeout and its error, given `statement_timeout` and `lock_timeout` as `SHOW` prints them. */
export function getWaitTimeout(timeouts: readonly string[]): { readonly ms: number; readonly error: string } | null {
  const [statementMs = Number.POSITIVE_INFINITY, lockMs = Number.POSITIVE_INFINITY] = timeouts.map(
    (timeout) => parseTimeoutMs(timeout) || Number.POSITIVE_INFINITY,
  );
  const ms = Math.min(statementMs, lockMs);
  return Number.isFinite(ms) ? { ms, error: lockMs < statementMs ? LOCK_TIMEOUT : STATEMENT_TIMEOUT } : null;
}

/** Whether the session's settings or one of the statements set a lock wait timeout of at most `SHORT_TIMEOUT_MS`. */
export function hasShortTimeout({ settings }: Session, statements: readonly string[]): boolean {
  const timeoutsSetInSql = statements
    .flatMap(splitStatements)
    .filter(({ text }) => hasStatement(text, /\bset (?:\w+ )?\w+_timeout\b|\bset_config\b/))
    .flatMap(({ text }) => [...text.matchAll(TIMEOUT_ASSIGNMENT)].map(([, value]) => value));
  return [settings.get('lock_timeout'), settings.get('statement_timeout'), ...timeoutsSetInSql]
    .map((value = '0') => parseTimeoutMs(value.replace(' ', '')))
    .some((ms) => ms > 0 && ms <= SHORT_TIMEOUT_MS);
}

export function parseTimeoutMs(timeout: string): number {
  return Number.parseInt(timeout, 10) * (UNITS_MS[timeout.replace(/^\d+/, '')] ?? 1);
}
