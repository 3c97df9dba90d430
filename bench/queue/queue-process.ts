/**
 * A benchmark child process that enqueues and runs jobs. It uses each queue library as that library's docs recommend.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { importClient } from '../checkouts.ts';
import { type Backlog, type QueueSubject, serveCommands, type Timing } from './commands.ts';
import { DrainProgress } from './drain-progress.ts';
import { type FlowValue, onJobStarted, runFlow } from './flow-process.ts';
import { measureUsage, startQueues, startSteadyLoad } from './queue-service.ts';

/** 1,000 bytes as JSON. */
const VALUE = { text: 'v'.repeat(989) };
const JOBS_PER_BULK_ADD = 500;

const [subject, endpoints = '', checkout = ''] = process.argv.slice(2);
const { connect } = await importClient(checkout);

/** Workers that are connected but not yet started. */
interface WorkerPool {
  /** Runs the workers until the store has recorded the completion of the whole backlog, or time is up. */
  drain(progress?: DrainProgress): Promise<unknown>;
  close(): Promise<unknown>;
}

interface Library {
  add(queue: string, value: FlowValue): Promise<unknown>;
  addBacklog(backlog: Backlog): Promise<unknown>;
  connectWorkers(backlog: Backlog): Promise<WorkerPool>;
  storedBytes(): Promise<number | null>;
}

function runJob({ jobMs }: Backlog, value: FlowValue): Promise<void> {
  onJobStarted(value);
  return jobMs === 0 ? Promise.resolve() : sleep(jobMs);
}

async function connectPolderWorkers(backlog: Backlog): Promise<WorkerPool> {
  const { queue, jobs, workers, concurrency, limitMs } = backlog;
  const open = (): ReturnType<typeof connect> => connect(endpoints.split(','), { timeout: '30s' });
  const stores = await Promise.all(Array.from({ length: workers }, open));
  return {
    async drain(progress) {
      const stopControllers = stores.map(() => new AbortController());
      const stopAll = (): void => {
        for (const controller of stopControllers) controller.abort();
      };
      const timer = setTimeout(stopAll, limitMs);
      let completedJobs = 0;
      const handleJob = async (worker: number, value: FlowValue): Promise<void> => {
        await runJob(backlog, value);
        progress?.onHandled(worker);
        if (++completedJobs === jobs) stopAll();
      };
      await Promise.all(
        stores.map((store, index) =>
          store
            .queue<FlowValue>(queue)
            .work(({ value }) => handleJob(index, value), { concurrency, signal: stopControllers[index]?.signal }),
        ),
      );
      clearTimeout(timer);
    },
    close: () => Promise.all(stores.map((store) => store.close())),
  };
}

async function connectBullmqWorkers(connection: { host: string; port: number }, backlog: Backlog): Promise<WorkerPool> {
  const { Worker } = await import('bullmq');
  const options = { connection, concurrency: backlog.concurrency, autorun: false };
  let drainProgress: DrainProgress | undefined;
  const handleJob = async (worker: number, value: FlowValue): Promise<void> => {
    await runJob(backlog, value);
    drainProgress?.onHandled(worker);
  };
  const workers = Array.from(
    { length: backlog.workers },
    (_, index) => new Worker<FlowValue>(backlog.queue, ({ data }) => handleJob(index, data), options),
  );
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  return {
    drain: (progress) =>
      new Promise((resolve, reject) => {
        drainProgress = progress;
        let completedJobs = 0;
        setTimeout(() => resolve(completedJobs), backlog.limitMs);
        for (const worker of workers) {
          worker.on('error', reject).on('completed', () => {
            if (++completedJobs === backlog.jobs) resolve(completedJobs);
          });
          worker.run().catch(reject);
        }
      }),
    close: () => Promise.all(workers.map((worker) => worker.close())),
  };
}

