/**
 * Implements the PostgreSQL functions that `functions.ts` redirects to the simulator, such as advisory locks and
 * `pg_sleep`. Each result is a string: `t` (true), `f` (false), another value, `!<error>` or `?<warning>`.
 */
import { CANCELLED, findAdvisoryHolders, parseTimeoutMs, STATEMENT_TIMEOUT } from './locks.ts';
import { quoteLiteral } from './messages.ts';
import type { Lock, Session } from './session.ts';
import type { Tape, Transaction } from './transaction.ts';

/** The execution state of one client message. */
export interface Execution {
  readonly transaction: Transaction;
  /** Records the clock values, random bytes and simulator replies that the message consumes, for later replays. */
  readonly tape: Tape;
  /** SQL statements that reproduce the side effects when the transaction is replayed (see `Step.effects`). */
  readonly effects: string[];
  /** The advisory lock that the statement could not get, with its `statement_timeout` and `lock_timeout`. */
  blockedOn: { readonly lock: Lock; readonly timeouts: readonly string[] } | null;
}

/** What these functions need from the server. */
export interface Backends {
  readonly sessions: ReadonlySet<Session>;
  readonly customSettingNames: Set<string>;
  /** Cancels another connection's statement, or terminates that connection. */
  signal(target: Session, isCancelOnly: boolean): void;
}

export function handleHostCall(args: readonly (string | null)[], execution: Execution, backends: Backends): string {
  const [operation, arg1 = '', arg2 = '', ...rest] = args as readonly string[];
  const { transaction, effects } = execution;
  const { session } = transaction;
  switch (operation) {
    case 'lock':
    case 'try': {
      const lock = { key: arg1, mode: arg2, scope: rest[0] as Lock['scope'] };
      if (findAdvisoryHolders(backends.sessions, lock, session).length === 0) {
        session.locks = [...session.locks, lock];
        return 't';
      }
      if (operation === 'try') return 'f';
      if (session.lockWait?.error != null) return `!${session.lockWait.error}`;
      execution.blockedOn = { lock, timeouts: rest.slice(1) };
      return `!${CANCELLED}`;
    }
    case 'unlock': {
      const index = session.locks.findIndex(
        ({ key, mode, scope }) => key === arg1 && mode === arg2 && scope === 'session',
      );
      if (index < 0) return `?you don't own a lock of type ${arg2}`;
      session.locks = session.locks.toSpliced(index, 1);
      return 't';
    }
    case 'unlock all':
      session.locks = session.locks.filter(({ scope }) => scope !== 'session');
      return 't';
    case 'sleep':
      return sleep(transaction, 1_000_000 * Number(arg1), 1_000 * parseTimeoutMs(arg2));
    case 'set':
      effects.push(`select polder_set_config(${quote(arg1)}, ${quote(arg2)}, ${rest[0] === 'true'})`);
      if (rest[0] === 'true') return 't';
      transaction.changesSettings = true;
      if (arg1?.includes('.')) backends.customSettingNames.add(arg1);
      return 't';
    case 'notify':
      effects.push(`select pg_notify(${quote(arg1)}, ${quote(arg2)})`);
      return 't';
    case 'pid':
      return String(session.pid);
    case 'channels':
      return JSON.stringify([...session.channels]);
    default:
      return signalBackend(transaction, operation === 'cancel', Number(arg1), backends);
  }
}

function quote(value: string | null): string {
  return value === null ? 'null' : quoteLiteral(value);
}

function signalBackend(transaction: Transaction, isCancelOnly: boolean, pid: number, backends: Backends): string {
  const target = [...backends.sessions].find((session) => session.pid === pid);
  if (target === undefined) return `?PID ${pid} is not a PostgreSQL backend process`;
  if (target === transaction.session) {
    transaction.terminatesItself = !isCancelOnly;
    return `!${CANCELLED}`;
  }
  backends.signal(target, isCancelOnly);
  return 't';
}

/** Implements `pg_sleep` without blocking: advances the statement's clock and delays its response instead. */
function sleep(transaction: Transaction, durationUs: number, timeoutUs: number): string {
  const untilUs = transaction.sleptUs + Math.min(Math.ceil(Math.max(0, durationUs || 0)), 2 ** 48);
  const isTimedOut = timeoutUs > 0 && untilUs > timeoutUs;
  transaction.sleptUs = isTimedOut ? timeoutUs : untilUs;
  return isTimedOut ? `!${STATEMENT_TIMEOUT}` : 't';
}
