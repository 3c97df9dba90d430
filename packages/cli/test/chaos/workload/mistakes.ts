/**
 * A variant of the `jobs` workload. Process 1 stalls in its first job, and process 2 stalls when it first holds the
 * lock. Both stalls outlast the leases. `MISTAKES=yes` also injects the bugs that the check must find. With
 * `MISTAKES=stall`, the queue appears to stall instead of the processes: each process adds its first job with a long
 * delay.
 */
import { key, type LockHandle, type Queue, type Store } from '@polder/client';
import { jobsWorkload } from '../../../src/chaos/workload/jobs.ts';
import type { Workload } from '../../../src/chaos/workload/workload.ts';

const STALL_MS = 12_000;
const hasInjectedBugs = process.env['MISTAKES'] === 'yes';
const JOB_DELAY_MS = 30_000;
const ALWAYS_TRUE = key('never written').isAbsent();

let stallPoint: 'job' | 'lock' | 'next clock read' | null = null;
let shouldDropJob = hasInjectedBugs;
let shouldDelayJob = process.env['MISTAKES'] === 'stall';

function stall(): void {
  stallPoint = null;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
}

function wrapQueue<T, Result>(queue: Queue<T, Result>): Queue<T, Result> {
  const overrides: Pick<Queue<T, Result>, 'add' | 'work'> = {
    add: async (value, options) => {
      if (shouldDelayJob) {
        shouldDelayJob = false;
        return queue.add(value, { ...options, after: JOB_DELAY_MS });
      }
      if (!shouldDropJob) return queue.add(value, options);
      shouldDropJob = false;
      return { id: 'lost', isNew: true };
    },
    work: (handler, options) =>
      queue.work((job) => {
        // Do not stall in a job that is set to fail, because it would never reach its transaction.
        if (stallPoint === 'job' && !(job.value as { failsOnce: boolean }).failsOnce) stall();
        return handler(hasInjectedBugs ? { ...job, held: ALWAYS_TRUE } : job);
      }, options),
  };
  return withOverrides(queue, overrides);
}

function wrapStore(store: Store): Store {
  return withOverrides(store, {
    queue: (name) => wrapQueue(store.queue(name)),
    lock: async (name, options) => {
      const lock = await store.lock(name, options);
      if (stallPoint === 'lock') stallPoint = 'next clock read';
      return hasInjectedBugs
        ? withOverrides<LockHandle>(lock, { signal: new AbortController().signal, held: ALWAYS_TRUE })
        : lock;
    },
  });
}

function withOverrides<T extends object>(original: T, overrides: Partial<T>): T {
  return new Proxy(original, {
    get: (_, name) => {
      const value: unknown = Reflect.get(name in overrides ? overrides : original, name);
      return typeof value === 'function' ? (...input: unknown[]): unknown => value.apply(original, input) : value;
    },
  });
}

const baseWorkload = jobsWorkload(wrapStore);

export default {
  ...baseWorkload,
  run(workloadProcess) {
    if (shouldDelayJob) return baseWorkload.run(workloadProcess);
    if (workloadProcess.name === 'p1.1') stallPoint = 'job';
    if (workloadProcess.name === 'p2.1') stallPoint = 'lock';
    const nowMs = (): number => {
      const timeBeforeStallMs = workloadProcess.nowMs();
      if (stallPoint === 'next clock read') stall();
      return timeBeforeStallMs;
    };
    return baseWorkload.run({ ...workloadProcess, nowMs });
  },
} satisfies Workload;
