/**
 * Usage: `npm run bench -- [NAME ...] [--json] [--quick]`. Run `npm run build` first. See options.ts for the flags of
 * individual benchmarks. Benchmarks that write chart files run only when named explicitly.
 */
import { cpus, loadavg } from 'node:os';
import { benchAnomalies, formatAnomalies } from './anomalies.ts';
import { benchAsyncMembers, formatAsyncMembers } from './async-members.ts';
import { benchBalancer, formatBalancer } from './balancer.ts';
import { benchCheckers, formatCheckers } from './checkers.ts';
import { benchClient } from './client/client.ts';
import { benchQueueCount, formatQueueCountTable } from './client/queue-count.ts';
import { benchQueueSoak, formatQueueSoakTable } from './client/queue-soak.ts';
import { formatClientReport, formatClientTable } from './client/report.ts';
import { benchClocks, formatClocks } from './clocks.ts';
import { benchConsensus, formatConsensusTable } from './consensus.ts';
import { benchEmbedded, formatEmbedded, formatEmbeddedTable } from './embedded.ts';
import { benchEventLog, formatEventLog } from './event-log.ts';
import { benchExplore, formatExplore } from './explore.ts';
import { benchExpress, formatExpress } from './express/express.ts';
import { benchElections, formatElections } from './figure-16.ts';
import { benchKubernetes, formatKubernetes } from './kubernetes.ts';
import { benchAgainstCheckout, formatCheckoutComparison } from './kv/against.ts';
import { benchCpuAgainst, formatCpuAgainstTable } from './kv/cpu-against.ts';
import { benchCpuRatio, formatCpuRatioTable } from './kv/cpu-ratio.ts';
import { benchFailover, formatFailover, formatFailoverTable } from './kv/failover.ts';
import { benchGrowth, formatGrowth, formatGrowthTable } from './kv/growth.ts';
import { benchIdle, formatIdleTable, hadSpuriousElection } from './kv/idle.ts';
import { benchKv, formatKv, formatKvTable } from './kv/kv.ts';
import { benchLinks, formatLinksTable } from './kv/links.ts';
import { benchProfiles, formatProfiles } from './kv/profile.ts';
import { benchReconnect, formatReconnect, formatReconnectTable } from './kv/reconnect.ts';
import { killAll, stopAll } from './kv/tracked-resources.ts';
import { benchUp, formatStartupTable, formatStartupText } from './kv/up.ts';
import { benchLab } from './lab/lab.ts';
import { formatLabTable } from './lab/report.ts';
import { type BenchOptions, parseOptions } from './options.ts';
import { benchPbs, formatPbs } from './pbs.ts';
import { formatAccuracy } from './plan/accuracy-report.ts';
import { benchPlanAccuracy } from './plan/agreement.ts';
import { runRegistersBenchmarks } from './registers/all.ts';
import { benchResilience, formatResilience } from './resilience/resilience.ts';
import { formatRestReport, formatRestTable } from './rest/report.ts';
import { benchRest } from './rest/rest.ts';
import { combineRuns } from './runs.ts';
import { benchSimulator, formatSimulator } from './simulator.ts';
import { formatSizeReport, formatSizeTable } from './size/report.ts';
import { benchSize } from './size/size.ts';
import { benchSqlite, formatSqlite, formatSqliteTable } from './sqlite.ts';
import { benchStorage, formatStorage } from './storage.ts';

interface Benchmark {
  /** Whether the benchmark runs when none is named on the command line. */
  readonly isDefault: boolean;
  /** Returns the data for `--json`, and prints the human-readable report with `print`. */
  readonly run: (print: (text: string) => void, quick: boolean, options: BenchOptions) => unknown;
}

