/** Measures workflows of three steps, each awaited to its end, beside DBOS on PostgreSQL. The systems take turns. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from '../kv/cluster.ts';
import { median } from '../kv/kv.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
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
  readonly postgresVersion: string;
  readonly inFlight: number;
  /** Workflows per second in each round. */
  readonly rounds: readonly { readonly polder: number; readonly dbos: number }[];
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

export async function benchWorkflows(progress: (line: string) => void, quick: boolean): Promise<Row[]> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const rows: Row[] = [];
  for (const { name, members, hasStandby } of SETUPS) {
    progress(`workflows: ${name}`);
    await using resources = new AsyncDisposableStack();
    const cluster = resources.adopt(await Cluster.start({ name: 'polder', members }), (each) => each.stop());
    const postgres = resources.adopt(await Postgres.start(hasStandby), (each) => each.stop());
    const subjects = {
      polder: await startSubject(resources, 'polder', cluster.members.map(({ address }) => address).join()),
      dbos: await startSubject(resources, 'dbos', postgres.url),
    };
    for (const inFlight of IN_FLIGHT) {
      const warmUpMs = inFlight === IN_FLIGHT[0] ? plan.warmUpMs : TURN_MS;
      for (const runTurn of Object.values(subjects)) await runTurn({ inFlight, durationMs: warmUpMs });
      const rounds: Row['rounds'][number][] = [];
      while (rounds.length < plan.rounds) {
        const rates = { polder: 0, dbos: 0 };
        const order = rounds.length % 2 === 0 ? (['polder', 'dbos'] as const) : (['dbos', 'polder'] as const);
        for (const system of order) rates[system] = await subjects[system]({ inFlight, durationMs: TURN_MS });
        rounds.push(rates);
      }
      rows.push({ setup: name, postgresVersion: postgres.version, inFlight, rounds });
    }
  }
  return rows;
}

export function formatWorkflows(rows: readonly Row[]): string {
  const cells = rows.map(({ setup, inFlight, rounds }) => {
    const ratios = rounds.map(({ polder, dbos }) => polder / dbos);
    const [middle, min, max] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((ratio) =>
      ratio.toFixed(2),
    );
    const rates = [rounds.map(({ polder }) => polder), rounds.map(({ dbos }) => dbos)].map(median).map(formatInteger);
    return [setup, String(inFlight), ...rates, `${middle} (${min}–${max})`];
  });
  const table = markdownTable(['servers', 'in flight', 'Polder/s', 'DBOS/s', 'Polder / DBOS'], cells);
  return `${table}\n\nPostgreSQL ${rows[0]?.postgresVersion}`;
}
