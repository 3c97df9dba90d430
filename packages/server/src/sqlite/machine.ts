/** The replicated state machine whose state is an SQLite database. */
import { closeSync, fstatSync, fsync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { ByteReader, ByteWriter, defined, PolderError, SessionTable } from '@polder/core';
import { asError } from '../base/errors.ts';
import type { ApplyContext, DiskStateMachine } from '../embed/state-machine.ts';
import { syncPath } from '../storage/restore/first-log.ts';
import { copyOf, type DatabaseFiles, restoreCopy } from './copy.ts';
import { type Batch, type CallId, decodeBatch, decodeCommand, type Outcome } from './messages.ts';
import { isKnown, migrate, OWN_TABLES, replaceClock } from './schema.ts';
import { openDatabase, type Sql, Statements } from './sql.ts';
import { Thread } from './thread.ts';

export const FILE = 'database.sqlite';
/** Size of SQLite's log at which its pages are written to the database file. */
const LOG_BYTES = 16 * 1024 * 1024;
const CHECKPOINT_MS = 3_600_000;
/** SQLite's codes for a full disk, and for errors of reading and writing. */
const DISK_ERRORS: readonly unknown[] = [13, 10];

/** The effect of a command, as its proposer sees it. */
export type Effect =
  | { readonly type: 'done' }
  /** Another entry had changed the data after the transactions ran, or a part was missing. */
  | { readonly type: 'skipped' }
  | { readonly type: 'failed'; readonly message: string };

const DONE: Effect = { type: 'done' };
const SKIPPED: Effect = { type: 'skipped' };

export class SqliteMachine implements DiskStateMachine<Uint8Array, Effect, Sql> {
  readonly #onOutcome: (outcome: Outcome) => void;
  #path = '';
  /** Applies changes and migrations. It checks neither foreign keys nor fires triggers, because the leader did that. */
  #database: DatabaseSync | null = null;
  #reader: { readonly database: DatabaseSync; readonly sql: Statements } | null = null;
  #files: DatabaseFiles | null = null;
  #setClock: ReturnType<typeof replaceClock> | null = null;
  #calls = new SessionTable();
  #save: StatementSync | null = null;
  #isWriting = false;
  /** Writes SQLite's log to the database file. */
  #checkpoint: 'none' | 'running' | 'done' = 'none';
  readonly #thread = new Thread(() => this.#path);
  /** The last entry that changed the data. */
  base = 0;

  /** `onOutcome` gets the outcomes of transactions when they are applied, also those of other members. */
  constructor(onOutcome: (outcome: Outcome) => void) {
    this.#onOutcome = onOutcome;
  }

  get path(): string {
    return this.#path;
  }

  get database(): DatabaseSync {
    return defined(this.#database ?? undefined, 'the database is open');
  }

  open(directory: string): Uint8Array | null {
    this.#path = join(directory, FILE);
    const database = openDatabase(this.#path, OPTIONS);
    this.#database = database;
    // Members rely on the log until `sync`, so a commit need not wait for the disk.
    database.exec(`pragma journal_mode = wal; ${SETTINGS}`);
    database.exec(OWN_TABLES);
    this.#setClock = replaceClock(database);
    this.#save = database.prepare('insert or replace into polder_state values (1, ?, ?, ?)');
    // Closing such a file releases the locks that SQLite holds on it, so both stay open as long as the database.
    this.#files = { database: openSync(this.#path, 'r+'), log: openSync(`${this.#path}-wal`, 'r+') };
    const state = database.prepare('select base, calls, record from polder_state').get();
    if (state === undefined) return null;
    this.base = Number(state['base']);
    this.#calls.load(new ByteReader(state['calls'] as Uint8Array));
    return state['record'] as Uint8Array;
  }

  /** Begins another log with this database, which may come from elsewhere. Throws `NoPrimaryKey`. */
  beginAnew(index: number): void {
    this.#begin();
    migrate(this.database, `-- ${FILE} of ${index}`, index);
    this.database.exec('delete from polder_parts');
    this.#calls = new SessionTable();
    this.base = index;
  }

  /** Whether this call has had its effect. */
  contains({ member, boot, sequence }: CallId): boolean {
    return this.#calls.contains(member, boot, sequence);
  }

  /** Whether this migration was executed. */
  knows(sql: string): boolean {
    return isKnown(this.database, sql);
  }

  apply(bytes: Uint8Array, { index }: ApplyContext): Effect {
    const command = decodeCommand(bytes);
    if (command.type === 'begin') return DONE;
    this.#begin();
    return this.#onDisk(() => {
      if (command.type === 'migrate') return this.#migrate(command, index);
      const whole = this.#join(command);
      if (whole !== null) return this.#applyBatch(decodeBatch(whole), index);
      return command.part < command.of - 1 ? DONE : SKIPPED;
    });
  }

  #begin(): void {
    if (!this.#isWriting) this.#onDisk(() => this.database.exec('begin immediate'));
    this.#isWriting = true;
  }

  /** Throws `DiskFull`: the member must stop, and loses nothing, because it applies the entry again. */
  #onDisk<Value>(work: () => Value): Value {
    try {
      return work();
    } catch (cause) {
      if (!isOfDisk(cause)) throw cause;
      const what = `The database cannot be written: ${cause.message}. Nothing is lost`;
      throw new PolderError('DiskFull', `${what}. Free space on the disk, and start this member again.`, { cause });
    }
  }

  /** Returns the bytes once all parts are there; null: some are missing. */
  #join({ batch, part, of, bytes }: Extract<ReturnType<typeof decodeCommand>, { type: 'part' }>): Uint8Array | null {
    if (of === 1) return bytes;
    const { database } = this;
    database.prepare('delete from polder_parts where batch <> ?').run(batch);
    database.prepare('insert or replace into polder_parts values (?, ?, ?)').run(part, batch, bytes);
    if (part < of - 1) return null;
    const parts = database.prepare('select bytes from polder_parts order by part').all() as { bytes: Uint8Array }[];
    database.exec('delete from polder_parts');
    return parts.length === of ? Buffer.concat(parts.map((each) => each.bytes)) : null;
  }

  #applyBatch({ base, changeset, sequences, outcomes }: Batch, index: number): Effect {
    if (base !== this.base) return SKIPPED;
    if (!this.#applyChanges(changeset)) {
      const what = `The changes of entry ${index} do not fit the database of this member`;
      const why =
        'If the leader runs a newer Node, start this member with the same one. Otherwise its rows are wrong: replace it';
      throw new PolderError('StateDiverged', `${what}. ${why}.`);
    }
    for (const [table, value] of sequences) {
      this.database.prepare('delete from sqlite_sequence where name = ?').run(table);
      this.database.prepare('insert into sqlite_sequence values (?, ?)').run(table, value);
    }
    if (changeset.length > 0 || sequences.length > 0) this.base = index;
    for (const outcome of outcomes) {
      this.#calls.admit(outcome.id);
      this.#onOutcome(outcome);
    }
    return DONE;
  }

  #applyChanges(changeset: Uint8Array): boolean {
    // SQLite gives up at the first conflict, and then changes nothing.
    return changeset.length === 0 || this.database.applyChangeset(changeset);
  }

  /** Whether the changes can be applied. They are not. Everything applied must be committed. */
  fits(changeset: Uint8Array): boolean {
    this.database.exec('begin immediate');
    try {
      return this.#applyChanges(changeset);
    } finally {
      this.database.exec('rollback');
    }
  }

  #migrate({ sql, atMs }: { readonly sql: string; readonly atMs: number }, index: number): Effect {
    const { database } = this;
    database.exec('savepoint migration');
    try {
      this.#setClock?.(atMs, index);
      if (migrate(database, sql, index)) this.base = index;
      return DONE;
    } catch (error) {
      database.exec('rollback to migration');
      if (isOfDisk(error)) throw error;
      return { type: 'failed', message: asError(error).message };
    } finally {
      database.exec('release migration');
    }
  }

  commit(record: Uint8Array): void {
    this.#begin();
    this.#onDisk(() => {
      const calls = new ByteWriter();
      this.#calls.save(calls);
      this.#save?.run(this.base, calls.finish(), record);
      this.database.exec('commit');
      this.#isWriting = false;
      if (this.#checkpoint !== 'done') return;
      this.database.exec('pragma wal_checkpoint(passive)');
      this.#checkpoint = 'none';
    });
  }

  async sync(): Promise<void> {
    const { log } = defined(this.#files ?? undefined, 'the database is open');
    await promisify(fsync)(log);
    if (this.#files === null || fstatSync(log).size < LOG_BYTES || this.#checkpoint !== 'none') return;
    // This takes long, so another thread does most of it. The next commit does the rest, after which the log begins anew.
    this.#checkpoint = 'running';
    this.#thread.run({ type: 'checkpoint' }, { timeoutMs: CHECKPOINT_MS }).then(
      () => {
        this.#checkpoint = 'done';
      },
      // Nothing depends on it, so it is tried again.
      () => {
        this.#checkpoint = 'none';
      },
    );
  }

  /** For queries. It sees what is committed. */
  view(): Sql {
    this.#reader ??= this.#newReader();
    return this.#reader.sql;
  }

  #newReader(): { readonly database: DatabaseSync; readonly sql: Statements } {
    const database = openDatabase(this.#path, { readOnly: true });
    return { database, sql: new Statements(database) };
  }

  copy(): Iterable<Uint8Array> {
    const reader = openDatabase(this.#path, { readOnly: true });
    // The first read fixes the moment.
    reader.exec('begin; select 1 from polder_state');
    return copyOf(defined(this.#files ?? undefined, 'the database is open'), () => reader.close());
  }

  async restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void> {
    const database = join(directory, FILE);
    await restoreCopy({ database, log: `${database}-wal` }, copy);
    await syncPath(directory);
  }

  close(): void {
    void this.#thread.close();
    this.#reader?.database.close();
    this.#database?.close();
    for (const file of Object.values(this.#files ?? {}) as number[]) closeSync(file);
    this.#files = null;
  }
}

function isOfDisk(error: unknown): error is Error {
  return DISK_ERRORS.includes(((error as { errcode?: number }).errcode ?? 0) & 0xff);
}

/** `defensive` would prevent changes of the tables behind full-text indexes. */
const OPTIONS = { enableForeignKeyConstraints: false, defensive: false };
const SETTINGS =
  'pragma synchronous = normal; pragma busy_timeout = 5000; pragma wal_autocheckpoint = 0; pragma journal_size_limit = 0;';

/** Opens a connection on which the leader runs transactions. */
export function openForTransactions(path: string): DatabaseSync {
  const database = openDatabase(path, { ...OPTIONS, enableForeignKeyConstraints: true });
  database.exec(SETTINGS);
  return database;
}
