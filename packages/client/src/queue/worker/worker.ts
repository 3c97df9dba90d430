/**
 * The worker created by a call to `work()`. It registers itself, then runs the dispatcher, scheduler and rescuer. If it
 * loses its lease, it registers again.
 */

import { type RecipeContext, trackPendingWork } from '../../recipes/shared/context.ts';
import { DEFAULT_TTL } from '../../recipes/shared/leases.ts';
import type { Job, WorkOptions } from '../../store/types.ts';
import { withUnitToMs } from '../../support/duration.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { Semaphore } from '../../support/semaphore.ts';
import type { QueueScope } from '../call-scope.ts';
import { startRescuer } from '../maintenance/rescuer.ts';
import { expireResults } from '../maintenance/scheduler.ts';
import { migrateQueue } from '../old-formats/worker-task.ts';
import { AttemptRunner } from './attempt-runner.ts';
import { Dispatcher } from './dispatcher.ts';
import { EventLoopMonitor } from './event-loop-monitor.ts';
import { JobPermits, type QueueRate } from './permits.ts';
import { findNeighbors } from './quarantine.ts';
import { Registration, type WorkerScope } from './registry.ts';
import { Slots } from './slots.ts';

/** For `queue.ts`, which loads the key layout on demand. */
export { QueueKeys } from '../layout/keys.ts';

/**
 * The maximum number of workers per store that may register concurrently. Starting a worker takes about ten requests.
 * Without a limit, a thousand starting workers would cause timeouts and late keep-alives. They would then lose their
 * leases and have to start over.
 */
const MAX_REGISTERING = 16;
const semaphoresByStore = new WeakMap<RecipeContext['store'], Semaphore>();

export interface QueueBinding extends QueueScope {
  readonly rate: QueueRate | null;
}

export class Worker<T> {
  readonly #queue: QueueBinding;
  readonly #attemptRunner: AttemptRunner<T>;
  readonly #slots: Slots<T>;
  readonly #ttlMs: number;
  /** Aborted when the caller's signal aborts, the store closes, or the worker fails. */
  readonly #stopController: LinkedController;
  #dispatcher: Dispatcher<T> | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(queue: QueueBinding, handler: (job: Job<T>) => unknown, options: WorkOptions<T>) {
    const { context, keys } = queue;
    const { signal, concurrency = 1, ttl = DEFAULT_TTL } = options;
    this.#queue = queue;
    this.#ttlMs = withUnitToMs(ttl, 'The option ttl of work');
    this.#attemptRunner = new AttemptRunner(queue, handler, options);
    this.#stopController = new LinkedController(context.closeSignal, signal);
    const monitor = new EventLoopMonitor(context.clock, keys.name, this.#ttlMs);
    this.#slots = new Slots(
      context.clock,
      monitor,
      this.#attemptRunner,
      concurrency,
      this.#stopController.signal,
      (ack) => this.#dispatcher?.onJobEnded(ack),
    );
  }

  /** Runs until the caller's signal aborts or the store closes. Resolves once the running jobs have ended. */
  async run(): Promise<void> {
    const neighbors = findNeighbors(this.#queue.context.clock);
    const self = {
      listJobs: () => [...this.#slots.heldJobs, ...(this.#dispatcher?.claiming ?? [])],
      needsQuarantine: this.#attemptRunner.needsQuarantine,
    };
    neighbors.add(self);
    try {
      await trackPendingWork(this.#queue.context, this.#work());
    } finally {
      neighbors.delete(self);
      this.#stopController.release();
    }
    if (this.#failure !== null) throw this.#failure.error;
  }

  async #work(): Promise<void> {
    const { context } = this.#queue;
    const { signal } = this.#stopController;
    let registration: Registration | null = null;
    try {
      await migrateQueue(this.#queue, signal);
      while (!signal.aborted) {
        registration = await this.#register();
        await this.#serve(registration);
        this.#slots.releasePrefetched();
        if (registration.isLost) void trackPendingWork(context, registration.leave());
      }
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
    }
    await this.#slots.drain();
    if (registration?.isLost === false) await registration.leave();
  }

  #register(): Promise<Registration> {
    const { context, keys } = this.#queue;
    const { signal } = this.#stopController;
    const semaphore = semaphoresByStore.get(context.store) ?? new Semaphore(MAX_REGISTERING);
    semaphoresByStore.set(context.store, semaphore);
    return semaphore.run(signal, () => {
      const registered = new AbortController();
      void expireResults(this.#queue, registered.signal);
      return Registration.create(context, keys, this.#ttlMs, signal).finally(() => registered.abort(null));
    });
  }

  async #serve(registration: Registration): Promise<void> {
    const { context, keys, sortKeys, rate } = this.#queue;
    const claimController = new LinkedController(this.#stopController.signal, registration.heldKey.signal);
    const scope: WorkerScope = { context, keys, sortKeys, registration, signal: claimController.signal };
    const permits = rate === null ? null : new JobPermits(scope, rate, (error) => this.#fail(error));
    const dispatcher = new Dispatcher(scope, this.#slots, this.#attemptRunner, permits, findNeighbors(context.clock));
    this.#dispatcher = dispatcher;
    for (const signal of [claimController.signal, registration.heldKey.leaseLostSignal]) {
      signal.addEventListener('abort', dispatcher.alarm.wake, { once: true });
    }
    const rescuer = startRescuer(scope);
    registration.watch({
      onChange: () => {
        this.#attemptRunner.abortCancelled();
        dispatcher.alarm.wake();
      },
      onResumed: () => dispatcher.onResumed(),
      onDeparture: rescuer.wake,
      onFailed: (error) => {
        if (!context.closeSignal.aborted) this.#fail(error);
      },
    });
    await dispatcher.run().catch((error: unknown) => this.#fail(error));
    permits?.recordUsage(0);
    claimController.release();
    claimController.abort();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#stopController.abort();
  }
}
