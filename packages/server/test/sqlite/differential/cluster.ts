/** Three members in the test's process, and the faults that scenarios inject into them. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { LocalNetwork } from '../../../src/index.ts';
import {
  type Migration,
  type ReplicatedSqlite,
  replicatedSqlite,
  restoreSqlite,
  type Sql,
} from '../../../src/sqlite/index.ts';
import { reportsDamage } from '../member-log.ts';
import { JOURNAL_TABLE } from './contents.ts';
import type { Call, Fault } from './scenario.ts';
import { pickDefinedCounters, runAsyncScript, runScript, type Script } from './script.ts';

/** Timeout of every call. A call that times out counts as a hang. */
export const CALL_OPTIONS = { timeoutMs: 60_000 };

const MEMBERS = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
/**
 * The election timeout is short, because the test waits that long whenever it stops the leader. An even shorter one
 * would cause spurious elections on a busy machine.
 */
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 50_000, proposalTimeoutUs: 30_000_000 };
/** With a short log, a member that was offline often needs a snapshot. */
const SIZES = { snapshotEntries: 200, trailingEntries: 4 };
/**
 * Appends a call to the journal, a table that records the commit order of each round of concurrent calls. The statement
 * fails once the round is closed, so that a call with an unknown outcome cannot take effect later.
 */
const RECORD_CALL = `update ${JOURNAL_TABLE} set calls = case round when ? then json_insert(calls, '$[#]', cast(? as integer)) end`;

/** Identifies one of several concurrent calls in the journal. */
export type JournalKey = [round: number, call: number];

export class Member {
  readonly db: ReplicatedSqlite;
  /** Closes `round` and starts the next one. Returns the calls that took effect in `round`, in commit order. */
  readonly closeRound: (round: number) => Promise<number[]>;
  /** `common` has the same version on all members. `own` has a different version on each member. */
  readonly #transactions: Record<'common' | 'own', (script: Script, journalKey: JournalKey | null) => Promise<unknown>>;

  constructor(db: ReplicatedSqlite) {
    const run = (sql: Sql, script: Script, journalKey: JournalKey | null): unknown => {
      if (journalKey !== null) sql.prepare(RECORD_CALL).run(...journalKey);
      return script.isAsync ? runAsyncScript(sql, script) : runScript(sql, script);
    };
    const closeRound = db.transaction('closeRound', (sql, round: number) => {
      sql
        .prepare(`update ${JOURNAL_TABLE} set round = round + 1, closed = calls, calls = '[]' where round = ?`)
        .run(round);
      return readJournal(sql, 'closed');
    });
    this.db = db;
    this.closeRound = closeRound.within(CALL_OPTIONS);
    this.#transactions = {
      common: db.transaction('common', run).within(CALL_OPTIONS),
      own: db.transaction('own', run, { version: db.name }).within(CALL_OPTIONS),
    };
  }

  async call({ api, script, features }: Call, journalKey: JournalKey | null = null): Promise<unknown> {
    if (api === 'transaction')
      return this.#transactions[features.includes('mixedVersions') ? 'own' : 'common'](script, journalKey);
    const boundStatements = script.statements.map(({ text, values = [] }) => ({ text, values, readBigInts: true }));
    const options = { ...CALL_OPTIONS, readBigInts: true };
    if (api === 'query')
      return Promise.all(boundStatements.map(({ text, values }) => this.db.query(text, values, options)));
    const journalWrites = journalKey === null ? [] : [{ text: RECORD_CALL, values: journalKey }];
    const results =
      api === 'batch'
        ? (await this.db.batch([...journalWrites, ...boundStatements], CALL_OPTIONS)).slice(journalWrites.length)
        : await Promise.all(boundStatements.map(({ text, values }) => this.db.execute(text, values, options)));
    return script.statements.map((statement, index) => {
      const result = results[index];
      return result && { columns: result.columns, rows: result.rows, ...pickDefinedCounters(statement, result) };
    });
  }
}

export function readJournal(sql: Sql, column: 'calls' | 'closed'): number[] {
  return JSON.parse(String(sql.prepare(`select ${column} from ${JOURNAL_TABLE}`).get()?.[column])) as number[];
}

export class Cluster {
  /**
   * Rejects when a member stops unexpectedly or logs corruption. Corruption counts as a crash, because the automatic
   * repair would hide the divergence from the test.
   */
  readonly whenCrashed: Promise<never>;
  /** The current round of the journal. */
  round = 0;
  /** The applied migrations, which every call of `migrate` must list. */
  readonly migrations: Migration[] = [];
  readonly #onCrash: (error: Error) => void;
  readonly #runningMembers = new Map<string, Member>();
  #directory = temporaryDirectory();
  #network = new LocalNetwork();
  /** The member that is stopped or partitioned. There is at most one, so a majority remains. */
  #faultyMember: string | null = null;

