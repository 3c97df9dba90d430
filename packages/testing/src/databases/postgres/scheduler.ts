/**
 * Decides which connection may use the database engine, which runs one transaction at a time. A pre-empted transaction
 * is resumed later by replaying its log of statements.
 *
 * A READ COMMITTED transaction that has been read-only so far yields between any two statements. Any other transaction
 * holds the engine as long as its client keeps sending, because a replay after concurrent writes may have a different
 * result. However, that client may itself be waiting for another connection, and clients have timeouts, so every wait
 * for the engine is bounded. In half of the runs, short transactions also yield if they are replay-safe
 * (see `replay-safe-statements.ts`).
 */
import type { Host } from '../../runtime/host.ts';
import { hasShortTimeout } from './locks.ts';
import type { Multiplexer } from './multiplexer.ts';
import { getRequiredKeys } from './replay-safe-statements.ts';
import type { Session } from './session.ts';
import { fingerprintSql } from './sql-script.ts';
import { beginsTransaction, type Routines } from './sql-text.ts';
import { isQuery, isStep, type LogEntry, pruneQueries, type Transaction } from './transaction.ts';

/** The idle time after which a transaction counts as stalled. Also the maximum wait of an urgent request. */
const STALL_US = 10_000;
/** The maximum wait of a non-urgent request, if the host allows long pauses. */
const MAX_WRITE_WAIT_US = 100_000;
/**
 * A fragile transaction is one that may not be resumable. It is pre-empted only after it has been idle for
 * `FRAGILE_STALL_US`, or after a request has waited for `FRAGILE_MAX_WAIT_US`.
 */
const FRAGILE_STALL_US = 400_000;
const FRAGILE_MAX_WAIT_US = 1_000_000;
/**
 * A transaction with more log entries than this is expensive to replay, so requests wait for it even if it
 * has already been pre-empted once.
 */
const LONG_LOG_ENTRIES = 200;
/**
 * If a stalled transaction continues this soon after another connection's statement, it was probably waiting for that
 * statement.
 */
const REACTION_WINDOW_US = 3_000;
const MAX_NOTED_CHARACTERS = 200;

/** A connection's pending messages, which are waiting for the engine. */
interface Request {
  readonly queuedAtUs: number;
  readonly mayWrite: boolean;
  /**
   * Whether the request is read-only or takes locks without waiting (as with `NOWAIT`). If such a request were delayed,
   * it could never observe another transaction's locks.
   */
  readonly isUrgent: boolean;
  /** The statements that the request adds to the log, and that are not safe to replay. */
  readonly unsafeStatements: readonly string[];
}

export class Scheduler {
  readonly #transactions: ReadonlyMap<Session, Transaction>;
  readonly #multiplexer: Multiplexer;
  readonly #routines: Routines;
  readonly #host: Host;
  /** The connections that have messages, in the order of their arrival. */
  readonly #queue = new Map<Session, Request>();
  /**
   * A stall point is a statement after which some transaction has waited for another connection. Later transactions are
   * pre-empted as soon as they reach a stall point. Otherwise, delays would accumulate while locks are held, and the
   * clients of a correct program would time out.
   */
  readonly #stallPoints = new Set<string>();
  /** The statements that have been reported as blind spots. */
  readonly #notedStatements = new Set<string>();
  #lastAdmissionUs = 0;
  /** Caches `Multiplexer.findUnsafeStatements`. A result is valid while `entry` is the transaction's last log entry. */
  readonly #classifications = new WeakMap<
    Transaction,
    { readonly entry: LogEntry | undefined; readonly unsafeStatements: readonly string[] | null }
  >();
  /** Whether replay-safe transactions yield in this run. Chosen randomly on first use. */
  #isYieldingEnabled: boolean | null = null;

  constructor(
    transactions: ReadonlyMap<Session, Transaction>,
    multiplexer: Multiplexer,
    routines: Routines,
    host: Host,
  ) {
    this.#transactions = transactions;
    this.#multiplexer = multiplexer;
    this.#routines = routines;
    this.#host = host;
  }

