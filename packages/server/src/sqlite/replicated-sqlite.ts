/** Starts a member of a replicated SQLite database in the caller's process. */

import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { PolderError } from '@polder/core';
import { accept, FLAG, FUNCTION, fields, TEXT, WAITING } from '../base/accepted.ts';
import { CHANNELS } from '../base/channels.ts';
import type { Health } from '../embed/health.ts';
import type { ReplicaStatus, Replicated } from '../embed/replicated.ts';
import { answerOf, type Query } from '../embed/replicated-machine.ts';
import { hostOnDisk, type OnDiskOptions } from '../embed/replicated-on-disk.ts';
import type { NotAsync } from '../embed/state-machine.ts';
import { type CallOptions, whileRefused } from '../host/calls.ts';
import { HostedMember } from '../host/hosted-member.ts';
import type { MemberEnvironment } from '../host/options.ts';
import { Calls } from './calls.ts';
import { Leader, type Run } from './leader.ts';
import { type Effect, SqliteMachine } from './machine.ts';
import { type Batch, type Command, decodeCall, encodeBatch, encodeCall, encodeCommand } from './messages.ts';
import { STATE_NAME } from './restore.ts';
import { rehearse } from './schema.ts';
import type { Row, SQLInputValue, Sql, StatementOptions } from './sql.ts';
import { Thread } from './thread.ts';

export type SqliteOptions = Omit<
  OnDiskOptions<Uint8Array, Effect, Sql>,
  'stateMachine' | 'codecs' | 'check' | 'version' | 'stateName' | 'skipEntries'
>;

/** A transaction that this program can call. */
export interface Transaction<Args extends unknown[], Result> {
  /** Resolves once the effect is on a majority's disks and visible at this member. */
  (...args: Args): Promise<Result>;
  /** The same transaction with a time limit or a signal. These end the wait, but the transaction may still happen. */
  within(options: CallOptions): (...args: Args) => Promise<Result>;
}

export interface SqliteReadOptions extends CallOptions {
  /** Read this member's own data at once. It may be stale. */
  readonly local?: boolean;
}

const PART_BYTES = 1_000_000;
const BACKUP_MS = 3_600_000;
const MIGRATE_MS = 30_000;
const RETRY_MS = 100;
const BYTES = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };
const CALL_OPTIONS = fields<CallOptions>(WAITING);
const READ_OPTIONS = fields<SqliteReadOptions>({ ...WAITING, local: FLAG });

type Hosted = Awaited<ReturnType<typeof hostOnDisk<Uint8Array, Effect, Sql>>>;

/** A member of a replicated database. Created by `replicatedSqlite`. */
export class ReplicatedSqlite extends HostedMember {
  readonly #hosted: Hosted;
  readonly #machine: () => SqliteMachine;
  readonly #transactions = new Map<string, Run>();
  readonly #calls: Calls;
  readonly #leader: Leader;
  #thread: { readonly path: string; readonly thread: Thread } | null = null;

