/** A transaction, or a statement outside one, with the log from which it is replayed after a suspension. */
import type { Message } from './messages.ts';
import { type Lock, type Session, tagsIn } from './session.ts';
import { splitStatements } from './sql-script.ts';
import { savepointCommandOf } from './sql-text.ts';

/** The clock and random values that the engine consumed for one message. A replay gets the same. */
export interface Tape {
  readonly clockUs: number[];
  readonly randomBytes: number[];
  readonly replies: string[];
  /** Its calls of `pg_notify`, with their payloads. */
  readonly notifications: string[];
}

/** A message from the client, with its outcome. */
export interface Step {
  readonly message: Message;
  /** For `Bind`: the statement's `Parse` message, from the text on. */
  readonly definition: Buffer | undefined;
  /** The SQL that the message ran; empty if it ran none. */
  readonly text: string;
  readonly mayWrite: boolean;
  readonly answers: readonly Message[];
  readonly tape: Tape;
  /** Statements that repeat the step's calls of `set_config` and `pg_notify`. */
  readonly effects: readonly string[];
}

/** A statement of the simulator's own in the log. */
export interface Directive {
  readonly sql: string;
  /** `control` stands for steps that were pruned. `rewind` resets sequences and `random()` for the steps after it. */
  readonly kind: 'control' | 'rewind';
}

export type LogEntry = Step | Directive;

/** The tags of statements that neither read nor write rows. */
const CONTROL_TAG = /^(?:BEGIN|START TRANSACTION|SET|RESET|SAVEPOINT|RELEASE|ROLLBACK|LISTEN|UNLISTEN|NOTIFY)$/;
const QUERY_TAG = /^(?:SELECT|INSERT|UPDATE|DELETE|MERGE|COPY|SHOW|EXPLAIN)\b/;

export const isStep = (entry: LogEntry): entry is Step => 'message' in entry;
export const emptyTape = (): Tape => ({ clockUs: [], randomBytes: [], replies: [], notifications: [] });

export class Transaction {
  readonly session: Session;
  log: LogEntry[] = [];
  readonly notifications: Message[] = [];
  /** The channels of the connection if the transaction commits. */
  channels: ReadonlySet<string>;
  /** As in `ReadyForQuery`: idle, in a transaction, or in one that has failed. */
  status = 'I';
  /** The value of `now()`. */
  startUs: number | null = null;
  /** When the engine last handled one of its messages. */
  lastActiveUs = 0;
  hasBegun = false;
  /** Whether its last statement has failed or rolled back. */
  hasFailed = true;
  changesSettings = false;
  terminatesItself = false;
  /** Whether a statement has begun that commits changes. */
  commits = false;
  /** The engine's count of writing transactions when this one got the engine, if a commit is to be cut. */
  written: string | null = null;
  /** How long the statements since the last answer have slept. */
  sleptUs = 0;
  /** Whether it has committed and gone on, as with `COMMIT AND CHAIN`. Then it cannot be replayed. */
  hasCommitted = false;
  /** Whether its reads cannot be pruned from the log, because it has written, locked rows or keeps a snapshot. */
  isPinned = false;
  /** Which requests have already pre-empted it. Further ones of this kind do not wait for it. */
  overtakenBy: 'nothing' | 'urgent' | 'all' = 'nothing';
  /** The serialization failure from its replay, which its next statement receives. */
  pendingFailure: Message | null = null;
  /** The open savepoints, each with the advisory locks that the connection held at it. */
  #savepoints: { readonly name: string; readonly locks: readonly Lock[] }[] = [];

  constructor(session: Session) {
    this.session = session;
    this.channels = session.channels;
  }

  record(step: Step): void {
    this.log.push(step);
    this.startUs ??= step.tape.clockUs[0] ?? null;
    const tags = tagsIn(step.answers);
    const last = step.answers.findLast(({ type }) => type === 'C' || type === 'E');
    if (last !== undefined) this.hasFailed = last.type === 'E' || tags.at(-1) === 'ROLLBACK';
    this.status = statusAfter(step) ?? this.status;
    this.hasBegun ||= tags.includes('BEGIN') || tags.includes('START TRANSACTION');
    this.hasCommitted ||= tags.includes('COMMIT');
    this.isPinned ||= tags.some((tag) => !CONTROL_TAG.test(tag) && !QUERY_TAG.test(tag));
  }

  /** Follows savepoints, because an error or `ROLLBACK TO` releases the locks that were taken after one. */
  trackLocks(sql: string, tags: readonly string[], hasError: boolean): void {
    const statements = tags.some((tag) => /^(?:SAVEPOINT|RELEASE|ROLLBACK)$/.test(tag)) ? splitStatements(sql) : [];
    for (const [at, { text }] of statements.entries()) {
      const command = at < tags.length ? savepointCommandOf(text) : null;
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
    const kept = this.#savepoints.at(-1)?.locks ?? [];
    this.session.locks = this.session.locks.filter((lock) => lock.scope === 'session' || kept.includes(lock));
    this.session.releases++;
  }

  /** The index in the log from which on steps have had no `ReadyForQuery` yet. */
  get unsyncedFrom(): number {
    return 1 + this.log.findLastIndex((entry) => !isStep(entry) || statusAfter(entry) !== undefined);
  }
}

export function statusAfter({ answers }: Step): string | undefined {
  const last = answers.at(-1);
  return last?.type === 'Z' ? last.body.toString() : undefined;
}

/** Whether an entry has taken a snapshot or a lock. A statement that failed may have. */
export function isQuery(entry: LogEntry): boolean {
  if (!isStep(entry)) return false;
  return entry.answers.some(({ type }) => type === 'E') || tagsIn(entry.answers).some((tag) => !CONTROL_TAG.test(tag));
}

/** Returns what remains of entries without their queries: `BEGIN`, settings, savepoints and notifications. */
export function pruneQueries(entries: readonly LogEntry[]): Directive[] {
  return entries.flatMap((entry): Directive[] => {
    if (!isStep(entry)) return entry.kind === 'control' ? [entry] : [];
    const tags = tagsIn(entry.answers);
    const statements = tags.some((tag) => CONTROL_TAG.test(tag)) ? splitStatements(entry.text) : [];
    const kept = statements.filter((_, at) => CONTROL_TAG.test(tags[at] ?? '')).map(({ text }) => text);
    return [...kept, ...(tags.length > 0 ? entry.effects : [])].map((sql) => ({ sql, kind: 'control' }));
  });
}

/** Returns the entries whose effects a later `ROLLBACK TO` has undone. */
export function undoneEntries(entries: readonly LogEntry[]): Set<LogEntry> {
  const undone = new Set<LogEntry>();
  const open: { readonly name: string; readonly at: number }[] = [];
  for (const [at, entry] of entries.entries()) {
    for (const { verb, name } of pruneQueries([entry]).flatMap(({ sql }) => savepointCommandOf(sql) ?? [])) {
      const index = open.findLastIndex((savepoint) => savepoint.name === name);
      if (verb === 'savepoint') open.push({ name, at });
      else if (verb === 'release') open.splice(index);
      else {
        open.splice(index + 1);
        for (const each of entries.slice((open[index]?.at ?? at) + 1, at)) undone.add(each);
      }
    }
  }
  return undone;
}
