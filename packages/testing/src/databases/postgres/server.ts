/**
 * One incarnation of the simulated PostgreSQL: many connections in front of an engine (PGlite) that has a single
 * session. Only one transaction uses the engine at a time. `Scheduler` decides when to switch, and `Multiplexer`
 * performs the switch.
 *
 * A `Session` object represents one client connection. Single letters such as 'Q' (Query) and 'Z' (ReadyForQuery) are
 * message types of PostgreSQL's wire protocol. The transaction status 'I' means idle.
 */
import type { Socket } from 'node:net';
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Host } from '../../runtime/host.ts';
import type { Engine } from './engine.ts';
import { type Backends, type Execution, handleHostCall } from './function-handlers.ts';
import { CANCELLED, DEADLOCK, findAdvisoryHolders, getWaitTimeout, isDeadlocked } from './locks.ts';
import {
  encodeMessages,
  errorResponse,
  fatalError,
  type Message,
  message,
  parseErrorFields,
  quoteIdentifier,
  readCString,
} from './messages.ts';
import { isSerializationFailure, Multiplexer } from './multiplexer.ts';
import { FAILING_EXECUTE, FAILING_QUERY, isNotification } from './replay.ts';
import { Scheduler } from './scheduler.ts';
import { SerializationFault } from './serialization-fault.ts';
import { type ClientMessage, getCommandTags, Session, type Statement, toReportedAction } from './session.ts';
import { queryRows, Settings, SqlError } from './settings.ts';
import {
  applyListenStatements,
  beginsTransaction,
  containsSetInRoutine,
  findCustomSettingNames,
  findUnsupportedFeature,
  hasStatement,
  mayLockTables,
  parseTransactionEnd,
  type Routines,
  willCommit,
} from './sql-text.ts';
import { readStartup } from './startup.ts';
import { emptyTape, Transaction } from './transaction.ts';

/** State shared by the server's incarnations in one run. */
export interface Database {
  readonly engine: Engine;
  readonly reportedSettings: ReadonlyMap<string, string>;
  readonly routines: Routines;
  /** The names of the custom settings (those containing a dot) that statements have mentioned. */
  readonly customSettingNames: Set<string>;
  /** Whether some SQL function contains a `SET`, in which case any statement may change settings. */
  hasSetInRoutine: boolean;
  lastPid: number;
}

/** A lost-commit fault resets the connection during a commit, either before or after the commit takes effect. */
export type CommitFaultTiming = 'before' | 'after';

/** The time between a commit and its response. A crash can strike in between. */
const COMMIT_DELAY_US = 500;
const DEADLOCK_TIMEOUT_US = 1_000_000;

const TERMINATED = fatalError('57P01', 'terminating connection due to administrator command');
const SHARED_SESSION_REASON = 'the connections of the simulated PostgreSQL share one session';
const UNSUPPORTED_TAGS = /^(?:PREPARE|DEALLOCATE|DISCARD ALL|CREATE DATABASE)/;

export class Server {
  readonly serializationFault: SerializationFault;
  readonly #host: Host;
  readonly #database: Database;
  readonly #multiplexer: Multiplexer;
  readonly #scheduler: Scheduler;
  readonly #backends: Backends;
  readonly #sessions = new Set<Session>();
  /** The open transactions, running or suspended. */
  readonly #transactions = new Map<Session, Transaction>();
  /** Work that is deferred until no transaction is using the engine. */
  #deferredTasks: (() => void)[] = [];
  /** The transaction that is currently using the engine. */
  #running: Transaction | null = null;
  #execution: Execution | null = null;
  /** The connection that last used the engine. */
  #lastSession: Session | null = null;
  /** Whether the last connection may have left temporary tables or cursors. */
  #mayHaveTempObjects = false;
  #pendingCommitFault: CommitFaultTiming | null = null;
  #clockUs = 0;
  #cancelWakeUp: (() => void) | null = null;

