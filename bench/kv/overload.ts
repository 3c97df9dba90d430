/** Offers three members more writes than they can commit, at a fixed rate, through clients with default settings. */
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { type ClientError, connect, type RemoteStore } from '@polder/client';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { callsPerSecond } from '../callers.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { type ComparedStore, listContenders, readResidentBytes } from './cluster.ts';
import { clientUrl, limitBandwidth, readStatus, runInNamespace, setUpNetwork, withMembers } from './namespaces.ts';
import { limitCpu } from './quota.ts';

const SCRIPT = fileURLToPath(import.meta.url);
const IDS = [1, 2, 3];
const SECONDS = 60;
const QUICK_SECONDS = 20;
const TRIES = 3;
const TICK_MS = 20;
const RECOVERY_MS = 10_000;
const WARM_UP_MS = 20_000;
const WARM_UP_CALLERS = 96;
const CAPACITY_MS = 8_000;
const CAPACITY_CALLERS = 384;
/** In place of a row's name, this makes the process measure the capacity. */
const CAPACITY = 'capacity';

interface Row {
  readonly title: string;
  readonly valueBytes: number;
  /** The offered puts per second, or their ratio to what warm members of Polder commit with a tenth of a core. */
  readonly load: { readonly perSecond: number } | { readonly capacityShare: number };
  readonly isWarm?: true;
  /** Lasts until the members have ended. */
  readonly restrict: (pids: readonly number[]) => void;
}

function narrowLinks(): void {
  for (const id of IDS) limitBandwidth(id, '10mbit');
}

const NARROW = { title: '10 Mbit/s, puts of 50 kB', valueBytes: 50_000, restrict: narrowLinks };
const STARVED = { valueBytes: 256, restrict: (pids: readonly number[]) => limitCpu(pids, 0.1) };

const ROWS: Readonly<Record<string, Row>> = {
  twice: { ...NARROW, load: { perSecond: 50 } },
  tenfold: { ...NARROW, load: { perSecond: 250 } },
  cpu: { ...STARVED, title: 'a tenth of a core, puts of 256 B', load: { capacityShare: 2 }, isWarm: true },
  'cpu-cold': { ...STARVED, title: 'the same, cold', load: { capacityShare: 1 } },
  'cpu-moderate': { ...STARVED, title: 'the same, cold, at a moderate load', load: { capacityShare: 1 / 4 } },
};

interface Load {
  /** Successful puts per second, while puts were offered. */
  readonly goodput: number;
  /** The outcomes of all tries. */
  readonly tries: Record<'applied' | 'notApplied' | 'unknown', number>;
  readonly lostLocks: number;
}

interface Measurement extends Load {
  readonly reads: readonly boolean[];
  readonly newTerms: number;
  readonly peakBytes: number;
  /** How long a put at every member took, ten seconds after the last try. Null if one failed. */
  readonly laterPutMs: number | null;
}

export interface OverloadReport extends Measurement {
  readonly store: ComparedStore | 'other';
  readonly title: string;
  readonly perSecond: number;
}

export async function benchOverload(
  progress: (line: string) => void,
  quick: boolean,
  options: BenchOptions,
): Promise<OverloadReport[]> {
  const reports: OverloadReport[] = [];
  let capacity: Promise<number> | undefined;
  for (const name of selectNames(Object.keys(ROWS), options.rows, '--row')) {
    const { title, load } = ROWS[name] as Row;
    const perSecond =
      'perSecond' in load
        ? load.perSecond
        : Math.round(load.capacityShare * (await (capacity ??= runInNamespace<number>(SCRIPT, 'polder', CAPACITY))));
    for (const contender of listContenders(options.against)) {
      const { checkout } = contender;
      const store = checkout === undefined ? (contender.name as ComparedStore) : 'other';
      progress(`${store}: ${title}, ${perSecond} a second`);
      const args = [contender.name, name, String(quick ? QUICK_SECONDS : SECONDS), String(perSecond)];
      if (checkout !== undefined) args.push(resolve(checkout, 'packages/cli/bin/polder.js'));
      reports.push({ store, title, perSecond, ...(await runInNamespace<Measurement>(SCRIPT, ...args)) });
    }
  }
  return reports;
}

function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}

function connectToEach(): Promise<RemoteStore[]> {
  return Promise.all(IDS.map((id) => connect([clientUrl(id)])));
}

/** Takes a lock through each client, and returns a function that counts the lost ones. */
async function holdLocks(stores: readonly RemoteStore[], name: string): Promise<() => number> {
  const locks = await Promise.all(stores.map((store, index) => store.lock(`${name}/${index}`)));
  return () => locks.filter(({ signal }) => signal.aborted).length;
}

function putNext(stores: readonly RemoteStore[], index: number, value: Uint8Array): Promise<unknown> {
  return (stores[index % stores.length] as RemoteStore).put(`bulk/${index % 100}`, value);
}

