/** The job queue, through a client. */
import type { Job, Queue } from '@polder/client';
import { drawText, type Feature, type Features, inParallel, PATIENT, type Trial, times } from './feature.ts';

type JobOptions = (trial: Trial, index: number) => { id?: string; key?: string; replace?: boolean; after?: number };

const CALLS = 20;
const plain: JobOptions = () => ({});
const withId: JobOptions = (_, index) => ({ id: `job-${index}` });
const replacing: JobOptions = (_, index) => ({ id: `job-${index}`, replace: true });
const withKey =
  (keyCount: number): JobOptions =>
  ({ below }) => ({ key: `key-${below(keyCount)}` });

async function addAll(trial: Trial, options: JobOptions): Promise<Queue<string>> {
  const queue = trial.store.queue<string>(trial.name);
  await queue.addAll(times(trial.size, (index) => ({ value: drawText(trial), ...options(trial, index) })));
  return queue;
}

/** Works until the handler has ended `count` times. */
async function work(
  queue: Queue<string>,
  count: number,
  handle?: (job: Job<string>) => Promise<unknown>,
): Promise<void> {
  const stop = new AbortController();
  let failure: Error | undefined;
  let ended = 0;
  const handleAndCount = async (job: Job<string>): Promise<void> => {
    await handle?.(job).catch((cause: unknown) => (failure = new Error('A job failed.', { cause })));
    if (++ended === count) stop.abort();
  };
  await queue.work(handleAndCount, { concurrency: 16, signal: stop.signal });
  if (failure !== undefined) throw failure;
}

const adding = (size: number, options: JobOptions): Feature => ({
  size,
  unit: 'job',
  prepare: (trial) => () => addAll(trial, options),
});

/** Times a call on a queue that has `size` waiting jobs. */
const onBacklog = (
  size: number,
  options: JobOptions,
  call: (queue: Queue<string>, trial: Trial) => Promise<unknown>,
): Feature => ({
  size,
  unit: 'job',
  prepare: (trial) => addAll(trial, options).then((queue) => () => call(queue, trial)),
});

const draining = (size: number, options: JobOptions, handle?: Parameters<typeof work>[2]): Feature =>
  onBacklog(size, options, (queue, trial) => work(queue, trial.size, handle));

const querying = (call: (queue: Queue<string>, trial: Trial) => Promise<unknown>): Feature => ({
  ...onBacklog(100, withId, (queue, trial) => inParallel(CALLS, 1, () => call(queue, trial))),
  unit: 'call',
  units: CALLS,
});

type Handler = (job: Job<string>) => unknown;

async function whileWorking(workers: readonly [Queue<string>, Handler][], run: () => Promise<unknown>): Promise<void> {
  const stop = new AbortController();
  const working = workers.map(([queue, handle]) => queue.work(handle, { concurrency: 16, signal: stop.signal }));
  await Promise.all([run().finally(() => stop.abort()), ...working]);
}

/** Adds a job, calls `interact` with its id, and waits for its result. */
async function runToEnd(queue: Queue<string>, value: string, interact?: (id: string) => unknown): Promise<void> {
  const { id } = await queue.add(value, { keepResult: '1h' });
  await interact?.(id);
  await queue.result(id, PATIENT);
}

/** Times many workflows at once, from their `add` to their result. `wake` ends a job's wait. */
const waiting = (handle: Handler, wake?: (queue: Queue<string>, id: string) => Promise<unknown>): Feature => ({
  size: 10,
  unit: 'job',
  prepare(trial) {
    const queue = trial.store.queue<string>(trial.name);
    const runJob = (): Promise<void> => runToEnd(queue, drawText(trial), (id) => wake?.(queue, id));
    return () => whileWorking([[queue, handle]], () => inParallel(trial.size, trial.size, runJob));
  },
});

