/**
 * Shares PGlite's single session among open transactions. A transaction is suspended by rolling it back, and resumed
 * by replaying its log.
 *
 * - Under READ COMMITTED, queries that have neither written nor locked rows leave nothing behind, so they are pruned.
 * - A transaction that has written or locked rows, or uses stricter isolation, turns into a prepared transaction, its
 *   *guard*. The guard holds the real row and table locks and keeps the writes invisible.
 *   It is rolled back just before the replay.
 * - Under stricter isolation the replay imports the original snapshot. An empty prepared transaction, the *horizon*,
 *   marks that snapshot and keeps its row versions from being removed.
 * - The guard of a SERIALIZABLE transaction runs under REPEATABLE READ. PostgreSQL never aborts a prepared transaction,
 *   so a SERIALIZABLE guard would make conflicting transactions fail on every retry. The replay finds conflicts
 *   with committed transactions, so the first committer wins.
 */
import type { Engine } from './engine.ts';
import type { AwaitedLock } from './lock-probe.ts';
import { type Message, message, parseErrorFields, readCString } from './messages.ts';
import { Divergence, FAILING_EXECUTE, FAILING_QUERY, replay } from './replay.ts';
import { getRequiredKeys } from './replay-safe-statements.ts';
import { getCommandTags, type Session } from './session.ts';
import { BECOME_SUPERUSER_SQL, queryRows, SqlError } from './settings.ts';
import { type Routines, takesSnapshot } from './sql-text.ts';
import {
  emptyTape,
  isQuery,
  isStep,
  type LogEntry,
  pruneQueries,
  statusAfter,
  type Transaction,
} from './transaction.ts';

/** The state of a transaction from its first suspension to its end. */
interface Suspension {
  /**
   * The next three fields are IDs of prepared transactions (see the top of this file). `tableGuard` holds `tableLocks`
   * while another transaction runs DDL.
   */
  guard: number | null;
  tableGuard: number | null;
  horizon: number | null;
  /** Whether committing the guard has the same effect as a replay and `COMMIT`. */
  isGuardComplete: boolean;
  /** `LOCK TABLE` statements for the locks of pruned queries. */
  readonly tableLocks: Set<string>;
  /** The OIDs of the sequences that the transaction has advanced, which a replay rewinds. */
  readonly advancedSequences: Set<string>;
  isolation: string;
  /** A digest of the rows that the transaction has written. A replay must reproduce it. */
  digest: string | null;
  /**
   * A checksum of the deleted rows, which a replay must reproduce. A function or trigger can delete rows without the
   * statement's result showing it.
   */
  deletedRows: { readonly tables: string; readonly checksum: bigint } | null;
  /**
   * Describes any state, such as a cursor, that can be replayed only as long as no other transaction writes. Null if
   * there is none.
   */
  fragileState: string | null;
  /** Why the transaction cannot be resumed, or null. */
  divergence: Divergence | null;
}

const READ_COMMITTED = 'read committed';
const SERIALIZATION_FAILURE = '40001';
const LOCK_MODES =
  'AccessShare RowShare RowExclusive ShareUpdateExclusive Share ShareRowExclusive Exclusive AccessExclusive'.split(' ');
/** For each of `LOCK_MODES`, the conflicting modes, as a string of 1-based indexes. */
const LOCK_CONFLICTS = ['8', '78', '5678', '45678', '34678', '345678', '2345678', '12345678'];

export class Multiplexer {
  readonly #engine: Engine;
  readonly #routines: Routines;
  readonly #nextRandomSeed: () => number;
  readonly #suspensions = new Map<Transaction, Suspension>();
  /** The settings currently applied to the engine, as returned by `Settings.apply`. Null if they have changed since. */
  #appliedSettings: string | null = null;
  /** The sequence values, `random()` seed and log position, saved when the running transaction acquired the engine. */
  #checkpoint: { readonly sequences: Map<string, string>; readonly seed: number; readonly logIndex: number } | null =
    null;
  #lastGid = 0;
  readonly #gidsByXid = new Map<number, string>();