  constructor(hosted: Hosted, machine: () => SqliteMachine, onOutcomes: (calls: Calls) => void) {
    super(hosted.host);
    this.#hosted = hosted;
    this.#machine = machine;
    const { host } = hosted;
    const network = host.openChannel(CHANNELS.sqliteCalls, (_from, _directory, frame) => this.#onFrame(frame));
    this.#leader = new Leader({
      machine: () => {
        host.machine.commit();
        return machine();
      },
      transactions: this.#transactions,
      propose: (batch) => this.#proposeBatch(batch),
      onBug: (error) => host.onStopped(error),
    });
    this.#calls = new Calls({
      member: host.options.self.id,
      boot: async () => (await this.#replicated.proposeAt(encodeCommand({ type: 'begin' }))).index,
      contains: (id) => machine().contains(id),
      send: (call) => {
        const { role, leader } = host.status();
        if (role === 'leader') this.#leader.add(call);
        else if (leader !== 0) network.send(leader, encodeCall(call));
      },
    });
    onOutcomes(this.#calls);
    host.notifications.on('leader', () => {
      if (host.status().role !== 'leader') this.#leader.clear();
      this.#calls.repeat();
    });
    host.onClose(async () => {
      this.#calls.end(null);
      this.#leader.clear();
      this.#leader.disconnect();
      await this.#thread?.thread.close();
    });
  }

  get #replicated(): Replicated<Uint8Array, Effect, Sql> {
    return this.#hosted.member;
  }

  #onFrame(frame: Uint8Array): void {
    if (this.#hosted.host.status().role !== 'leader') return;
    try {
      this.#leader.add(decodeCall(frame.slice()));
    } catch (error) {
      // A newer version may send other frames.
      if (!(error instanceof PolderError)) throw error;
    }
  }

  async #proposeBatch(batch: Batch): Promise<boolean> {
    const bytes = encodeBatch(batch);
    const of = Math.max(1, Math.ceil(bytes.length / PART_BYTES));
    const id = randomInt(2 ** 47);
    const effects = await Promise.all(
      Array.from({ length: of }, (_, part) => {
        const piece = bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES);
        return this.#propose({ type: 'part', batch: id, part, of, bytes: piece }, { forward: false });
      }),
    );
    return effects.at(-1)?.type === 'done';
  }

  #propose(command: Command, options: CallOptions & { forward?: boolean } = {}): Promise<Effect> {
    return this.#replicated.propose(encodeCommand(command), options);
  }

  status(): ReplicaStatus {
    return this.#replicated.status();
  }

  /** Makes this member's database durable now and shortens its log, so that the next start is quick. */
  snapshot(options: CallOptions = {}): Promise<void> {
    return this.#replicated.snapshot(options);
  }

  /** Returns this member's metrics in Prometheus' text format. */
  metrics(): string {
    return this.#replicated.metrics();
  }

  /** Returns the most important of these metrics as values. */
  health(): Health {
    return this.#replicated.health();
  }

  /**
   * Defines a transaction, at every member under the same name. Name and arguments travel to the leader, which calls
   * `run`. It may use the clock, random numbers and everything else, because only its effect is replicated. But it may run
   * more than once before it has its effect, so it must change nothing outside of the database. If it throws, nothing
   * changes and the caller gets the error.
   */
  transaction<Args extends unknown[], Result>(
    name: string,
    run: (sql: Sql, ...args: Args) => Result & NotAsync<Result, 'a transaction must not be asynchronous'>,
  ): Transaction<Args, Result> {
    accept(TEXT, name, 'name');
    accept(FUNCTION, run, 'run');
    if (this.#transactions.has(name)) {
      throw new PolderError(
        'InvalidOptions',
        `There is a transaction ${JSON.stringify(name)} already. Use another name.`,
      );
    }
    this.#transactions.set(name, run as Run);
    const within =
      (options: CallOptions) =>
      async (...args: Args): Promise<Result> => {
        accept(CALL_OPTIONS, options, 'options');
        return (await this.#calls.call(name, args, options)) as Result;
      };
    return Object.assign(within({}), { within });
  }

  /**
   * Changes the schema. Each text is executed once, however many members and starts ask for it. It also may contain
   * `insert` and others. Throws `MigrationFailed`, `MigrationRefused`, `NoPrimaryKey` or `DeferredKey`, and then nothing was changed.
   */
  async migrate(sql: string, { timeoutMs = MIGRATE_MS, ...options }: CallOptions = {}): Promise<void> {
    accept(TEXT, sql, 'sql');
    accept(CALL_OPTIONS, options, 'options');
    // Programs migrate when they start, and a new member is added only then.
    await whileRefused({ code: 'NoLeader', timeoutMs, everyMs: RETRY_MS }, (leftMs) =>
      this.#migrate(sql, { ...options, timeoutMs: leftMs }),
    );
  }

  async #migrate(sql: string, options: CallOptions): Promise<void> {
    const { host } = this.#hosted;
    await host.whenCurrent(() => host.machine.commit(), options);
    const machine = this.#machine();
    if (machine.knows(sql)) return;
    try {
      rehearse(machine.database, sql);
    } catch (cause) {
      throw cause instanceof PolderError ? cause : migrationFailed((cause as Error).message);
    }
    const effect = await this.#propose({ type: 'migrate', sql, atMs: Date.now() }, options);
    if (effect.type === 'failed') throw migrationFailed(effect.message);
  }

  /** Calls `query` with the data of this moment, whichever member this is. It blocks this process while it runs. */
  async read<Result>(
    query: (sql: Sql) => Result & NotAsync<Result, 'a query must not be asynchronous'>,
    options: SqliteReadOptions = {},
  ): Promise<Result> {
    accept(FUNCTION, query, 'query');
    const answer = await this.#whenReadable(() => answerOf(() => this.#machine().view(), query as Query<Sql>), options);
    if (answer.type === 'threw') throw answer.error;
    return answer.value as Result;
  }

  /** Returns the rows of one `select`, which runs in a thread of its own. So it may take long. */
  async query(
    text: string,
    values: readonly SQLInputValue[] = [],
    { readBigInts = false, ...options }: SqliteReadOptions & StatementOptions = {},
  ): Promise<Row[]> {
    accept(TEXT, text, 'text');
    const path = await this.#whenReadable(() => this.#machine().path, options);
    if (this.#thread?.path !== path) {
      await this.#thread?.thread.close();
      this.#thread = { path, thread: new Thread(() => path) };
    }
    return (await this.#thread.thread.run({ type: 'query', text, values, readBigInts }, options)) as Row[];
  }

  /**
   * Writes a copy of the data into a new file, an ordinary SQLite database, while transactions go on. Throws the errors of
   * SQLite if the file exists. `restoreSqlite` begins a new cluster with it.
   */
  async backup(file: string, { timeoutMs = BACKUP_MS, ...options }: SqliteReadOptions = {}): Promise<void> {
    accept(TEXT, file, 'file');
    const path = await this.#whenReadable(() => this.#machine().path, options);
    const thread = new Thread(() => path);
    try {
      await thread.run({ type: 'backup', file: resolve(file) }, { ...options, timeoutMs });
    } finally {
      await thread.close();
    }
  }

  async #whenReadable<Value>(read: () => Value, options: SqliteReadOptions): Promise<Value> {
    accept(READ_OPTIONS, options, 'options');
    const { host } = this.#hosted;
    const committed = (): Value => {
      host.machine.commit();
      return read();
    };
    const { local = false, ...waiting } = options;
    return local ? committed() : (await host.whenCurrent(committed, waiting)).value;
  }
}

function migrationFailed(why: string): PolderError {
  return new PolderError('MigrationFailed', `The schema was not changed: ${why}. Correct the SQL.`);
}

/**
 * Starts a member: alone, or in a cluster with `members` and `name`. It needs Node 22.13 or later. Resolves like
 * `startReplicated`, and throws the same errors.
 */
export async function replicatedSqlite(
  options: SqliteOptions,
  environment: MemberEnvironment = {},
): Promise<ReplicatedSqlite> {
  let calls: Calls | null = null;
  const stateMachine = (): SqliteMachine => new SqliteMachine((outcome) => calls?.settle(outcome));
  const hosted = await hostOnDisk<Uint8Array, Effect, Sql>(
    { ...options, stateMachine, stateName: STATE_NAME, codecs: { command: BYTES } } as OnDiskOptions<
      Uint8Array,
      Effect,
      Sql
    >,
    environment,
  );
  const machine = (): SqliteMachine => hosted.host.machine.machine as SqliteMachine;
  const database = new ReplicatedSqlite(hosted, machine, (own) => {
    calls = own;
  });
  await hosted.host.begin();
  return database;
}
