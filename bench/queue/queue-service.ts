/** Commands of `queue-process.ts` that imitate a long-lived service: many queues, or a steady flow of jobs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, connect, type Job } from '@polder/client';
import { collectGarbage } from '@polder/test-support/garbage';
import type { Usage } from './commands.ts';

const ADD_EVERY_MS = 100;
const WORKERS = 4;
const CONCURRENCY = 4;
const PAYLOAD = 'v'.repeat(970);

let jobsAdded = 0;
let jobsDone = 0;

/** Starts a worker on each of `count` new queues, over one connection. Resolves once each has run a job. */
export async function startQueues(endpoints: readonly string[], count: number): Promise<void> {
  const store = await connect(endpoints, { timeout: '30s' });
  const startQueue = (index: number): Promise<void> =>
    new Promise((resolve, reject) => {
      const queue = store.queue(`tenant-${index}`);
      queue.work(() => resolve()).catch(reject);
      queue.add(index).catch(reject);
    });
  await Promise.all(Array.from({ length: count }, (_, index) => startQueue(index)));
}

/**
 * Adds and processes 1 kB jobs until the process exits. A quarter of the jobs belong to short-lived groups, a tenth are
 * delayed, and one in a hundred fails once. Any error other than a timeout becomes an unhandled rejection, which ends
 * the benchmark.
 */
export async function startSteadyLoad(endpoints: readonly string[], jobsPerSecond: number): Promise<void> {
  type Value = { readonly number: number; readonly text: string };
  const handleJob = async ({ value, attempt }: Job<Value>): Promise<void> => {
    await sleep(10);
    if (value.number % 100 === 1 && attempt === 1) throw new Error('The first attempt fails on purpose.');
    jobsDone++;
  };
  for (let worker = 0; worker < WORKERS; worker++) {
    const store = await connect(endpoints, { timeout: '30s' });
    void store.queue<Value>('flow').work(handleJob, { concurrency: CONCURRENCY });
  }
  const queue = (await connect(endpoints)).queue<Value>('flow');
  const produce = async (): Promise<never> => {
    const startMs = performance.now();
    for (; ; await sleep(ADD_EVERY_MS)) {
      const length = Math.floor(((performance.now() - startMs) * jobsPerSecond) / 1_000) - jobsAdded;
      const jobs = Array.from({ length }, (_, index) => jobsAdded + index).map((jobIndex) => ({
        value: { number: jobIndex, text: PAYLOAD },
        key: jobIndex % 4 === 0 ? `order-${Math.floor(jobIndex / 20)}` : undefined,
        after: jobIndex % 10 === 5 ? 2_000 : 0,
      }));
      jobsAdded += length;
      await queue.addAll(jobs).catch((error: unknown) => {
        // Ignore timeouts, so that a busy machine does not abort a long run.
        if (!(error instanceof ClientError && error.code === 'Timeout')) throw error;
      });
    }
  };
  void produce();
}

/** Returns job counts and memory use. Collects garbage first, so that the heap size counts only live objects. */
export function measureUsage(): Usage {
  collectGarbage();
  const { rss, heapUsed, external } = process.memoryUsage();
  return { jobsDone, backlog: jobsAdded - jobsDone, residentBytes: rss, retainedBytes: heapUsed + external };
}
