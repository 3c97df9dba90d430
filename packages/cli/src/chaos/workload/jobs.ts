/**
 * The `jobs` workload: each process adds and processes jobs and contends for a lock, using `@polder/client` as an
 * application would. It also keeps replacing its worker, like a rolling deployment. `jobs-check.ts` and
 * `jobs-liveness.ts` define the events and check them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Job, put, type Queue, type Store } from '@polder/client';
import {
  type AddRecord,
  checkJobs,
  DONE_PREFIX,
  type FinalState,
  type Hold,
  KINDS,
  ORDERS_PREFIX,
  type WriteRecord,
} from './jobs-check.ts';
import { type AttemptRecord, CONCURRENCY, RETRY_DELAY_MS, TTL_MS, type WorkerRecord } from './jobs-liveness.ts';
import { runProbes } from './jobs-probe.ts';
import { expectTransient, RETRY_PAUSE_MS, retryUntilAnswered } from './jobs-retry.ts';
import type { CompletedRun, Workload, WorkloadProcess } from './workload.ts';

const QUEUE = 'chaos';
const LOCK = 'chaos/lock';
const LOCKED_KEY = 'chaos/locked';
/** The following durations are upper bounds. The actual durations are random. */
const MAX_ADD_INTERVAL_MS = 1_400;
const MAX_DELAY_MS = 5_000;
const MAX_JOB_MS = 1_200;
const MAX_LONG_JOB_MS = 12_000;
const MAX_HOLD_MS = 2_000;
const MAX_LOCK_INTERVAL_MS = 1_000;
const MAX_DEPLOY_INTERVAL_MS = 30_000;
/** How often a holder checks that it still holds its lock or job. */
const HOLD_CHECK_MS = 100;
/** The concurrency limits of the groups that `keyed` jobs are added to. A group is the set of jobs with one `key`. */
const GROUP_LIMITS = [1, 1, 1, 3];
/** Fraction of jobs whose first attempt throws. */
const FAILING_FRACTION = 0.05;
/** Fraction of jobs that run long enough to delay a worker's shutdown. */
const LONG_FRACTION = 0.04;
/**
 * The probability that adding a job is followed by a bulk add of `BACKLOG_JOBS` jobs. In a group with a concurrency
 * limit of 1, such a backlog takes half a minute to drain.
 */
const BACKLOG_PROBABILITY = 0.015;
const BACKLOG_JOBS = 30;
/** Faults alone cannot make a job use up this many attempts, so a dead-lettered job is a violation. */
const MAX_ATTEMPTS = 1_000;
const PAGE_SIZE = 5_000;

/** The payload of a job. */
interface Payload extends Pick<AddRecord, 'name' | 'key' | 'limit'> {
  readonly failsOnce: boolean;
  /** How long the job runs. */
  readonly forMs: number;
}

type NewJob = Omit<AddRecord, 'wallMs'>;

/** `wrapStore` lets tests inject bugs between the workload and its store. */
export function jobsWorkload(wrapStore: (store: Store) => Store = (store) => store): Workload {
  return {
    async run(process) {
      const openConnection = async (): Promise<Store> =>
        wrapStore(await retryUntilAnswered(() => connect(process.endpoints)));
      await using store = await openConnection();
      await new Service(store, openConnection, process).run();
    },
    check: async (run) => checkJobs(run, await readFinalState(run)),
  };
}

export default jobsWorkload();

class Service {
  readonly #store: Store;
  readonly #openConnection: () => Promise<Store>;
  readonly #queue: Queue<Payload>;
  readonly #process: WorkloadProcess;

  constructor(store: Store, openConnection: () => Promise<Store>, process: WorkloadProcess) {
    this.#store = store;
    this.#openConnection = openConnection;
    this.#queue = store.queue(QUEUE);
    this.#process = process;
  }

  async run(): Promise<void> {
    const queueDrained = new AbortController();
    await Promise.all([
      this.#redeployRepeatedly(queueDrained.signal),
      this.#contendForLock(),
      this.#produce()
        .then(() => this.#waitUntilEmpty())
        .then(() => queueDrained.abort()),
    ]);
  }

  async #produce(): Promise<void> {
    const { name: processName, ending: faultsEnded } = this.#process;
    for (let count = 1; !faultsEnded.aborted; count++) {
      const job = randomJob(`${processName}-${count}`, KINDS[count % KINDS.length] as AddRecord['kind']);
      await this.#recordAdd([job], () => this.#add(job));
      if (Math.random() < BACKLOG_PROBABILITY) {
        const backlog = randomBacklog(job.name);
        const jobs = backlog.map((each) => ({ value: randomPayload(each), key: each.key, concurrency: each.limit }));
        await this.#recordAdd(backlog, () => this.#queue.addAll(jobs));
      }
      await sleep(Math.random() * MAX_ADD_INTERVAL_MS);
    }
  }

