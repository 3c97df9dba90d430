/** The state of one connection, and the commands that affect it: the handshake, transactions and subscriptions. */
import { type CommandCall, type Commands, compileGlob, failArity, parseInteger, throwNotSimulated } from './command.ts';
import type { Database } from './database.ts';
import type { Lua } from './lua.ts';
import { encode, fail, NULL_ARRAY, OK, type Reply, type RespVersion, statusReply } from './resp.ts';

/** The Redis version that the server emulates. */
const VERSION = '7.0.15';

/** The client's end of a connection. */
export interface Peer {
  readonly address: string;
  readonly write: (bytes: string) => void;
  readonly close: () => void;
}

/** The state that all sessions of a server share. */
export interface SharedState {
  readonly databases: readonly Database[];
  readonly sessions: Set<Session>;
  /** The SHA-1 of each script that the server has seen since its start. */
  readonly scriptShas: Set<string>;
  readonly lua: Lua;
}

export interface SessionCall extends CommandCall, SharedState {
  readonly session: Session;
  /**
   * Runs a command inside a script or transaction, without blocking. Throws a `ReplyError` if a script calls a command
   * that is not allowed in scripts.
   */
  readonly executeNested: (words: readonly string[], isScript: boolean) => Reply;
}

export class Session {
  readonly id: number;
  readonly peer: Peer;
  readonly channels = new Set<string>();
  readonly patterns = new Set<string>();
  /** Unprocessed input bytes. */
  input = '';
  /** Encoded replies that have not been sent yet. */
  output = '';
  respVersion: RespVersion = 2;
  databaseIndex = 0;
  name = '';
  /** Set after `MULTI`. A command with the wrong number of arguments makes the transaction abort. */
  transaction: { readonly queuedCommands: (readonly string[])[]; isAborted: boolean } | null = null;
  watchedKeys: (readonly [Database, string])[] = [];
  hasWatchedKeyChanged = false;
  isClosing = false;

  constructor(id: number, peer: Peer) {
    this.id = id;
    this.peer = peer;
  }

  get subscriptionCount(): number {
    return this.channels.size + this.patterns.size;
  }

  onChange(db: Database, key: string): void {
    this.hasWatchedKeyChanged ||= this.watchedKeys.some((each) => each[0] === db && each[1] === key);
  }

  /** Buffers a reply until the next `flush`. */
  queueReply(reply: Reply): void {
    this.output += encode(reply, this.respVersion);
  }

  flush(): void {
    if (this.output !== '') this.peer.write(this.output);
    this.output = '';
    if (this.isClosing) this.peer.close();
  }
}

/** Server commands. Unlike the connection commands, these may also be called from scripts. */
export const SERVER_COMMANDS: Commands<SessionCall> = {
  ping: [
    -1,
    ({ session }, ...args) => {
      if (args.length > 1) failArity('ping');
      return session.respVersion === 2 && session.subscriptionCount > 0
        ? ['pong', args[0] ?? '']
        : (args[0] ?? statusReply('PONG'));
    },
  ],
  echo: [2, (_call, text) => text],
  time: [1, ({ nowMs }) => [String(Math.floor(nowMs / 1_000)), String(1_000 * (nowMs % 1_000))]],
  info: [-1, () => ({ type: 'text', text: INFO })],
  select: [
    2,
    ({ session, databases }, text) => {
      session.databaseIndex = databases[parseInteger(text)]?.index ?? fail('DB index is out of range');
      return OK;
    },
  ],
  flushall: [
    -1,
    ({ databases }) => {
      for (const db of databases) for (const key of db.keys()) db.remove(key);
      return OK;
    },
  ],
  publish: [3, publish],
};

export const CONNECTION_COMMANDS: Commands<SessionCall> = {
  hello: [-1, handleHello],
  auth: [-2, () => OK],
  client: [-2, handleClientCommand],
  quit: [
    -1,
    ({ session }) => {
      session.isClosing = true;
      return OK;
    },
  ],
  multi: [
    1,
    ({ session }) => {
      if (session.transaction !== null) fail('MULTI calls can not be nested');
      session.transaction = { queuedCommands: [], isAborted: false };
      return OK;
    },
  ],
  exec: [1, executeTransaction],
  discard: [
    1,
    ({ session }) => {
      if (session.transaction === null) fail('DISCARD without MULTI');
      session.transaction = null;
      return unwatch(session);
    },
  ],
  watch: [-2, watch],
  unwatch: [1, ({ session }) => unwatch(session)],
  subscribe: [-2, createSubscriptionHandler('subscribe', 'channels', 'add')],
  psubscribe: [-2, createSubscriptionHandler('psubscribe', 'patterns', 'add')],
  unsubscribe: [-1, createSubscriptionHandler('unsubscribe', 'channels', 'delete')],
  punsubscribe: [-1, createSubscriptionHandler('punsubscribe', 'patterns', 'delete')],
};

// ── The handshake ─────────────────────────────────────────────────────────────────────────────────────────────────

