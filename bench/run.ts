/** `npm run bench -- [PART ...] [--json] [--quick]`, and what single parts take (options.ts); run `npm run build` before. Parts that write figures run only when named. */
import { cpus, loadavg } from 'node:os';
import { benchAnomalies, formatAnomalies } from './anomalies.ts';
import { benchAsyncMembers, formatAsyncMembers } from './async-members.ts';
import { benchBalancer, formatBalancer } from './balancer.ts';
import { benchCheckers, formatCheckers } from './checkers.ts';
import { benchClient } from './client/client.ts';
import { benchQueueCount, formatQueueCountTable } from './client/queue-count.ts';
import { benchQueueSoak, formatQueueSoakTable } from './client/queue-soak.ts';
import { formatClient, formatClientTable } from './client/report.ts';
import { benchClocks, formatClocks } from './clocks.ts';
import { benchConsensus, formatConsensusTable } from './consensus.ts';
import { benchEmbedded, formatEmbedded, formatEmbeddedTable } from './embedded.ts';
import { benchEventLog, formatEventLog } from './event-log.ts';
import { benchExplore, formatExplore } from './explore.ts';
import { benchExpress, formatExpress } from './express/express.ts';
import { benchElections, formatElections } from './figure-16.ts';
import { benchKubernetes, formatKubernetes } from './kubernetes.ts';
import { benchAgainst, formatAgainstTable } from './kv/against.ts';
import { benchCpuAgainst, formatCpuAgainstTable } from './kv/cpu-against.ts';
import { benchCpuRatio, formatCpuRatioTable } from './kv/cpu-ratio.ts';
import { benchFailover, formatFailover, formatFailoverTable } from './kv/failover.ts';
import { benchGrowth, formatGrowth, formatGrowthTable } from './kv/growth.ts';
import { benchIdle, formatIdle, hadSpuriousElection, formatIdleTable } from './kv/idle.ts';
import { benchKv, formatKv, formatKvTable } from './kv/kv.ts';
import { benchProfiles, formatProfiles } from './kv/profile.ts';
import { benchReconnect, formatReconnect, formatReconnectTable } from './kv/reconnect.ts';
import { killAll, stopAll } from './kv/running.ts';
import { benchUp, formatUp, formatUpTable } from './kv/up.ts';
import { benchLab } from './lab/lab.ts';
import { formatLabTable } from './lab/report.ts';
import { type BenchOptions, parseOptions } from './options.ts';
import { benchPbs, formatPbs } from './pbs.ts';
import { benchAgreement } from './plan/agreement.ts';
import { formatAgreement } from './plan/agreement-report.ts';
import { benchRegisters, formatRegisters, tableOfRegisters } from './registers/registers.ts';
import { benchResilience, formatResilience } from './resilience/resilience.ts';
import { formatRest, tableOfRest } from './rest/report.ts';
import { benchRest } from './rest/rest.ts';
import { benchSimulator, formatSimulator } from './simulator.ts';
import { formatSize, tableOfSize } from './size/report.ts';
import { benchSize } from './size/size.ts';
import { benchSqlite, formatSqlite, tableOfSqlite } from './sqlite.ts';
import { benchStorage, formatStorage } from './storage.ts';

interface Part {
  /** Runs when no part is named. */
  readonly usual: boolean;
  /** Returns the data for `--json`, and prints the human-readable report with `say`. */
  readonly run: (say: (text: string) => void, quick: boolean, options: BenchOptions) => unknown;
}

