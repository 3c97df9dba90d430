/**
 * The programs whose state the archives hold. Members replay the commands in their logs, so the effect of a command
 * must never change.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  type DiskStateMachine,
  LocalNetwork,
  type Replicated,
  startReplicated,
  startReplicatedOnDisk,
} from '@polder/server';
import { type Migration, type ReplicatedSqlite, replicatedSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { abbreviate } from './expected.ts';
import { type Members, PATIENT, startAll, TIMING } from './members.ts';

export const NAMES = ['a', 'b', 'c'];
export const SQLITE_CLUSTER = 'shop';

/** Returns a function that gives the options of each member of one cluster. */
function placeMembers(cluster: string, directory: string) {
  const members = NAMES.map((name, index) => ({ name, id: index + 1 }));
  // The log keeps so few entries that the rest of the state can only come from a snapshot.
  const shared = { cluster, members, network: new LocalNetwork(), timing: TIMING, snapshots: { keepEntries: 2 } };
  return (name: string) => ({ ...shared, name, dataDirectory: join(directory, name) });
}

/** Its snapshots are JSON. Version 1 of its code adds the payer to each entry. */
function createLedger() {
  let entries: string[] = [];
  return {
    apply: ({ who, pay }: { who: string; pay: number }, { version = 0 }: { version?: number }) =>
      entries.push(version === 0 ? `${pay}` : `${who} ${pay}`),
    snapshot: () => entries,
    restore: (snapshot: string[]) => void (entries = snapshot),
    view: () => entries,
  };
}

/** Its snapshots need the extended format. No command changes `kept`, so a reader gets it only from a snapshot. */
function createInventory(kept: object) {
  let state = { stock: new Map<string, { shelves: Set<number>; units: bigint }>(), total: 0n, kept };
  return {
    apply({ item, shelf, count }: { item: string; shelf: number; count: number }) {
      const entry = state.stock.get(item) ?? { shelves: new Set(), units: 1n << 64n };
      entry.shelves.add(shelf);
      entry.units += BigInt(count);
      state.stock.set(item, entry);
      state.total += 10n ** 20n * BigInt(count);
      return `${state.total}`;
    },
    snapshot: () => state,
    restore: (snapshot: typeof state) => void (state = snapshot),
    view: () => state,
  };
}

/** Keeps its own file, in which each commit is a line of JSON. */
export function createJournal(): DiskStateMachine<string, number, string[]> {
  let file = '';
  let committed: string[] = [];
  let pending: string[] = [];
  return {
    open(directory) {
      file = join(directory, 'journal');
      const rows = existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : [];
      const commits = rows.map((row) => JSON.parse(row) as { lines: string[]; record: string });
      committed = commits.flatMap((commit) => commit.lines);
      const latest = commits.at(-1);
      return latest === undefined ? null : Buffer.from(latest.record, 'base64');
    },
    apply: (line) => committed.length + pending.push(line),
    commit(record) {
      const row = JSON.stringify({ lines: pending, record: Buffer.from(record).toString('base64') });
      writeFileSync(file, `${row}\n`, { flag: 'a', flush: true });
      committed.push(...pending);
      pending = [];
    },
    view: () => [...committed, ...pending],
    copy: () => [readFileSync(file)],
    restore: (directory, copy) => writeFile(join(directory, 'journal'), copy, { flush: true }),
    close: () => undefined,
  };
}

export type MachineName = 'ledger' | 'journal' | 'inventory';
type AnyReplicated = Replicated<unknown, unknown, unknown>;

/** Returns a command for the machine, which differs for each `number`. */
export function createCommand(machine: MachineName, number: number): unknown {
  const inventory = { item: `item ${number % 3}`, shelf: number % 5, count: number };
  return { ledger: { who: 'ann', pay: number }, journal: `line ${number}`, inventory }[machine];
}

/** The machine's name is also the name of its cluster and of its state. `kept` is the inventory's initial extra state. */
export function startMachine(machine: MachineName, directory: string, kept = {}): Promise<Members<AnyReplicated>> {
  const place = placeMembers(machine, directory);
  return startAll(NAMES, (name) => {
    const options = { ...place(name), stateName: machine };
    const starters = {
      ledger: () => startReplicated({ ...options, version: 1, stateMachine: createLedger }),
      journal: () => startReplicatedOnDisk({ ...options, stateMachine: createJournal }),
      // `kept` has a cycle, for which members cannot compute a digest to compare.
      inventory: () =>
        startReplicated({ ...options, compareStatesMs: null, stateMachine: () => createInventory(kept) }),
    };
    return starters[machine]() as Promise<AnyReplicated>;
  });
}

/** Starts a ledger with a single member. */
export function startSingleLedger(directory: string, skipEntries: number[] = []) {
  return startReplicated({ dataDirectory: join(directory, 'a'), stateMachine: createLedger, skipEntries });
}

export function startSqlite(directory: string): Promise<Members<ReplicatedSqlite>> {
  const place = placeMembers(SQLITE_CLUSTER, directory);
  return startAll(NAMES, (name) => replicatedSqlite(place(name)));
}

export async function readRows(db: ReplicatedSqlite, query: string): Promise<string[]> {
  return (await db.query(query, [], PATIENT)).map((row) => abbreviate(JSON.stringify(Object.values(row))));
}

/** Migrates from a new folder with these files. */
export function migrateFiles(db: ReplicatedSqlite, files: Readonly<Record<string, string>>): Promise<void> {
  const folder = temporaryDirectory();
  for (const [name, contents] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), contents);
  }
  return db.migrateFolder(folder, PATIENT);
}

/** Migrates with a list of functions, each of which adds its name to the table `runs`. */
export function migrateFunctions(db: ReplicatedSqlite, names: readonly string[]): Promise<void> {
  const functions = names.map(
    (name): Migration => ({
      name,
      run: async (execute) => void (await execute('insert into runs values (?)', [name])),
    }),
  );
  return db.migrate([{ name: 'runs', sql: 'create table runs (name text)' }, ...functions], PATIENT);
}
