/**
 * Decides which connection gets the engine. A transaction that has only read under READ COMMITTED yields between any two
 * statements. Any other keeps the engine while its client keeps talking, because a replay after the writes of others may
 * have another result. Its client may be waiting for one of those others, though, so it is overtaken once it stalls.
 */
import type { Multiplexer } from './multiplexer.ts';
import type { Session } from './session.ts';
import type { Routines } from './sql-text.ts';
import { isStep, type Transaction } from './transaction.ts';

/** How long a transaction must be idle to count as stalled. */
const STALL_US = 10_000;
/** How long a write waits before it overtakes a stalled transaction. */
const WRITE_PATIENCE_US = 100_000;
/** How long a transaction must be idle before it is overtaken although it cannot be resumed afterwards. */
const FRAGILE_STALL_US = 400_000;
/** A stalled transaction that goes on so soon after another connection's statement has probably waited for it. */
const REACTION_US = 3_000;

export class Scheduler {
  readonly #transactions: ReadonlyMap<Session, Transaction>;
  readonly #multiplexer: Multiplexer;
  readonly #routines: Routines;
  readonly #nowUs: () => number;
  /** The connections that have messages, in the order of their arrival. */
  readonly #queue = new Map<Session, { readonly sinceUs: number; mayWrite: boolean }>();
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
    const mayWrite = session.upcoming().texts.some((text) => this.#routines.mayWrite(text));
    this.#queue.set(session, { sinceUs: this.#queue.get(session)?.sinceUs ?? this.#nowUs(), mayWrite });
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
    for (const [session, { sinceUs, mayWrite }] of this.#queue) {
      const others = obstacles.filter((it) => it.session !== session && (mayWrite || it === holding));
      const dueUs = Math.max(0, ...others.map((it) => this.#overtakableAtUs(it, sinceUs, mayWrite)));
      if (dueUs <= this.#nowUs()) return session;
      delayUs = Math.min(delayUs, dueUs - this.#nowUs());
    }
    return delayUs;
  }

  /** Called when a connection gets the engine. */
  admit(session: Session): void {
    const mayWrite = this.#queue.get(session)?.mayWrite ?? false;
    this.#queue.delete(session);
    this.#lastAdmissionUs = this.#nowUs();
    for (const transaction of this.#transactions.values()) {
      if (transaction.session === session || !transaction.isPinned || transaction.overtakenBy === 'writes') continue;
      transaction.overtakenBy = mayWrite ? 'writes' : 'reads';
    }
  }

  /** Whether a suspended transaction delays writes. One that waits for a lock depends on the progress of others. */
  #isObstacle(transaction: Transaction): boolean {
    return (transaction.isPinned || this.#multiplexer.isFragile(transaction)) && transaction.session.pause !== 'lock';
  }

  #overtakableAtUs(transaction: Transaction, sinceUs: number, mayWrite: boolean): number {
    const { lastActiveUs, overtakenBy } = transaction;
    if (transaction.hasCommitted || (mayWrite && this.#multiplexer.isFragile(transaction))) {
      return lastActiveUs + FRAGILE_STALL_US;
    }
    if (overtakenBy === 'writes' || (overtakenBy === 'reads' && !mayWrite)) return 0;
    if (this.#stallPoints.size > 0 && this.#stallPoints.has(stallPointOf(transaction))) return 0;
    return Math.max(lastActiveUs + STALL_US, mayWrite ? sinceUs + WRITE_PATIENCE_US : 0);
  }
}

/** Returns the last statement of a transaction without its literals. */
function stallPointOf({ log }: Transaction): string {
  const step = log.filter(isStep).findLast(({ text }) => text !== '');
  return step?.text.replace(/'[^']*'|\d+/g, '') ?? '';
}