const PARTS: ReadonlyMap<string, Part> = new Map([
  ['kv', { usual: true, run: withTable(benchKv, formatKv, formatKvTable) }],
  ['against', { usual: false, run: withTable(benchAgainst, formatAgainstTable, formatAgainstTable) }],
  ['cpu-against', { usual: false, run: withTable(benchCpuAgainst, formatCpuAgainstTable, formatCpuAgainstTable) }],
  ['cpu-ratio', { usual: false, run: withTable(benchCpuRatio, formatCpuRatioTable, formatCpuRatioTable) }],
  ['embedded', { usual: true, run: withTable(benchEmbedded, formatEmbedded, formatEmbeddedTable) }],
  ['sqlite', { usual: false, run: withTable(benchSqlite, formatSqlite, tableOfSqlite) }],
  [
    'consensus',
    {
      usual: false,
      run: async (say, quick) => printReport(await benchConsensus(progress, quick), formatConsensusTable, say),
    },
  ],
  [
    'async',
    {
      usual: false,
      run: async (say, quick, { against }) => ({
        ...printReport(await benchAsyncMembers(), formatAsyncMembers, say),
        express: printReport(await benchExpress(quick, against), formatExpress, say),
      }),
    },
  ],
  ['registers', { usual: false, run: withTable(benchRegisters, formatRegisters, tableOfRegisters) }],
  ['rest', { usual: false, run: withTable(benchRest, formatRest, tableOfRest) }],
  ['failover', { usual: false, run: withTable(benchFailover, formatFailover, formatFailoverTable) }],
  ['reconnect', { usual: false, run: withTable(benchReconnect, formatReconnect, formatReconnectTable) }],
  [
    'idle',
    {
      usual: false,
      run: async (say, quick, options) => {
        const reports = printReport(
          await benchIdle(progress, quick, options),
          options.markdown ? formatIdleTable : formatIdle,
          say,
        );
        if (hadSpuriousElection(reports)) process.exitCode = 1;
        return reports;
      },
    },
  ],
  ['up', { usual: false, run: withTable(benchUp, formatUp, formatUpTable) }],
  [
    'growth',
    {
      usual: false,
      run: async (say, quick, options) =>
        printReport(await benchGrowth(progress, quick, options), options.markdown ? formatGrowthTable : formatGrowth, say),
    },
  ],
  [
    'kubernetes',
    {
      usual: false,
      run: async (say, quick, { minutes }) =>
        printReport(await benchKubernetes(progress, quick, minutes ?? undefined), formatKubernetes, say),
    },
  ],
  [
    'profile',
    {
      usual: false,
      run: async (say, quick, options) =>
        printReport(await benchProfiles(progress, quick, options), formatProfiles, say),
    },
  ],
  [
    'size',
    {
      usual: false,
      run: async (say, _, options) =>
        printReport(await benchSize(progress, options), options.markdown ? tableOfSize : formatSize, say),
    },
  ],
  ['storage', { usual: false, run: async (say) => printReport(await benchStorage(progress), formatStorage, say) }],
  [
    'simulator',
    { usual: true, run: async (say, _, options) => printReport(await benchSimulator(options), formatSimulator, say) },
  ],
  ['anomalies', { usual: true, run: (say) => printReport(benchAnomalies(), formatAnomalies, say) }],
  ['checkers', { usual: true, run: (say) => printReport(benchCheckers(), formatCheckers, say) }],
  ['clocks', { usual: true, run: (say) => printReport(benchClocks(), formatClocks, say) }],
  ['event-log', { usual: true, run: (say) => printReport(benchEventLog(), formatEventLog, say) }],
  ['explore', { usual: true, run: (say) => printReport(benchExplore(), formatExplore, say) }],
  [
    'resilience',
    { usual: false, run: async (say) => printReport(await benchResilience(progress), formatResilience, say) },
  ],
  [
    'balancer',
    { usual: false, run: async (say, quick) => printReport(await benchBalancer(progress, quick), formatBalancer, say) },
  ],
  ['client', { usual: false, run: withTable(benchClient, formatClient, formatClientTable) }],
  ['queue-soak', { usual: false, run: withTable(benchQueueSoak, formatQueueSoakTable, formatQueueSoakTable) }],
  ['queue-count', { usual: false, run: withTable(benchQueueCount, formatQueueCountTable, formatQueueCountTable) }],
  ['lab', { usual: false, run: async (say, quick) => printReport(await benchLab(progress, quick), formatLabTable, say) }],
  ['pbs', { usual: false, run: (say, quick) => printReport(benchPbs(progress, quick), formatPbs, say) }],
  [
    'plan',
    {
      usual: false,
      run: async (say, quick) => printReport(await benchAgreement(progress, quick), formatAgreement, say),
    },
  ],
  ['figure-16', { usual: false, run: (say) => printReport(benchElections(progress), formatElections, say) }],
]);

/** Runs a part that prints a table for the documents with `--markdown`. */
function withTable<Report>(
  bench: (say: (line: string) => void, quick: boolean, options: BenchOptions) => Promise<Report>,
  format: (report: Report) => string,
  tableOf: (report: Report) => string,
): Part['run'] {
  return async (say, quick, options) =>
    printReport(await bench(progress, quick, options), options.markdown ? tableOf : format, say);
}

/** Writes to stderr, because stdout carries the data. */
function progress(line: string): void {
  console.error(line);
}

function printReport<Report>(report: Report, format: (report: Report) => string, say: (text: string) => void): Report {
  say(format(report));
  return report;
}

async function main(args: readonly string[]): Promise<void> {
  const { parts: named, options } = parseOptions(args);
  const { json, quick } = options;
  const wrong = named.find((arg) => !PARTS.has(arg));
  if (wrong !== undefined) throw new Error(`"${wrong}" is not a benchmark: ${[...PARTS.keys()].join(', ')}`);
  const say = (text: string): void => {
    if (!json) console.log(text);
  };
  const [cpu] = cpus();
  const machine = { cores: cpus().length, cpu: cpu?.model ?? 'unknown', node: process.version, load: loadavg() };
  const load = machine.load.map((each) => each.toFixed(2)).join(' ');
  say(`${machine.cores} x ${machine.cpu}, Node ${machine.node}, load before: ${load}`);
  const reports: Record<string, unknown> = { machine };
  for (const [name, { usual, run }] of PARTS) {
    if (named.length === 0 ? usual : named.includes(name)) reports[name] = await run(say, quick, options);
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
