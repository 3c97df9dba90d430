/** Offers three members more writes than they can commit, at a fixed rate, through clients with default settings. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { type ClientError, connect, type RemoteStore } from '@polder/client';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { callsPerSecond } from '../callers.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { type ComparedStore, installedStores, readResidentBytes } from './cluster.ts';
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

interface Row {
  readonly title: string;
  readonly valueBytes: number;
  readonly perSecond: number;
  readonly isWarm?: true;
  /** Lasts until the members have ended. */
  readonly restrict: (pids: readonly number[]) => void;
}

function narrowLinks(): void {
  for (const id of IDS) limitBandwidth(id, '10mbit');
}

const STARVED = { valueBytes: 256, perSecond: 2_000, restrict: (pids: readonly number[]) => limitCpu(pids, 0.1) };

const ROWS: Readonly<Record<string, Row>> = {
  twice: { title: '10 Mbit/s, 50 puts/s of 50 kB', valueBytes: 50_000, perSecond: 50, restrict: narrowLinks },
  tenfold: { title: '10 Mbit/s, 250 puts/s of 50 kB', valueBytes: 50_000, perSecond: 250, restrict: narrowLinks },
  cpu: { ...STARVED, title: 'a tenth of a core, 2,000 puts/s of 256 B', isWarm: true },
  'cpu-cold': { ...STARVED, title: 'a tenth of a core, 2,000 puts/s of 256 B, cold' },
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
  readonly store: ComparedStore;
  readonly title: string;
}

export async function benchOverload(
  progress: (line: string) => void,
  quick: boolean,
  options: BenchOptions,
): Promise<OverloadReport[]> {
  const reports: OverloadReport[] = [];
  for (const name of selectNames(Object.keys(ROWS), options.rows, '--row')) {
    const { title } = ROWS[name] as Row;
    for (const store of installedStores()) {
      progress(`${store}: ${title}`);
      const seconds = String(quick ? QUICK_SECONDS : SECONDS);
      reports.push({ store, title, ...(await runInNamespace<Measurement>(SCRIPT, store, name, seconds)) });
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
async function offerLoad(row: Row, seconds: number): Promise<Load> {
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
    while (writes.length < elapsed * row.perSecond) writes.push(write(writes.length));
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
  const rows = reports.map(({ title, store, goodput, tries, reads, lostLocks, newTerms, peakBytes, laterPutMs }) => [
    title,
    store === 'polder' ? 'Polder' : `etcd ${etcdVersion()}`,
    goodput.toFixed(1),
    `${formatInteger(tries.unknown)} of ${formatInteger(tries.unknown + tries.notApplied)}`,
    `${reads.filter((isServed) => !isServed).length} of ${reads.length}`,
    `${lostLocks} of ${2 * IDS.length}`,
    Number.isFinite(newTerms) ? String(newTerms) : 'no answer',
    `${formatInteger(peakBytes / 1e6)} MB`,
    laterPutMs === null ? 'fails' : `${formatInteger(laterPutMs)} ms`,
  ]);
  const failures = ['failed tries with an unknown outcome', 'failed reads', 'lost locks', 'new terms'];
  return markdownTable(['offered', 'store', 'puts/s', ...failures, 'peak memory', 'a put 10 s later'], rows);
}

const [, program, store, row = '', seconds] = process.argv;
if (program === SCRIPT && !isMainThread) parentPort?.postMessage(await offerLoad(ROWS[row] as Row, Number(seconds)));
else if (program === SCRIPT) {
  setUpNetwork(IDS);
  const run = (pids: readonly number[]) => measure(ROWS[row] as Row, Number(seconds), pids);
  process.stdout.write(JSON.stringify(await withMembers(store as ComparedStore, IDS, run)));
}
