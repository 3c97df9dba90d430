/**
 * A Redis server without sockets and files. It parses commands, runs them one at a time, and supports blocking
 * commands.
 */
import { HASHES, LISTS, SETS } from './collections.ts';
import { Blocked, type Commands, failArity, throwNotSimulated } from './command.ts';
import { Database, type DatabaseOwner } from './database.ts';
import type { Lua } from './lua.ts';
import { decode, fail, NULL_ARRAY, parseCommand, type Reply, ReplyError, status } from './resp.ts';
import { SCRIPTS } from './scripts.ts';
import {
  CONNECTION_COMMANDS,
  type Peer,
  SERVER_COMMANDS,
  Session,
  type SessionCall,
  type SharedState,
} from './session.ts';
import { SORTED_SETS } from './sorted-sets.ts';
import { STREAMS } from './streams.ts';
import { KEYS, STRINGS } from './strings.ts';

const DATABASES = 16;

const DATA_COMMANDS = {
  ...STRINGS,
  ...KEYS,
  ...HASHES,
  ...LISTS,
  ...SETS,
  ...SORTED_SETS,
  ...STREAMS,
  ...SERVER_COMMANDS,
};
/** Scripts may call every data command except the blocking pops. */
const SCRIPTABLE = new Set(Object.keys(DATA_COMMANDS).filter((name) => !/^b[lrz]/.test(name)));
export const COMMANDS = new Map<string, Commands<SessionCall>[string]>(
  Object.entries({ ...DATA_COMMANDS, ...CONNECTION_COMMANDS, ...SCRIPTS }),
);

const NEVER_QUEUED = ['exec', 'discard', 'multi', 'watch', 'quit'];
const ALLOWED_WHILE_SUBSCRIBED = ['subscribe', 'unsubscribe', 'psubscribe', 'punsubscribe', 'ping', 'quit'];

/** A command that changed data. Replaying it with the same timestamp on the same data has the same effect. */
export type Change = readonly [nowMs: number, database: number, ...words: string[]];

/** The services that a server needs from its machine. */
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
  readonly blocked: Blocked;
  readonly cancelTimer: () => void;
}

export class Server {
  readonly #environment: ServerEnvironment;
  readonly #shared: SharedState;
  /** The blocked sessions, longest waiting first. */
  readonly #waiting = new Map<Session, BlockedState>();
  /** Keys that have changed while a session is blocked. */
  readonly #readyKeys: (readonly [Database, string])[] = [];
  /** Sessions that may have commands to run. */
  readonly #runnable = new Set<Session>();
  #changes: Change[] = [];
  #hasChanged = false;
  #nowMs = 0;
  #lastSessionId = 0;

  /** `persistedChanges` holds the changes that earlier incarnations passed to `persist`. They are replayed. */
  constructor(environment: ServerEnvironment, persistedChanges: readonly Change[] = []) {
    this.#environment = environment;
    const owner: DatabaseOwner = {
      nowMs: () => this.#nowMs,
      onChange: (db, key) => {
        this.#hasChanged = true;
        this.#touch(db, key);
      },
      onExpiry: (db, key, expiresMs) => {
        // Log the deletion, so that the key does not reappear if the clock moves backwards.
        this.#changes.push([expiresMs, db.number, 'del', key]);
        this.#touch(db, key);
        environment.onExpiry(key, this.#nowMs - expiresMs);
      },
    };
    const databases = Array.from({ length: DATABASES }, (_, number) => new Database(number, owner));
    this.#shared = { databases, sessions: new Set(), scripts: new Set(), lua: environment.lua };
    const session = new Session(0, { address: '', write: () => {}, close: () => {} });
    for (const [nowMs, database, ...words] of persistedChanges) {
      this.#nowMs = nowMs;
      session.database = database;
      this.#perform(session, words);
    }
    this.#changes = [];
  }

  connect(peer: Peer): Session {
    const session = new Session(++this.#lastSessionId, peer);
    this.#shared.sessions.add(session);
    return session;
  }

  /** Buffers the bytes and runs every complete command. Throws `NotSimulated` for unsupported Redis features. */
  receive(session: Session, bytes: string): void {
    session.input += bytes;
    this.#runnable.add(session);
    this.#runSessions();
  }

  disconnect(session: Session): void {
    this.#shared.sessions.delete(session);
    this.#waiting.get(session)?.cancelTimer();
    this.#waiting.delete(session);
  }

  #runSessions(): void {
    this.#nowMs = Math.floor(this.#environment.wallMs());
    for (const session of this.#runnable) {
      this.#runnable.delete(session);
      this.#read(session);
    }
    if (this.#changes.length > 0) this.#environment.persist(this.#changes.splice(0));
    for (const session of this.#shared.sessions) {
      session.flush();
      if (session.isClosing) this.disconnect(session);
    }
  }

  #read(session: Session): void {
    let offset = 0;
    while (!this.#waiting.has(session) && !session.isClosing) {
      const message = decode(session.input, offset);
      if (message === 'short') break;
      const words = message === 'wrong' ? null : parseCommand(message);
      if (message === 'wrong' || words === null) {
        throwNotSimulated(
          `A Redis command that is not an array of strings (${JSON.stringify(session.input.slice(offset, offset + 20))})`,
        );
      }
      offset = message.end;
      if (words.length > 0) this.#onCommand(session, words);
      this.#serveWaiting();
    }
    session.input = session.input.slice(offset);
  }

  #onCommand(session: Session, words: readonly string[]): void {
    const name = (words[0] as string).toLowerCase();
    const { transaction } = session;
    let result: Reply | Blocked;
    if (session.version === 2 && session.subscriptionCount > 0 && !ALLOWED_WHILE_SUBSCRIBED.includes(name)) {
      const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET';
      result = { type: 'error', text: `ERR Can't execute '${name}': only ${allowed} are allowed in this context` };
    } else if (transaction !== null && !NEVER_QUEUED.includes(name)) {
      if (name.endsWith('subscribe')) throwNotSimulated(`The Redis command ${name.toUpperCase()} in a transaction`);
      const isValid = hasValidArity(words);
      if (isValid) transaction.queued.push(words);
      else transaction.isAborted = true;
      result = isValid ? status('QUEUED') : this.#perform(session, words);
    } else {
      result = this.#perform(session, words);
    }
    if (result instanceof Blocked) this.#wait(session, result);
    else session.push(result);
  }