  add(session: Session): void {
    const transaction = this.#transactions.get(session);
    if (transaction?.mustReplayReads === true && session.lockWait === null && !this.#queue.has(session)) {
      const hasStalled = this.#lastAdmissionUs >= transaction.lastActiveUs + STALL_US;
      if (hasStalled && this.#host.nowUs() < this.#lastAdmissionUs + REACTION_WINDOW_US)
        this.#stallPoints.add(getStallPoint(transaction));
    }
    const { statements } = session.peekStatements();
    const mayWrite = statements.some((text) => this.#routines.mayWrite(text));
    const isUrgent =
      !mayWrite ||
      statements.some((text) => this.#routines.usesNonBlockingLocks(text)) ||
      hasShortTimeout(session, [...pruneQueries(transaction?.log ?? []).map(({ sql }) => sql), ...statements]);
    const isAutocommit = transaction === undefined && !statements.some(beginsTransaction);
    const unsafeStatements = isAutocommit
      ? []
      : statements.filter((text) => getRequiredKeys(text, this.#routines) === null);
    const queuedAtUs = this.#queue.get(session)?.queuedAtUs ?? this.#host.nowUs();
    this.#queue.set(session, { queuedAtUs, mayWrite, isUrgent, unsafeStatements });
  }

  remove(session: Session): void {
    this.#queue.delete(session);
  }

  /** Returns the connection to run now. If none may run yet, returns how long to wait, in microseconds. */
  pickNext(running: Transaction | null): Session | number {
    if (this.#queue.size === 0) return Number.POSITIVE_INFINITY;
    const engineHolder = running === null || this.#multiplexer.canSuspend(running) ? null : running;
    if (engineHolder !== null) this.#classify(engineHolder);
    const blockers = [...this.#transactions.values()].filter(
      (transaction) => transaction === engineHolder || (transaction !== running && this.#blocksWrites(transaction)),
    );
    let delayUs = Number.POSITIVE_INFINITY;
    for (const [session, request] of this.#queue) {
      const requestBlockers = blockers.filter(
        (transaction) =>
          transaction.session !== session &&
          (request.mayWrite || transaction === engineHolder) &&
          !this.#yieldsTo(transaction, request),
      );
      let dueUs = Math.max(
        0,
        ...requestBlockers.map((transaction) => this.#preemptibleAtUs(transaction, request, transaction === running)),
      );
      const shortPauseEndUs = request.queuedAtUs + STALL_US;
      if (dueUs > shortPauseEndUs && !this.#host.requestLongPause()) dueUs = shortPauseEndUs;
      if (dueUs <= this.#host.nowUs()) return session;
      for (const blocker of requestBlockers) this.#notePause(blocker, request);
      delayUs = Math.min(delayUs, dueUs - this.#host.nowUs());
    }
    return delayUs;
  }

  /** Called when a connection gets the engine. */
  admit(session: Session): void {
    const request = this.#queue.get(session);
    this.#queue.delete(session);
    this.#lastAdmissionUs = this.#host.nowUs();
    for (const transaction of this.#transactions.values()) {
      if (transaction.session === session || !transaction.mustReplayReads || transaction.preemptedBy === 'all')
        continue;
      if (request === undefined || this.#yieldsTo(transaction, request)) continue;
      transaction.preemptedBy = request.isUrgent ? 'urgent' : 'all';
    }
  }

  /** Reports the statements because of which the request waits for a transaction, whatever the seed. */
  #notePause(blocker: Transaction, request: Request): void {
    const classification = this.#classifications.get(blocker);
    // Some drivers have a statement described before they execute it. The pause between the two hides no race.
    const unsynced = blocker.log.slice(blocker.firstUnsyncedIndex).filter(isStep);
    const isPreparing = unsynced.length > 0 && unsynced.every(({ text }) => text === '');
    if (classification === undefined || isPreparing) return;
    const { unsafeStatements } = classification;
    const isWholeTransaction = unsafeStatements?.length === 0;
    const firstQuery = blocker.log.find(isQuery);
    const statements =
      isWholeTransaction && firstQuery && isStep(firstQuery)
        ? [firstQuery.text]
        : (unsafeStatements ?? request.unsafeStatements);
    for (const statement of statements) {
      if (statement === '' || this.#notedStatements.has(statement)) continue;
      this.#notedStatements.add(statement);
      const sql = fingerprintSql(statement);
      const excerpt = sql.length > MAX_NOTED_CHARACTERS ? `${sql.slice(0, MAX_NOTED_CHARACTERS)}…` : sql;
      const scope = isWholeTransaction ? 'the transaction that starts with' : 'a transaction after';
      this.#host.noteBlindSpot(
        `PostgreSQL: races may be missed, because the simulator could not interleave ${scope} \`${excerpt}\``,
        statement,
      );
    }
  }

  #classify(running: Transaction): void {
    const entry = running.log.at(-1);
    if (this.#isYieldingEnabled === false || this.#classifications.get(running)?.entry === entry) return;
    const unsafeStatements =
      running.log.length > LONG_LOG_ENTRIES ? [] : this.#multiplexer.findUnsafeStatements(running);
    if (unsafeStatements === null) this.#isYieldingEnabled ??= this.#host.draw(2) === 0;
    this.#classifications.set(running, { entry, unsafeStatements });
  }

  /**
   * Whether a replay-safe transaction yields to the request. If possible, a request that is not
   * replay-safe waits for the transaction to
   * finish, so that the requester does not block on the transaction's locks and get suspended with a log that cannot be
   * replayed.
   */
  #yieldsTo(transaction: Transaction, request: Request): boolean {
    const classification = this.#classifications.get(transaction);
    if (
      !this.#isYieldingEnabled ||
      classification?.unsafeStatements !== null ||
      classification.entry !== transaction.log.at(-1)
    )
      return false;
    if (this.#multiplexer.isFragile(transaction)) return false;
    return (
      request.unsafeStatements.length === 0 || (this.#queue.get(transaction.session)?.unsafeStatements.length ?? 0) > 0
    );
  }

  /**
   * Whether a suspended transaction delays other connections' writes. A transaction that is waiting for a lock does
   * not, because the lock holder must be able to proceed.
   */
  #blocksWrites(transaction: Transaction): boolean {
    return (
      (transaction.mustReplayReads || this.#multiplexer.isFragile(transaction)) &&
      transaction.session.pauseReason !== 'lock'
    );
  }

  #preemptibleAtUs(transaction: Transaction, { queuedAtUs, mayWrite, isUrgent }: Request, isRunning: boolean): number {
    const { lastActiveUs, preemptedBy, log } = transaction;
    if (transaction.hasCommittedMidway || (mayWrite && this.#multiplexer.isFragile(transaction))) {
      return Math.min(lastActiveUs + FRAGILE_STALL_US, queuedAtUs + FRAGILE_MAX_WAIT_US);
    }
    const urgentAtUs = Math.min(lastActiveUs, queuedAtUs) + STALL_US;
    if (preemptedBy === 'all' || (preemptedBy === 'urgent' && isUrgent)) {
      return isRunning && log.length > LONG_LOG_ENTRIES ? urgentAtUs : 0;
    }
    if (this.#stallPoints.size > 0 && this.#stallPoints.has(getStallPoint(transaction))) return 0;
    return isUrgent ? urgentAtUs : queuedAtUs + MAX_WRITE_WAIT_US;
  }
}

/** Returns the transaction's last statement, with literals removed. */
function getStallPoint({ log }: Transaction): string {
  const step = log.filter(isStep).findLast(({ text }) => text !== '');
  return fingerprintSql(step?.text ?? '');
}
