/** The worker registry: which workers of a queue are alive, and whether the queue is paused. */

import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { HeldKey } from '../../recipes/shared/held-key.ts';
import { closeLease, grantLease, revokeInBackground } from '../../recipes/shared/leases.ts';
import { listAndWatch, type RangeState, type StateListener } from '../../recipes/shared/list-and-watch.ts';
import { get, key, put } from '../../store/operations.ts';
import type { Entry, Lease } from '../../store/types.ts';
import { ClientError } from '../../support/error.ts';
import type { QueueKeys } from '../layout/keys.ts';
import type { MaintenanceScope } from '../maintenance/maintenance-task.ts';

/**
 * The value of a worker's registration, which is empty if the worker is active. Only active workers
 * have a shard. A stopping worker only finishes its jobs: it claims no new ones and does no maintenance. `parking.ts`
 * describes a parked one.
 */
export type WorkerStatus = '' | 'parked' | 'stopping';
/**
 * Maintenance tasks (see `maintenance-task.ts`) are normally run by the first worker in the registry (rank 0). Other
 * workers wait at least this long before taking over, so that they rarely collide.
 */
const STANDBY_MS = 150;
const STANDBY_PER_RANK_MS = 25;
const MAX_STANDBY_MS = 500;

/** The state that a worker's components share for the lifetime of one registration. */
export interface WorkerScope extends MaintenanceScope {
  readonly registration: Registration;
}

export interface RegistryListener {
  onChange(): void;
  /** Called when a pause may have ended. */
  onResumed(): void;
  /** Called when a worker may have left the registry, in which case its claimed jobs need to be rescued. */
  onDeparture(): void;
  /** Called when watching the registry fails with an error that is not retryable. */
  onFailed(error: unknown): void;
}

/** One registration of a worker. If its lease is lost, the worker registers again under a new name. */
export class Registration {
  readonly name: string;
  readonly lease: Lease;
  readonly heldKey: HeldKey;
  /** This worker's position among the `workerCount` workers that claim jobs. Parked workers rank last. */
  rank = 0;
  workerCount = 1;
  /** The number of other workers that are parked. */
  parkedCount = 0;
  /** When one of them last unparked, by the monotonic clock. */
  reshardedAtMs = Number.NEGATIVE_INFINITY;
  /** The position that this worker has, or would have, among the parked workers. */
  linePosition = 0;
  /** The number of other workers that are active, or parked before `linePosition`. */
  workersAhead = 0;
  readonly #context: RecipeContext;
  readonly #keys: QueueKeys;
  readonly #watchController = new AbortController();
  #state: RangeState = new Map();

  private constructor(context: RecipeContext, keys: QueueKeys, lease: Lease, createRevision: number) {
    this.#context = context;
    this.#keys = keys;
    this.lease = lease;
    this.name = toWorkerName(lease);
    const description = `its claims in the queue "${keys.name}"`;
    this.heldKey = new HeldKey(`${keys.workers}${this.name}`, description, createRevision, lease, [
      context.closeSignal,
    ]);
  }

  static async create(
    context: RecipeContext,
    keys: QueueKeys,
    ttlMs: number,
    signal: AbortSignal,
  ): Promise<Registration> {
    for (;;) {
      const lease = await grantLease(context, { signal, ttlMs });
      try {
        const workerKey = `${keys.workers}${toWorkerName(lease)}`;
        const operations = [put(workerKey, '', { lease }), put(`${keys.rounds}${toWorkerName(lease)}`, '0', { lease })];
        const { succeeded, revision, read } = await retryUntilAnswered(context, signal, (limits) =>
          context.store.txn([key(workerKey).isAbsent()], operations, [get(workerKey)], limits),
        );
        return new Registration(
          context,
          keys,
          lease,
          succeeded ? revision : (read[0]?.entries[0]?.createRevision ?? 0),
        );
      } catch (error) {
        revokeInBackground(context, lease);
        if (!(error instanceof ClientError && error.code === 'LeaseLost')) throw error;
      }
    }
  }

  get isLost(): boolean {
    return this.heldKey.isLost;
  }

  /** Whether the registry has been read. */
  get isRegistryLoaded(): boolean {
    return this.#state.size > 0;
  }

  /** Whether the queue is paused, as far as this worker knows. */
  get isPaused(): boolean {
    return this.#state.has(this.#keys.paused);
  }

  get standbyDelayMs(): number {
    return this.rank === 0 ? 0 : Math.min(MAX_STANDBY_MS, STANDBY_MS + this.rank * STANDBY_PER_RANK_MS);
  }

  registryHasKey(registryKey: string): boolean {
    return this.#state.has(registryKey);
  }

  /** Watches the registry, and keeps `rank`, `workerCount` and `isPaused` up to date until `leave()` is called. */
  watch(listener: RegistryListener): void {
    const keys = this.#keys;
    const { workers, paused } = keys;
    const ownKey = `${workers}${this.name}`;
    const ownHash = hashLease(this.lease.id);
    const onState: StateListener = (state, revision, changedKeys) => {
      this.#state = state;
      if (!state.has(ownKey) && revision >= this.heldKey.token) this.heldKey.onDeleted();
      const peers = [...state.values()].filter((entry) => keys.isRegistration(entry.key) && entry.key !== ownKey);
      const activePeers = peers.filter((entry) => entry.bytes.length === 0);
      const parkedPeers = peers.filter(isParked);
      if (parkedPeers.length < this.parkedCount) this.reshardedAtMs = this.#context.clock.monotonicMs();
      this.parkedCount = parkedPeers.length;
      this.linePosition = parkedPeers.filter((entry) => hashLease(entry.lease) < ownHash).length;
      this.workersAhead = activePeers.length + this.linePosition;
      this.rank = isParked(state.get(ownKey))
        ? this.workersAhead
        : activePeers.filter((entry) => entry.key < ownKey).length;
      this.workerCount = Math.max(activePeers.length, this.rank) + 1;
      if (changedKeys?.some((changedKey) => keys.isRegistration(changedKey) && !state.has(changedKey)) ?? true)
        listener.onDeparture();
      if (changedKeys?.includes(paused) ?? true) listener.onResumed();
      listener.onChange();
    };
    listAndWatch(this.#context, keys.registry, { signal: this.#watchController.signal }, onState).catch(
      (error: unknown) => listener.onFailed(error),
    );
  }

  /** Deregisters the worker. Call it after the last acks. Other workers rescue any jobs that remain claimed. */
  async leave(): Promise<void> {
    this.#watchController.abort();
    this.heldKey.beginRelease();
    await closeLease(this.#context, this.lease).catch(() => undefined);
    this.heldKey.onReleased();
  }
}

function isParked(registration: Entry | undefined): boolean {
  return registration?.text === ('parked' satisfies WorkerStatus);
}

/** Orders the line by Fibonacci hashing. Workers that started together have adjacent leases, and tend to fail together. */
function hashLease(id: bigint): bigint {
  return BigInt.asUintN(64, id * 0x9e3779b97f4a7c15n);
}

function toWorkerName({ id }: Lease): string {
  return BigInt.asUintN(64, id).toString(16);
}
