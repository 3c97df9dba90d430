/** Measures the speed of the simulator with all checks enabled, optionally compared with another checkout. */
import { resolve } from 'node:path';
import { runAlternating } from './checkouts.ts';
import { formatCompact, formatInteger, formatQuotient, markdownTable } from './markdown.ts';
import { type BenchOptions, selectNames } from './options.ts';
import type { BenchmarkName, Slice } from './simulator-subject.ts';

/** A slice is one timed round of seeds. `seeds` is chosen so that a slice takes about a third of a second. */
const ROWS: Readonly<Record<BenchmarkName, { readonly title: string; readonly seeds: number }>> = {
  raft: { title: 'Raft, default fault scenario', seeds: 3 },
  paxos: { title: 'Multi-Paxos, default fault scenario', seeds: 3 },
  pbft: { title: 'PBFT, default fault scenario', seeds: 8 },
  registers: { title: 'registers, default fault scenario', seeds: 2 },
  production: { title: 'Raft with production timeouts', seeds: 4 },
  idle: { title: 'idle Raft cluster', seeds: 5 },
};

/** Throughput per second of CPU time. */
interface Speed {
  readonly eventsPerSecond: number;
  /** Simulated seconds per second of CPU time. */
  readonly simulatedPerSecond: number;
}

interface Measurement {
  readonly row: BenchmarkName;
  /** The speed of this checkout, followed by that of the other checkout, if any. */
  readonly speeds: readonly Speed[];
  /** For each pair of slices, this checkout's events per second divided by the other's, in ascending order. */
  readonly ratios: readonly number[];
}

export async function benchSimulator({ quick, against, rows }: BenchOptions): Promise<readonly Measurement[]> {
  const modulePath = resolve(import.meta.dirname, 'simulator-subject.ts');
  // Warm up first. V8 needs a few seconds to optimize the simulator, and that time is negligible in a real multi-seed
  // run.
  const roundCounts = quick ? { warmUpRounds: 2, measuredRounds: 4 } : { warmUpRounds: 15, measuredRounds: 15 };
  const report: Measurement[] = [];
  for (const row of selectNames(Object.keys(ROWS) as BenchmarkName[], rows, '--row')) {
    const slices = await runAlternating<Slice>({
      modulePath,
      args: [row],
      otherCheckout: against,
      seedsPerRound: ROWS[row].seeds,
      ...roundCounts,
    });
    const [current = [], baseline = []] = slices;
    const ratios = baseline.map(
      (slice, i) => computeSpeed([current[i] as Slice]).eventsPerSecond / computeSpeed([slice]).eventsPerSecond,
    );
    report.push({ row, speeds: slices.map(computeSpeed), ratios: ratios.sort((a, b) => a - b) });
  }
  return report;
}

function computeSpeed(slices: readonly Slice[]): Speed {
  const sum = (name: keyof Slice): number => slices.reduce((total, slice) => total + slice[name], 0);
  return {
    eventsPerSecond: (1e6 * sum('events')) / sum('cpuUs'),
    simulatedPerSecond: sum('simulatedUs') / sum('cpuUs'),
  };
}

/** Formats the Markdown table for bench/README.md. Rates are per second of CPU time. */
export function formatSimulator(report: readonly Measurement[]): string {
  const hasBaseline = report.some(({ speeds }) => speeds.length > 1);
  const rows = report.map(({ row, speeds, ratios }) => {
    const [current, baseline] = speeds as readonly [Speed, Speed?];
    const cells = [ROWS[row].title, formatInteger(current.eventsPerSecond), formatCompact(current.simulatedPerSecond)];
    if (baseline === undefined) return cells;
    const range = `${ratios[0]?.toFixed(2)}–${ratios.at(-1)?.toFixed(2)}`;
    return [...cells, `${formatQuotient(current.eventsPerSecond, baseline.eventsPerSecond)} (${range})`];
  });
  return markdownTable(
    ['run', 'events/s', 'simulated seconds/s', ...(hasBaseline ? ['events/s, Polder / other'] : [])],
    rows,
  );
}