  async #recordAdd(jobs: readonly NewJob[], add: () => Promise<unknown>): Promise<void> {
    const recordAll = (type: 'invoke' | 'ok' | 'fail' | 'info', wallMs: number): void => {
      for (const job of jobs) this.#process.record(type, 'add', { ...job, wallMs } satisfies AddRecord);
    };
    recordAll('invoke', Date.now());
    const addPromise = add();
    // The queue read the clock synchronously inside `add()`. No clock fault can have occurred since, so this is the
    // time that the queue saw.
    const wallMs = Date.now();
    try {
      await addPromise;
      recordAll('ok', wallMs);
    } catch (error) {
      recordAll(expectTransient(error).outcome === 'notApplied' ? 'fail' : 'info', wallMs);
    }
  }

  #add(job: NewJob): Promise<unknown> {
    const payload = randomPayload(job);
    if (job.kind === 'deduplicated') return retryUntilAnswered(() => this.#queue.add(payload, { id: payload.name }));
    if (job.kind !== 'transacted')
      return this.#queue.add(payload, { key: job.key, concurrency: job.limit, after: job.afterMs });
    return this.#store.transact(async (transaction) => {
      transaction.put(`${ORDERS_PREFIX}${payload.name}`, '');
      await this.#queue.add(payload, { transaction });
    });
  }

  /** Replaces the worker repeatedly. The new worker starts either while the old one drains, or after it has exited. */
  async #redeployRepeatedly(endSignal: AbortSignal): Promise<void> {
    const workers: Promise<void>[] = [];
    for (let count = 1; !endSignal.aborted; count++) {
      const stop = new AbortController();
      const worker = this.#runWorker(await this.#openConnection(), `${this.#process.name}/w${count}`, stop.signal);
      // A worker's error should end the process immediately. `then()` creates a promise that has no handler yet, so the
      // error becomes an unhandled rejection.
      workers.push(worker.then());
      const lifetime = sleep(Math.random() * MAX_DEPLOY_INTERVAL_MS, undefined, { signal: endSignal }).catch(
        () => undefined,
      );
      await Promise.race([worker, lifetime]);
      stop.abort();
      if (Math.random() < 0.5) await worker;
    }
    await Promise.all(workers);
  }

  /** Runs one worker until `signal` has stopped it, and closes its connection. */
  async #runWorker(connection: Store, worker: string, signal: AbortSignal): Promise<void> {
    await using store = connection;
    const { record } = this.#process;
    let running = 0;
    const handleJob = async (job: Job<Payload>): Promise<void> => {
      const attemptRecord = (): AttemptRecord => ({
        name: job.value.name,
        worker,
        token: job.token,
        wallMs: Date.now(),
      });
      running++;
      record('invoke', 'attempt', attemptRecord());
      try {
        await this.#runJob(store, job);
        record('info', 'attempt', attemptRecord());
      } catch (error) {
        record('fail', 'attempt', attemptRecord());
        throw error;
      } finally {
        running--;
      }
    };
    record('invoke', 'work', { worker, running } satisfies WorkerRecord);
    signal.addEventListener('abort', () => record('info', 'work', { worker, running } satisfies WorkerRecord));
    const options = {
      signal,
      concurrency: CONCURRENCY,
      attempts: MAX_ATTEMPTS,
      ttl: `${TTL_MS}ms`,
      retry: () => RETRY_DELAY_MS,
    };
    const stopProbes = new AbortController();
    await Promise.all([
      runProbes(store, worker, this.#process, stopProbes.signal),
      store
        .queue<Payload>(QUEUE)
        .work(handleJob, options)
        .then(() => stopProbes.abort()),
    ]);
  }

  async #runJob(store: Store, job: Job<Payload>): Promise<void> {
    const { name, key, limit, failsOnce, forMs } = job.value;
    await this.#holdAndRecord({ what: key ?? `job ${name}`, limit }, job, forMs);
    if (failsOnce && job.attempt === 1) throw new Error('The first attempt fails on purpose.');
    // Ignores the job's signal on purpose: the fencing condition `held` alone must stop a stale attempt from writing.
    // Each write increments the version of the job's done key, so the checker can detect a duplicate completion.
    await retryUntilAnswered(() =>
      store.transact(async (transaction) => {
        transaction.include(job.held, job.done);
        transaction.put(`${DONE_PREFIX}${name}`, this.#process.name);
      }),
    );
    this.#process.record('ok', 'done', { name, attempt: job.attempt });
  }

  async #contendForLock(): Promise<void> {
    const { ending: faultsEnded, record } = this.#process;
    while (!faultsEnded.aborted) {
      try {
        await using lock = await this.#store.lock(LOCK, { ttl: `${TTL_MS}ms`, signal: faultsEnded });
        await this.#holdAndRecord({ what: 'the lock' }, lock, Math.random() * MAX_HOLD_MS);
        const { succeeded, revision } = await this.#store.txn([lock.held], [put(LOCKED_KEY, String(lock.token))]);
        record(succeeded ? 'ok' : 'fail', 'write', { token: lock.token, revision } satisfies WriteRecord);
      } catch (error) {
        if (!faultsEnded.aborted) expectTransient(error);
      }
      await sleep(Math.random() * MAX_LOCK_INTERVAL_MS);
    }
  }

  /**
   * Simulates work, and records for how long the process knew that it was the holder. Each timestamp is taken before
   * the signal is checked, so a pause can only make the recorded interval too short.
   */
  async #holdAndRecord(
    { what, limit }: Pick<Hold, 'what' | 'limit'>,
    { token, signal }: Pick<Job<Payload>, 'token' | 'signal'>,
    forMs: number,
  ): Promise<void> {
    const { record, nowMs } = this.#process;
    const fromMs = nowMs();
    for (let remainingMs = forMs; remainingMs > 0; remainingMs -= HOLD_CHECK_MS) {
      await sleep(Math.min(remainingMs, HOLD_CHECK_MS));
      const toMs = nowMs();
      if (signal.aborted) return record('info', 'lost', { what, token });
      record('info', 'hold', { what, limit, token, fromMs, toMs } satisfies Hold);
    }
  }

  /**
   * Waits until the queue is empty. Every process does this after its last add, so at least one worker keeps running
   * until all jobs are done.
   */
  async #waitUntilEmpty(): Promise<void> {
    // Require three empty results in a row: `status` is not atomic, and can miss a job that changes state.
    for (let emptyPolls = 0; emptyPolls < 3;) {
      const { waiting, running } = await retryUntilAnswered(() => this.#queue.status());
      emptyPolls = waiting + running === 0 ? emptyPolls + 1 : 0;
      await sleep(RETRY_PAUSE_MS);
    }
  }
}