async function openPolder(): Promise<Library> {
  const store = await connect(endpoints.split(','), { timeout: '30s' });
  const queues = new Map<string, ReturnType<typeof store.queue>>();
  return {
    add: (name, value) => {
      const queue = queues.get(name) ?? store.queue(name);
      queues.set(name, queue);
      return queue.add(value);
    },
    addBacklog: ({ queue, jobs, groups }) => {
      const groupKey = (index: number): string | undefined => (groups === 0 ? undefined : `key-${index % groups}`);
      return store
        .queue(queue)
        .addAll(Array.from({ length: jobs }, (_, index) => ({ value: VALUE, key: groupKey(index) })));
    },
    connectWorkers: connectPolderWorkers,
    storedBytes: async () =>
      Math.max(...(await store.status()).map((member) => (member.problem === undefined ? member.storedBytes : 0))),
  };
}

async function openBullmq(): Promise<Library> {
  const { Queue } = await import('bullmq');
  const { hostname: host, port } = new URL(`redis://${endpoints}`);
  const connection = { host, port: Number(port) };
  const queues = new Map<string, InstanceType<typeof Queue>>();
  const getQueue = (name: string): InstanceType<typeof Queue> => {
    // Remove completed jobs, as Polder does.
    const queue = queues.get(name) ?? new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
    queues.set(name, queue);
    return queue;
  };
  return {
    add: (queue, value) => getQueue(queue).add('job', value),
    addBacklog: async ({ queue, jobs }) => {
      for (let remaining = jobs; remaining > 0; remaining -= JOBS_PER_BULK_ADD) {
        const length = Math.min(remaining, JOBS_PER_BULK_ADD);
        await getQueue(queue).addBulk(Array.from({ length }, () => ({ name: 'job', data: VALUE })));
      }
    },
    connectWorkers: (backlog) => connectBullmqWorkers(connection, backlog),
    storedBytes: async () => null,
  };
}

async function measure<Result>(run: () => Promise<Result>): Promise<[Timing, Result]> {
  const cpuAtStart = process.cpuUsage();
  const startMs = performance.now();
  const result = await run();
  const { user, system } = process.cpuUsage(cpuAtStart);
  return [{ seconds: (performance.now() - startMs) / 1_000, cpuMs: (user + system) / 1_000 }, result];
}

const library = await { polder: openPolder, bullmq: openBullmq }[subject as QueueSubject]();

/** The sockets opened since `prepare` began to connect its workers. Null until then. */
let sockets: Socket[] | null = null;
subscribe('net.client.socket', (message) => sockets?.push((message as { socket: Socket }).socket));
let pool: WorkerPool;
let progress: DrainProgress;
/** Ends when the workers of `start` have stopped. */
let draining: Promise<unknown> = Promise.resolve();
const countBytesRead = (): number => (sockets ?? []).reduce((sum, socket) => sum + socket.bytesRead, 0);

serveCommands({
  prepare: async (backlog) => {
    await library.addBacklog(backlog);
    sockets = [];
    progress = new DrainProgress(backlog);
    pool = await library.connectWorkers(backlog);
    return true;
  },
  start: async () => {
    draining = pool.drain(progress);
    return (await measure(() => Promise.race([progress.started, draining])))[0];
  },
  drain: async () => {
    const before = { handled: progress.handledCount, bytesRead: countBytesRead() };
    const [timing] = await measure(() => Promise.race([progress.finished, draining]));
    const done = progress.handledCount - before.handled;
    return { ...timing, done, bytesRead: countBytesRead() - before.bytesRead, isEmpty: progress.isFinished };
  },
  startWorkers: async (backlog) => {
    pool = await library.connectWorkers(backlog);
    void pool.drain();
    return true;
  },
  flow: async (flow) => {
    const [timing, latenciesMs] = await measure(() =>
      runFlow(flow, (addedMs) => library.add(flow.queue, { ...VALUE, addedMs })),
    );
    return { ...timing, latenciesMs };
  },
  disconnect: async () => {
    await draining;
    await pool.close();
    return true;
  },
  storedBytes: () => library.storedBytes(),
  startQueues: async (count) => (await measure(() => startQueues(endpoints.split(','), count)))[0],
  startSteadyLoad: (jobsPerSecond) => startSteadyLoad(endpoints.split(','), jobsPerSecond).then(() => true),
  idle: async (ms) => (await measure(() => sleep(ms)))[0],
  usage: async () => measureUsage(),
});
