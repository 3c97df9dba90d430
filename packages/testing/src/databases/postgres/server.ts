/**
 * One incarnation of the simulated PostgreSQL: many connections in front of an engine with one session. One transaction
 * has the engine at a time. `Scheduler` decides when another gets it, and `Multiplexer` switches between them.
 */
import type { Socket } from 'node:net';
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Host } from '../../runtime/host.ts';
import type { Engine } from './engine.ts';
import { answerQuestion, type Backends, type Execution } from './function-handlers.ts';
import { advisoryHolders, CANCELLED, DEADLOCK, isDeadlocked, waitLimit } from './locks.ts';
import { bytesOf, errorResponse, fatal, fieldsOf, identifier, type Message, message, readCString } from './messages.ts';
import { isSerializationFailure, Multiplexer } from './multiplexer.ts';
import { FAILING_MESSAGE, FAILING_QUERY, isNotification } from './replay.ts';
import { Scheduler } from './scheduler.ts';
import { type Received, Session, type Statement, tagsIn, toStoryAction } from './session.ts';
import { rowsOf, Settings, SqlError } from './settings.ts';
import {
  beginsTransaction,
  channelsAfter,
  commitsIn,
  customNamesIn,
  endingOf,
  findUnsupported,
  hidesSet,
  mayLockTables,
  type Routines,
} from './sql-text.ts';
import { readStartup } from './startup.ts';
import { emptyTape, Transaction } from './transaction.ts';

/** State shared by the server's incarnations in one run. */
export interface Database {
  readonly engine: Engine;
  readonly reported: ReadonlyMap<string, string>;
  readonly routines: Routines;
  /** The settings with a dot in their name that statements have mentioned. */
  readonly customNames: Set<string>;
  /** Whether any statement may change settings, because a function does. */
  hidesSet: boolean;
  lastPid: number;
}

export type CommitMoment = 'before' | 'after';

/** The time between a commit and its response. A crash can strike in between. */
const COMMIT_US = 500;
const DEADLOCK_TIMEOUT_US = 1_000_000;

const TERMINATED = fatal('57P01', 'terminating connection due to administrator command');
const LOST = 'the transaction of a connection that is gone';
const ONE_SESSION = 'the connections of the simulated PostgreSQL share one session';
const UNSUPPORTED_TAGS = /^(?:PREPARE|DEALLOCATE|DISCARD ALL|CREATE DATABASE)/;

export class Server {
  readonly #host: Host;
  readonly #database: Database;
  readonly #multiplexer: Multiplexer;
  readonly #scheduler: Scheduler;
  readonly #backends: Backends;
  readonly #sessions = new Set<Session>();
  /** The open transactions, running or suspended. */
  readonly #transactions = new Map<Session, Transaction>();
  /** Work that is deferred until no transaction has the engine. */
  #deferred: (() => void)[] = [];
  #running: Transaction | null = null;
  #execution: Execution | null = null;
  /** The connection that had the engine last. */
  #last: Session | null = null;
  /** Whether the last connection may have left temporary tables or cursors. */
  #mayHaveLeftovers = false;
  #cut: CommitMoment | null = null;
  #clockUs = 0;
  #cancelWakeUp: (() => void) | null = null;

