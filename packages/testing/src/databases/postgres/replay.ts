/**
 * Replays a transaction's log on the engine (PGlite). Each statement has a *tape*: a recording of the clock readings
 * and random bytes that it originally consumed. The replay supplies the same values.
 *
 * Single letters are message types of PostgreSQL's wire protocol. From the client: Q(uery), P(arse), B(ind), E(xecute),
 * S(ync) and C(lose). From the server: E(rrorResponse), D(ataRow) and C(ommandComplete).
 */
import type { Engine } from './engine.ts';
import { encodeMessages, type Message, message, parseErrorFields, readCString } from './messages.ts';
import { getCommandTags } from './session.ts';
import { splitStatements } from './sql-script.ts';
import { hasStatement } from './sql-text.ts';
import { emptyTape, findUndoneEntries, isStep, type LogEntry, type Step, type Tape } from './transaction.ts';

/** A replayed statement had a different result than the one that the client received. */
export class Divergence extends Error {
  /** The error of the replayed statement, if it had one. */
  readonly errorResponse: Message | undefined;

  constructor(reason: string, response?: Message) {
    super(reason);
    this.errorResponse = response;
  }

  static forStatement(sql: string, response?: Message): Divergence {
    const subject = sql === '' ? 'a statement' : `\`${sql}\``;
    const result = response === undefined ? 'has a different result' : `fails (${parseErrorFields(response)['M']})`;
    return new Divergence(`${subject} ${result} when the simulator replays the transaction`, response);
  }
}

/**
 * Messages that make the open transaction fail. The first is for the simple query protocol. The second is for the
 * extended protocol, and makes the server discard messages until the next `Sync`.
 */
export const FAILING_QUERY = message('Q', 'fail');
export const FAILING_EXECUTE = message('E', 'no such portal', 0);

const NO_ROWS = /^(?:SELECT|UPDATE|DELETE|INSERT 0) 0$/;
/** Matches queries that expose the transaction ID or change settings, and so must return the same result on replay. */
const MUST_MATCH_ON_REPLAY = /\b(?:txid_current|pg_current_xact_id|xmin|set_config)\b/i;
const SETS_ISOLATION = /^(?:begin|start|set)\b.*(?:isolation level|transaction_isolation)\b/;
const NO_PARAMETERS = Buffer.alloc(2);
const findError = (responses: readonly Message[]): Message | undefined => responses.find(({ type }) => type === 'E');
const encodeResult = (responses: readonly Message[]): Buffer =>
  encodeMessages(responses.filter(({ type }) => 'DC'.includes(type)));

export interface ReplayOptions {
  /** The transaction's start time, which SQL's `now()` returns. */
  readonly startUs: number;
  /**
   * Whether the only purpose of the replay is to take the transaction's locks. Such a replay uses REPEATABLE READ
   * instead of SERIALIZABLE. It also skips `NOTIFY` and `LISTEN`, because `PREPARE TRANSACTION` rejects them.
   */
  readonly isLockOnly?: boolean;
  /** Whether a statement can be skipped if it affected no rows. */
  readonly isSkippable: (sql: string) => boolean;
}

/**
 * Replays the log entries, and throws `Divergence` if a result differs. There are two exceptions. An ordinary read may
 * differ, because the client already has its result. A statement that was undone by `ROLLBACK TO` may fail, because it
 * is replayed only to advance sequences.
 */
export function replay(engine: Engine, entries: readonly LogEntry[], options: ReplayOptions): void {
  const rolledBackEntries = findUndoneEntries(entries);
  for (const entry of entries) {
    try {
      replayEntry(engine, entry, options);
    } catch (error) {
      if (!(error instanceof Divergence && rolledBackEntries.has(entry))) throw error;
    }
  }
}

function replayEntry(
  engine: Engine,
  entry: LogEntry,
  { startUs, isLockOnly = false, isSkippable }: ReplayOptions,
): void {
  const send = (outgoingMessage: Message, tape = emptyTape()): Message[] =>
    sendWithTape(engine, outgoingMessage, tape, startUs, isLockOnly);
  const sql = isStep(entry) ? entry.text : entry.sql;
  const statements = isLockOnly ? splitStatements(sql).map(({ text }) => text) : [];
  const lockOnlySql = statements
    .filter((text) => !/^(?:notify|listen|unlisten)\b/i.test(text))
    .map((text) => (hasStatement(text, SETS_ISOLATION) ? text.replace(/\bserializable\b/i, 'repeatable read') : text));
  if (lockOnlySql.some((text, index) => text !== statements[index]) || lockOnlySql.length < statements.length) {
    if (lockOnlySql.length > 0) send(message('Q', lockOnlySql.join(';')), isStep(entry) ? entry.tape : undefined);
  } else if (!isStep(entry)) {
    const error = findError(send(message('Q', sql)));
    if (error !== undefined && entry.kind === 'control') throw Divergence.forStatement(sql, error);
  } else if (!(NO_ROWS.test(getCommandTags(entry.responses).join()) && isSkippable(sql))) replayStep(entry, send);
  else if (entry.message.type === 'Q') {
    // Parse the skipped statement to take its table locks. In the extended protocol, its `Bind` has already taken them.
    send(message('P', '', sql, NO_PARAMETERS));
    send(message('S'));
  }
}

function replayStep(step: Step, send: (outgoingMessage: Message, tape?: Tape) => Message[]): void {
  const { type, body } = step.message;
  let responses: Message[] = [];
  if (type === 'B' && step.parseBody !== undefined) {
    // The client may have replaced or closed its prepared statement, so parse the SQL again. The engine's unnamed
    // statement is free for this purpose: no connection uses it.
    const [portal, rest] = readCString(body);
    responses = send(message('P', '', step.parseBody));
    responses.push(...send(message('B', portal, '', readCString(rest)[1]), step.tape));
  } else if ('QES'.includes(type) || (type === 'C' && readCString(body)[0].startsWith('P'))) {
    responses = send(step.message, step.tape);
  }
  const error = findError(responses);
  if (findError(step.responses) !== undefined) {
    if (error === undefined) send(type === 'Q' ? FAILING_QUERY : FAILING_EXECUTE);
  } else if (
    error !== undefined ||
    ((step.mayWrite || hasStatement(step.text, MUST_MATCH_ON_REPLAY)) &&
      !encodeResult(responses).equals(encodeResult(step.responses)))
  ) {
    throw Divergence.forStatement(step.text, error);
  }
}

export function isNotification(request: string): boolean {
  return request.startsWith('["notify"');
}

function sendWithTape(
  engine: Engine,
  outgoingMessage: Message,
  tape: Tape,
  startUs: number,
  isLockOnly: boolean,
): Message[] {
  const liveEnvironment = engine.environment;
  let [clockIndex, randomIndex, replyIndex] = [0, 0, 0];
  const notifications: string[] = [];
  engine.environment = {
    nowUs: () => tape.clockUs[clockIndex++] ?? tape.clockUs.at(-1) ?? startUs,
    randomByte: () => tape.randomBytes[randomIndex++] ?? liveEnvironment.randomByte(),
    handleHostCall: (request) => {
      const recordedReply = tape.replies[replyIndex++] ?? 't';
      if (isNotification(request)) notifications.push(request);
      return isLockOnly && isNotification(request) ? 'f' : recordedReply;
    },
  };
  try {
    const responses = engine.exchange([outgoingMessage]);
    if (tape.notifications.length === 0 || notifications.join() === tape.notifications.join()) return responses;
    throw new Divergence('it sends a different notification when the simulator replays it');
  } finally {
    engine.environment = liveEnvironment;
  }
}