/** Resolves after the last try. It runs in a thread of its own, so that its stalls delay no reader. */
async function offerLoad(row: Row, seconds: number, perSecond: number): Promise<Load> {
  const writers = await connectToEach();
  const countLostLocks = await holdLocks(writers, 'writer');
  const value = new Uint8Array(row.valueBytes);
  const tries = { applied: 0, notApplied: 0, unknown: 0 };
  const write = async (index: number): Promise<void> => {
    for (let count = 0; count < TRIES; count++) {
      const outcome = await putNext(writers, index, value).then(
        () => 'applied' as const,
        (error: ClientError) => error.outcome,
      );
      tries[outcome]++;
      if (outcome === 'applied') return;
    }
  };
  const writes: Promise<void>[] = [];
  const startMs = performance.now();
  for (let elapsed = 0; elapsed < seconds; elapsed = (performance.now() - startMs) / 1_000) {
    while (writes.length < elapsed * perSecond) writes.push(write(writes.length));
    await sleep(TICK_MS);
  }
  const goodput = tries.applied / seconds;
  await Promise.all(writes);
  const lostLocks = countLostLocks();
  await Promise.allSettled(writers.map((store) => store.close()));
  return { goodput, tries, lostLocks };
}

async function readTerm(): Promise<number> {
  const statuses = await Promise.all(IDS.map(readStatus));
  return Math.max(...statuses.flatMap((status) => status?.term ?? []));
}

/** Returns the puts per second of warm, starved members, whose callers wait for each response. */
async function measureCapacity(pids: readonly number[]): Promise<number> {
  const stores = await connectToEach();
  const value = new Uint8Array(STARVED.valueBytes);
  const put = (index: number): Promise<unknown> => putNext(stores, index, value);
  await callsPerSecond(put, WARM_UP_CALLERS, WARM_UP_MS);
  STARVED.restrict(pids);
  const capacity = await callsPerSecond(put, CAPACITY_CALLERS, CAPACITY_MS);
  await Promise.allSettled(stores.map((store) => store.close()));
  return capacity;
}

async function measure(row: Row, seconds: number, pids: readonly number[]): Promise<Measurement> {
  const readers = await connectToEach();
  const value = new Uint8Array(row.valueBytes);
  if (row.isWarm) await callsPerSecond((index) => putNext(readers, index, value), WARM_UP_CALLERS, WARM_UP_MS);
  const countLostLocks = await holdLocks(readers, 'reader');
  const firstTerm = await readTerm();
  row.restrict(pids);
  const generated = once(new Worker(SCRIPT, { argv: process.argv.slice(2) }), 'message');
  const reads: Promise<boolean>[] = [];
  for (let second = 0; second < seconds; second++) {
    await sleep(1_000);
    reads.push(...readers.map((store) => succeeds(store.get('k'))));
  }
  const [load] = (await generated) as [Load];
  await sleep(RECOVERY_MS);
  const startMs = performance.now();
  const hasRecovered = await succeeds(Promise.all(readers.map((store) => store.put('k', 'v'))));
  const measurement = {
    ...load,
    laterPutMs: hasRecovered ? performance.now() - startMs : null,
    reads: await Promise.all(reads),
    lostLocks: load.lostLocks + countLostLocks(),
    newTerms: (await readTerm()) - firstTerm,
    peakBytes: Math.max(...pids.map((pid) => readResidentBytes(pid, 'VmHWM'))),
  };
  await Promise.allSettled(readers.map((store) => store.close()));
  return measurement;
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatOverloadTable(reports: readonly OverloadReport[]): string {
  const names = { polder: 'Polder', etcd: `etcd ${etcdVersion()}`, other: 'the other checkout' };
  const rows = reports.map(
    ({ title, perSecond, store, goodput, tries, reads, lostLocks, newTerms, peakBytes, laterPutMs }) => [
      title,
      formatInteger(perSecond),
      names[store],
      goodput.toFixed(1),
      `${formatInteger(tries.unknown)} of ${formatInteger(tries.unknown + tries.notApplied)}`,
      `${reads.filter((isServed) => !isServed).length} of ${reads.length}`,
      `${lostLocks} of ${2 * IDS.length}`,
      Number.isFinite(newTerms) ? String(newTerms) : 'no answer',
      `${formatInteger(peakBytes / 1e6)} MB`,
      laterPutMs === null ? 'fails' : `${formatInteger(laterPutMs)} ms`,
    ],
  );
  const failures = ['failed tries with an unknown outcome', 'failed reads', 'lost locks', 'new terms'];
  return markdownTable(['row', 'offered/s', 'store', 'puts/s', ...failures, 'peak memory', 'a put 10 s later'], rows);
}

const [, script, store, row = '', seconds, perSecond, program] = process.argv;
if (script === SCRIPT && !isMainThread)
  parentPort?.postMessage(await offerLoad(ROWS[row] as Row, Number(seconds), Number(perSecond)));
else if (script === SCRIPT) {
  setUpNetwork(IDS);
  const run = (pids: readonly number[]): Promise<unknown> =>
    row === CAPACITY ? measureCapacity(pids) : measure(ROWS[row] as Row, Number(seconds), pids);
  process.stdout.write(JSON.stringify(await withMembers(store as ComparedStore, IDS, run, program)));
}