  /** Takes over the engine from the previous incarnation, whose open transactions are lost. */
  constructor(host: Host, database: Database) {
    this.#host = host;
    this.#database = database;
    this.serializationFault = new SerializationFault(host, this.#sessions, this.#transactions);
    const { engine, routines, customSettingNames } = database;
    const signal: Backends['signal'] = (target, isCancelOnly) =>
      this.#deferredTasks.push(() => (isCancelOnly ? this.#cancel(target) : this.#close(target, [TERMINATED])));
    this.#backends = { sessions: this.#sessions, customSettingNames, signal };
    engine.environment = {
      nowUs: () => recordOnTape(this.#execution?.tape.clockUs, this.#nowUs()),
      randomByte: () => recordOnTape(this.#execution?.tape.randomBytes, host.draw(256)),
      handleHostCall: (request) => {
        // A host call can arrive while no client message is executing, because deferred triggers run when the
        // multiplexer prepares a transaction.
        if (this.#execution === null) return 't';
        if (isNotification(request)) this.#execution.tape.notifications.push(request);
        return recordOnTape(
          this.#execution.tape.replies,
          handleHostCall(JSON.parse(request), this.#execution, this.#backends),
        );
      },
    };
    const randomSeed = (): number => host.draw(2 ** 30) / 2 ** 30;
    this.#multiplexer = new Multiplexer(engine, routines, randomSeed);
    this.#scheduler = new Scheduler(this.#transactions, this.#multiplexer, routines, host);
    this.#query('discard all');
    this.#query(`select setseed(${randomSeed()})`);
    const unloggedTables = this.#query(
      `select oid::regclass from pg_class where relpersistence = 'u' and relkind = 'r'`,
    );
    // A crash truncates unlogged tables. The first incarnation keeps the rows that the schema inserted.
    if (database.lastPid > 0 && unloggedTables.length > 0) this.#query(`truncate ${unloggedTables.join(', ')}`);
  }

  /** Injects a lost-commit fault: resets the connection just before or after its next commit takes effect. */
  loseNextCommit(timing: CommitFaultTiming): void {
    this.#pendingCommitFault = timing;
  }

  // ── Connections ─────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Serves a connection. The listener must allow half-open connections, so that statements sent before a FIN still run.
   */
  accept(socket: Socket, upgradeToTls: (tcpSocket: Socket) => Socket): void {
    readStartup(socket, {
      upgradeToTls,
      onStartup: (...startup) => this.#open(...startup),
      onCancel: (pid) => {
        this.#cancel([...this.#sessions].find((session) => session.pid === pid));
        this.#runUntilIdle();
      },
    });
  }

  #open(socket: Socket, parameters: ReadonlyMap<string, string>, unparsedBytes: Buffer): void {
    if (parameters.has('replication'))
      return this.#failNotSimulated('A connection for replication', SHARED_SESSION_REASON);
    const session = new Session(++this.#database.lastPid, socket, new Settings(this.#database.engine, parameters));
    this.#sessions.add(session);
    const parameterStatuses = [...this.#database.reportedSettings].map(([name, value]) =>
      message('S', name, session.settings.get(name.toLowerCase()) ?? value),
    );
    session.queueResponses([
      message('R', 0),
      ...parameterStatuses,
      message('K', session.pid, 0),
      message('Z', Buffer.from('I')),
    ]);
    session.flush();
    const receive = (bytes: Buffer): void => {
      session.cancelIdleTimeout?.();
      session.receive(bytes, this.#host.createCallSiteReporter());
      this.#enqueue(session);
      this.#runUntilIdle();
    };
    socket.on('data', receive).on('end', () => receive(encodeMessages([message('X')])));
    socket.on('close', () => {
      this.#close(session, null);
      this.#runUntilIdle();
    });
    receive(unparsedBytes);
  }

  #enqueue(session: Session): void {
    if (session.isClosed || session.pauseReason !== null || session === this.#running?.session) return;
    if (session.inbox[0]?.type === 'X') this.#close(session, []);
    else if (session.isAwaitingResponse) this.#scheduler.add(session);
  }

  #close(session: Session, finalMessages: readonly Message[] | null): void {
    if (!this.#sessions.delete(session)) return;
    this.#scheduler.remove(session);
    session.close(finalMessages);
    session.lockReleaseCount++;
    const transaction = this.#transactions.get(session);
    this.#transactions.delete(session);
    if (transaction !== undefined) {
      if (transaction.status !== 'I')
        this.#host.createCallSiteReporter()?.({
          type: 'command',
          target: 'the closed PostgreSQL',
          connection: session.pid,
          data: 'ROLLBACK',
        });
      this.#deferredTasks.push(() => this.#multiplexer.release(transaction));
    }
    if (transaction === this.#running) {
      this.#multiplexer.rollBack();
      // The connection may have committed setting changes before its last transaction began.
      this.#multiplexer.invalidateSettings();
      this.#running = null;
    }
    this.#deferredTasks.push(() => this.#database.engine.exchange(session.createCloseMessages()));
  }

  #cancel(session: Session | undefined): void {
    if (session?.pauseReason === 'sleep')
      this.#failNotSimulated('Cancelling `pg_sleep`', 'its statement finishes before the sleep begins');
    else if (session?.pauseReason === 'lock') this.#endWait(session, CANCELLED);
  }

  // ── Transactions ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Runs the engine until every connection is waiting for its client, a timer or a lock. */
  #runUntilIdle(): void {
    this.#cancelWakeUp?.();
    for (;;) {
      const running = this.#running;
      if (running?.session.pauseReason === null && running.session.isAwaitingResponse) {
        this.#serveRequest(running);
        continue;
      }
      if (running === null) for (const task of this.#deferredTasks.splice(0)) task();
      for (const session of this.#sessions) {
        if (session.pauseReason === 'lock' && session.lockWait?.getHolders().length === 0) this.#endWait(session, null);
      }
      const sessionOrDelayUs = this.#scheduler.pickNext(running);
      if (typeof sessionOrDelayUs === 'number') {
        this.#cancelWakeUp = Number.isFinite(sessionOrDelayUs) ? this.#schedule(sessionOrDelayUs, () => {}) : null;
        return;
      }
      if (running === null) this.#activate(sessionOrDelayUs);
      else this.#suspend(running, null);
    }
  }

  /** Switches the engine to a connection, and begins or resumes that connection's transaction. */
  #activate(session: Session): void {
    this.#scheduler.admit(session);
    if (this.#lastSession !== session) this.#clearSessionState(this.#lastSession);
    this.#lastSession = session;
    const suspended = this.#transactions.get(session);
    const transaction = suspended ?? new Transaction(session);
    const { statements, isSynced } = session.peekStatements();
    if (statements.some(mayLockTables)) this.#multiplexer.guardTables(transaction);
    transaction.changesSettings ||= this.#database.hasSetInRoutine;
    transaction.writeCountAtStart = this.#pendingCommitFault === 'after' ? this.#countWriteTransactions() : null;
    this.#transactions.set(session, transaction);
    this.#running = transaction;
    if (suspended !== undefined) {
      const executesStatement = isSynced && session.inbox.find(({ type }) => 'QES'.includes(type))?.type !== 'S';
      return this.#resume(
        transaction,
        executesStatement && statements.length === 1 ? parseTransactionEnd(statements[0] as string) : null,
      );
    }
    try {
      this.#multiplexer.begin(transaction, !isSynced || statements.some(beginsTransaction));
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      this.#close(session, [fatalError(error.code, error.message)]);
    }
  }

  #resume(transaction: Transaction, ending: 'commit' | 'rollback' | null): void {
    const isCommitLost = ending === 'commit' && this.#pendingCommitFault === 'before';
    const divergence = this.#multiplexer.resume(transaction, isCommitLost ? 'rollback' : ending);
    if (divergence === null) return;
    if (isSerializationFailure(divergence.errorResponse)) transaction.pendingFailure = divergence.errorResponse;
    else {
      this.#failNotSimulated('A transaction that stays open while other connections work', divergence.message);
      this.#close(transaction.session, null);
    }
  }

