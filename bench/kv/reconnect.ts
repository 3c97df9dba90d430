/** Measures how long a member takes to acknowledge a write after its partition heals. */
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ComparedStore, installedStores } from './cluster.ts';
import { formatTimesTable, median } from './kv.ts';
import {
  attachToBridge,
  detachFromBridge,
  measureOutageMs,
  putUntilAcknowledged,
  runInNamespace,
  setUpNetwork,
  withMembers,
} from './namespaces.ts';

const SCRIPT = fileURLToPath(import.meta.url);
const MEMBER_IDS = [1, 2, 3];
/**
 * One short and one long partition. They recover differently, because TCP retransmits with exponential backoff and
 * members replace silent connections after 5 s.
 */
const PARTITION_SECONDS = [2, 9];
const ROUNDS = 10;
const QUICK_ROUNDS = 2;
const MAX_OUTAGE_MS = 30_000;

export interface ReconnectReport {
  readonly store: ComparedStore;
  /** Duration of the partition in seconds. */
  readonly cutS: number;
  readonly outagesMs: readonly number[];
}

export async function benchReconnect(progress: (line: string) => void, quick: boolean): Promise<ReconnectReport[]> {
  const reports: ReconnectReport[] = [];
  for (const store of installedStores()) {
    progress(`cutting members of ${store} off for ${PARTITION_SECONDS.join(' and ')} s`);
    reports.push(...(await runInNamespace<ReconnectReport[]>(SCRIPT, store, String(quick ? QUICK_ROUNDS : ROUNDS))));
  }
  return reports;
}

async function measureRounds(store: ComparedStore, rounds: number): Promise<ReconnectReport[]> {
  const reports: ReconnectReport[] = [];
  for (const partitionSeconds of PARTITION_SECONDS) {
    const outagesMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      // Rotates over the members, because any of them may lead.
      const id = MEMBER_IDS[round % MEMBER_IDS.length] as number;
      detachFromBridge(id);
      // Vary the duration by a fraction of a second, so that it does not stay in phase with the stores' periodic
      // timers.
      await sleep(partitionSeconds * 1_000 + (round / rounds) * 1_000);
      attachToBridge(id);
      const outageMs = await measureOutageMs(id, MAX_OUTAGE_MS);
      if (outageMs === null) throw new Error(`member ${id} acknowledged no put after the partition`);
      outagesMs.push(outageMs);
      await Promise.all(MEMBER_IDS.map(putUntilAcknowledged));
    }
    reports.push({ store, cutS: partitionSeconds, outagesMs });
  }
  return reports;
}

async function main(store: ComparedStore, rounds: number): Promise<void> {
  setUpNetwork(MEMBER_IDS);
  process.stdout.write(JSON.stringify(await withMembers(store, MEMBER_IDS, () => measureRounds(store, rounds))));
}

export function formatReconnect(reports: readonly ReconnectReport[]): string {
  const lines = reports.map(({ store, cutS, outagesMs }) => {
    const figures = [median(outagesMs), Math.min(...outagesMs), Math.max(...outagesMs)];
    return [store.padEnd(6), `${cutS} s`.padStart(5), ...figures.map((ms) => ms.toFixed(0).padStart(8))].join('  ');
  });
  const title = 'milliseconds from the end of a partition until the member acknowledges a write (default settings)';
  return [title, 'store   fault    median       min       max', ...lines].join('\n');
}

export function formatReconnectTable(reports: readonly ReconnectReport[]): string {
  return formatTimesTable(
    reports.map(({ store, cutS, outagesMs }) => [
      `${store === 'polder' ? 'Polder' : store}, ${cutS} s`,
      outagesMs,
      reports.find((other) => other.store === 'etcd' && other.cutS === cutS)?.outagesMs,
    ]),
  );
}

const [, program, store, rounds] = process.argv;
if (program === SCRIPT) await main(store as ComparedStore, Number(rounds));
