/** Measures how long members take to acknowledge a write while single links drop all packets, with default settings. */
import { fileURLToPath } from 'node:url';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { formatInteger, markdownTable } from '../markdown.ts';
import { type ComparedStore, installedStores } from './cluster.ts';
import { median } from './kv.ts';
import {
  findLeader,
  measureOutageMs,
  putUntilAcknowledged,
  runInNamespace,
  setLinkBroken,
  setUpNetwork,
  withMembers,
} from './namespaces.ts';

const SCRIPT = fileURLToPath(import.meta.url);
const ROUNDS = 5;
const QUICK_ROUNDS = 2;
const LIMIT_MS = 15_000;
const MISSED_PUTS = 3;

type BreakLink = (a: number, b: number) => void;

interface Fault {
  readonly ids: readonly number[];
  /** Breaks links, and returns the members that stay connected to a majority and must write. */
  readonly inject: (leader: number, followers: readonly number[], breakLink: BreakLink) => Promise<readonly number[]>;
}

const FAULTS: Readonly<Record<string, Fault>> = {
  'a follower loses its link to the leader': {
    ids: [1, 2, 3],
    inject: async (leader, [follower = 0], breakLink) => {
      breakLink(leader, follower);
      return [follower];
    },
  },
  // Only a follower with a short log keeps its links to the other followers, so nobody who reaches a majority gets votes.
  'constrained election': {
    ids: [1, 2, 3, 4, 5],
    inject: async (leader, [hub = 0, ...others], breakLink) => {
      breakLink(leader, hub);
      for (let count = 0; count < MISSED_PUTS; count++) await putUntilAcknowledged(leader);
      for (const a of [leader, ...others]) for (const b of others) if (a === leader || a < b) breakLink(a, b);
      return [hub, ...others];
    },
  },
};

export interface LinksReport {
  readonly store: ComparedStore;
  readonly fault: string;
  /** For each round, the time until all those members had acknowledged a put, or null if one did not within the limit. */
  readonly outagesMs: readonly (number | null)[];
}

export async function benchLinks(progress: (line: string) => void, quick: boolean): Promise<LinksReport[]> {
  const reports: LinksReport[] = [];
  for (const fault of Object.keys(FAULTS)) {
    for (const store of installedStores()) {
      progress(`${store}: ${fault}`);
      const rounds = String(quick ? QUICK_ROUNDS : ROUNDS);
      reports.push({ store, fault, outagesMs: await runInNamespace(SCRIPT, store, fault, rounds) });
    }
  }
  return reports;
}

async function measureRound({ ids, inject }: Fault): Promise<number | null> {
  const leader = await findLeader(ids);
  const brokenLinks: [number, number][] = [];
  const writers = await inject(
    leader,
    ids.filter((id) => id !== leader),
    (a, b) => {
      setLinkBroken(a, b, true);
      brokenLinks.push([a, b]);
    },
  );
  const outagesMs = await Promise.all(writers.map((id) => measureOutageMs(id, LIMIT_MS)));
  for (const [a, b] of brokenLinks) setLinkBroken(a, b, false);
  return outagesMs.every((ms) => ms !== null) ? Math.max(...outagesMs) : null;
}

async function main(store: ComparedStore, fault: Fault, rounds: number): Promise<void> {
  setUpNetwork(fault.ids);
  const outagesMs: (number | null)[] = [];
  while (outagesMs.length < rounds) outagesMs.push(await withMembers(store, fault.ids, () => measureRound(fault)));
  process.stdout.write(JSON.stringify(outagesMs));
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatLinksTable(reports: readonly LinksReport[]): string {
  const rows = reports.map(({ store, fault, outagesMs }) => {
    const servedMs = outagesMs.filter((ms) => ms !== null);
    const [middle, least, most] = [median(servedMs), Math.min(...servedMs), Math.max(...servedMs)].map(formatInteger);
    const time = servedMs.length === 0 ? '' : `${middle} ms (${least}–${most} ms)`;
    return [
      fault,
      store === 'polder' ? 'Polder' : `etcd ${etcdVersion()}`,
      `${servedMs.length} of ${outagesMs.length}`,
      time,
    ];
  });
  return markdownTable(['fault', 'store', `rounds with writes within ${LIMIT_MS / 1_000} s`, 'time'], rows);
}

const [, program, store, fault = '', rounds] = process.argv;
if (program === SCRIPT) await main(store as ComparedStore, FAULTS[fault] as Fault, Number(rounds));
