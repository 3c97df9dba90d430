/**
 * Measures workflows of three steps, each awaited to its end, beside DBOS on PostgreSQL or the checkout in `--against`.
 * The systems take turns.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from '../kv/cluster.ts';
import { median } from '../kv/kv.ts';
import { findFollowerAddress } from '../kv/own-client.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { Postgres } from './postgres.ts';
import type { Turn } from './subject.ts';

const SETUPS = [
  { name: 'one member, one PostgreSQL', members: 1, hasStandby: false },
  { name: 'three members, a synchronous standby', members: 3, hasStandby: true },
] as const;
const IN_FLIGHT = [64, 1] as const;
const TURN_MS = 1_500;
const FULL_PLAN = { rounds: 7, warmUpMs: 12_000 } as const;
const QUICK_PLAN = { rounds: 3, warmUpMs: 6_000 } as const;

interface Row {
  readonly setup: string;
  /** Null if the peer is another checkout. */
  readonly postgresVersion: string | null;
  readonly inFlight: number;
  /** Workflows per second in each round. */
  readonly rounds: readonly { readonly polder: number; readonly peer: number }[];
}

/** Returns a function that runs a turn, and resolves with its workflows per second. */
async function startSubject(
  resources: AsyncDisposableStack,
  ...args: string[]
): Promise<(turn: Turn) => Promise<number>> {
  const child = fork(new URL('./subject.ts', import.meta.url), args);
  const exit = once(child, 'exit');
  resources.defer(async () => void (await Promise.all([child.connected && child.disconnect(), exit])));
  const receive = async (): Promise<number> => {
    const [rate] = await Promise.race([once(child, 'message'), exit.then(() => [])]);
    if (typeof rate !== 'number') throw new Error(`The process for ${args[0]} has exited.`);
    return rate;
  };
  await receive();
  return (turn) => {
    child.send(turn);
    return receive();
  };
}

async function startPolder(resources: AsyncDisposableStack, members: number, checkout?: string) {
  const cluster = resources.adopt(await Cluster.start({ name: 'polder', members, checkout }), (each) => each.stop());
  return startSubject(resources, 'polder', await findFollowerAddress(cluster), ...(checkout ? [checkout] : []));
}

export async function benchWorkflows(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<Row[]> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const rows: Row[] = [];
  for (const { name, members, hasStandby } of SETUPS) {
    progress(`workflows: ${name}`);
    await using resources = new AsyncDisposableStack();
    const postgres = against === null ? resources.adopt(await Postgres.start(hasStandby), (each) => each.stop()) : null;
    const subjects = {
      polder: await startPolder(resources, members),
      peer: await (postgres
        ? startSubject(resources, 'dbos', postgres.url)
        : startPolder(resources, members, against ?? undefined)),
    };
    for (const inFlight of IN_FLIGHT) {
      const warmUpMs = inFlight === IN_FLIGHT[0] ? plan.warmUpMs : TURN_MS;
      for (const runTurn of Object.values(subjects)) await runTurn({ inFlight, durationMs: warmUpMs });
      const rounds: Row['rounds'][number][] = [];
      while (rounds.length < plan.rounds) {
        const rates = { polder: 0, peer: 0 };
        const order = rounds.length % 2 === 0 ? (['polder', 'peer'] as const) : (['peer', 'polder'] as const);
        for (const system of order) rates[system] = await subjects[system]({ inFlight, durationMs: TURN_MS });
        rounds.push(rates);
      }
      rows.push({ setup: name, postgresVersion: postgres?.version ?? null, inFlight, rounds });
    }
  }
  return rows;
}

export function formatWorkflows(rows: readonly Row[]): string {
  const cells = rows.map(({ setup, inFlight, rounds }) => {
    const ratios = rounds.map(({ polder, peer }) => polder / peer);
    const [middle, min, max] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((ratio) =>
      ratio.toFixed(2),
    );
    const rates = [rounds.map(({ polder }) => polder), rounds.map(({ peer }) => peer)].map(median).map(formatInteger);
    return [setup, String(inFlight), ...rates, `${middle} (${min}–${max})`];
  });
  const postgresVersion = rows[0]?.postgresVersion;
  const peer = postgresVersion ? 'DBOS' : 'other';
  const table = markdownTable(['servers', 'in flight', 'Polder/s', `${peer}/s`, `Polder / ${peer}`], cells);
  return postgresVersion ? `${table}\n\nPostgreSQL ${postgresVersion}` : table;
}
