/**
 * A transaction (or an autocommit statement) and its log. All connections share one engine (PGlite), which runs one
 * transaction at a time. A transaction may therefore be pre-empted, and later replayed from its log.
 */
import type { Message } from './messages.ts';
import { getCommandTags, type Lock, type Session } from './session.ts';
import { splitStatements } from './sql-script.ts';
import { parseSavepointCommand } from './sql-text.ts';

/**
 * A recording of the clock values, random bytes and simulator replies that one message consumed, for use in replays.
 */
export interface Tape {
  readonly clockUs: number[];
  readonly randomBytes: number[];
  /** The simulator's replies to the calls that SQL functions made to it. */
  readonly replies: string[];
  /** The message's calls to `pg_notify`, with their payloads. */
  readonly notifications: string[];
}

/** A message from the client, with its outcome. */
export interface Step {
  readonly message: Message;
  /** For a `Bind`: the body of the statement's `Parse` message, without the name. */
  readonly parseBody: Buffer | undefined;
  /** The SQL that the message ran; empty if it ran none. */
  readonly text: string;
  readonly mayWrite: boolean;
  readonly responses: readonly Message[];
  readonly tape: Tape;
  /** Statements that repeat the step's calls of `set_config` and `pg_notify`. */
  readonly sideEffectSql: readonly string[];
}

/** A log entry with a statement that the simulator generated. */
export interface Directive {
  readonly sql: string;
  /**
   * A `control` directive stands in for steps that `pruneQueries` removed. A `rewind` directive resets sequences and
   * `random()` before the steps that follow it.
   */
  readonly kind: 'control' | 'rewind';
}

export type LogEntry = Step | Directive;

/** The command tags of statements that neither read nor write rows. */
const CONTROL_TAG = /^(?:BEGIN|START TRANSACTION|SET|RESET|SAVEPOINT|RELEASE|ROLLBACK|LISTEN|UNLISTEN|NOTIFY)$/;
const QUERY_TAG = /^(?:SELECT|INSERT|UPDATE|DELETE|MERGE|COPY|SHOW|EXPLAIN)\b/;

export const isStep = (entry: LogEntry): entry is Step => 'message' in entry;
export const emptyTape = (): Tape => ({ clockUs: [], randomBytes: [], replies: [], notifications: [] });

export class Transaction {
  readonly session: Session;
  log: LogEntry[] = [];
  readonly notifications: Message[] = [];
  /** The channels that the connection will listen on if the transaction commits. */
  channels: ReadonlySet<string>;
  /** The `ReadyForQuery` status: `I` (idle), `T` (in a transaction) or `E` (in a failed transaction). */
  status = 'I';
  /** The value of `now()`. */
  startUs: number | null = null;
  /** When the engine last handled a message of this transaction. */
  lastActiveUs = 0;
  hasBegun = false;
  /** Whether the last statement failed or was a rollback. */
  hasFailed = true;
  changesSettings = false;
  /** Whether a statement has called `pg_terminate_backend` on its own connection. */
  terminatesItself = false;
  /** Whether the current statement commits changes. */
  isCommitting = false;
  /**
   * The engine's count of write transactions at the time this transaction acquired the engine. Null unless a fault is
   * due to be injected right after the next commit.
   */
  writeCountAtStart: string | null = null;
  /** Total `pg_sleep` time since the last response. */
  sleptUs = 0;
  /** Whether the transaction has committed and continued, as with `COMMIT AND CHAIN`. If so, it cannot be replayed. */
  hasCommittedMidway = false;
  /**
   * True once the transaction has written, has locked rows or holds a snapshot. Its reads must then stay in the log.
   */
  mustReplayReads = false;
  /**
   * The kind of request that has already pre-empted the transaction. Further requests of that kind pre-empt it without
   * waiting. `urgent` covers requests that are read-only or do not wait for locks. `all` is set after any other
   * request, and covers every request.
   */
  preemptedBy: 'nothing' | 'urgent' | 'all' = 'nothing';
  /** A serialization failure from a replay or a fault. The transaction's next statement fails with this error. */
  pendingFailure: Message | null = null;
  /** The open savepoints, each with the advisory locks held when it was created. */
  #savepoints: { readonly name: string; readonly locks: readonly Lock[] }[] = [];

  constructor(session: Session) {
    this.session = session;
    this.channels = session.channels;
  }

