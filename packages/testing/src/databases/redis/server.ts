/**
 * A Redis server that does no network or file I/O itself. It parses commands, runs them one at a time, and supports
 * blocking commands.
 */
import { HASH_COMMANDS, LIST_COMMANDS, SET_COMMANDS } from './collections.ts';
import { BlockedCommand, type Commands, failArity, throwNotSimulated } from './command.ts';
import { Database, type DatabaseOwner } from './database.ts';
import type { Lua } from './lua.ts';
import { decode, fail, NULL_ARRAY, parseCommand, type Reply, ReplyError, statusReply } from './resp.ts';
import { SCRIPT_COMMANDS } from './scripts.ts';
import {
  CONNECTION_COMMANDS,
  type Peer,
  SERVER_COMMANDS,
  Session,
  type SessionCall,
  type SharedState,
} from './session.ts';
import { SORTED_SET_COMMANDS } from './sorted-sets.ts';
import { STREAM_COMMANDS } from './streams.ts';
import { KEY_COMMANDS, STRING_COMMANDS } from './strings.ts';

const DATABASE_COUNT = 16;

const DATA_COMMANDS = {
  ...STRING_COMMANDS,
  ...KEY_COMMANDS,
  ...HASH_COMMANDS,
  ...LIST_COMMANDS,
  ...SET_COMMANDS,
  ...SORTED_SET_COMMANDS,
  ...STREAM_COMMANDS,
  ...SERVER_COMMANDS,
};
/** Scripts may call every data command except the blocking pops. */
const SCRIPTABLE = new Set(Object.keys(DATA_COMMANDS).filter((name) => !/^b[lrz]/.test(name)));
export const COMMANDS = new Map<string, Commands<SessionCall>[string]>(
  Object.entries({ ...DATA_COMMANDS, ...CONNECTION_COMMANDS, ...SCRIPT_COMMANDS }),
);

/** Commands that run immediately even after MULTI. */
const NEVER_QUEUED = ['exec', 'discard', 'multi', 'watch', 'quit'];
const ALLOWED_WHILE_SUBSCRIBED = ['subscribe', 'unsubscribe', 'psubscribe', 'punsubscribe', 'ping', 'quit'];

/** A command that changed data. Replaying it with the same timestamp on the same data has the same effect. */
export type Change = readonly [nowMs: number, database: number, ...words: string[]];

/** What the server needs from the simulated host that it runs on. */
export interface ServerEnvironment {
  readonly lua: Lua;
  readonly wallMs: () => number;
  readonly randomInt: (bound: number) => number;
  readonly setTimer: (afterUs: number, onExpired: () => void) => () => void;
  /** Persists an atomic group of changes, before any client sees them. */
  readonly persist: (changes: readonly Change[]) => void;
  readonly onExpiry: (key: string, expiredAgoMs: number) => void;
}

interface BlockedState {
  readonly command: BlockedCommand;
  readonly cancelTimer: () => void;
}

export class Server {
  readonly #environment: ServerEnvironment;
  readonly #sharedState: SharedState;
  /** The blocked sessions, longest waiting first. */
  readonly #blockedSessions = new Map<Session, BlockedState>();
  /** Keys that have changed while a session is blocked. */
  readonly #readyKeys: (readonly [Database, string])[] = [];
  /** Sessions that may have commands to run. */
  readonly #runnableSessions = new Set<Session>();
  #unpersistedChanges: Change[] = [];
  #hasCommandChangedData = false;
  #nowMs = 0;
  #lastSessionId = 0;

