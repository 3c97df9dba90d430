/**
 * A legacy database (state-machine version 0). That version replicated changesets and ran each migration on every
 * member. This class replays such log entries and serves reads until the database is converted. Triggers are stored as
 * rows of `polder_triggers`, because applying a changeset must not fire them.
 */
import { closeSync, fsync, openSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { ByteReader, ByteWriter, PolderError, SessionTable } from '@polder/core/internal';
import { getSqliteCode, openDatabase, prepareWrite, quoteName, SQLITE } from '../sql/database.ts';
import { digestToName, hashSql } from '../sql/internal-tables.ts';
import { Reader } from '../sql/reader.ts';
import { readCallId } from '../write/call.ts';
import { installDeterministicFunctions } from './clock.ts';
import { type DatabaseFiles, streamCopy } from './copy.ts';

const SETUP = `
  pragma busy_timeout = 5000; pragma journal_mode = wal; pragma synchronous = normal;
  create table if not exists polder_state (id integer primary key, base integer not null, calls blob not null, record blob not null);
  create table if not exists polder_parts (part integer primary key, batch integer not null, bytes blob not null);
  create table if not exists polder_triggers (name text not null primary key, sql text not null) without rowid;
  create table if not exists polder_migrations (digest blob not null primary key, entry integer not null) without rowid;`;
/**
 * Finds schema features that version 0 did not allow in a migration: deferred foreign keys, and tables without a
 * primary key.
 */
const UNSUPPORTED_SCHEMA = `select 1 from sqlite_schema where sql like '%initially%deferred%' union all
  select 1 from pragma_table_list as t where schema = 'main' and type = 'table' and name not like 'sqlite\\_%' escape '\\'
  and not exists (select 1 from pragma_table_info(t.name) where pk > 0)`;
const MIGRATE_COMMAND_TYPE = 1;

export class LegacyDatabase {
  readonly path: string;
  /** The replication driver's opaque metadata, as passed to the last `commit` before this startup. */
  readonly commitMetadata: Uint8Array | null = null;
  readonly #database: DatabaseSync;
  readonly #reader: Reader;
  /** Closing these descriptors would drop SQLite's locks, so they stay open as long as the database. */
  readonly #files: DatabaseFiles;
  readonly #setClock: ReturnType<typeof installDeterministicFunctions>;
  /** Kept up to date only because members that still run version 0 expect this table in a snapshot. */
  readonly #dedupTable = new SessionTable();
  /** The index of the last log entry that changed the data. */
  #lastChangeIndex = 0;
  /** The commands of the open transaction, which must be replayed if a migration's SQL rolls the transaction back. */
  #uncommittedCommands: (readonly [command: Uint8Array, index: number])[] = [];
  #retainCount = 0;
  /** Whether this database differs from the leader's: a batch depended on a log entry that had no effect here. */
  hasDiverged = false;

  constructor(path: string) {
    this.path = path;
    closeSync(openSync(path, 'a', 0o600));
    this.#database = openDatabase(path, { enableForeignKeyConstraints: false });
    this.#database.exec(SETUP);
    this.#setClock = installDeterministicFunctions(this.#database);
    const state = this.#database.prepare('select base, calls, record from polder_state').get();
    this.#files = { database: openSync(path, 'r+'), wal: openSync(`${path}-wal`, 'r+') };
    this.#reader = new Reader(path);
    if (state === undefined) return;
    this.#lastChangeIndex = Number(state['base']);
    this.#dedupTable.load(new ByteReader(state['calls'] as Uint8Array));
    this.commitMetadata = state['record'] as Uint8Array;
  }

  /** The connection for reads. Throws `StateDiverged` if this database differs from the leader's. */
  get reader(): Reader {
    if (!this.hasDiverged) return this.#reader;
    const problem = "This member's database differs from the leader's, because of a bug in the release that wrote it";
    throw new PolderError('StateDiverged', `${problem}. Finish upgrading all members; the database is then replaced.`);
  }

  findMigration(name: string): string | null {
    const digest = name.slice(digestToName('').length);
    const statement = this.#database.prepare('select 1 from polder_migrations where digest = ?');
    return name === digestToName(digest) && statement.get(Buffer.from(digest, 'hex')) !== undefined ? digest : null;
  }

  /**
   * Applies a command and returns whether it had an effect. A command that would have halted a version 0 member is
   * skipped.
   */
  apply(command: Uint8Array, index: number): boolean {
    this.#begin();
    const reader = new ByteReader(command);
    const hasEffect =
      reader.u8() === MIGRATE_COMMAND_TYPE ? this.#migrate(reader, index) : this.#applyPart(reader, index);
    if (this.#database.isTransaction) this.#uncommittedCommands.push([command, index]);
    else this.#replayUncommitted();
    return hasEffect;
  }

  #begin(): void {
    if (!this.#database.isTransaction) this.#database.exec('begin immediate');
  }

  #replayUncommitted(): void {
    this.#lastChangeIndex = Number(this.#database.prepare('select base from polder_state').get()?.['base'] ?? 0);
    for (const [command, index] of this.#uncommittedCommands.splice(0)) this.apply(command, index);
  }

  /** A large batch is split over several log entries. Stores each part, and applies the batch after the last one. */
  #applyPart(reader: ByteReader, index: number): boolean {
    const [batch, part, partCount, bytes] = [reader.varint(), reader.varint(), reader.varint(), reader.rest()];
    if (partCount === 1) return this.#applyBatch(new ByteReader(bytes), index);
    const database = this.#database;
    prepareWrite(database, 'delete from polder_parts where batch <> ?').run(batch);
    prepareWrite(database, 'insert or replace into polder_parts values (?, ?, ?)').run(part, batch, bytes);
    if (part < partCount - 1) return true;
    const parts = database.prepare('select bytes from polder_parts order by part').all() as { bytes: Uint8Array }[];
    database.exec('delete from polder_parts');
    return (
      parts.length === partCount &&
      this.#applyBatch(new ByteReader(Buffer.concat(parts.map((each) => each.bytes))), index)
    );
  }

  #applyBatch(reader: ByteReader, index: number): boolean {
    const [baseIndex, changeset] = [reader.varint(), reader.bytes()];
    this.hasDiverged ||= baseIndex > this.#lastChangeIndex;
    const applyChangeset = (): boolean => changeset.length === 0 || this.#database.applyChangeset(changeset);
    if (baseIndex !== this.#lastChangeIndex || !this.#runInSavepoint(applyChangeset)) return false;
    const counterCount = reader.varint();
    for (let i = 0; i < counterCount; i++) {
      const [table, counter] = [reader.string(), reader.varint()];
      prepareWrite(this.#database, 'delete from sqlite_sequence where name = ?').run(table);
      prepareWrite(this.#database, 'insert into sqlite_sequence values (?, ?)').run(table, BigInt(counter));
    }
    if (changeset.length > 0 || counterCount > 0) this.#lastChangeIndex = index;
    for (let remainingOutcomes = reader.varint(); remainingOutcomes > 0; remainingOutcomes--) {
      this.#dedupTable.admit(readCallId(reader));
      reader.bool();
      reader.bytes();
    }
    return true;
  }

  #migrate(reader: ByteReader, index: number): boolean {
    const database = this.#database;
    this.#setClock(reader.varint(), index);
    const sql = reader.string();
    const readTriggers = () =>
      database.prepare('select name, sql from polder_triggers').all() as { name: string; sql: string }[];
    const hasEffect = this.#runInSavepoint(() => {
      prepareWrite(database, 'insert into polder_migrations values (?, ?)').run(
        Buffer.from(hashSql(sql), 'hex'),
        index,
      );
      for (const trigger of readTriggers()) database.exec(trigger.sql);
      database.exec('delete from polder_triggers');
      database.exec(sql);
      database.exec("insert into polder_triggers select name, sql from sqlite_schema where type = 'trigger'");
      for (const { name } of readTriggers()) database.exec(`drop trigger ${quoteName(name)}`);
      return database.prepare(UNSUPPORTED_SCHEMA).get() === undefined;
    });
    if (hasEffect) this.#lastChangeIndex = index;
    this.#reader.onHeaderChanged();
    return hasEffect;
  }

  /** Runs `work` in a savepoint, which is rolled back unless `work` returns true. Throws only disk errors. */
  #runInSavepoint(work: () => boolean): boolean {
    let hasSucceeded = false;
    this.#database.exec('savepoint attempt');
    try {
      hasSucceeded = work();
    } catch (error) {
      if (getSqliteCode(error) === SQLITE.full || getSqliteCode(error) === SQLITE.ioError) throw error;
    }
    if (this.#database.isTransaction)
      this.#database.exec(hasSucceeded ? 'release attempt' : 'rollback to attempt; release attempt');
    return hasSucceeded;
  }

  commit(commitMetadata: Uint8Array): void {
    this.#begin();
    const writer = new ByteWriter();
    this.#dedupTable.save(writer);
    prepareWrite(this.#database, 'insert or replace into polder_state values (1, ?, ?, ?)').run(
      this.#lastChangeIndex,
      writer.finish(),
      commitMetadata,
    );
    this.#database.exec('commit');
    this.#uncommittedCommands = [];
  }

  sync(): Promise<void> {
    return promisify(fsync)(this.#files.wal);
  }

  /** Keeps the database file in place until `release`. */
  retain(): void {
    this.#retainCount++;
  }

  release(): void {
    this.#retainCount--;
  }

  get isRetained(): boolean {
    return this.#retainCount > 0;
  }

  streamSnapshot(): Iterable<Uint8Array> {
    const snapshotConnection = openDatabase(this.path, { readOnly: true });
    // The first read pins the snapshot.
    snapshotConnection.exec('begin; select 1 from polder_state');
    this.retain();
    return streamCopy(this.#files, () => {
      snapshotConnection.close();
      this.release();
    });
  }

  close(): void {
    this.#reader.close();
    this.#database.close();
    closeSync(this.#files.database);
    closeSync(this.#files.wal);
  }
}
