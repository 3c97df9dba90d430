/**
 * Usage: `npm run bench -- [NAME ...] [--json] [--quick]`. Run `npm run build` first. See options.ts for the flags of
 * individual benchmarks. Benchmarks that write chart files run only when named explicitly.
 */
import { cpus, loadavg } from 'node:os';
import { benchBalancer, formatBalancer } from './balancer.ts';
import { benchClocks, formatClocks } from './clocks.ts';
import { benchConsensus, formatConsensusTable } from './consensus.ts';
import { benchEmbedded, formatEmbeddedTable } from './embedded.ts';
import { benchFeatures, formatFeatures } from './features/features.ts';
import { benchElections, formatElections } from './figure-16.ts';
import { benchCpuRatio, formatCpuRatioTable } from './kv/cpu-ratio.ts';
import { benchFailover, formatFailoverTable } from './kv/failover.ts';
import { benchGrowth, formatGrowthTable } from './kv/growth.ts';
import { benchIdle, formatIdleTable, hadSpuriousElection } from './kv/idle.ts';
import { benchKv, describeMachine, formatKvTable } from './kv/kv.ts';
import { benchLinks, formatLinksTable } from './kv/links.ts';
import { benchOverload, formatOverloadTable } from './kv/overload.ts';
import { benchSlowMember, formatSlowMemberTable } from './kv/slow-member.ts';
import { killAll, stopAll } from './kv/tracked-resources.ts';
import { benchUp, formatStartupTable } from './kv/up.ts';
import { benchLab } from './lab/lab.ts';
import { formatLabTable } from './lab/report.ts';
import { type BenchOptions, parseOptions } from './options.ts';
import { benchPbs, formatPbs } from './pbs.ts';
import { benchPeerSecret, formatPeerSecret } from './peer-secret.ts';
import { formatAccuracy } from './plan/accuracy-report.ts';
import { benchPlanAccuracy } from './plan/agreement.ts';
import { benchQueue, formatQueueTables } from './queue/queue.ts';
import { benchQueueCount, formatQueueCountTable } from './queue/queue-count.ts';
import { benchQueueFlow, formatQueueFlowTable } from './queue/queue-flow.ts';
import { benchQueueSoak, formatQueueSoakTable } from './queue/queue-soak.ts';
import { runRegistersBenchmarks } from './registers/all.ts';
import { benchResilience, formatResilience } from './resilience/resilience.ts';
import { combineRuns } from './runs.ts';
import { benchSeeds, formatSeeds } from './seeds/seeds.ts';
import { benchSessions, formatSessions } from './sessions.ts';
import { benchSimulator, formatSimulator } from './simulator.ts';
import { formatSizeTable } from './size/report.ts';
import { benchSize } from './size/size.ts';
import { benchSqlite, formatSqliteTable } from './sqlite.ts';
import { benchWorkflows, formatWorkflows } from './workflows/workflows.ts';

interface Benchmark {
  /** Whether the benchmark runs when none is named on the command line. */
  readonly isDefault: boolean;
  /** Returns the data for `--json`, and prints the human-readable report with `print`. */
  readonly run: (print: (text: string) => void, quick: boolean, options: BenchOptions) => unknown;
}