  /** Discards the transactions of the server's previous incarnation. */
  constructor(engine: Engine, routines: Routines, nextRandomSeed: () => number) {
    this.#engine = engine;
    this.#routines = routines;
    this.#nextRandomSeed = nextRandomSeed;
    this.rollBack();
    this.#becomeSuperuser();
    for (const [gid] of this.#query('select gid from pg_prepared_xacts')) this.#query(`rollback prepared '${gid}'`);
  }

  get hasPreparedTransactions(): boolean {
    return this.#gidsByXid.size > 0;
  }

  /** Applies a connection's settings to the engine. Throws `SqlError` if its startup message had an invalid setting. */
  applySettings(session: Session): void {
    const current = this.#appliedSettings;
    this.#appliedSettings = null;
    this.#appliedSettings = session.settings.apply(current);
  }

  invalidateSettings(): void {
    this.#appliedSettings = null;
  }

  /**
   * Aborts the running transaction. Sends a failing message first, because `Sync` alone would commit pending
   * statements.
   */
  rollBack(): void {
    for (const each of [FAILING_EXECUTE, message('S'), message('Q', 'rollback')]) this.#engine.exchange([each]);
  }

  /**
   * Called before a transaction acquires the engine. `mayStayOpen` is true if the transaction may still be open after
   * its first batch of messages.
   */
  begin(transaction: Transaction, mayStayOpen: boolean): void {
    this.applySettings(transaction.session);
    this.#checkpoint = null;
    if (mayStayOpen) this.#startSegment(transaction, this.#readSequences());
  }

  /** Whether the running transaction is safe to suspend, meaning that it uses READ COMMITTED and has only read data. */
  canSuspend(transaction: Transaction): boolean {
    const { log, status } = transaction;
    if (transaction.hasCommittedMidway || transaction.firstUnsyncedIndex < log.length) return false;
    if (status === 'E') return !transaction.hasSavepoint;
    if (!transaction.mustReplayReads && log.some(isQuery)) this.#inspect(transaction);
    return !transaction.mustReplayReads;
  }

  /**
   * Returns the statements of the running transaction whose replay concurrent writes could affect, or null if there is
   * no such risk. That requires replay-safe statements (see `replay-safe-statements.ts`), on tables without triggers or
   * rules, and not under SERIALIZABLE, where a replay may hit new conflicts. The list is empty if the cause is the
   * transaction as a whole.
   */
  findUnsafeStatements(transaction: Transaction): string[] | null {
    const { log, status, hasCommittedMidway, firstUnsyncedIndex } = transaction;
    if (status !== 'T' || hasCommittedMidway || firstUnsyncedIndex < log.length || hasCursor(log) || !log.some(isQuery))
      return [];
    const steps = log.filter(isStep).map(({ text, mayWrite, responses }) => ({
      text,
      mayWrite,
      requiredKeys: responses.some(({ type }) => type === 'E') ? null : getRequiredKeys(text, this.#routines),
    }));
    const unsafeSteps = steps.filter(({ requiredKeys }) => requiredKeys === null);
    if (unsafeSteps.length > 0) return unsafeSteps.map(({ text }) => text);
    if (String(this.#query('show transaction_isolation')) === 'serializable') return [];
    const keys = this.#query('select * from polder_keys()')[0]?.[0];
    if (keys == null) return steps.filter(({ mayWrite }) => mayWrite).map(({ text }) => text);
    const keylessSteps = steps.filter(({ requiredKeys }) =>
      requiredKeys?.some((key) => !JSON.parse(keys).includes(key)),
    );
    return keylessSteps.length === 0 ? null : keylessSteps.map(({ text }) => text);
  }

  /** Whether a write by another transaction would make this transaction impossible to resume. */
  isFragile(transaction: Transaction): boolean {
    return (this.#suspensions.get(transaction)?.fragileState ?? null) !== null;
  }

  /** Called before a statement that may write. */
  onWrite(writer: Transaction): void {
    for (const [transaction, suspension] of this.#suspensions) {
      if (transaction === writer || suspension.fragileState === null) continue;
      suspension.divergence ??= new Divergence(`it has ${suspension.fragileState}, and another connection has written`);
    }
  }

  /**
   * Suspends the running transaction. `abortedSql` is the SQL of a message that was aborted in the engine and is not in
   * the log. If `abortedSql` is set, returns the transaction's `statement_timeout` and `lock_timeout`.
   */
  suspend(transaction: Transaction, abortedSql: string | null): string[] {
    const isAborted = abortedSql !== null;
    const suspension = this.#getSuspension(transaction);
    const unsyncedEntries = transaction.log.splice(transaction.firstUnsyncedIndex);
    const hasFailed = transaction.status === 'E';
    let timeouts: string[] = [];
    let sequences: Map<string, string> | null = null;
    try {
      if (hasFailed) this.#dropFailedSteps(transaction);
      if (isAborted || hasFailed || unsyncedEntries.length > 0) {
        this.rollBack();
        sequences = this.#closeSegment(transaction);
        this.#replay(transaction, transaction.log);
        if (isAborted) timeouts = this.#query('show statement_timeout; show lock_timeout').flat() as string[];
        if (isAborted && takesSnapshot(abortedSql)) this.#keepSnapshot(transaction);
      }
      if (transaction.log.some(isQuery)) this.#inspect(transaction);
      if (transaction.mustReplayReads && transaction.log.some(isQuery)) this.#createGuard(transaction, suspension);
      else {
        this.#engine.exchange([message('Q', 'rollback')]);
        transaction.log = pruneQueries(transaction.log);
      }
    } catch (error) {
      this.#recordDivergence(suspension, error);
    }
    if (sequences !== null) this.#restoreSequences(transaction, sequences);
    transaction.log.push(...unsyncedEntries);
    if (suspension.horizon === null && hasCursor(transaction.log)) suspension.fragileState = 'a cursor';
    if (transaction.changesSettings) this.#appliedSettings = null;
    return timeouts;
  }

  /**
   * Resumes a suspended transaction. `ending` is set if its next statement is a commit or rollback. Returns the reason
   * why the transaction cannot continue, or null on success.
   */
  resume(transaction: Transaction, ending: 'commit' | 'rollback' | null): Divergence | null {
    const suspension = this.#getSuspension(transaction);
    const { guard, isGuardComplete, horizon } = suspension;
    // Other transactions' snapshots assume that no transaction ID below their horizon commits later.
    const isOlderThanHorizon = [...this.#suspensions.values()].some((other) => other !== suspension && other.horizon);
    const shouldCommitGuard =
      ending === 'commit' && transaction.status === 'T' && isGuardComplete && !isOlderThanHorizon;
    suspension.guard = this.#finishPrepared(guard, shouldCommitGuard ? 'commit' : 'rollback');
    suspension.tableGuard = this.#finishPrepared(suspension.tableGuard);
    if (shouldCommitGuard || ending === 'rollback') this.#resetToBegin(transaction);
    const { divergence } = suspension;
    Object.assign(suspension, { isGuardComplete: false, fragileState: null, divergence: null });
    const deletedRows = suspension.digest === null ? null : suspension.deletedRows;
    const expectedChecksum = deletedRows && this.#checksumRowPositions(deletedRows.tables) - deletedRows.checksum;
    const sequences = transaction.mustReplayReads ? this.#readSequences() : null;
    this.begin(transaction, sequences === null);
    try {
      if (divergence !== null) throw divergence;
      const syncedEntries = transaction.log.slice(0, transaction.firstUnsyncedIndex);
      this.#replay(transaction, syncedEntries);
      if (suspension.digest !== null && horizon === null && suspension.digest !== this.#readDigest()) {
        throw new Divergence('it writes different rows when the simulator replays it');
      }
      if (deletedRows !== null && this.#checksumRowPositions(deletedRows.tables) !== expectedChecksum) {
        throw new Divergence('it deletes different rows when the simulator replays it');
      }
      if (sequences !== null) this.#startSegment(transaction, sequences);
      if (transaction.status === 'E') this.#engine.exchange([FAILING_QUERY]);
      replay(this.#engine, transaction.log.slice(syncedEntries.length), this.#replayOptions(transaction));
      return null;
    } catch (error) {
      if (!(error instanceof Divergence)) throw error;
      this.rollBack();
      if (sequences !== null) this.#restoreSequences(transaction, sequences);
      this.#resetToBegin(transaction);
      this.applySettings(transaction.session);
      this.#replay(transaction, transaction.log);
      return error;
    }
  }

  /** Rolls back the transaction's guards and horizon. Call only while no transaction is running. */
  release(transaction: Transaction): void {
    const suspension = this.#suspensions.get(transaction);
    this.#suspensions.delete(transaction);
    for (const xid of [suspension?.guard, suspension?.tableGuard, suspension?.horizon])
      this.#finishPrepared(xid ?? null);
  }

  /** Whether other transactions have table locks that the engine does not know of. */
  hasUnguardedTables(runningTransaction: Transaction): boolean {
    return this.#findUnguarded(runningTransaction).length > 0;
  }

  /**
   * Acquires the table locks of other transactions' pruned queries. Only DDL and `LOCK` can conflict with these locks.
   */
  guardTables(nextTransaction: Transaction): void {
    for (const suspension of this.#findUnguarded(nextTransaction)) {
      this.#becomeSuperuser();
      this.#query('begin');
      for (const sql of suspension.tableLocks) this.#engine.exchange([message('Q', sql)]);
      suspension.tableGuard = this.#prepare();
      if (suspension.tableGuard === null) suspension.tableLocks.clear();
    }
  }

  /** Returns the suspended transactions that hold a lock. Call only while no transaction is running. */
  findLockHolders(lock: AwaitedLock): Transaction[] {
    let xids = lock.type === 'transaction' ? [lock.xid] : [...this.#gidsByXid.keys()];
    if (lock.type === 'relation') {
      const modes = (LOCK_CONFLICTS[lock.mode - 1] ?? '')
        .split('')
        .map((mode) => `'${LOCK_MODES[Number(mode) - 1]}Lock'`);
      xids = this.#query(
        `select own.transactionid from pg_locks held join pg_locks own using (virtualtransaction)
         where held.relation = ${lock.oid} and held.mode in (${modes.join()}) and own.locktype = 'transactionid'`,
      ).map(([xid]) => Number(xid));
    }
    return [...this.#suspensions]
      .filter(([, { guard, tableGuard, horizon }]) => xids.some((xid) => [guard, tableGuard, horizon].includes(xid)))
      .map(([transaction]) => transaction);
  }

  #getSuspension(transaction: Transaction): Suspension {
    const suspension = this.#suspensions.get(transaction) ?? {
      guard: null,
      tableGuard: null,
      horizon: null,
      isGuardComplete: false,
      tableLocks: new Set(),
      advancedSequences: new Set(),
      isolation: READ_COMMITTED,
      digest: null,
      deletedRows: null,
      fragileState: null,
      divergence: null,
    };
    this.#suspensions.set(transaction, suspension);
    return suspension;
  }

  #findUnguarded(excluded: Transaction): Suspension[] {
    return [...this.#suspensions]
      .filter(
        ([transaction, suspension]) =>
          transaction !== excluded && suspension.tableLocks.size > 0 && suspension.tableGuard === null,
      )
      .map(([, suspension]) => suspension);
  }

  /**
   * Queries the running transaction's isolation level and locks. The query takes a snapshot, so call this method only
   * after the transaction already has a snapshot.
   */
  #inspect(transaction: Transaction): void {
    const suspension = this.#getSuspension(transaction);
    const [isolation, mustReplayReads, locks] = this.#query('select * from polder_inspect()')[0] as string[];
    suspension.isolation = isolation === 'read uncommitted' ? READ_COMMITTED : (isolation as string);
    transaction.mustReplayReads ||=
      mustReplayReads === 't' || suspension.isolation !== READ_COMMITTED || hasCursor(transaction.log);
    // Record the table locks: a replay skips statements that matched no rows, so it would not retake their locks.
    // Do not record locks that a rollback to a savepoint could release.
    if (transaction.mustReplayReads && transaction.hasSavepoint) return;
    for (const sql of JSON.parse(locks ?? '[]')) suspension.tableLocks.add(sql);
  }

  /**
   * At isolation levels stricter than READ COMMITTED, a first query that blocks on a lock must keep the snapshot that
   * it took before waiting.
   */
  #keepSnapshot(transaction: Transaction): void {
    if (transaction.status !== 'T' || transaction.log.some(isQuery)) return;
    if (String(this.#query('show transaction_isolation')).startsWith('read ')) return;
    const query = message('Q', 'select');
    const responses = this.#engine.exchange([query]);
    const step = { message: query, parseBody: undefined, text: '', mayWrite: false, responses };
    transaction.log.push({ ...step, tape: emptyTape(), sideEffectSql: [] });
  }

  /** Turns the running transaction into its guard, a prepared transaction that keeps holding its locks. */
  #createGuard(transaction: Transaction, suspension: Suspension): void {
    const isStrict = suspension.isolation !== READ_COMMITTED;
    const isSerializable = suspension.isolation === 'serializable';
    suspension.digest = isStrict ? null : this.#readDigest();
    const tables = isStrict ? null : String(this.#query('select polder_written()'));
    const checksumAfterDeletes = tables === null ? 0n : this.#checksumRowPositions(tables);
    if (isSerializable) this.rollBack();
    else suspension.guard = this.#prepare();
    suspension.deletedRows =
      tables === null ? null : { tables, checksum: this.#checksumRowPositions(tables) - checksumAfterDeletes };
    suspension.isGuardComplete = suspension.guard !== null && !transaction.changesSettings;
    const sequences = this.#closeSegment(transaction);
    if (isStrict && suspension.horizon === null) {
      // A serializable horizon also keeps the predicate locks of the transactions that commit after it.
      this.#query(`begin isolation level ${suspension.isolation} read write`);
      suspension.horizon = this.#prepare();
      if (suspension.horizon === null) suspension.fragileState = 'a snapshot';
    }
    if (suspension.guard !== null) return;
    this.#replay(transaction, transaction.log, true);
    suspension.guard = this.#prepare();
    this.#restoreSequences(transaction, sequences);
    if (suspension.guard === null) suspension.fragileState = 'a temporary table, `NOTIFY` or a deferred constraint';
  }

  /** Prepares the running transaction and returns its ID. If PostgreSQL refuses, rolls back and returns null. */
  #prepare(): number | null {
    const gid = `polder ${++this.#lastGid}`;
    const responses = this.#engine.exchange([
      message('Q', `select pg_current_xact_id(); prepare transaction '${gid}'`),
    ]);
    if (responses.some(({ type }) => type === 'E')) {
      this.rollBack();
      return null;
    }
    const xid = Number(responses.find(({ type }) => type === 'D')?.body.toString('latin1', 6));
    this.#gidsByXid.set(xid, gid);
    return xid;
  }

  #finishPrepared(xid: number | null, action: 'commit' | 'rollback' = 'rollback'): null {
    if (xid === null) return null;
    this.#becomeSuperuser();
    this.#query(`${action} prepared '${this.#gidsByXid.get(xid)}'`);
    this.#gidsByXid.delete(xid);
    return null;
  }

  /** Discards all of a transaction's work, leaving only its `BEGIN`. */
  #resetToBegin(transaction: Transaction): void {
    const suspension = this.#getSuspension(transaction);
    transaction.log = transaction.hasBegun ? [{ sql: 'begin', kind: 'control' }] : [];
    transaction.mustReplayReads = false;
    suspension.tableLocks.clear();
    Object.assign(suspension, { horizon: this.#finishPrepared(suspension.horizon), digest: null, divergence: null });
    this.#checkpoint = null;
  }

  /** Removes the failed step and all later steps from the log, so that the replayed transaction can run queries. */
  #dropFailedSteps(transaction: Transaction): void {
    if (!transaction.hasSavepoint) {
      this.rollBack();
      this.#resetToBegin(transaction);
      this.applySettings(transaction.session);
      return;
    }
    const from = 1 + transaction.log.findLastIndex((entry) => !isStep(entry) || statusAfter(entry) === 'T');
    const failedEntries = transaction.log.splice(from);
    transaction.log.push(...pruneQueries(failedEntries));
    const savepointIndex = failedEntries.findLastIndex(
      (entry) => isStep(entry) && getCommandTags(entry.responses).includes('SAVEPOINT'),
    );
    const lostWrite = failedEntries
      .slice(0, savepointIndex + 1)
      .find((entry) => isStep(entry) && entry.mayWrite && getCommandTags(entry.responses).length > 0);
    if (lostWrite !== undefined && isStep(lostWrite)) throw Divergence.forStatement(lostWrite.text);
  }

  #recordDivergence(suspension: Suspension, error: unknown): void {
    if (!(error instanceof Divergence || error instanceof SqlError)) throw error;
    this.rollBack();
    suspension.divergence = error instanceof Divergence ? error : Divergence.forStatement('', error.response);
  }

  /**
   * Replays log entries, starting at the beginning of the transaction. `isLockOnly` is set if the replay only rebuilds
   * the guard.
   */
  #replay(transaction: Transaction, entries: readonly LogEntry[], isLockOnly = false): void {
    const { horizon, isolation: requestedIsolation } = this.#getSuspension(transaction);
    const isolation = isLockOnly ? 'repeatable read' : requestedIsolation;
    const [first] = entries;
    // Rewind the sequences before `BEGIN`: the rewind query takes a snapshot, after which `SET TRANSACTION` would fail.
    const rewindCount = first !== undefined && !isStep(first) && first.kind === 'rewind' ? 1 : 0;
    const options = { ...this.#replayOptions(transaction), isLockOnly };
    replay(this.#engine, entries.slice(0, rewindCount), options);
    if (horizon !== null) {
      const sql = `begin isolation level ${isolation}; set transaction snapshot '${this.#writeSnapshot(horizon, isolation === 'serializable')}'`;
      replay(this.#engine, [{ sql, kind: 'control' }], options);
    }
    replay(this.#engine, entries.slice(rewindCount), options);
  }

  #replayOptions(transaction: Transaction) {
    // Under SERIALIZABLE, even a statement that matches no rows takes predicate locks.
    const isSerializable = this.#getSuspension(transaction).isolation === 'serializable';
    return {
      startUs: transaction.startUs ?? this.#engine.environment.nowUs(),
      isSkippable: (sql: string) => !isSerializable && !this.#routines.mayAffectUncountedRows(sql),
    };
  }

  /**
   * Writes the file that `pg_export_snapshot` would have written just before the horizon, and returns its name.
   * PostgreSQL requires a running exporter, so the importer (the next transaction) is recorded as the exporter.
   */
  #writeSnapshot(horizon: number, isSerializable: boolean): string {
    const [folder, database, backend, lastLocalXid] = this.#query('select * from polder_backend()')[0] as string[];
    const runningXids = [...this.#gidsByXid.keys()].filter((xid) => xid < horizon);
    const lines = [
      ...[
        `vxid:${backend}/${Number(lastLocalXid) + 1}`,
        'pid:1',
        `dbid:${database}`,
        `iso:${isSerializable ? 3 : 2}`,
        'ro:0',
      ],
      ...[`xmin:${Math.min(horizon, ...runningXids)}`, `xmax:${horizon}`, `xcnt:${runningXids.length}`],
      ...[...runningXids.map((xid) => `xip:${xid}`), 'sof:1', 'sxcnt:0', 'rec:0', ''],
    ];
    this.#engine.writeFile(`${folder}/pg_snapshots/0`, lines.join('\n'));
    return '0';
  }

  /** Resets the sequences and reseeds `random()` for the next steps, and records that state as the checkpoint. */
  #startSegment(transaction: Transaction, sequences: Map<string, string>): void {
    const seed = this.#restoreSequences(transaction, sequences);
    this.#checkpoint = { sequences, seed, logIndex: transaction.mustReplayReads ? transaction.firstUnsyncedIndex : 0 };
  }

  /** Restores the sequences that a replay has rewound, and returns the new seed of `random()`. */
  #restoreSequences(transaction: Transaction, sequences: ReadonlyMap<string, string>): number {
    const seed = this.#nextRandomSeed();
    const advancedOids = this.#suspensions.get(transaction)?.advancedSequences;
    this.#query(rewindSql(new Map([...sequences].filter(([oid]) => advancedOids?.has(oid))), seed));
    return seed;
  }

  /**
   * Logs a directive that rewinds the sequences and `random()` to the checkpoint. Returns the current sequence values.
   */
  #closeSegment(transaction: Transaction): Map<string, string> {
    const current = this.#readSequences();
    if (this.#checkpoint === null) return current;
    const { sequences, seed, logIndex } = this.#checkpoint;
    const advancedSequences = new Map(
      [...sequences].filter(([oid, next]) => current.has(oid) && current.get(oid) !== next),
    );
    for (const oid of advancedSequences.keys()) this.#getSuspension(transaction).advancedSequences.add(oid);
    transaction.log.splice(logIndex, 0, { sql: rewindSql(advancedSequences, seed), kind: 'rewind' });
    this.#checkpoint = null;
    return current;
  }

  /** Returns the next value of each sequence by its OID. */
  #readSequences(): Map<string, string> {
    return new Map(this.#query('select * from polder_sequences()') as [string, string][]);
  }

  #checksumRowPositions(tables: string): bigint {
    return BigInt(String(this.#query(`select polder_positions('${tables}')`)));
  }

  #readDigest(): string {
    return String(this.#query('select polder_digest()'));
  }

  #becomeSuperuser(): void {
    if (this.#appliedSettings === BECOME_SUPERUSER_SQL) return;
    this.#query(BECOME_SUPERUSER_SQL);
    this.#appliedSettings = BECOME_SUPERUSER_SQL;
  }

  #query(sql: string): (string | null)[][] {
    return queryRows(this.#engine, sql);
  }
}

/** Whether the message is an SSI serialization failure, which any statement of a transaction can raise. */
export function isSerializationFailure(response: Message | undefined): response is Message {
  const { C: code, F: file } = response === undefined ? ({} as Record<string, string>) : parseErrorFields(response);
  return code === SERIALIZATION_FAILURE && file === 'predicate.c';
}

function rewindSql(sequences: ReadonlyMap<string, string>, seed: number): string {
  return `select polder_rewind('{${[...sequences.keys()]}}', '{${[...sequences.values()]}}', ${seed})`;
}

/** Whether the log has opened a cursor or suspended a portal. Both keep the snapshot of their query. */
function hasCursor(log: readonly LogEntry[]): boolean {
  const opensCursor = ({ type, body }: Message): boolean =>
    type === 's' || (type === 'C' && readCString(body)[0] === 'DECLARE CURSOR');
  return log.some((entry) => isStep(entry) && entry.responses.some(opensCursor));
}
