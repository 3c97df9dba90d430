/**
 * One connection: its socket, its pending messages and its PostgreSQL session state. All sessions share one embedded
 * PostgreSQL backend, the "engine".
 */
import type { Socket } from 'node:net';
import type { ReportAction } from '../../runtime/host.ts';
import {
  encodeMessages,
  type Message,
  message,
  parseErrorFields,
  parseMessages,
  parseValues,
  readCString,
} from './messages.ts';
import type { Settings } from './settings.ts';

/** A statement as the client (the program under test) sent it. */
export interface Statement {
  readonly text: string;
  readonly values: readonly (Buffer | null)[];
}

/**
 * A message from the client. `reportAction` adds an action to the run's failure report, attributed to the source line
 * that sent the message.
 */
export interface ClientMessage extends Message {
  readonly reportAction: ReportAction | null;
}

/** An advisory lock that a connection holds or wants. */
export interface Lock {
  readonly key: string;
  readonly mode: string;
  readonly scope: 'session' | 'transaction';
}

/** The state of a statement that is blocked on a lock. Its transaction is suspended until the statement is retried. */
export interface LockWait {
  /** Returns the connections that block the statement. The statement is retried when there are none. */
  getHolders: () => readonly Session[];
  /** The error with which the wait ends after a timeout, a cancel request or a deadlock. */
  error: string | null;
  readonly cancelTimers: (() => void)[];
}

const MAX_REPORTED_ROWS = 3;

export class Session {
  readonly pid: number;
  readonly settings: Settings;
  /** The messages that the engine has not processed yet. */
  inbox: ClientMessage[] = [];
  /** The advisory locks held, with one entry per acquisition. */
  locks: readonly Lock[] = [];
  channels: ReadonlySet<string> = new Set();
  lockWait: LockWait | null = null;
  /** Why the session accepts no messages now, or null. */
  pauseReason: 'commit' | 'sleep' | 'lock' | null = null;
  /** Whether the engine has discarded this session's state (such as `currval`) in order to serve another connection. */
  hasLostEngineState = false;
  isClosed = false;
  /** How many times the session has released row or table locks. */
  lockReleaseCount = 0;
  /** Cancels the timer for `idle_in_transaction_session_timeout`. */
  cancelIdleTimeout: (() => void) | null = null;
  readonly #socket: Socket;
  #unparsedBytes: Buffer = Buffer.alloc(0);
  #outbox: Message[] = [];
  /** Maps the client's name for each prepared statement to the rest of its `Parse` message. */
  readonly #definitions = new Map<string, Buffer>();
  /** The client's statement names. The engine knows each statement as `polder_<pid>_<index in this list>`. */
  readonly #statementNames: string[] = [];
  readonly #portals = new Map<string, Statement>();

  constructor(pid: number, socket: Socket, settings: Settings) {
    this.pid = pid;
    this.#socket = socket;
    this.settings = settings;
  }