  /** Takes over the engine from the previous incarnation, whose open transactions are lost. */
  constructor(host: Host, database: Database) {
    this.#host = host;
    this.#database = database;
    const { engine, routines, customNames } = database;
    const signal: Backends['signal'] = (target, onlyCancels) =>
      this.#deferred.push(() => (onlyCancels ? this.#cancel(target) : this.#close(target, [TERMINATED])));
    this.#backends = { sessions: this.#sessions, customNames, signal };
    engine.surroundings = {
      nowUs: () => taped(this.#execution?.tape.clockUs, this.#nowUs()),
      randomByte: () => taped(this.#execution?.tape.randomBytes, host.draw(256)),
      ask: (question) => {
        // Deferred triggers also run when the multiplexer prepares a transaction.
        if (this.#execution === null) return 't';
        if (isNotification(question)) this.#execution.tape.notifications.push(question);
        return taped(
          this.#execution.tape.replies,
          answerQuestion(JSON.parse(question), this.#execution, this.#backends),
        );
      },
    };
    const drawSeed = (): number => host.draw(2 ** 30) / 2 ** 30;
    this.#multiplexer = new Multiplexer(engine, routines, drawSeed);
    this.#scheduler = new Scheduler(this.#transactions, this.#multiplexer, routines, host);
    this.#rows('discard all');
    this.#rows(`select setseed(${drawSeed()})`);
    const unlogged = this.#rows(`select oid::regclass from pg_class where relpersistence = 'u' and relkind = 'r'`);
    // A crash empties these tables. The first incarnation has the rows of the schema.
    if (database.lastPid > 0 && unlogged.length > 0) this.#rows(`truncate ${unlogged.join(', ')}`);
  }

  /** Resets the connection of the next commit. */
  cutNextCommit(moment: CommitMoment): void {
    this.#cut = moment;
  }

  // ── Connections ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Serves a connection. Its server must allow half-open connections: what a client sent before its FIN still runs. */
  accept(socket: Socket, secure: (plain: Socket) => Socket): void {
    readStartup(socket, {
      secure,
      onStartup: (...startup) => this.#open(...startup),
      onCancel: (pid) => {
        this.#cancel([...this.#sessions].find((session) => session.pid === pid));
        this.#work();
      },
    });
  }

  #open(socket: Socket, parameters: ReadonlyMap<string, string>, rest: Buffer): void {
    if (parameters.has('replication')) return this.#failNotSimulated('A connection for replication', ONE_SESSION);
    const session = new Session(++this.#database.lastPid, socket, new Settings(this.#database.engine, parameters));
    this.#sessions.add(session);
    const reported = [...this.#database.reported].map(([name, value]) =>
      message('S', name, session.settings.get(name.toLowerCase()) ?? value),
    );
    session.answer([message('R', 0), ...reported, message('K', session.pid, 0), message('Z', Buffer.from('I'))]);
    session.flush();
    const receive = (bytes: Buffer): void => {
      session.cancelLimit?.();
      session.receive(bytes, this.#host.here());
      this.#enqueue(session);
      this.#work();
    };
    socket.on('data', receive).on('end', () => receive(bytesOf([message('X')])));
    socket.on('close', () => {
      this.#close(session, null);
      this.#work();
    });
    receive(rest);
  }

  #enqueue(session: Session): void {
    if (session.isClosed || session.pause !== null || session === this.#running?.session) return;
    if (session.inbox[0]?.type === 'X') this.#close(session, []);
    else if (session.hasRequest) this.#scheduler.add(session);
  }

  #close(session: Session, last: readonly Message[] | null): void {
    if (!this.#sessions.delete(session)) return;
    this.#scheduler.remove(session);
    session.close(last);
    session.releases++;
    const transaction = this.#transactions.get(session);
    this.#transactions.delete(session);
    if (transaction !== undefined) {
      if (transaction.status !== 'I') this.#host.here()?.({ type: 'command', target: LOST, data: 'ROLLBACK' });
      this.#deferred.push(() => this.#multiplexer.release(transaction));
    }
    if (transaction === this.#running) {
      this.#multiplexer.rollBack();
      // It may have committed settings before its last transaction began.
      this.#multiplexer.forgetSettings();
      this.#running = null;
    }
    this.#deferred.push(() => this.#database.engine.exchange(session.unprepare()));
  }

  #cancel(session: Session | undefined): void {
    if (session?.pause === 'sleep')
      this.#failNotSimulated('Cancelling `pg_sleep`', 'its statement has run when the sleep begins');
    else if (session?.pause === 'lock') this.#endWait(session, CANCELLED);
  }

  // ── Transactions ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Lets the engine work until every connection waits for its client, a timer or a lock. */
  #work(): void {
    this.#cancelWakeUp?.();
    for (;;) {
      const running = this.#running;
      if (running?.session.pause === null && running.session.hasRequest) {
        this.#proceed(running);
        continue;
      }
      if (running === null) for (const chore of this.#deferred.splice(0)) chore();
      for (const session of this.#sessions) {
        if (session.pause === 'lock' && session.wait?.holders().length === 0) this.#endWait(session, null);
      }
      const next = this.#scheduler.next(running);
      if (typeof next === 'number') {
        this.#cancelWakeUp = Number.isFinite(next) ? this.#later(next, () => {}) : null;
        return;
      }
      if (running === null) this.#activate(next);
      else this.#suspend(running, null);
    }
  }

  /** Gives the engine to a connection, for a new transaction or its suspended one. */
  #activate(session: Session): void {
    this.#scheduler.admit(session);
    if (this.#last !== session) this.#displace(this.#last);
    this.#last = session;
    const suspended = this.#transactions.get(session);
    const transaction = suspended ?? new Transaction(session);
    const { texts, isSynced } = session.upcoming();
    if (texts.some(mayLockTables)) this.#multiplexer.guardTables(transaction);
    transaction.changesSettings ||= this.#database.hidesSet;
    transaction.written = this.#cut === 'after' ? this.#written() : null;
    this.#transactions.set(session, transaction);
    this.#running = transaction;
    if (suspended !== undefined) {
      const runs = isSynced && session.inbox.find(({ type }) => 'QES'.includes(type))?.type !== 'S';
      return this.#resume(transaction, runs && texts.length === 1 ? endingOf(texts[0] as string) : null);
    }
    try {
      this.#multiplexer.begin(transaction, !isSynced || texts.some(beginsTransaction));
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      this.#close(session, [fatal(error.code, error.message)]);
    }
  }

  #resume(transaction: Transaction, ending: 'commit' | 'rollback' | null): void {
    const isCut = ending === 'commit' && this.#cut === 'before';
    const divergence = this.#multiplexer.resume(transaction, isCut ? 'rollback' : ending);
    if (divergence === null) return;
    if (isSerializationFailure(divergence.answer)) transaction.pendingFailure = divergence.answer;
    else {
      this.#failNotSimulated('A transaction that stays open while other connections work', divergence.message);
      this.#close(transaction.session, null);
    }
  }

  /** See `Multiplexer.suspend`. */
  #suspend(transaction: Transaction, aborted: string | null): string[] {
    if (transaction.hasCommitted) {
      this.#failNotSimulated(
        'A procedure or a transaction that may have committed in the same query, and then waits,',
        'it cannot be replayed',
      );
      this.#close(transaction.session, null);
      return [];
    }
    const timeouts = this.#multiplexer.suspend(transaction, aborted);
    this.#running = null;
    return timeouts;
  }

  /** Removes from the engine what the next connection must not see. */
  #displace(last: Session | null): void {
    if (last === null) return;
    last.wasDisplaced = true;
    this.#rows('discard sequences');
    if (!this.#mayHaveLeftovers) return;
    this.#mayHaveLeftovers = false;
    const [left] = this.#rows(
      `select 'The temporary table ' || relname from pg_class where relnamespace = pg_my_temp_schema() and relkind <> 'i'
       union all select 'The cursor ' || name || ' WITH HOLD' from pg_cursors where is_holdable`,
    );
    if (left !== undefined && !last.isClosed)
      this.#failNotSimulated(`${left[0]}, which outlives its transaction,`, ONE_SESSION);
    this.#rows('close all; discard temp');
  }