const BENCHMARKS: ReadonlyMap<string, Benchmark> = new Map([
  ['kv', { isDefault: true, run: createRunner(benchKv, formatKvTable) }],
  ['cpu-ratio', { isDefault: false, run: createRunner(benchCpuRatio, formatCpuRatioTable) }],
  ['embedded', { isDefault: true, run: createRunner(benchEmbedded, formatEmbeddedTable) }],
  ['peer-secret', { isDefault: false, run: createRunner(benchPeerSecret, formatPeerSecret) }],
  ['features', { isDefault: false, run: createRunner(benchFeatures, formatFeatures) }],
  ['sqlite', { isDefault: false, run: createRunner(benchSqlite, formatSqliteTable) }],
  ['consensus', { isDefault: false, run: createRunner(benchConsensus, formatConsensusTable) }],
  ['registers', { isDefault: false, run: (print, _, options) => runRegistersBenchmarks(logProgress, print, options) }],
  ['failover', { isDefault: false, run: createRunner(benchFailover, formatFailoverTable) }],
  ['links', { isDefault: false, run: createRunner(benchLinks, formatLinksTable) }],
  ['overload', { isDefault: false, run: createRunner(benchOverload, formatOverloadTable) }],
  ['slow-member', { isDefault: false, run: createRunner(benchSlowMember, formatSlowMemberTable) }],
  [
    'idle',
    {
      isDefault: false,
      run: async (print, quick, options) => {
        const reports = printReport(await benchIdle(logProgress, quick, options), formatIdleTable, print);
        if (hadSpuriousElection(reports)) process.exitCode = 1;
        return reports;
      },
    },
  ],
  ['up', { isDefault: false, run: createRunner(benchUp, formatStartupTable) }],
  ['growth', { isDefault: false, run: createRunner(benchGrowth, formatGrowthTable) }],
  [
    'size',
    { isDefault: false, run: createRunner((progress, _, options) => benchSize(progress, options), formatSizeTable) },
  ],
  [
    'simulator',
    { isDefault: true, run: createRunner((_progress, _quick, options) => benchSimulator(options), formatSimulator) },
  ],
  ['seeds', { isDefault: false, run: createRunner(benchSeeds, formatSeeds) }],
  ['clocks', { isDefault: true, run: (print, quick) => printReport(benchClocks(quick), formatClocks, print) }],
  ['resilience', { isDefault: false, run: createRunner(benchResilience, formatResilience) }],
  ['balancer', { isDefault: false, run: createRunner(benchBalancer, formatBalancer) }],
  ['sessions', { isDefault: false, run: createRunner(benchSessions, formatSessions) }],
  ['queue', { isDefault: false, run: createRunner(benchQueue, formatQueueTables) }],
  ['queue-flow', { isDefault: false, run: createRunner(benchQueueFlow, formatQueueFlowTable) }],
  ['queue-soak', { isDefault: false, run: createRunner(benchQueueSoak, formatQueueSoakTable) }],
  ['queue-count', { isDefault: false, run: createRunner(benchQueueCount, formatQueueCountTable) }],
  ['workflows', { isDefault: false, run: createRunner(benchWorkflows, formatWorkflows) }],
  ['lab', { isDefault: false, run: createRunner(benchLab, formatLabTable) }],
  ['pbs', { isDefault: false, run: (print, quick) => printReport(benchPbs(logProgress, quick), formatPbs, print) }],
  [
    'plan',
    {
      isDefault: false,
      run: async (print, quick) => printReport(await benchPlanAccuracy(logProgress, quick), formatAccuracy, print),
    },
  ],
  ['figure-16', { isDefault: false, run: (print) => printReport(benchElections(logProgress), formatElections, print) }],
]);

function createRunner<Report>(
  bench: (print: (line: string) => void, quick: boolean, options: BenchOptions) => Promise<Report>,
  format: (report: Report) => string,
): Benchmark['run'] {
  return async (print, quick, options) => printReport(await bench(logProgress, quick, options), format, print);
}

/** Creates a runner for `--runs`. It shows each run as progress, and returns the data of all. */
function repeatRunner(run: Benchmark['run']): Benchmark['run'] {
  return async (print, quick, options) => {
    const reports: unknown[] = [];
    const outputs: string[] = [];
    while (outputs.length < options.runs) {
      let output = '';
      reports.push(await run((text) => (output += `${text}\n`), quick, options));
      logProgress(output);
      outputs.push(output);
    }
    print(combineRuns(outputs));
    return reports;
  };
}

/** Writes to stderr, because stdout carries the data. */
function logProgress(line: string): void {
  console.error(line);
}

function printReport<Report>(
  report: Report,
  format: (report: Report) => string,
  print: (text: string) => void,
): Report {
  print(format(report));
  return report;
}

async function main(args: readonly string[]): Promise<void> {
  const { names, options } = parseOptions(args);
  const { json, quick } = options;
  const unknownName = names.find((arg) => !BENCHMARKS.has(arg));
  if (unknownName !== undefined)
    throw new Error(`"${unknownName}" is not a benchmark. Available: ${[...BENCHMARKS.keys()].join(', ')}`);
  const print = (text: string): void => {
    if (!json) console.log(text);
  };
  const [cpu] = cpus();
  const machine = { cores: cpus().length, cpu: cpu?.model ?? 'unknown', node: process.version, load: loadavg() };
  const load = machine.load.map((each) => each.toFixed(2)).join(' ');
  print(`${machine.cores} x ${machine.cpu}, Node ${machine.node}, load before: ${load}`);
  if (describeMachine().memoryFileSystem)
    print('The data is on tmpfs, where fsync is free. Set TMPDIR to a directory on a disk.');
  const reports: Record<string, unknown> = { machine };
  for (const [name, { isDefault, run }] of BENCHMARKS) {
    const runner = options.runs > 1 ? repeatRunner(run) : run;
    if (names.length === 0 ? isDefault : names.includes(name)) reports[name] = await runner(print, quick, options);
  }
  if (json) console.log(JSON.stringify(reports, null, 2));
}

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const) {
  process.once(signal, () => {
    killAll();
    process.exit(code);
  });
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
} finally {
  await stopAll();
}
