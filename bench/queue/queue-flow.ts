/** Measures what idle workers cost, in a steady flow of jobs. The peer is BullMQ, or the checkout in `--against`. */

import { formatQuotient, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { quantile } from '../statistics.ts';
import { type QueueUnderTest, startComparedQueues, stopComparedQueues } from './compared-queues.ts';
import { redisVersion } from './redis.ts';

const WORKER_COUNTS = [4, 16, 50];
const JOBS_PER_SECOND = 50;
const JOBS_PER_TURN = 150;
/** These jobs precede each turn, so that the start of the workers does not count. */
const SETTLING_JOBS = 75;
const WARM_UP = { jobs: 6_000, jobsPerSecond: 200 };

interface Turn {
  readonly cpuMs: number;
  readonly latenciesMs: readonly number[];
}

export interface FlowFigures {
  /** Processor time per job, of the producer, the workers and the servers together. */
  readonly cpuMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface FlowReport {
  readonly peer: 'BullMQ' | 'other';
  /** `measured` has Polder's figures, and then those of its peer, if it has one. */
  readonly rows: readonly { readonly workers: number; readonly measured: readonly FlowFigures[] }[];
}

export async function benchQueueFlow(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<FlowReport> {
  const contenders = await startComparedQueues(against, redisVersion() !== null);
  await Promise.all(contenders.map((contender) => runTurn(contender, 'warm-up', 16, WARM_UP)));
  for (const contender of contenders) await runTurn(contender, 'warm-up-slow', 50);
  const rows = WORKER_COUNTS.map((workers) => ({ workers, turns: contenders.map((): Turn[] => []) }));
  for (let round = 0; round < (quick ? 2 : 4); round++) {
    progress(`queue-flow: round ${round + 1}`);
    for (const { workers, turns } of round % 2 === 0 ? rows : rows.toReversed()) {
      for (const [index, contender] of contenders.entries())
        turns[index]?.push(await runTurn(contender, `flow-${round}-${workers}`, workers));
    }
  }
  await stopComparedQueues(contenders);
  return {
    peer: against === null ? 'BullMQ' : 'other',
    rows: rows.map(({ workers, turns }) => ({ workers, measured: turns.map(summarizeTurns) })),
  };
}

async function runTurn(
  { client, servers }: QueueUnderTest,
  queue: string,
  workers: number,
  flow = { jobs: JOBS_PER_TURN, jobsPerSecond: JOBS_PER_SECOND },
): Promise<Turn> {
  await client.send('startWorkers', {
    queue,
    jobs: Infinity,
    workers,
    concurrency: 1,
    groups: 0,
    jobMs: 0,
    limitMs: 300_000,
  });
  await client.send('flow', { ...flow, queue, jobs: SETTLING_JOBS });
  const cpuBeforeMs = servers.cpuMs();
  const { cpuMs, latenciesMs } = await client.send('flow', { ...flow, queue });
  const serverCpuMs = servers.cpuMs() - cpuBeforeMs;
  await client.send('disconnect', null);
  return { cpuMs: cpuMs + serverCpuMs, latenciesMs };
}

function summarizeTurns(turns: readonly Turn[]): FlowFigures {
  const latenciesMs = turns.flatMap((turn) => turn.latenciesMs);
  const cpuMs = turns.reduce((sum, turn) => sum + turn.cpuMs, 0) / latenciesMs.length;
  return { cpuMs, p50Ms: quantile(latenciesMs, 0.5), p99Ms: quantile(latenciesMs, 0.99) };
}

export function formatQueueFlowTable({ peer, rows }: FlowReport): string {
  const lines = rows.flatMap(({ workers, measured }) =>
    measured.map(({ cpuMs, p50Ms, p99Ms }, index) => [
      String(workers),
      index === 0 ? 'Polder' : peer,
      cpuMs.toFixed(1),
      formatQuotient(cpuMs, rows[0]?.measured[index]?.cpuMs),
      p50Ms.toFixed(1),
      p99Ms.toFixed(1),
    ]),
  );
  return markdownTable(
    ['workers', 'queue', 'CPU per job, ms', 'CPU / that of 4 workers', 'median wait, ms', 'p99 wait, ms'],
    lines,
  );
}
