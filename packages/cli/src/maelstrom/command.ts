import { createWriteStream, type WriteStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { makeDirectory } from '../files/make-directory.ts';
import { withDurationSyntax } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { LATENCY_DISTRIBUTIONS, type LatencyDistribution } from './network.ts';
import { resolveProgram } from './node-process.ts';
import { buildReport, formatReport } from './report.ts';
import { type RunHooks, type RunOptions, TestRun } from './test-run.ts';
import { WORKLOAD_NAMES, type WorkloadName } from './workloads/registry.ts';
import { TOPOLOGIES, type TopologyName } from './workloads/sets.ts';
import { CONSISTENCY_MODELS, type ConsistencyModel } from './workloads/workload.ts';

const MAX_NODES = 100;

interface Flags {
  readonly workload: WorkloadName;
  readonly bin: string;
  readonly nodeCount: number;
  readonly timeLimit: number;
  readonly rate: number;
  readonly concurrency: Concurrency;
  readonly latency: number;
  readonly latencyDist: LatencyDistribution;
  readonly nemesis?: 'partition';
  readonly nemesisInterval: number;
  readonly topology: TopologyName;
  readonly availability?: number;
  readonly keyCount?: number;
  readonly maxTxnLength?: number;
  readonly maxWritesPerKey?: number;
  readonly consistencyModels: ConsistencyModel;
  readonly recovery: number;
  readonly timeout: number;
  readonly seed: number;
  readonly logDir?: string;
  readonly logStderr: boolean;
  readonly json: boolean;
}

/** The parsed `--concurrency` flag: `10` means ten clients in total, and `2n` means two per node. */
interface Concurrency {
  readonly count: number;
  readonly isPerNode: boolean;
}

const NOTES = `
<file> may be any executable; .js, .mjs and .ts files run with this Node. The test runs in real time, so --seed repeats
the random choices, but not their timing, and another run may have another result.`;

export function addMaelstrom(program: Command, terminal: Terminal, setExitCode: (code: ExitCode) => void): void {
  const command = program
    .command('maelstrom')
    .description('test a program that implements a Maelstrom node')
    .addOption(new Option('-w, --workload <name>', 'workload to run').choices(WORKLOAD_NAMES).makeOptionMandatory())
    .requiredOption('--bin <file>', 'program that runs a node')
    .option('--node-count <n>', 'number of nodes', numberParser(1, MAX_NODES, 'integer'), 5)
    .option(
      '--time-limit <seconds>',
      'how long clients keep issuing operations',
      withDurationSyntax(numberParser(0.1, 86_400)),
      10,
    )
    .option('--rate <n>', 'total operations per second across all clients', numberParser(0.01, 100_000), 5)
    .addOption(
      new Option('--concurrency <n>', 'number of clients; 2n means two for each node')
        .argParser(parseConcurrency)
        .default({ count: 1, isPerNode: true }, '1n'),
    )
    .option('--latency <ms>', 'mean latency between nodes; clients have none', numberParser(0, 60_000), 0)
    .addOption(
      new Option('--latency-dist <name>', 'distribution of the latency')
        .choices(LATENCY_DISTRIBUTIONS)
        .default('constant'),
    )
    .addOption(new Option('--nemesis <fault>', 'fault to inject').choices(['partition']))
    .option(
      '--nemesis-interval <seconds>',
      'mean time between partition and healing',
      withDurationSyntax(numberParser(0.01, 86_400)),
      10,
    )
    .addOption(
      new Option('--topology <name>', 'topology that the broadcast workload suggests to the nodes')
        .choices(TOPOLOGIES)
        .default('grid'),
    )
    .option(
      '--availability <share>',
      'minimum share of successful operations, such as 0.9, or "total"',
      parseAvailability,
    )
    .option('--key-count <n>', 'number of keys in use at a time', numberParser(1, 10_000, 'integer'))
    .option('--max-txn-length <n>', 'maximum number of operations in a transaction', numberParser(1, 1_000, 'integer'))
    .option(
      '--max-writes-per-key <n>',
      'switch to a new key after this many writes',
      numberParser(1, 1_000_000, 'integer'),
    )
    .addOption(
      new Option('--consistency-models <name>', 'isolation level to check')
        .choices(CONSISTENCY_MODELS)
        .default('read-committed'),
    )
    .option(
      '--recovery <seconds>',
      'time limit for the final reads to converge',
      withDurationSyntax(numberParser(0, 3_600)),
      10,
    )
    .option('--timeout <ms>', 'timeout per operation', numberParser(10, 600_000), 5_000)
    .option('--seed <n>', 'seed of the random choices', numberParser(0, 0xffffffff, 'integer'), 1)
    .option('--log-dir <dir>', 'save the history, messages, results and the stderr of the nodes in this directory')
    .option('--log-stderr', 'print the stderr of the nodes', false)
    .option('--json', 'print the complete report as JSON', false)
    .argument('[args...]', 'arguments for the nodes, after --')
    .addHelpText('after', NOTES)
    .action(async (args: string[], flags: Flags) => setExitCode(await runMaelstrom(args, flags, terminal)));
  withExitCodes(command, { 0: 'valid', 1: 'invalid', 2: 'undecided, or wrong usage' });
}

async function runMaelstrom(args: readonly string[], flags: Flags, terminal: Terminal): Promise<ExitCode> {
  const options = toRunOptions(args, flags);
  const logs = flags.logDir === undefined ? null : openLogs(flags.logDir);
  const interruptController = new AbortController();
  const onSignal = (): void => {
    terminal.progress('Interrupted. Stopping the nodes, and checking the history so far.');
    interruptController.abort();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  try {
    const { workload, nodeCount, timeLimitMs, ratePerSecond } = options;
    terminal.progress(
      `${workload}: ${nodeCount} nodes, ${timeLimitMs / 1000} s, ${ratePerSecond} operations/s, real time`,
    );
    const outcome = await new TestRun(options, createHooks(flags, terminal, logs, interruptController.signal)).run();
    const report = buildReport(options, outcome);
    const { stderrLines } = outcome;
    const nodesWithStderr = Object.entries(stderrLines).filter(([, lines]) => lines > 0);
    if (nodesWithStderr.length > 0 && !flags.logStderr) {
      const counts = nodesWithStderr.map(([node, lines]) => `${node} ${lines}`).join(', ');
      terminal.progress(`Lines on stderr: ${counts}. --log-stderr prints them, --log-dir saves them.`);
    }
    // Print the verdict first, so that a full disk cannot hide it.
    terminal.data(flags.json ? JSON.stringify(report) : formatReport(report));
    await logs?.close({ ...report, faults: outcome.nodeFailures, stderrLines });
    return { valid: ExitCode.ok, invalid: ExitCode.failure, unknown: ExitCode.unknown }[report.result];
  } finally {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.off(signal, onSignal);
  }
}

function createHooks(
  flags: Flags,
  terminal: Terminal,
  logs: LogDirectory | null,
  interruptSignal: AbortSignal,
): RunHooks {
  const startedMs = performance.now();
  return {
    progress: (text) => terminal.progress(text),
    onMessage: (event, message) => logs?.appendMessage({ time: performance.now() - startedMs, event, ...message }),
    onOperation: (event) => logs?.appendHistory(event),
    onStderr: (node, line) => {
      logs?.appendStderr(node, line);
      if (flags.logStderr) terminal.progress(`${node}: ${line}`);
    },
    interruptSignal,
  };
}

function toRunOptions(args: readonly string[], flags: Flags): RunOptions {
  const { concurrency: requestedConcurrency, nodeCount } = flags;
  return {
    workload: flags.workload,
    program: resolveProgram(flags.bin, args),
    nodeCount,
    timeLimitMs: flags.timeLimit * 1000,
    ratePerSecond: flags.rate,
    concurrency: requestedConcurrency.isPerNode ? requestedConcurrency.count * nodeCount : requestedConcurrency.count,
    latency: { distribution: flags.latencyDist, meanMs: flags.latency },
    partitionIntervalMs: flags.nemesis === undefined ? null : flags.nemesisInterval * 1000,
    recoveryTimeoutMs: flags.recovery * 1000,
    timeoutMs: flags.timeout,
    topology: flags.topology,
    availability: flags.availability ?? null,
    keyCount: flags.keyCount ?? null,
    maxTransactionLength: flags.maxTxnLength ?? null,
    maxWritesPerKey: flags.maxWritesPerKey ?? null,
    consistencyModel: flags.consistencyModels,
    seed: flags.seed,
  };
}

function openLogs(directory: string): LogDirectory {
  try {
    return new LogDirectory(directory);
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `Cannot write to --log-dir ${directory}: ${messageOf(cause)}`, { cause });
  }
}

function numberParser(min: number, max: number, kind: 'integer' | 'decimal' = 'decimal'): (text: string) => number {
  return (text) => {
    const pattern = kind === 'integer' ? /^\d{1,16}$/ : /^\d{0,16}(\.\d+)?$/;
    const value = pattern.test(text) && text !== '' ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(
      `It must be ${kind === 'integer' ? 'an integer' : 'a number'} from ${min} to ${max}.`,
    );
  };
}

function parseConcurrency(text: string): Concurrency {
  const [, digits, perNode] = /^(\d{1,4})(n?)$/.exec(text) ?? [];
  const count = Number(digits);
  if (digits === undefined || count < 1)
    throw new InvalidArgumentError('It must be a number such as 10, or 2n for two per node.');
  return { count, isPerNode: perNode === 'n' };
}

function parseAvailability(text: string): number {
  return text === 'total' ? 1 : numberParser(0, 1)(text);
}

/** Writes the files of a run: history.jsonl, messages.jsonl, results.json, and a log for each node's stderr. */
class LogDirectory {
  readonly #directory: string;
  readonly #streams = new Map<string, WriteStream>();
  #error: Error | null = null;

  constructor(directory: string) {
    this.#directory = directory;
    makeDirectory(join(directory, 'node-logs'));
  }

  appendHistory(event: object): void {
    this.#append('history.jsonl', JSON.stringify(event));
  }

  appendMessage(event: object): void {
    this.#append('messages.jsonl', JSON.stringify(event));
  }

  appendStderr(node: string, line: string): void {
    this.#append(join('node-logs', `${node}.log`), line);
  }

  /** Waits until everything is written. Throws a `CommandError` if a write failed. */
  async close(results: object): Promise<void> {
    await Promise.all(
      [...this.#streams.values()].map((stream) => new Promise<void>((done) => stream.end(() => done()))),
    );
    try {
      if (this.#error !== null) throw this.#error;
      writeFileSync(join(this.#directory, 'results.json'), `${JSON.stringify(results, null, 2)}\n`);
    } catch (cause) {
      const message = `the logs in ${this.#directory} are incomplete: ${messageOf(cause)}`;
      throw new CommandError(ExitCode.failure, message, { cause });
    }
  }

  #append(file: string, line: string): void {
    let stream = this.#streams.get(file);
    if (stream === undefined) {
      stream = createWriteStream(join(this.#directory, file));
      stream.on('error', (error) => {
        this.#error ??= error;
      });
      this.#streams.set(file, stream);
    }
    stream.write(`${line}\n`);
  }
}