  #perform(session: Session, words: readonly string[]): Reply | Blocked {
    const [name = '', ...args] = words;
    const db = this.#shared.databases[session.database] as Database;
    const call: SessionCall = {
      ...this.#shared,
      db,
      session,
      nowMs: this.#nowMs,
      randomInt: this.#environment.randomInt,
      aofCommand: words,
      perform: (inner, isScript) => this.#performNested(session, inner, isScript),
    };
    try {
      if (!hasValidArity(words)) failArity(name.toLowerCase());
      const result = getCommand(name)[1](call, ...args);
      // A script or transaction is not logged itself: its inner commands were logged, and have cleared the flag.
      if (this.#hasChanged) this.#changes.push([this.#nowMs, db.number, ...call.aofCommand]);
      return result;
    } catch (error) {
      if (error instanceof ReplyError) return { type: 'error', text: error.message };
      throw error;
    } finally {
      this.#hasChanged = false;
    }
  }

  #performNested(session: Session, words: readonly string[], isScript: boolean): Reply {
    if (isScript && !hasValidArity(words)) fail('Wrong number of args calling Redis command from script');
    if (isScript && !SCRIPTABLE.has((words[0] as string).toLowerCase())) {
      fail('This Redis command is not allowed from script');
    }
    const result = this.#perform(session, words);
    return result instanceof Blocked ? result.immediateReply : result;
  }

  #touch(db: Database, key: string): void {
    for (const session of this.#shared.sessions) session.onChange(db, key);
    if (this.#waiting.size > 0) this.#readyKeys.push([db, key]);
  }

  #wait(session: Session, blocked: Blocked): void {
    const onTimeout = (): void => {
      this.#wake(session, NULL_ARRAY);
      this.#runSessions();
    };
    const { timeoutMs } = blocked;
    const cancelTimer = timeoutMs === 0 ? () => {} : this.#environment.setTimer(1_000 * timeoutMs, onTimeout);
    this.#waiting.set(session, { blocked, cancelTimer });
  }

  #wake(session: Session, reply: Reply): void {
    this.#waiting.get(session)?.cancelTimer();
    this.#waiting.delete(session);
    session.push(reply);
    this.#runnable.add(session);
  }

  /** Serves the sessions that are blocked on keys that the last command changed. That may change further keys. */
  #serveWaiting(): void {
    for (const [db, key] of this.#readyKeys) {
      for (const [session, { blocked }] of this.#waiting) {
        if (session.database !== db.number || !blocked.keys.includes(key)) continue;
        if (db.find(key)?.kind !== blocked.kind) continue;
        const result = this.#perform(session, blocked.retry(key));
        if (!(result instanceof Blocked)) this.#wake(session, result);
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