function randomJob(name: string, kind: AddRecord['kind']): NewJob {
  if (kind === 'delayed') return { name, kind, afterMs: Math.ceil(Math.random() * MAX_DELAY_MS) };
  if (kind !== 'keyed') return { name, kind };
  const group = Math.floor(Math.random() * GROUP_LIMITS.length);
  return { name, kind, key: `key ${group}`, limit: GROUP_LIMITS[group] };
}

/** Returns jobs without a group, or the jobs of one new group. */
function randomBacklog(batch: string): NewJob[] {
  const limit = [undefined, 1, 1, 3][Math.floor(Math.random() * 4)];
  const key = limit === undefined ? undefined : `backlog ${batch}`;
  return Array.from({ length: BACKLOG_JOBS }, (_, index) => ({
    name: `${batch}-${index}`,
    kind: 'bulk',
    batch,
    key,
    limit,
  }));
}

function randomPayload({ name, key, limit }: NewJob): Payload {
  const forMs = Math.random() * (Math.random() < LONG_FRACTION ? MAX_LONG_JOB_MS : MAX_JOB_MS);
  return { name, key, limit, failsOnce: Math.random() < FAILING_FRACTION, forMs };
}

async function readFinalState({ endpoints, signal }: CompletedRun): Promise<FinalState> {
  await using store = await retryUntilAnswered(() => connect(endpoints), signal);
  const readPrefix = async (prefix: string): Promise<FinalState['doneKeys']> => {
    const entries = new Map<string, { version: number; createRevision: number }>();
    for (let from = prefix, more = true; more;) {
      const span = { from, to: `${prefix.slice(0, -1)}0` };
      const page = await retryUntilAnswered(() => store.range(span, { limit: PAGE_SIZE }), signal);
      for (const entry of page.entries) entries.set(entry.key.slice(prefix.length), entry);
      [from, more] = [`${page.entries.at(-1)?.key}\0`, page.more];
    }
    return entries;
  };
  const queue = store.queue<Payload>(QUEUE);
  const listNames = async (list: () => Promise<readonly { readonly value: Payload }[]>): Promise<string[]> =>
    (await retryUntilAnswered(list, signal)).map(({ value }) => value.name);
  return {
    doneKeys: await readPrefix(DONE_PREFIX),
    orders: new Set((await readPrefix(ORDERS_PREFIX)).keys()),
    queued: new Set([
      ...(await listNames(() => queue.waiting({ limit: PAGE_SIZE }))),
      ...(await listNames(() => queue.running())),
    ]),
    failed: new Set(await listNames(() => queue.failed())),
  };
}