  receive(bytes: Buffer, reportAction: ReportAction | null): void {
    const { messages, rest } = parseMessages(Buffer.concat([this.#unparsedBytes, bytes]));
    this.#unparsedBytes = rest;
    this.inbox = this.inbox.concat(messages.map((each) => ({ ...each, reportAction })));
  }

  queueResponses(messages: readonly Message[]): void {
    for (const each of messages) this.#outbox.push(each);
  }

  flush(): void {
    if (this.#outbox.length > 0 && !this.isClosed) this.#socket.write(encodeMessages(this.#outbox));
    this.#outbox = [];
  }

  /**
   * Sends the final messages and closes the connection. If `finalMessages` is null, resets the connection instead and
   * drops unsent responses.
   */
  close(finalMessages: readonly Message[] | null): void {
    this.isClosed = true;
    this.clearWait();
    this.cancelIdleTimeout?.();
    if (this.#socket.destroyed) return;
    if (finalMessages === null) this.#socket.resetAndDestroy();
    else this.#socket.end(encodeMessages([...this.#outbox, ...finalMessages]));
  }

  /**
   * Whether the client is waiting for responses. Messages are buffered until a `Sync` or `Flush`, and then processed as
   * one batch.
   */
  get isAwaitingResponse(): boolean {
    // The letters stand for Parse, Bind, Describe, Execute and Close.
    return this.inbox.some(({ type }) => !'PBDEC'.includes(type));
  }

  clearWait(): void {
    for (const cancel of this.lockWait?.cancelTimers ?? []) cancel();
    this.lockWait = null;
  }

  /** Releases the transaction-scoped locks. Called when a transaction finishes or fails. */
  releaseTransactionLocks(): void {
    this.locks = this.locks.filter(({ scope }) => scope === 'session');
    this.lockReleaseCount++;
  }

  /**
   * Returns the SQL of the pending messages, up to the next `Query` or `Sync`. `isSynced` is false if neither has
   * arrived yet.
   */
  peekStatements(): { readonly statements: string[]; readonly isSynced: boolean } {
    const end = this.inbox.findIndex(({ type }) => type === 'Q' || type === 'S');
    const messages = end < 0 ? this.inbox : this.inbox.slice(0, end + 1);
    // A `Bind` or `Execute` may refer to a statement whose `Parse` is still in the inbox. `getStatement` cannot look up
    // such a statement yet, so its SQL is taken from the `Parse` message alone.
    const parsedNames = new Set<string>();
    const statements = messages.flatMap((each, index) => {
      const [name, rest] = readCString(each.body);
      if (each.type === 'P') parsedNames.add(name);
      const isAlreadyListed =
        each.type === 'B'
          ? parsedNames.has(readCString(rest)[0])
          : each.type === 'E' && messages.slice(0, index).some(({ type }) => type === 'B');
      return isAlreadyListed ? [] : (this.getStatement(each)?.text ?? []);
    });
    return { statements, isSynced: end >= 0 };
  }

  /** Returns the definition of the statement that a `Bind` message names. */
  getDefinition({ type, body }: Message): Buffer | undefined {
    return type === 'B' ? this.#definitions.get(readCString(readCString(body)[1])[0]) : undefined;
  }

  /** Returns the statement that a message prepares, binds or runs, or null. */
  getStatement({ type, body }: Message): Statement | null {
    const [name, rest] = readCString(body);
    if (type === 'Q') return { text: name, values: [] };
    if (type === 'P') return { text: readCString(rest)[0], values: [] };
    if (type === 'E') return this.#portals.get(name) ?? null;
    if (type !== 'B') return null;
    const [, formats] = readCString(rest);
    const values = formats.length < 2 ? [] : parseValues(formats.subarray(2 + 2 * formats.readUInt16BE(0)));
    return { text: readCString(this.getDefinition({ type, body }) ?? Buffer.alloc(0))[0], values };
  }

  /**
   * Sends a message to the engine, rewriting statement names to be unique per connection. The unnamed statement also
   * gets a name, because it must survive other connections' transactions.
   */
  sendToEngine(request: Message, send: (messages: readonly Message[]) => Message[]): Message[] {
    const { type, body } = request;
    const [firstField, rest] = readCString(body);
    let responses: Message[];
    if (type === 'P') {
      if (firstField === '') send([this.#createCloseMessage('')]);
      responses = send([message(type, this.#toEngineStatementName(firstField), rest)]);
      if (responses.some((response) => response.type === '1')) this.#definitions.set(firstField, rest);
    } else if (type === 'B') {
      const [name, values] = readCString(rest);
      this.#portals.set(firstField, this.getStatement(request) as Statement);
      responses = send([message(type, firstField, this.#toEngineStatementName(name), values)]);
    } else if ((type === 'D' || type === 'C') && firstField.startsWith('S')) {
      responses = send([message(type, `S${this.#toEngineStatementName(firstField.slice(1))}`)]);
    } else responses = send([request]);
    return responses.map((response) => (response.type === 'E' ? this.#restoreClientNames(response) : response));
  }

  /** Returns the messages that close this session's prepared statements. */
  createCloseMessages(): Message[] {
    return this.#statementNames.map((name) => this.#createCloseMessage(name));
  }

  #createCloseMessage(name: string): Message {
    return message('C', `S${this.#toEngineStatementName(name)}`);
  }

  #toEngineStatementName(name: string): string {
    if (!this.#statementNames.includes(name)) this.#statementNames.push(name);
    return `polder_${this.pid}_${this.#statementNames.indexOf(name)}`;
  }

  #restoreClientNames({ type, body }: Message): Message {
    const restoredText = body
      .toString()
      .replace(/"polder_\d+_(\d+)"/g, (_, index) => `"${this.#statementNames[Number(index)]}"`);
    return { type, body: Buffer.from(restoredText) };
  }
}

/** Describes a statement and its outcome for the run's failure report. */
export function toReportedAction({ pid }: Session, { text, values }: Statement, responses: readonly Message[]) {
  const formatValue = (value: Buffer | null): string => value?.toString() ?? 'null';
  const parameters = values.map((value, index) => `$${index + 1} = ${formatValue(value)}`).join(', ');
  const data = `${text.replace(/\s+/g, ' ').trim()}${parameters === '' ? '' : ` with ${parameters}`}`;
  const action = { type: 'command', target: 'PostgreSQL', connection: pid, data, statement: text } as const;
  const error = responses.find(({ type }) => type === 'E');
  if (error !== undefined)
    return { ...action, error: `${parseErrorFields(error)['C']} ${parseErrorFields(error)['M']}` };
  const rows = responses.filter(({ type }) => type === 'D');
  const rowTexts = rows
    .slice(0, MAX_REPORTED_ROWS)
    .map(({ body }) => `(${parseValues(body).map(formatValue).join(', ')})`);
  if (rows.length > MAX_REPORTED_ROWS) rowTexts.push(`and ${rows.length - MAX_REPORTED_ROWS} more rows`);
  const tag = getCommandTags(responses).at(-1) ?? '';
  if (rows.length > 0) return { ...action, result: rowTexts.join(' ') };
  return tag === data.toUpperCase() ? action : { ...action, result: tag === 'SELECT 0' ? 'no rows' : tag };
}

/** Returns the command tags of the completed statements, such as `INSERT 0 1`. */
export function getCommandTags(responses: readonly Message[]): string[] {
  return responses.filter(({ type }) => type === 'C').map(({ body }) => readCString(body)[0]);
}
