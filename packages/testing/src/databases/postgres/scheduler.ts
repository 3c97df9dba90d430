/**
 * Decides which connection gets the engine. A transaction that has only read under READ COMMITTED yields between any two
 * statements. Any other keeps the engine while its client keeps talking, because a replay after the writes of others may
 * have another result. Its client may be waiting for one of those others, though, and clients have timeouts, so
 * every wait for the engine is bounded.
 */
import { hasShortTimeout } from './locks.ts';
import type { Multiplexer } from './multiplexer.ts';
import type { Session } from './session.ts';
import type { Routines } from './sql-text.ts';
import { isStep, pruneQueries, type Transaction } from './transaction.ts';

/** How long a transaction must be idle to count as stalled, and the longest wait of an urgent request. */
const STALL_US = 10_000;
/** The longest wait of any other request. */
const WRITE_PATIENCE_US = 100_000;
/** A transaction that cannot be resumed afterwards is overtaken once it has been idle, or a request has waited, so long. */
const FRAGILE_STALL_US = 400_000;
const FRAGILE_PATIENCE_US = 1_000_000;
/** A log of more entries is costly to replay, so requests wait for its running transaction even after others have passed. */
const LONG_LOG = 200;
/** A stalled transaction that goes on so soon after another connection's statement has probably waited for it. */
const REACTION_US = 3_000;

/** The next messages of a connection. */
interface Request {
  readonly sinceUs: number;
  readonly mayWrite: boolean;
  /** Whether it only reads, or would rather fail than wait for a lock. A delay would hide the lock from it. */
  readonly isUrgent: boolean;
}

export class Scheduler {
  readonly #transactions: ReadonlyMap<Session, Transaction>;
  readonly #multiplexer: Multiplexer;
  readonly #routines: Routines;
  readonly #nowUs: () => number;
  /** The connections that have messages, in the order of their arrival. */
  readonly #queue = new Map<Session, Request>();
  /**
   * The statements after which a transaction has waited for another connection. Later ones are overtaken there without
   * delay, because delays add up while they hold locks, until the clients of a correct program time out.
   */
  readonly #stallPoints = new Set<string>();
  #lastAdmissionUs = 0;

  constructor(
    transactions: ReadonlyMap<Session, Transaction>,
    multiplexer: Multiplexer,
    routines: Routines,
    nowUs: () => number,
  ) {
    this.#transactions = transactions;
    this.#multiplexer = multiplexer;
    this.#routines = routines;
    this.#nowUs = nowUs;
  }

  add(session: Session): void {
    const transaction = this.#transactions.get(session);
    if (transaction?.isPinned === true && session.wait === null && !this.#queue.has(session)) {
      const hasStalled = this.#lastAdmissionUs >= transaction.lastActiveUs + STALL_US;
      if (hasStalled && this.#nowUs() < this.#lastAdmissionUs + REACTION_US)
        this.#stallPoints.add(stallPointOf(transaction));
    }
    const { texts } = session.upcoming();
    const mayWrite = texts.some((text) => this.#routines.mayWrite(text));
    const isUrgent =
      !mayWrite ||
      texts.some((text) => this.#routines.probesLocks(text)) ||
      hasShortTimeout(session, [...pruneQueries(transaction?.log ?? []).map(({ sql }) => sql), ...texts]);
    this.#queue.set(session, { sinceUs: this.#queue.get(session)?.sinceUs ?? this.#nowUs(), mayWrite, isUrgent });
  }

  remove(session: Session): void {
    this.#queue.delete(session);
  }

  /** Returns the connection that may have the engine now, or else the microseconds after which to ask again. */
  next(running: Transaction | null): Session | number {
    if (this.#queue.size === 0) return Number.POSITIVE_INFINITY;
    const holding = running === null || this.#multiplexer.canYield(running) ? null : running;
    const obstacles = [...this.#transactions.values()].filter(
      (it) => it === holding || (it !== running && this.#isObstacle(it)),
    );
    let delayUs = Number.POSITIVE_INFINITY;
    for (const [session, request] of this.#queue) {
      const others = obstacles.filter((it) => it.session !== session && (request.mayWrite || it === holding));
      const dueUs = Math.max(0, ...others.map((it) => this.#overtakableAtUs(it, request, it === running)));
      if (dueUs <= this.#nowUs()) return session;
      delayUs = Math.min(delayUs, dueUs - this.#nowUs());
    }
    return delayUs;
  }

  /** Called when a connection gets the engine. */
  admit(session: Session): void {
    const isUrgent = this.#queue.get(session)?.isUrgent ?? true;
    this.#queue.delete(session);
    this.#lastAdmissionUs = this.#nowUs();
    for (const transaction of this.#transactions.values()) {
      if (transaction.session === session || !transaction.isPinned || transaction.overtakenBy === 'all') continue;
      transaction.overtakenBy = isUrgent ? 'urgent' : 'all';
    }
  }

  /** Whether a suspended transaction delays writes. One that waits for a lock depends on the progress of others. */
  #isObstacle(transaction: Transaction): boolean {
    return (transaction.isPinned || this.#multiplexer.isFragile(transaction)) && transaction.session.pause !== 'lock';
  }

  #overtakableAtUs(transaction: Transaction, { sinceUs, mayWrite, isUrgent }: Request, isRunning: boolean): number {
    const { lastActiveUs, overtakenBy, log } = transaction;
    if (transaction.hasCommitted || (mayWrite && this.#multiplexer.isFragile(transaction))) {
      return Math.min(lastActiveUs + FRAGILE_STALL_US, sinceUs + FRAGILE_PATIENCE_US);
    }
    const urgentAtUs = Math.min(lastActiveUs, sinceUs) + STALL_US;
    if (overtakenBy === 'all' || (overtakenBy === 'urgent' && isUrgent)) {
      return isRunning && log.length > LONG_LOG ? urgentAtUs : 0;
    }
    if (this.#stallPoints.size > 0 && this.#stallPoints.has(stallPointOf(transaction))) return 0;
    return isUrgent ? urgentAtUs : sinceUs + WRITE_PATIENCE_US;
  }
}

/** Returns the last statement of a transaction without its literals. */
function stallPointOf({ log }: Transaction): string {
  const step = log.filter(isStep).findLast(({ text }) => text !== '');
  return step?.text.replace(/'[^']*'|\d+/g, '') ?? '';
}