  /**
   * Suspends the running transaction. `abortedSql` is the statement that blocked on a lock, if any. If it is given,
   * returns the transaction's `statement_timeout` and `lock_timeout`.
   */
  #suspend(transaction: Transaction, abortedSql: string | null): string[] {
    if (transaction.hasCommittedMidway) {
      this.#failNotSimulated(
        'A procedure or a transaction that may have committed in the same query, and then waits,',
        'it cannot be replayed',
      );
      this.#close(transaction.session, null);
      return [];
    }
    const timeouts = this.#multiplexer.suspend(transaction, abortedSql);
    this.#running = null;
    return timeouts;
  }

  /** Clears the previous connection's session state from the engine, so that the next connection cannot see it. */
  #clearSessionState(previousSession: Session | null): void {
    if (previousSession === null) return;
    previousSession.hasLostEngineState = true;
    this.#query('discard sequences');
    if (!this.#mayHaveTempObjects) return;
    this.#mayHaveTempObjects = false;
    const [leftover] = this.#query(
      `select 'The temporary table ' || relname from pg_class where relnamespace = pg_my_temp_schema() and relkind <> 'i'
       union all select 'The cursor ' || name || ' WITH HOLD' from pg_cursors where is_holdable`,
    );
    if (leftover !== undefined && !previousSession.isClosed)
      this.#failNotSimulated(`${leftover[0]}, which outlives its transaction,`, SHARED_SESSION_REASON);
    this.#query('close all; discard temp');
  }

  /** Handles the connection's messages up to the next `ReadyForQuery`, and sends the responses. */
  #serveRequest(transaction: Transaction): void {
    const { session } = transaction;
    if (this.#multiplexer.hasUnguardedTables(transaction) && session.peekStatements().statements.some(mayLockTables)) {
      this.#suspend(transaction, null);
      if (!session.isClosed) this.#activate(session);
      return;
    }
    let isReadyForQuery = false;
    while (!isReadyForQuery && session.isAwaitingResponse) {
      isReadyForQuery = this.#handleMessage(transaction, session.inbox.shift() as ClientMessage);
      if (this.#running !== transaction) return;
    }
    const hasEnded = isReadyForQuery && transaction.status === 'I';
    const { sleptUs, writeCountAtStart, hasFailed } = transaction;
    const didCommit =
      hasEnded &&
      !hasFailed &&
      (transaction.isCommitting ||
        (writeCountAtStart !== null && writeCountAtStart !== this.#countWriteTransactions()));
    transaction.sleptUs = 0;
    transaction.lastActiveUs = this.#host.nowUs();
    if (hasEnded) this.#endTransaction(transaction);
    if (didCommit && this.#pendingCommitFault === 'after') return this.#injectLostCommit(session, 'after');
    const respond = (): void => {
      session.pauseReason = null;
      session.flush();
      if (isReadyForQuery && !hasEnded) this.#startIdleTimeout(session);
      this.#enqueue(session);
    };
    if (sleptUs === 0 && !didCommit) return respond();
    session.pauseReason = sleptUs > 0 ? 'sleep' : 'commit';
    this.#schedule(sleptUs + (didCommit ? COMMIT_DELAY_US : 0), respond);
  }

  /** Handles one client message. Returns whether the connection is then ready for a new query. */
  #handleMessage(transaction: Transaction, request: ClientMessage): boolean {
    const { session } = transaction;
    const statement = session.getStatement(request);
    const text = (request.type === 'Q' || request.type === 'E' ? statement?.text : undefined) ?? '';
    if (request.type === 'X') this.#close(session, []);
    else if (!'QPBDECHS'.includes(request.type))
      this.#close(session, [fatalError('08P01', 'invalid frontend message type')]);
    else if (text !== '') this.#beforeStatement(transaction, statement as Statement, request);
    if (this.#running !== transaction) return false;
    const mayWrite = text !== '' && this.#database.routines.mayWrite(text);
    if (mayWrite) this.#multiplexer.onWrite(transaction);
    const execution: Execution = { transaction, tape: emptyTape(), effects: [], blockedOn: null };
    const engineMessages = this.#execute(execution, request, text);
    if (engineMessages === null) return false;
    const responses = engineMessages.filter(({ type }) => type !== 'A');
    transaction.notifications.push(...engineMessages.filter(({ type }) => type === 'A'));
    const { tape, effects } = execution;
    transaction.record({
      message: request,
      parseBody: session.getDefinition(request),
      text,
      mayWrite,
      responses,
      tape,
      sideEffectSql: effects,
    });
    const isReadyForQuery = responses.some(({ type }) => type === 'Z');
    if ('QS'.includes(request.type) && !isReadyForQuery)
      this.#failNotSimulated('A statement that ends PGlite', statement?.text);
    if (statement !== null) this.#afterStatement(transaction, statement, responses);
    session.clearWait();
    session.queueResponses(responses);
    if (statement !== null && (text !== '' || responses.some(({ type }) => type === 'E'))) {
      request.reportAction?.(toReportedAction(session, statement, responses));
    }
    return isReadyForQuery;
  }

  /** Returns the engine's responses to a message, or null if the message blocks on a lock or closes the connection. */
  #execute(execution: Execution, request: ClientMessage, text: string): Message[] | null {
    const { transaction } = execution;
    const { session, pendingFailure } = transaction;
    const { engine } = this.#database;
    if (pendingFailure !== null && 'QPBE'.includes(request.type)) {
      transaction.pendingFailure = null;
      // A `COMMIT` that fails ends its transaction.
      if (parseTransactionEnd(session.getStatement(request)?.text ?? '') === 'commit') this.#multiplexer.rollBack();
      return replaceError(engine.exchange([request.type === 'Q' ? FAILING_QUERY : FAILING_EXECUTE]), pendingFailure);
    }
    const { locks } = session;
    this.#execution = execution;
    const responses = session.sendToEngine(request, (messages) => engine.exchange(messages));
    this.#execution = null;
    if (transaction.terminatesItself) {
      this.#close(session, [TERMINATED]);
      return null;
    }
    if (execution.blockedOn === null && engine.awaitedLock === null) return responses;
    const error = session.lockWait?.error;
    if (error != null) return replaceError(responses, errorResponse(error.slice(0, 5), error.slice(5)));
    session.locks = locks;
    transaction.sleptUs = 0;
    transaction.hasCommittedMidway ||=
      getCommandTags(responses).includes('COMMIT') || hasStatement(text, /\bconcurrently\b/);
    // Outside of a transaction block, a procedure may have committed a part of its work.
    transaction.hasCommittedMidway ||= !transaction.hasBegun && hasStatement(text, /^(?:call\b|do\b.*\bcommit\b)/);
    this.#startLockWait(execution, request);
    return null;
  }

  /** Runs before a statement: rejects unsupported features, and injects pending faults. */
  #beforeStatement(transaction: Transaction, statement: Statement, { reportAction }: ClientMessage): void {
    const unsupported = findUnsupportedFeature(statement.text, this.#multiplexer.hasPreparedTransactions);
    if (unsupported !== undefined) {
      this.#failNotSimulated(unsupported, SHARED_SESSION_REASON);
      return this.#close(transaction.session, null);
    }
    transaction.isCommitting = willCommit(statement.text, transaction.status !== 'I' || transaction.hasBegun);
    if (transaction.isCommitting && parseTransactionEnd(statement.text) === 'commit')
      transaction.pendingFailure ??= this.serializationFault.beforeCommit(transaction);
    if (!transaction.isCommitting || this.#pendingCommitFault !== 'before') return;
    reportAction?.({ ...toReportedAction(transaction.session, statement, []), error: 'a lost connection' });
    this.#injectLostCommit(transaction.session, 'before');
  }

  /** Runs after a statement: records its effects on the session, and rejects unsupported features. */
  #afterStatement(transaction: Transaction, { text }: Statement, responses: readonly Message[]): void {
    const database = this.#database;
    const tags = getCommandTags(responses);
    const unsupported = tags.find((tag) => UNSUPPORTED_TAGS.test(tag));
    if (unsupported !== undefined) this.#failNotSimulated(`\`${unsupported}\``, SHARED_SESSION_REASON);
    if (database.engine.hasRejectedLibraryLoad) {
      this.#failNotSimulated(`The library that \`${text}\` needs`, 'it is not among the `extensions` of `postgres(…)`');
    }
    const error = responses.find(({ type }) => type === 'E');
    if (
      transaction.session.hasLostEngineState &&
      /^(?:currval|lastval).* not yet defined/.test((error && parseErrorFields(error)['M']) ?? '')
    ) {
      this.#failNotSimulated('`currval` or `lastval` outside of the transaction of `nextval`', SHARED_SESSION_REASON);
    }
    transaction.trackLocks(text, tags, error !== undefined);
    if (tags.length === 0) return;
    database.routines.addDefinitions(text);
    transaction.mustReplayReads ||= database.routines.hasHiddenEffects(text);
    database.hasSetInRoutine ||= containsSetInRoutine(text);
    const setsSessionVariable =
      tags.some((tag) => /^(?:RE)?SET$/.test(tag)) && hasStatement(text, /^(?:re)?set (?!local |transaction )/);
    if (setsSessionVariable || database.hasSetInRoutine) {
      transaction.changesSettings = true;
      for (const name of findCustomSettingNames(text)) database.customSettingNames.add(name);
    }
    this.#mayHaveTempObjects ||= hasStatement(text, /\b(?:temp|temporary|pg_temp|hold)\b/);
    if (tags.some((tag) => tag.endsWith('LISTEN')))
      transaction.channels = applyListenStatements(transaction.channels, text);
  }

  #endTransaction(transaction: Transaction): void {
    const { session } = transaction;
    this.#running = null;
    this.#transactions.delete(session);
    session.releaseTransactionLocks();
    this.serializationFault.onTransactionEnd(session);
    if (transaction.channels !== session.channels && !transaction.hasFailed) {
      session.channels = transaction.channels;
      // The engine listens on the channels of all connections.
      const channels = [...this.#sessions].flatMap((each) => [...each.channels]);
      this.#query(channels.map((channel) => `listen ${quoteIdentifier(channel)}`).join(';'));
    }
    if (transaction.changesSettings) {
      session.settings.refreshFromEngine(this.#database.customSettingNames);
      this.#multiplexer.invalidateSettings();
    }
    this.#multiplexer.release(transaction);
    for (const { body } of transaction.notifications) {
      const [channel] = readCString(body.subarray(4));
      for (const listener of this.#sessions) {
        if (!listener.channels.has(channel)) continue;
        listener.queueResponses([message('A', session.pid, body.subarray(4))]);
        if (listener.pauseReason === null && listener !== session) listener.flush();
      }
    }
  }

  #injectLostCommit(session: Session, timing: CommitFaultTiming): void {
    this.#pendingCommitFault = null;
    this.#host.mark(`a connection that is lost ${timing} its commit takes effect`);
    this.#close(session, null);
  }

  #startIdleTimeout(session: Session): void {
    const timeoutMs = Number(session.settings.get('idle_in_transaction_session_timeout'));
    if (!(timeoutMs > 0) || session.inbox.length > 0 || session.isClosed) return;
    const error = fatalError('25P03', 'terminating connection due to idle-in-transaction timeout');
    session.cancelIdleTimeout = this.#schedule(1_000 * timeoutMs, () => this.#close(session, [error]));
  }

  // ── Waits for locks ─────────────────────────────────────────────────────────────────────────────────────────────

  /** The engine cannot pause mid-statement, so a blocked statement is cancelled, and retried when the wait ends. */
  #startLockWait({ transaction, blockedOn }: Execution, request: ClientMessage): void {
    const { session } = transaction;
    const { awaitedLock } = this.#database.engine;
    const statement = session.getStatement(request) ?? { text: 'COMMIT', values: [] };
    const timeouts = this.#suspend(transaction, statement.text);
    if (session.isClosed) return;
    session.inbox.unshift(request);
    session.pauseReason = 'lock';
    session.flush();
    if (session.lockWait === null) {
      request.reportAction?.({ ...toReportedAction(session, statement, []), result: 'nothing yet: the lock is taken' });
      const timeout = getWaitTimeout(blockedOn?.timeouts ?? timeouts);
      const cancelTimers =
        timeout === null ? [] : [this.#schedule(1_000 * timeout.ms, () => this.#endWait(session, timeout.error))];
      session.lockWait = { getHolders: () => [], error: null, cancelTimers };
    }
    if (blockedOn !== null)
      session.lockWait.getHolders = () => findAdvisoryHolders(this.#sessions, blockedOn.lock, session);
    else if (awaitedLock !== null) {
      const holders = this.#multiplexer
        .findLockHolders(awaitedLock)
        .map((holder) => holder.session)
        .filter((holder) => holder !== session);
      if (holders.length === 0) {
        this.#failNotSimulated('A wait for this kind of lock', SHARED_SESSION_REASON);
        return this.#close(session, null);
      }
      const releaseCounts = holders.map((holder) => holder.lockReleaseCount);
      session.lockWait.getHolders = () =>
        holders.filter((holder, index) => !holder.isClosed && holder.lockReleaseCount === releaseCounts[index]);
    }
    const checkDeadlock = (): void => void (isDeadlocked(session) && this.#endWait(session, DEADLOCK));
    session.lockWait.cancelTimers.push(this.#schedule(DEADLOCK_TIMEOUT_US, checkDeadlock));
  }

  #endWait(session: Session, error: string | null): void {
    if (session.lockWait !== null) session.lockWait.error ??= error;
    if (session.pauseReason === 'lock') session.pauseReason = null;
    this.#enqueue(session);
  }

  // ── The engine and the host ─────────────────────────────────────────────────────────────────────────────────────

  /** Each clock read advances the clock by a microsecond, so that two transactions never have the same timestamp. */
  #nowUs(): number {
    const wallUs = Math.round(1_000 * this.#host.wallMs());
    const wasSetBack = wallUs < this.#clockUs - 100_000;
    this.#clockUs = wasSetBack ? wallUs : Math.max(wallUs, this.#clockUs + 1);
    return this.#clockUs + (this.#execution?.transaction.sleptUs ?? 0);
  }

  #query(sql: string): (string | null)[][] {
    return queryRows(this.#database.engine, sql);
  }

  /** Returns a counter that each writing transaction increments. */
  #countWriteTransactions(): string {
    return String(this.#query('select pg_snapshot_xmax(pg_current_snapshot())'));
  }

  #schedule(afterUs: number, callback: () => void): () => void {
    return this.#host.setTimer(Math.ceil(afterUs), () => {
      callback();
      this.#runUntilIdle();
    });
  }

  #failNotSimulated(feature: string, reason?: string): void {
    this.#host.fail(new NotSimulated(feature, reason));
  }
}

/** Records a nondeterministic value on the tape (the replay log of the executing message), and returns the value. */
function recordOnTape<Value>(tape: Value[] | undefined, value: Value): Value {
  tape?.push(value);
  return value;
}

function replaceError(responses: readonly Message[], error: Message): Message[] {
  return responses.map((response) => (response.type === 'E' ? error : response));
}