  record(step: Step): void {
    this.log.push(step);
    this.startUs ??= step.tape.clockUs[0] ?? null;
    const tags = getCommandTags(step.responses);
    const lastResult = step.responses.findLast(({ type }) => type === 'C' || type === 'E');
    if (lastResult !== undefined) this.hasFailed = lastResult.type === 'E' || tags.at(-1) === 'ROLLBACK';
    this.status = statusAfter(step) ?? this.status;
    this.hasBegun ||= tags.includes('BEGIN') || tags.includes('START TRANSACTION');
    this.hasCommittedMidway ||= tags.includes('COMMIT');
    this.mustReplayReads ||= tags.some((tag) => !CONTROL_TAG.test(tag) && !QUERY_TAG.test(tag));
  }

  /** Tracks savepoints, because an error or `ROLLBACK TO` releases the locks taken since the savepoint. */
  trackLocks(sql: string, tags: readonly string[], hasError: boolean): void {
    const statements = tags.some((tag) => /^(?:SAVEPOINT|RELEASE|ROLLBACK)$/.test(tag)) ? splitStatements(sql) : [];
    for (const [position, { text }] of statements.entries()) {
      const command = position < tags.length ? parseSavepointCommand(text) : null;
      if (command === null) continue;
      const { verb, name } = command;
      const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
      if (verb === 'savepoint') this.#savepoints.push({ name, locks: this.session.locks });
      else if (verb === 'release') this.#savepoints.splice(index);
      else {
        this.#savepoints.splice(index + 1);
        this.#releaseToSavepoint();
      }
    }
    if (hasError) this.#releaseToSavepoint();
  }

  get hasSavepoint(): boolean {
    return this.#savepoints.length > 0;
  }

  #releaseToSavepoint(): void {
    const savepointLocks = this.#savepoints.at(-1)?.locks ?? [];
    this.session.locks = this.session.locks.filter((lock) => lock.scope === 'session' || savepointLocks.includes(lock));
    this.session.lockReleaseCount++;
  }

  /** The index of the first log entry after the last `ReadyForQuery`. */
  get firstUnsyncedIndex(): number {
    return 1 + this.log.findLastIndex((entry) => !isStep(entry) || statusAfter(entry) !== undefined);
  }
}

/** Returns the `ReadyForQuery` status that ended the step, if there was one. */
export function statusAfter({ responses }: Step): string | undefined {
  const last = responses.at(-1);
  return last?.type === 'Z' ? last.body.toString() : undefined;
}

/** Whether an entry may have taken a snapshot or a lock. This includes failed statements. */
export function isQuery(entry: LogEntry): boolean {
  if (!isStep(entry)) return false;
  return (
    entry.responses.some(({ type }) => type === 'E') ||
    getCommandTags(entry.responses).some((tag) => !CONTROL_TAG.test(tag))
  );
}

/** Drops the queries from log entries, keeping only `BEGIN`, settings, savepoints and notifications. */
export function pruneQueries(entries: readonly LogEntry[]): Directive[] {
  return entries.flatMap((entry): Directive[] => {
    if (!isStep(entry)) return entry.kind === 'control' ? [entry] : [];
    const tags = getCommandTags(entry.responses);
    const statements = tags.some((tag) => CONTROL_TAG.test(tag)) ? splitStatements(entry.text) : [];
    const controlStatements = statements
      .filter((_, index) => CONTROL_TAG.test(tags[index] ?? ''))
      .map(({ text }) => text);
    return [...controlStatements, ...(tags.length > 0 ? entry.sideEffectSql : [])].map((sql) => ({
      sql,
      kind: 'control',
    }));
  });
}

/** Returns the entries whose effects a later `ROLLBACK TO` has undone. */
export function findUndoneEntries(entries: readonly LogEntry[]): Set<LogEntry> {
  const undoneEntries = new Set<LogEntry>();
  const openSavepoints: { readonly name: string; readonly position: number }[] = [];
  for (const [position, entry] of entries.entries()) {
    for (const { verb, name } of pruneQueries([entry]).flatMap(({ sql }) => parseSavepointCommand(sql) ?? [])) {
      const index = openSavepoints.findLastIndex((savepoint) => savepoint.name === name);
      if (verb === 'savepoint') openSavepoints.push({ name, position });
      else if (verb === 'release') openSavepoints.splice(index);
      else {
        openSavepoints.splice(index + 1);
        for (const each of entries.slice((openSavepoints[index]?.position ?? position) + 1, position))
          undoneEntries.add(each);
      }
    }
  }
  return undoneEntries;
}
