/**
 * A variant of the `jobs` workload. Process 1 stalls in its first job, and process 2 stalls when it first holds the
 * lock, both for longer than their leases. `MISTAKES=yes` also injects the bugs that the check must find. With
 * `MISTAKES=stall`, no process stalls, but the queue delays each process's first job.
 */
import { type Held, key, type Queue, type Store } from '@polder/client';
import { jobsWorkload } from './jobs.ts';
import type { Workload } from './workload.ts';

const STALL_MS = 12_000;
const hasMistakes = process.env['MISTAKES'] === 'yes';
const HELD_BACK_MS = 30_000;
const ALWAYS = key('never written').isAbsent();

let stallsIn: 'job' | 'lock' | 'next clock read' | null = null;
let losesJob = hasMistakes;
let holdsJobBack = process.env['MISTAKES'] === 'stall';

function stall(): void {
  stallsIn = null;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
}

function changedQueue<T>(queue: Queue<T>): Queue<T> {
  const changes: Pick<Queue<T>, 'add' | 'work'> = {
    add: async (value, options) => {
      if (holdsJobBack) {
        holdsJobBack = false;
        return queue.add(value, { ...options, after: HELD_BACK_MS });
      }
      if (!losesJob) return queue.add(value, options);
      losesJob = false;
      return { id: 'lost', isNew: true };
    },
    work: (perform, options) =>
      queue.work((job) => {
        // A job whose first attempt throws would never reach its transaction.
        if (stallsIn === 'job' && !(job.value as { failsOnce: boolean }).failsOnce) stall();
        return perform(hasMistakes ? { ...job, held: ALWAYS } : job);
      }, options),
  };
  return changed(queue, changes);
}

function changedStore(store: Store): Store {
  return changed(store, {
    queue: (name) => changedQueue(store.queue(name)),
    lock: async (name, options) => {
      const lock = await store.lock(name, options);
      if (stallsIn === 'lock') stallsIn = 'next clock read';
      return hasMistakes ? changed<Held>(lock, { signal: new AbortController().signal, held: ALWAYS }) : lock;
    },
  });
}

function changed<T extends object>(original: T, changes: Partial<T>): T {
  return new Proxy(original, {
    get: (_, name) => {
      const value: unknown = Reflect.get(name in changes ? changes : original, name);
      return typeof value === 'function' ? (...input: unknown[]): unknown => value.apply(original, input) : value;
    },
  });
}

const jobs = jobsWorkload(changedStore);

export default {
  ...jobs,
  run(given) {
    if (holdsJobBack) return jobs.run(given);
    if (given.name === 'p1.1') stallsIn = 'job';
    if (given.name === 'p2.1') stallsIn = 'lock';
    const nowMs = (): number => {
      const beforeMs = given.nowMs();
      if (stallsIn === 'next clock read') stall();
      return beforeMs;
    };
    return jobs.run({ ...given, nowMs });
  },
} satisfies Workload;
