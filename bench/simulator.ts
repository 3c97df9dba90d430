/** How fast the simulated world runs with all its checks, also beside another checkout. */
import { resolve } from 'node:path';
import { runAlternating } from './checkouts.ts';
import { type BenchOptions, selectNames } from './options.ts';
import type { Row, Turn } from './simulator-subject.ts';

/** `seeds` makes a turn last about a third of a second. */
const ROWS: Readonly<Record<Row, { readonly title: string; readonly seeds: number }>> = {
  raft: { title: 'general search of Raft', seeds: 3 },
  paxos: { title: 'general search of Multi-Paxos', seeds: 3 },
  pbft: { title: 'general search of PBFT', seeds: 8 },
  registers: { title: 'general search of the registers', seeds: 2 },
  production: { title: 'Raft with production’s time-outs', seeds: 4 },
  idle: { title: 'idle Raft cluster', seeds: 5 },
};

/** Per second of processor time. */
interface Speed {
  readonly eventsPerSecond: number;
  readonly simulatedPerSecond: number;
}

interface Measured {
  readonly row: Row;
  /** This checkout, and then the other one. */
  readonly speeds: readonly Speed[];
  /** For each pair of turns, this checkout's events per second divided by the other's. Sorted. */
  readonly ratios: readonly number[];
}

export async function benchSimulator({ quick, against, rows }: BenchOptions): Promise<readonly Measured[]> {
  const subject = resolve(import.meta.dirname, 'simulator-subject.ts');
  // V8 needs some seconds to compile the simulator, which searches of minutes do not notice.
  const lengths = quick ? { warmUps: 2, counted: 4 } : { warmUps: 15, counted: 15 };
  const report: Measured[] = [];
  for (const row of selectNames(Object.keys(ROWS) as Row[], rows, '--row')) {
    const turns = await runAlternating<Turn>({ subject, args: [row], against, seeds: ROWS[row].seeds, ...lengths });
    const [own = [], other = []] = turns;
    const ratios = other.map((turn, i) => speedOf([own[i] as Turn]).eventsPerSecond / speedOf([turn]).eventsPerSecond);
    report.push({ row, speeds: turns.map(speedOf), ratios: ratios.sort((a, b) => a - b) });
  }
  return report;
}

function speedOf(turns: readonly Turn[]): Speed {
  const sum = (name: keyof Turn): number => turns.reduce((total, turn) => total + turn[name], 0);
  return {
    eventsPerSecond: (1e6 * sum('events')) / sum('cpuUs'),
    simulatedPerSecond: sum('simulatedUs') / sum('cpuUs'),
  };
}

export function formatSimulator(report: readonly Measured[]): string {
  const heading = 'simulator with invariants at every step and histories judged, per second of processor time:';
  return [heading, ...report.map(lineOf)].join('\n');
}

function lineOf({ row, speeds, ratios }: Measured): string {
  const [own, other] = speeds as readonly [Speed, Speed?];
  const line = `  ${ROWS[row].title}: ${Math.round(own.eventsPerSecond)} events, ${Math.round(own.simulatedPerSecond)} simulated seconds`;
  if (other === undefined) return line;
  const all = [own.eventsPerSecond / other.eventsPerSecond, ratios[0], ratios.at(-1)];
  const [ratio, least, most] = all.map((each) => each?.toFixed(2));
  return `${line}; ${ratio} times the other checkout's ${Math.round(other.eventsPerSecond)} events, ${least} to ${most} in ${ratios.length} pairs`;
}
