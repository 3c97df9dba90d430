import { expect, test } from 'vitest';
import { history } from '../../test/maelstrom/history.ts';
import { buildReport, formatReport } from './report.ts';
import type { RunOptions, RunOutcome } from './test-run.ts';
import { computePercentiles } from './workloads/workload.ts';

const options: RunOptions = {
  workload: 'echo',
  program: { command: 'node', args: [] },
  nodeCount: 1,
  timeLimitMs: 1_000,
  ratePerSecond: 1,
  concurrency: 1,
  latency: { distribution: 'constant', meanMs: 0 },
  partitionIntervalMs: null,
  recoveryTimeoutMs: 0,
  timeoutMs: 1_000,
  topology: 'grid',
  availability: null,
  keyCount: null,
  maxTransactionLength: null,
  maxWritesPerKey: null,
  consistencyModel: 'read-committed',
  seed: 1,
};
const echo = { f: 'echo', value: 1, result: 1 };
const timedOutEcho = { ...echo, outcome: 'info' as const, error: { code: 0, text: '' } };

function createOutcome(overrides: Partial<RunOutcome>): RunOutcome {
  return {
    findings: { result: 'valid', reasons: [], metrics: { echoed: 1 } },
    history: history(echo),
    messages: {
      all: { sent: 7, received: 7 },
      clients: { sent: 2, received: 2 },
      servers: { sent: 5, received: 5 },
      lostToPartitions: 0,
    },
    mainOperationCount: 2,
    nodeFailures: [],
    wasInterrupted: false,
    convergedMs: null,
    stderrLines: {},
    ...overrides,
  };
}

test('a run with a failed node, a violation or too little availability is invalid', () => {
  const nodeFailure = { node: 'n2', problem: 'ended by itself' };
  expect(buildReport(options, createOutcome({ nodeFailures: [nodeFailure] }))).toMatchObject({
    result: 'invalid',
    reasons: ['n2 ended by itself'],
  });
  const findings = { result: 'invalid' as const, reasons: ['it changed'], metrics: {} };
  expect(buildReport(options, createOutcome({ findings, wasInterrupted: true }))).toMatchObject({ result: 'invalid' });
  const halfTimedOut = createOutcome({ history: history(echo, timedOutEcho) });
  expect(buildReport({ ...options, availability: 0.5 }, halfTimedOut).result).toBe('valid');
  expect(buildReport({ ...options, availability: 1 }, halfTimedOut)).toMatchObject({
    result: 'invalid',
    availability: 0.5,
  });
});

test('an interrupted run, or one without successful operations, is undecided', () => {
  expect(buildReport(options, createOutcome({ history: [] })).result).toBe('unknown');
  expect(buildReport(options, createOutcome({ wasInterrupted: true })).result).toBe('unknown');
  const silentNodeReport = buildReport(options, createOutcome({ history: history(timedOutEcho, timedOutEcho) }));
  expect(silentNodeReport.reasons.at(-1)).toContain('n1 answered none of its 2 requests');
});

test('the number of messages per operation excludes the final reads', () => {
  const report = buildReport(options, createOutcome({}));
  expect(report.messages.serversPerOperation).toBe(2.5);
  expect(formatReport(report)).toContain('messages: 5 between servers (2.5 per operation), 2 with clients');
  expect(formatReport(report).split('\n').at(-1)).toBe('result: valid');
});

test('percentiles use the nearest rank', () => {
  expect(computePercentiles([])).toBeNull();
  expect(computePercentiles([3])).toEqual({ median: 3, p95: 3, p99: 3, max: 3 });
  const hundred = Array.from({ length: 100 }, (_, index) => 100 - index);
  expect(computePercentiles(hundred)).toEqual({ median: 50, p95: 95, p99: 99, max: 100 });
});