const BENCHMARKS: ReadonlyMap<string, Benchmark> = new Map([
  ['kv', { isDefault: true, run: createRunner(benchKv, formatKv, formatKvTable) }],
  [
    'against',
    { isDefault: false, run: createRunner(benchAgainstCheckout, formatCheckoutComparison, formatCheckoutComparison) },
  ],
  [
    'cpu-against',
    { isDefault: false, run: createRunner(benchCpuAgainst, formatCpuAgainstTable, formatCpuAgainstTable) },
  ],
  ['cpu-ratio', { isDefault: false, run: createRunner(benchCpuRatio, formatCpuRatioTable, formatCpuRatioTable) }],
  ['embedded', { isDefault: true, run: createRunner(benchEmbedded, formatEmbedded, formatEmbeddedTable) }],
  ['sqlite', { isDefault: false, run: createRunner(benchSqlite, formatSqlite, formatSqliteTable) }],
  [
    'consensus',
    {
      isDefault: false,
      run: async (print, quick) => printReport(await benchConsensus(logProgress, quick), formatConsensusTable, print),
    },
  ],
  [
    'async',
    {
      isDefault: false,
      run: async (print, quick, { against }) => ({
        ...printReport(await benchAsyncMembers(), formatAsyncMembers, print),
        express: printReport(await benchExpress(quick, against), formatExpress, print),
      }),
    },
  ],
  ['registers', { isDefault: false, run: (print, _, options) => runRegistersBenchmarks(logProgress, print, options) }],
  ['rest', { isDefault: false, run: createRunner(benchRest, formatRestReport, formatRestTable) }],
  ['failover', { isDefault: false, run: createRunner(benchFailover, formatFailover, formatFailoverTable) }],
  ['links', { isDefault: false, run: createRunner(benchLinks, formatLinksTable, formatLinksTable) }],
  ['reconnect', { isDefault: false, run: createRunner(benchReconnect, formatReconnect, formatReconnectTable) }],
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
  ['up', { isDefault: false, run: createRunner(benchUp, formatStartupText, formatStartupTable) }],
  [
    'growth',
    {
      isDefault: false,
      run: async (print, quick, options) =>
        printReport(
          await benchGrowth(logProgress, quick, options),
          options.markdown ? formatGrowthTable : formatGrowth,
          print,
        ),
    },
  ],
  [
    'kubernetes',
    {
      isDefault: false,
      run: async (print, quick, { minutes }) =>
        printReport(await benchKubernetes(logProgress, quick, minutes ?? undefined), formatKubernetes, print),
    },
  ],
  [
    'profile',
    {
      isDefault: false,
      run: async (print, quick, options) =>
        printReport(await benchProfiles(logProgress, quick, options), formatProfiles, print),
    },
  ],
  [
    'size',
    {
      isDefault: false,
      run: async (print, _, options) =>
        printReport(
          await benchSize(logProgress, options),
          options.markdown ? formatSizeTable : formatSizeReport,
          print,
        ),
    },
  ],
  [
    'storage',
    { isDefault: false, run: async (print) => printReport(await benchStorage(logProgress), formatStorage, print) },
  ],
  [
    'simulator',
    {
      isDefault: true,
      run: async (print, _, options) => printReport(await benchSimulator(options), formatSimulator, print),
    },
  ],
  ['anomalies', { isDefault: true, run: (print) => printReport(benchAnomalies(), formatAnomalies, print) }],
  ['checkers', { isDefault: true, run: (print) => printReport(benchCheckers(), formatCheckers, print) }],
  ['clocks', { isDefault: true, run: (print) => printReport(benchClocks(), formatClocks, print) }],
  ['event-log', { isDefault: true, run: (print) => printReport(benchEventLog(), formatEventLog, print) }],
  ['explore', { isDefault: true, run: (print) => printReport(benchExplore(), formatExplore, print) }],
  [
    'resilience',
    {
      isDefault: false,
      run: async (print) => printReport(await benchResilience(logProgress), formatResilience, print),
    },
  ],
  [
    'balancer',
    {
      isDefault: false,
      run: async (print, quick) => printReport(await benchBalancer(logProgress, quick), formatBalancer, print),
    },
  ],
  ['client', { isDefault: false, run: createRunner(benchClient, formatClientReport, formatClientTable) }],
  ['queue-soak', { isDefault: false, run: createRunner(benchQueueSoak, formatQueueSoakTable, formatQueueSoakTable) }],
  [
    'queue-count',
    { isDefault: false, run: createRunner(benchQueueCount, formatQueueCountTable, formatQueueCountTable) },
  ],
  [
    'lab',
    {
      isDefault: false,
      run: async (print, quick) => printReport(await benchLab(logProgress, quick), formatLabTable, print),
    },
  ],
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

/** Creates a benchmark's runner. With `--markdown`, the runner prints a table instead of the usual report. */
function createRunner<Report>(
  bench: (print: (line: string) => void, quick: boolean, options: BenchOptions) => Promise<Report>,
  format: (report: Report) => string,
  formatTable: (report: Report) => string,
): Benchmark['run'] {
  return async (print, quick, options) =>
    printReport(await bench(logProgress, quick, options), options.markdown ? formatTable : format, print);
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