/** The response to `INFO`, limited to the lines that clients check at startup. */
const INFO = [
  ...['# Server', `redis_version:${VERSION}`, 'redis_mode:standalone', ''],
  ...['# Memory', 'maxmemory:0', 'maxmemory_policy:noeviction', ''],
  ...['# Persistence', 'loading:0', ''],
  ...['# Replication', 'role:master', 'connected_slaves:0', ''],
].join('\r\n');

function handleHello({ session }: SessionCall, ...args: string[]): Reply {
  const version = parseInteger(
    args.shift() ?? String(session.respVersion),
    'Protocol version is not an integer or out of range',
  );
  if (version !== 2 && version !== 3) fail('unsupported protocol version', 'NOPROTO');
  while (args.length > 0) {
    const option = args.shift() as string;
    if (/^auth$/i.test(option) && args.length > 1) args.splice(0, 2);
    else if (/^setname$/i.test(option) && args.length > 0) setClientName(session, args.shift() as string);
    else fail(`Syntax error in HELLO option '${option}'`);
  }
  session.respVersion = version;
  const serverInfo = { server: 'redis', version: VERSION, proto: version, id: session.id, mode: 'standalone' };
  return { type: 'map', pairs: Object.entries({ ...serverInfo, role: 'master', modules: [] }) };
}

function setClientName(session: Session, name: string): Reply {
  if (/[^!-~]/.test(name)) fail('Client names cannot contain spaces, newlines or special characters.');
  session.name = name;
  return OK;
}

/** `CLIENT` subcommands of later Redis versions. Clients try them on every server, and ignore the error. */
const NEWER_SUBCOMMANDS = ['setinfo', 'maint_notifications'];

function handleClientCommand({ session, sessions }: SessionCall, subcommand: string, ...args: string[]): Reply {
  const action = subcommand.toLowerCase();
  const formatClient = ({ id, peer, name, databaseIndex }: Session): string =>
    `id=${id} addr=${peer.address} name=${name} db=${databaseIndex}\n`;
  if (NEWER_SUBCOMMANDS.includes(action)) fail(`unknown subcommand '${subcommand}'. Try CLIENT HELP.`);
  if (action === 'setname')
    return args.length === 1 ? setClientName(session, args[0] as string) : failArity('client|setname');
  if (action === 'getname') return session.name || null;
  if (action === 'id') return session.id;
  if (action === 'info') return { type: 'text', text: formatClient(session) };
  if (action === 'list' && args.length === 0) return { type: 'text', text: [...sessions].map(formatClient).join('') };
  return throwNotSimulated(
    `The Redis command CLIENT ${[subcommand, ...args.slice(0, 1)].join(' ').toUpperCase().slice(0, 40)}`,
  );
}

// ── Transactions ──────────────────────────────────────────────────────────────────────────────────────────────────

function watch({ session, db }: SessionCall, ...keys: string[]): Reply {
  if (session.transaction !== null) fail('WATCH inside MULTI is not allowed');
  for (const key of keys) {
    // Trigger lazy expiry now, so that an already expired key does not count as a change later.
    db.find(key);
    session.watchedKeys.push([db, key]);
  }
  return OK;
}

function unwatch(session: Session): Reply {
  session.watchedKeys = [];
  session.hasWatchedKeyChanged = false;
  return OK;
}

function executeTransaction({ session, executeNested }: SessionCall): Reply {
  const { queuedCommands, isAborted } = session.transaction ?? fail('EXEC without MULTI');
  // Trigger lazy expiry, because a watched key that has expired since `WATCH` counts as changed.
  for (const [db, key] of session.watchedKeys) db.find(key);
  const { hasWatchedKeyChanged } = session;
  session.transaction = null;
  unwatch(session);
  if (isAborted) fail('Transaction discarded because of previous errors.', 'EXECABORT');
  return hasWatchedKeyChanged ? NULL_ARRAY : queuedCommands.map((words) => executeNested(words, false));
}

// ── Subscriptions ─────────────────────────────────────────────────────────────────────────────────────────────────

function createSubscriptionHandler(
  command: string,
  kind: 'channels' | 'patterns',
  action: 'add' | 'delete',
): Commands<SessionCall>[string][1] {
  return ({ session }, ...names) => {
    const createConfirmation = (name: string | null): Reply => ({
      type: 'push',
      items: [command, name, session.subscriptionCount],
    });
    const replies = (names.length > 0 ? names : [...session[kind]]).map((name) => {
      session[kind][action](name);
      return createConfirmation(name);
    });
    // Redis sends a separate reply for each channel or pattern.
    for (const reply of replies.slice(0, -1)) session.queueReply(reply);
    return replies.at(-1) ?? createConfirmation(null);
  };
}

function publish({ sessions }: SessionCall, channel: string, message: string): number {
  let receiverCount = 0;
  for (const session of sessions) {
    const patterns = [...session.patterns].filter((pattern) => compileGlob(pattern)(channel));
    const prefixes = [
      ...(session.channels.has(channel) ? [['message']] : []),
      ...patterns.map((pattern) => ['pmessage', pattern]),
    ];
    for (const prefix of prefixes) session.queueReply({ type: 'push', items: [...prefix, channel, message] });
    receiverCount += prefixes.length;
  }
  return receiverCount;
}
