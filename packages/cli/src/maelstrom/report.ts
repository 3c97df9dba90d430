/** Reports the result of a run, as text and as JSON. */
import { formatTable } from '../terminal.ts';
import { errorName } from './protocol.ts';
import type { RunOptions, RunOutcome } from './test-run.ts';
import { computePercentiles, type Operation, type Percentiles } from './workloads/workload.ts';

export interface OperationStatistics {
  readonly ok: number;
  readonly fail: number;
  /** The number of operations whose outcome is unknown, as in Jepsen. */
  readonly info: number;
  readonly latencyMs: Percentiles | null;
}

export interface Report {
  readonly result: 'valid' | 'invalid' | 'unknown';
  readonly reasons: readonly string[];
  readonly workload: RunOptions['workload'];
  /** Workload-specific statistics. */
  readonly figures: Readonly<Record<string, unknown>>;
  readonly operations: Readonly<Record<string, OperationStatistics>>;
  readonly availability: number | null;
  readonly messages: {
    readonly all: number;
    readonly clients: number;
    readonly servers: number;
    readonly lostToPartitions: number;
    /** The mean number of server-to-server messages per operation. */
    readonly serversPerOperation: number | null;
  };
  /**
   * How long the final reads took to return correct results. Null if they never did, or if the workload has no final
   * reads.
   */
  readonly convergedMs: number | null;
  readonly errors: Readonly<Record<string, number>>;
  /** A reminder that the run cannot be replayed. */
  readonly reproducible: false;
}

export function buildReport(options: RunOptions, outcome: RunOutcome): Report {
  const { history, messages, mainOperationCount, findings } = outcome;
  const { result, reasons } = decideVerdict(options, outcome);
  const names = [...new Set(history.map(({ f }) => f))];
  return {
    result,
    reasons,
    workload: options.workload,
    figures: findings.metrics,
    operations: Object.fromEntries(
      names.map((name) => [name, computeStatistics(history.filter(({ f }) => f === name))]),
    ),
    availability: computeAvailability(history),
    messages: {
      all: messages.all.sent,
      clients: messages.clients.sent,
      servers: messages.servers.sent,
      lostToPartitions: messages.lostToPartitions,
      serversPerOperation: mainOperationCount === 0 ? null : roundToTenths(messages.servers.sent / mainOperationCount),
    },
    convergedMs: outcome.convergedMs === null ? null : roundToTenths(outcome.convergedMs),
    errors: countErrors(history),
    reproducible: false,
  };
}

function decideVerdict(options: RunOptions, outcome: RunOutcome): Pick<Report, 'result' | 'reasons'> {
  const { findings, history, nodeFailures, wasInterrupted } = outcome;
  const violations = nodeFailures.map(({ node, problem }) => `${node} ${problem}`);
  if (findings.result === 'invalid') violations.push(...findings.reasons);
  const availability = computeAvailability(history);
  if (options.availability !== null && availability !== null && availability < options.availability) {
    const share = `${roundToTenths(availability * 100)} % of the operations succeeded`;
    violations.push(`availability is too low: ${share}, ${roundToTenths(options.availability * 100)} % are required`);
  }
  if (violations.length > 0) return { result: 'invalid', reasons: [...violations, ...describeSilentNodes(history)] };
  const undecidedReasons: string[] = [...findings.reasons];
  if (wasInterrupted) undecidedReasons.push('interrupted before the end');
  if (!history.some(({ outcome: operationOutcome }) => operationOutcome === 'ok')) {
    undecidedReasons.push(
      'no operation succeeded: run for longer, or look at what the nodes write to stderr (--log-stderr)',
    );
  }
  if (undecidedReasons.length > 0)
    return { result: 'unknown', reasons: [...undecidedReasons, ...describeSilentNodes(history)] };
  return { result: 'valid', reasons: describeSilentNodes(history) };
}

/** Returns a warning for each node that never responded. Such a node either hangs or ignores requests. */
function describeSilentNodes(history: readonly Operation[]): string[] {
  const nodes = [...new Set(history.map(({ node }) => node))];
  return nodes.flatMap((node) => {
    const nodeOperations = history.filter((operation) => operation.node === node);
    const timeoutCount = nodeOperations.filter(({ error }) => error?.code === 0).length;
    if (timeoutCount < nodeOperations.length) return [];
    return [
      `${node} answered none of its ${nodeOperations.length} requests: it hangs, or does not reply with in_reply_to`,
    ];
  });
}

/**
 * Returns the fraction of operations that succeeded. Final reads are excluded, because they are retried until correct.
 */
function computeAvailability(history: readonly Operation[]): number | null {
  const mainOperations = history.filter(({ final }) => !final);
  return mainOperations.length === 0
    ? null
    : mainOperations.filter(({ outcome }) => outcome === 'ok').length / mainOperations.length;
}

function computeStatistics(operations: readonly Operation[]): OperationStatistics {
  const count = (outcome: Operation['outcome']): number =>
    operations.filter((operation) => operation.outcome === outcome).length;
  const successful = operations.filter(({ outcome }) => outcome === 'ok');
  const latencyMs = computePercentiles(successful.map(({ invokedMs, completedMs }) => completedMs - invokedMs));
  return { ok: count('ok'), fail: count('fail'), info: count('info'), latencyMs };
}

function countErrors(history: readonly Operation[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { error } of history) {
    if (error === null) continue;
    const name = `${error.code} ${errorName(error.code)}`;
    counts[name] = (counts[name] ?? 0) + 1;
  }
  return counts;
}

export function formatReport(report: Report): string {
  const { messages } = report;
  const rows = Object.entries(report.operations).map(([name, { ok, fail, info, latencyMs }]) => [
    name,
    ...[ok, fail, info].map(String),
    ...[latencyMs?.median, latencyMs?.p95, latencyMs?.p99, latencyMs?.max].map((ms) =>
      ms === undefined ? '-' : `${ms}`,
    ),
  ]);
  const perOperation = messages.serversPerOperation === null ? '' : ` (${messages.serversPerOperation} per operation)`;
  const lines = [
    formatTable(['OPERATION', 'OK', 'FAIL', 'INFO', 'MEDIAN ms', '95 %', '99 %', 'MAX'], rows),
    `messages: ${messages.servers} between servers${perOperation}, ${messages.clients} with clients, ` +
      `${messages.lostToPartitions} lost to partitions`,
    ...Object.entries(report.errors).map(([name, count]) => `error ${name}: ${count} times`),
    ...Object.entries(report.figures).map(([name, value]) => `${toWords(name)}: ${formatFigure(value)}`),
  ];
  if (report.availability !== null) lines.push(`availability: ${roundToTenths(report.availability * 100)} %`);
  if (report.convergedMs !== null) lines.push(`final reads converged after ${report.convergedMs} ms`);
  lines.push(...report.reasons.map((reason) => `- ${reason}`), `result: ${report.result}`);
  return lines.join('\n');
}

function formatFigure(value: unknown): string {
  if (typeof value === 'string') return value;
  return (
    JSON.stringify(value).replaceAll('"', '').replaceAll(/[{}]/g, '').replaceAll(',', ', ').replaceAll(':', ' ') || '-'
  );
}

/** Turns "stableLatencyMs" into "stable latency ms". */
function toWords(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

function roundToTenths(value: number): number {
  return Math.round(value * 10) / 10;
}