  constructor() {
    const { promise, reject } = Promise.withResolvers<never>();
    promise.catch(() => undefined);
    this.whenCrashed = promise;
    this.#onCrash = reject;
  }

  async start(): Promise<void> {
    await this.heal();
    const columns = 'round integer primary key, calls text not null, closed text';
    const create = `create table ${JOURNAL_TABLE} (${columns}); insert into ${JOURNAL_TABLE} values (0, '[]', '[]')`;
    this.migrations.push({ name: 'journal', sql: create });
    await this.pickMember(0).db.migrate(this.migrations, CALL_OPTIONS);
    await this.#writeThroughEachMember();
  }

  /** Sends a no-op write through each member: a new cluster tolerates no failure until all members have taken part. */
  async #writeThroughEachMember(): Promise<void> {
    await Promise.all(this.availableMembers.map((member) => member.closeRound(-1)));
  }

  /** The members that are running and can reach a majority. */
  get availableMembers(): Member[] {
    return MEMBERS.flatMap(({ name }) => (name === this.#faultyMember ? [] : (this.#runningMembers.get(name) ?? [])));
  }

  pickMember(index: number, except: Member | null = null): Member {
    const members = this.availableMembers.filter((member) => member !== except);
    return members[index % members.length] as Member;
  }

  /** Returns the member that a fault will hit. Call `injectFault` next. */
  async prepareFault({ type, target }: Fault): Promise<Member> {
    if (type === 'memberStop' || type === 'partition') await this.heal();
    const leader = await this.#waitForLeader();
    return target === 0 ? leader : this.pickMember(target, leader);
  }

  /** Injects the fault. A stop or partition lasts until `heal`. */
  async injectFault({ type }: Fault, { db }: Member): Promise<void> {
    if (type === 'snapshot') {
      await Promise.all(this.availableMembers.map((member) => member.db.snapshot(CALL_OPTIONS)));
    } else if (type === 'leaderTransfer') {
      const leader = await this.#waitForLeader();
      // Ignore a failed transfer: an election may intervene, which also changes the leader.
      await leader.db.transferLeadership(leader.db === db ? undefined : db.name).catch(() => undefined);
    } else if (type === 'partition') {
      this.#faultyMember = db.name;
      this.#network.cut(db.name);
    } else {
      this.#faultyMember = db.name;
      this.#runningMembers.delete(db.name);
      // Disconnect the member first, so that it sends nothing while it closes.
      this.#network.cut(db.name);
      await db.close({ graceful: false });
    }
  }

  /** Ends the partition, and starts the members that are not running. */
  async heal(): Promise<void> {
    this.#network.heal();
    this.#faultyMember = null;
    await Promise.all(
      MEMBERS.filter(({ name }) => !this.#runningMembers.has(name)).map(({ name }) => this.#startMember(name)),
    );
  }

  async #startMember(name: string): Promise<void> {
    const memberOptions = {
      name,
      members: MEMBERS,
      network: this.#network,
      dataDirectory: join(this.#directory, name),
    };
    const logTo = { write: (line: string) => void (reportsDamage(line) && this.#onCrash(new Error(line))) };
    const db = await replicatedSqlite({ ...memberOptions, timing: TIMING, logLevel: 'warn', logTo }, { sizes: SIZES });
    this.#runningMembers.set(name, new Member(db));
    void db.stopped.then((cause) => {
      if (cause !== null) this.#onCrash(new Error(`Member ${name} stopped: ${cause.message}`, { cause }));
    });
  }

  #waitForLeader(): Promise<Member> {
    return waitFor('a leader', () => this.availableMembers.find(({ db }) => db.status().role === 'leader') ?? null);
  }

  /** Replaces all members with new members, which start from a backup that `source` writes. */
  async restore(source: Member): Promise<void> {
    const directory = temporaryDirectory();
    const file = join(directory, 'backup.sqlite');
    await source.db.backup(file, CALL_OPTIONS);
    await this.close();
    this.#directory = directory;
    this.#network = new LocalNetwork();
    await Promise.all(MEMBERS.map(({ name }) => restoreSqlite({ file, name, dataDirectory: join(directory, name) })));
    await this.heal();
    await this.#writeThroughEachMember();
  }

  /**
   * Closes the members, which checkpoints their WALs, and returns their database files. All members must be up to date.
   */
  async closeAndReadFiles(): Promise<Buffer[]> {
    const paths = this.availableMembers.map(({ db }) => db.file);
    await this.#closeMembers();
    return Promise.all(paths.map((path) => readFile(path)));
  }

  async #closeMembers(): Promise<void> {
    const members = [...this.#runningMembers.values()];
    this.#runningMembers.clear();
    await Promise.all(members.map(({ db }) => db.close({ graceful: false })));
  }

  async close(): Promise<void> {
    await this.#closeMembers();
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }
}