  /** Handles the messages of the connection up to its next `ReadyForQuery`, and answers. */
  #proceed(transaction: Transaction): void {
    const { session } = transaction;
    if (this.#multiplexer.hasUnguardedTables(transaction) && session.upcoming().texts.some(mayLockTables)) {
      this.#suspend(transaction, null);
      if (!session.isClosed) this.#activate(session);
      return;
    }
    let isReady = false;
    while (!isReady && session.hasRequest) {
      isReady = this.#handle(transaction, session.inbox.shift() as Received);
      if (this.#running !== transaction) return;
    }
    const isOver = isReady && transaction.status === 'I';
    const { sleptUs, written, hasFailed } = transaction;
    const commits = isOver && !hasFailed && (transaction.commits || (written !== null && written !== this.#written()));
    transaction.sleptUs = 0;
    transaction.lastActiveUs = this.#host.nowUs();
    if (isOver) this.#end(transaction);
    if (commits && this.#cut === 'after') return this.#cutCommit(session, 'after');
    const answer = (): void => {
      session.pause = null;
      session.flush();
      if (isReady && !isOver) this.#limitIdleness(session);
      this.#enqueue(session);
    };
    if (sleptUs === 0 && !commits) return answer();
    session.pause = sleptUs > 0 ? 'sleep' : 'commit';
    this.#later(sleptUs + (commits ? COMMIT_US : 0), answer);
  }

  /** Returns whether the connection is ready for a new query after this message. */
  #handle(transaction: Transaction, given: Received): boolean {
    const { session } = transaction;
    const statement = session.statementOf(given);
    const text = (given.type === 'Q' || given.type === 'E' ? statement?.text : undefined) ?? '';
    if (given.type === 'X') this.#close(session, []);
    else if (!'QPBDECHS'.includes(given.type)) this.#close(session, [fatal('08P01', 'invalid frontend message type')]);
    else if (text !== '') this.#prepareFor(transaction, statement as Statement, given);
    if (this.#running !== transaction) return false;
    const mayWrite = text !== '' && this.#database.routines.mayWrite(text);
    if (mayWrite) this.#multiplexer.onWrite(transaction);
    const execution: Execution = { transaction, tape: emptyTape(), effects: [], blocked: null };
    const all = this.#execute(execution, given, text);
    if (all === null) return false;
    const answers = all.filter(({ type }) => type !== 'A');
    transaction.notifications.push(...all.filter(({ type }) => type === 'A'));
    const { tape, effects } = execution;
    transaction.record({
      message: given,
      definition: session.definitionOf(given),
      text,
      mayWrite,
      answers,
      tape,
      effects,
    });
    const isReady = answers.some(({ type }) => type === 'Z');
    if ('QS'.includes(given.type) && !isReady) this.#failNotSimulated('A statement that ends PGlite', statement?.text);
    if (statement !== null) this.#examine(transaction, statement, answers);
    session.clearWait();
    session.answer(answers);
    if (statement !== null && (text !== '' || answers.some(({ type }) => type === 'E'))) {
      given.did?.(toStoryAction(statement, answers));
    }
    return isReady;
  }

  /** Returns the engine's answers to a message, or null if the message waits for a lock or has ended its connection. */
  #execute(execution: Execution, given: Received, text: string): Message[] | null {
    const { transaction } = execution;
    const { session, pendingFailure: doom } = transaction;
    const { engine } = this.#database;
    if (doom !== null && 'QPBE'.includes(given.type)) {
      transaction.pendingFailure = null;
      // A `COMMIT` that fails ends its transaction.
      if (endingOf(session.statementOf(given)?.text ?? '') === 'commit') this.#multiplexer.rollBack();
      return replaceError(engine.exchange([given.type === 'Q' ? FAILING_QUERY : FAILING_MESSAGE]), doom);
    }
    const { locks } = session;
    this.#execution = execution;
    const answers = session.perform(given, (messages) => engine.exchange(messages));
    this.#execution = null;
    if (transaction.terminatesItself) {
      this.#close(session, [TERMINATED]);
      return null;
    }
    if (execution.blocked === null && engine.awaited === null) return answers;
    const error = session.wait?.error;
    if (error != null) return replaceError(answers, errorResponse(error.slice(0, 5), error.slice(5)));
    session.locks = locks;
    transaction.sleptUs = 0;
    transaction.hasCommitted ||= tagsIn(answers).includes('COMMIT') || /\bconcurrently\b/i.test(text);
    // Outside of a transaction block, a procedure may have committed a part of its work.
    transaction.hasCommitted ||= !transaction.hasBegun && /^\s*(?:call\b|do\b.*\bcommit\b)/is.test(text);
    this.#block(execution, given);
    return null;
  }

  /** Inspects a statement before it runs. */
  #prepareFor(transaction: Transaction, statement: Statement, { did }: Received): void {
    const refused = findUnsupported(statement.text, this.#multiplexer.hasGuards);
    if (refused !== undefined) {
      this.#failNotSimulated(refused, ONE_SESSION);
      return this.#close(transaction.session, null);
    }
    transaction.commits = commitsIn(statement.text, transaction.status !== 'I' || transaction.hasBegun);
    if (!transaction.commits || this.#cut !== 'before') return;
    did?.({ ...toStoryAction(statement, []), error: 'a lost connection' });
    this.#cutCommit(transaction.session, 'before');
  }

  /** Inspects a statement's effects on the session. */
  #examine(transaction: Transaction, { text }: Statement, answers: readonly Message[]): void {
    const database = this.#database;
    const tags = tagsIn(answers);
    const refused = tags.find((tag) => UNSUPPORTED_TAGS.test(tag));
    if (refused !== undefined) this.#failNotSimulated(`\`${refused}\``, ONE_SESSION);
    if (database.engine.loadedLate) {
      this.#failNotSimulated(`The library that \`${text}\` needs`, 'it is not among the `extensions` of `postgres(…)`');
    }
    const error = answers.find(({ type }) => type === 'E');
    if (
      transaction.session.wasDisplaced &&
      /^(?:currval|lastval).* not yet defined/.test((error && fieldsOf(error)['M']) ?? '')
    ) {
      this.#failNotSimulated('`currval` or `lastval` outside of the transaction of `nextval`', ONE_SESSION);
    }
    transaction.trackLocks(text, tags, error !== undefined);
    if (tags.length === 0) return;
    database.routines.learn(text);
    transaction.isPinned ||= database.routines.hasHiddenEffects(text);
    database.hidesSet ||= hidesSet(text);
    const sets = tags.some((tag) => /^(?:RE)?SET$/.test(tag)) && /set\s+(?!local\b|transaction\b)/i.test(text);
    if (sets || database.hidesSet) {
      transaction.changesSettings = true;
      for (const name of customNamesIn(text)) database.customNames.add(name);
    }
    this.#mayHaveLeftovers ||= /\b(?:temp|temporary|pg_temp|hold)\b/i.test(text);
    if (tags.some((tag) => tag.endsWith('LISTEN'))) transaction.channels = channelsAfter(transaction.channels, text);
  }

  #end(transaction: Transaction): void {
    const { session } = transaction;
    this.#running = null;
    this.#transactions.delete(session);
    session.releaseTransactionLocks();
    if (transaction.channels !== session.channels && !transaction.hasFailed) {
      session.channels = transaction.channels;
      // The engine listens on the channels of all connections.
      const channels = [...this.#sessions].flatMap((each) => [...each.channels]);
      this.#rows(channels.map((channel) => `listen ${identifier(channel)}`).join(';'));
    }
    if (transaction.changesSettings) {
      session.settings.read(this.#database.customNames);
      this.#multiplexer.forgetSettings();
    }
    this.#multiplexer.release(transaction);
    for (const { body } of transaction.notifications) {
      const [channel] = readCString(body.subarray(4));
      for (const listener of this.#sessions) {
        if (!listener.channels.has(channel)) continue;
        listener.answer([message('A', session.pid, body.subarray(4))]);
        if (listener.pause === null && listener !== session) listener.flush();
      }
    }
  }

  #cutCommit(session: Session, moment: CommitMoment): void {
    this.#cut = null;
    this.#host.mark(`a connection that is lost ${moment} its commit takes effect`);
    this.#close(session, null);
  }

  #limitIdleness(session: Session): void {
    const limitMs = Number(session.settings.get('idle_in_transaction_session_timeout'));
    if (!(limitMs > 0) || session.inbox.length > 0 || session.isClosed) return;
    const error = fatal('25P03', 'terminating connection due to idle-in-transaction timeout');
    session.cancelLimit = this.#later(1_000 * limitMs, () => this.#close(session, [error]));
  }

  // ── Waits for locks ─────────────────────────────────────────────────────────────────────────────────────────────

  /** The engine cannot stop within a statement. So the statement has been cancelled, and is retried after the wait. */
  #block({ transaction, blocked }: Execution, given: Received): void {
    const { session } = transaction;
    const { awaited } = this.#database.engine;
    const statement = session.statementOf(given) ?? { text: 'COMMIT', values: [] };
    const timeouts = this.#suspend(transaction, statement.text);
    if (session.isClosed) return;
    session.inbox.unshift(given);
    session.pause = 'lock';
    session.flush();
    if (session.wait === null) {
      given.did?.({ ...toStoryAction(statement, []), result: 'nothing yet: the lock is taken' });
      const limit = waitLimit(blocked?.timeouts ?? timeouts);
      const cancelTimers =
        limit === null ? [] : [this.#later(1_000 * limit.ms, () => this.#endWait(session, limit.error))];
      session.wait = { holders: () => [], error: null, cancelTimers };
    }
    if (blocked !== null) session.wait.holders = () => advisoryHolders(this.#sessions, blocked.lock, session);
    else if (awaited !== null) {
      const holders = this.#multiplexer
        .holdersOf(awaited)
        .map((holder) => holder.session)
        .filter((holder) => holder !== session);
      if (holders.length === 0) {
        this.#failNotSimulated('A wait for this kind of lock', ONE_SESSION);
        return this.#close(session, null);
      }
      const releases = holders.map((holder) => holder.releases);
      session.wait.holders = () => holders.filter((it, at) => !it.isClosed && it.releases === releases[at]);
    }
    const checkDeadlock = (): void => void (isDeadlocked(session) && this.#endWait(session, DEADLOCK));
    session.wait.cancelTimers.push(this.#later(DEADLOCK_TIMEOUT_US, checkDeadlock));
  }

  #endWait(session: Session, error: string | null): void {
    if (session.wait !== null) session.wait.error ??= error;
    if (session.pause === 'lock') session.pause = null;
    this.#enqueue(session);
  }

  // ── The engine and the host ─────────────────────────────────────────────────────────────────────────────────────

  /** Each clock read takes a microsecond, so that two transactions never have the same time. */
  #nowUs(): number {
    const wallUs = Math.round(1_000 * this.#host.wallMs());
    const wasSetBack = wallUs < this.#clockUs - 100_000;
    this.#clockUs = wasSetBack ? wallUs : Math.max(wallUs, this.#clockUs + 1);
    return this.#clockUs + (this.#execution?.transaction.sleptUs ?? 0);
  }

  #rows(sql: string): (string | null)[][] {
    return rowsOf(this.#database.engine, sql);
  }

  /** Returns a counter that each writing transaction increments. */
  #written(): string {
    return String(this.#rows('select pg_snapshot_xmax(pg_current_snapshot())'));
  }

  #later(afterUs: number, act: () => void): () => void {
    return this.#host.setTimer(Math.ceil(afterUs), () => {
      act();
      this.#work();
    });
  }

  #failNotSimulated(what: string, why?: string): void {
    this.#host.fail(new NotSimulated(what, why));
  }
}

function taped<Value>(tape: Value[] | undefined, value: Value): Value {
  tape?.push(value);
  return value;
}

function replaceError(answers: readonly Message[], error: Message): Message[] {
  return answers.map((answer) => (answer.type === 'E' ? error : answer));
}