  /** Replays `persistedChanges`: the changes that earlier incarnations of the server passed to `persist`. */
  constructor(environment: ServerEnvironment, persistedChanges: readonly Change[] = []) {
    this.#environment = environment;
    const owner: DatabaseOwner = {
      nowMs: () => this.#nowMs,
      onChange: (db, key) => {
        this.#hasCommandChangedData = true;
        this.#onKeyModified(db, key);
      },
      onExpiry: (db, key, expiresMs) => {
        // Log the deletion, so that the key does not reappear if the clock moves backwards.
        this.#unpersistedChanges.push([expiresMs, db.index, 'del', key]);
        this.#onKeyModified(db, key);
        environment.onExpiry(key, this.#nowMs - expiresMs);
      },
    };
    const databases = Array.from({ length: DATABASE_COUNT }, (_, index) => new Database(index, owner));
    this.#sharedState = { databases, sessions: new Set(), scriptShas: new Set(), lua: environment.lua };
    const session = new Session(0, { address: '', write: () => {}, close: () => {} });
    for (const [nowMs, database, ...words] of persistedChanges) {
      this.#nowMs = nowMs;
      session.databaseIndex = database;
      this.#execute(session, words);
    }
    this.#unpersistedChanges = [];
  }

  connect(peer: Peer): Session {
    const session = new Session(++this.#lastSessionId, peer);
    this.#sharedState.sessions.add(session);
    return session;
  }

  /** Buffers the bytes and runs every complete command. Throws `NotSimulated` for unsupported Redis features. */
  receive(session: Session, bytes: string): void {
    session.input += bytes;
    this.#runnableSessions.add(session);
    this.#runSessions();
  }

  disconnect(session: Session): void {
    this.#sharedState.sessions.delete(session);
    this.#blockedSessions.get(session)?.cancelTimer();
    this.#blockedSessions.delete(session);
  }

  #runSessions(): void {
    this.#nowMs = Math.floor(this.#environment.wallMs());
    for (const session of this.#runnableSessions) {
      this.#runnableSessions.delete(session);
      this.#processInput(session);
    }
    if (this.#unpersistedChanges.length > 0) this.#environment.persist(this.#unpersistedChanges.splice(0));
    for (const session of this.#sharedState.sessions) {
      session.flush();
      if (session.isClosing) this.disconnect(session);
    }
  }

  #processInput(session: Session): void {
    let offset = 0;
    while (!this.#blockedSessions.has(session) && !session.isClosing) {
      const message = decode(session.input, offset);
      if (message === 'incomplete') break;
      const words = message === 'malformed' ? null : parseCommand(message);
      if (message === 'malformed' || words === null) {
        throwNotSimulated(
          `A Redis command that is not an array of strings (${JSON.stringify(session.input.slice(offset, offset + 20))})`,
        );
      }
      offset = message.end;
      if (words.length > 0) this.#onCommand(session, words);
      this.#serveBlockedSessions();
    }
    session.input = session.input.slice(offset);
  }

  #onCommand(session: Session, words: readonly string[]): void {
    const name = (words[0] as string).toLowerCase();
    const { transaction } = session;
    let result: Reply | BlockedCommand;
    if (session.respVersion === 2 && session.subscriptionCount > 0 && !ALLOWED_WHILE_SUBSCRIBED.includes(name)) {
      const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET';
      result = { type: 'error', text: `ERR Can't execute '${name}': only ${allowed} are allowed in this context` };
    } else if (transaction !== null && !NEVER_QUEUED.includes(name)) {
      if (name.endsWith('subscribe')) throwNotSimulated(`The Redis command ${name.toUpperCase()} in a transaction`);
      const isValid = hasValidArity(words);
      if (isValid) transaction.queuedCommands.push(words);
      else transaction.isAborted = true;
      result = isValid ? statusReply('QUEUED') : this.#execute(session, words);
    } else {
      result = this.#execute(session, words);
    }
    if (result instanceof BlockedCommand) this.#block(session, result);
    else session.queueReply(result);
  }

  #execute(session: Session, words: readonly string[]): Reply | BlockedCommand {
    const [name = '', ...args] = words;
    const db = this.#sharedState.databases[session.databaseIndex] as Database;
    const call: SessionCall = {
      ...this.#sharedState,
      db,
      session,
      nowMs: this.#nowMs,
      randomInt: this.#environment.randomInt,
      aofCommand: words,
      executeNested: (nestedWords, isScript) => this.#executeNested(session, nestedWords, isScript),
    };
    try {
      if (!hasValidArity(words)) failArity(name.toLowerCase());
      const result = getCommand(name)[1](call, ...args);
      // A script or transaction is not logged as a whole. Each of its inner commands has already been logged, and has
      // reset `#hasCommandChangedData`.
      if (this.#hasCommandChangedData) this.#unpersistedChanges.push([this.#nowMs, db.index, ...call.aofCommand]);
      return result;
    } catch (error) {
      if (error instanceof ReplyError) return { type: 'error', text: error.message };
      throw error;
    } finally {
      this.#hasCommandChangedData = false;
    }
  }

  #executeNested(session: Session, words: readonly string[], isScript: boolean): Reply {
    if (isScript && !hasValidArity(words)) fail('Wrong number of args calling Redis command from script');
    if (isScript && !SCRIPTABLE.has((words[0] as string).toLowerCase())) {
      fail('This Redis command is not allowed from script');
    }
    const result = this.#execute(session, words);
    return result instanceof BlockedCommand ? result.immediateReply : result;
  }

  #onKeyModified(db: Database, key: string): void {
    for (const session of this.#sharedState.sessions) session.onChange(db, key);
    if (this.#blockedSessions.size > 0) this.#readyKeys.push([db, key]);
  }

  #block(session: Session, command: BlockedCommand): void {
    const onTimeout = (): void => {
      this.#unblock(session, NULL_ARRAY);
      this.#runSessions();
    };
    const { timeoutMs } = command;
    const cancelTimer = timeoutMs === 0 ? () => {} : this.#environment.setTimer(1_000 * timeoutMs, onTimeout);
    this.#blockedSessions.set(session, { command, cancelTimer });
  }

  #unblock(session: Session, reply: Reply): void {
    this.#blockedSessions.get(session)?.cancelTimer();
    this.#blockedSessions.delete(session);
    session.queueReply(reply);
    this.#runnableSessions.add(session);
  }

  /** Retries blocked commands whose keys have changed. A retried command may in turn change more keys. */
  #serveBlockedSessions(): void {
    for (const [db, key] of this.#readyKeys) {
      for (const [session, { command }] of this.#blockedSessions) {
        if (session.databaseIndex !== db.index || !command.keys.includes(key)) continue;
        if (db.find(key)?.kind !== command.kind) continue;
        const result = this.#execute(session, command.getRetryCommand(key));
        if (!(result instanceof BlockedCommand)) this.#unblock(session, result);
      }
    }
    this.#readyKeys.length = 0;
  }
}

function getCommand(name: string): Commands<SessionCall>[string] {
  return COMMANDS.get(name.toLowerCase()) ?? throwNotSimulated(`The Redis command ${name.toUpperCase().slice(0, 40)}`);
}

/** Whether a command has the right number of arguments. */
function hasValidArity(words: readonly string[]): boolean {
  const [arity] = getCommand(words[0] as string);
  return arity < 0 ? words.length >= -arity : words.length === arity;
}