export const QUEUE_FEATURES: Features = {
  'queue-add': {
    size: 100,
    unit: 'job',
    prepare(trial) {
      const queue = trial.store.queue(trial.name);
      return () => inParallel(trial.size, trial.size, () => queue.add(drawText(trial)));
    },
  },
  'queue-add-ids': adding(100, withId),
  'queue-add-keys': adding(100, withKey(100)),
  'queue-add-replace': adding(20, replacing),
  'queue-replace-waiting': onBacklog(20, withId, (_, trial) => addAll(trial, replacing)),
  'queue-work': draining(100, plain),
  'queue-work-delayed': draining(50, ({ below }) => ({ after: 1 + below(100) })),
  'queue-work-100-keys': draining(50, withKey(100)),
  'queue-work-one-key': draining(5, withKey(1)),
  'queue-three-steps': draining(5, plain, async (job) => {
    for (const name of ['reserve', 'charge']) await job.step(name, () => job.value);
    await job.transact('book', (t) => t.put(`orders/${job.id}`, 'paid'));
  }),
  'queue-steps-of-one-job': {
    size: 2,
    unit: 'step',
    async prepare(trial) {
      const queue = await addAll({ ...trial, size: 1 }, plain);
      return () =>
        work(queue, 1, async (job) =>
          inParallel(trial.size, 1, (index) => job.step(`step-${index}`, () => drawText(trial))),
        );
    },
  },
  'queue-sleep': waiting((job) => job.sleep('nap', 1 + job.value.length)),
  'queue-receive': waiting(
    (job) => job.receive('go'),
    (queue, id) => queue.send(id, 'go', true),
  ),
  'queue-fan-out': {
    size: 10,
    unit: 'child',
    prepare(trial) {
      const [parents, children] = [
        trial.store.queue<string>(trial.name),
        trial.store.queue<string>(`${trial.name}-children`),
      ];
      const jobs = times(trial.size, () => ({ queue: children, value: drawText(trial) }));
      return () =>
        whileWorking(
          [
            [parents, (job) => job.fanOut('all', jobs)],
            [children, () => 1],
          ],
          () => runToEnd(parents, ''),
        );
    },
  },
  'queue-continue': {
    size: 2,
    unit: 'round',
    prepare({ store, name, size }) {
      const queue = store.queue<string>(name);
      const countUp: Handler = (job) => (job.value.length < size ? job.continue(`${job.value}.`) : null);
      return () => whileWorking([[queue, countUp]], () => runToEnd(queue, ''));
    },
  },
  'queue-messages-of-one-job': {
    size: 1,
    unit: 'message',
    prepare(trial) {
      const queue = trial.store.queue<string>(trial.name);
      const receiveAll: Handler = (job) => inParallel(trial.size, 1, () => job.receive('order'));
      const sendAll = (id: string): Promise<void> =>
        inParallel(trial.size, 1, (index) => queue.send(id, 'order', drawText(trial), { id: String(index) }));
      return () => whileWorking([[queue, receiveAll]], () => runToEnd(queue, '', sendAll));
    },
  },
  'queue-saga': waiting(async (job) => {
    await job.step('reserve', () => job.value);
    const charging = job.step('charge', () => Promise.reject(new Error('declined')), { attempts: 1 });
    return charging.catch(() => job.step('release', () => job.value));
  }),
  'queue-unwind': {
    size: 5,
    unit: 'child',
    prepare(trial) {
      const parents = trial.store.queue<string>(trial.name);
      const children = trial.store.queue<string>(`${trial.name}-children`);
      const jobs = times(trial.size, () => ({ queue: children, value: drawText(trial) }));
      const allReserved = Promise.withResolvers<void>();
      let reservedCount = 0;
      const runChild: Handler = async (job) => {
        await job.step('reserve', () => void (++reservedCount === trial.size && allReserved.resolve()));
        await job.sleep('trip', '1h').catch(() => job.step('release', () => job.value));
      };
      const cancel = (id: string): Promise<unknown> =>
        allReserved.promise.then(() => parents.cancel(id, { unwind: true }));
      const workers: [Queue<string>, Handler][] = [
        [parents, (job) => job.fanOut('all', jobs).catch(() => null)],
        [children, runChild],
      ];
      return () => whileWorking(workers, () => runToEnd(parents, '', cancel));
    },
  },
  'queue-status': querying((queue) => queue.status(PATIENT)),
  'queue-get': querying((queue, { below, size }) => queue.get(`job-${below(size)}`, PATIENT)),
  'queue-cancel-all': onBacklog(100, plain, (queue) => queue.cancelAll(PATIENT)),
};
