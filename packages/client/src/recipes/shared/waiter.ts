/**
 * A place in the queue `NAME/`, of which the first has the lock or leads. The keys are those of `etcdctl lock`, `etcdctl
 * elect` and Go's `concurrency`: `NAME/LEASE-IN-HEX`, ordered by creation.
 */

import { get, key, put } from '../../store/operations.ts';
import type { Entry, Held, Lease, RangeResult } from '../../store/types.ts';
import { ClientError, misused } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { abortError, type RecipeContext, retryUntilAnswered, track } from './context.ts';
import { HeldKey } from './held-key.ts';
import { closeLease, grantLease, revokeInBackground } from './leases.ts';
import { listAndWatch, type State, singleKeySpan, waitForDeletion } from './list-and-watch.ts';

export interface AcquireOptions {
  readonly ttlMs: number;
  /** For everybody to read, such as the leader's address. */
  readonly value: string;
  /** Ends the wait. The error that is thrown then is its reason. */
  readonly signal: AbortSignal;
  /** Fail with `Timeout` if somebody else is first. */
  readonly isTryOnly?: boolean | undefined;
  /** How many may have the place at a time. Default: 1. */
  readonly holders?: number | undefined;
  /** Whether other keys may begin with the name. Default: those without a lease are an error, because `etcdctl` waits for them. */
  readonly sharesPrefix?: boolean | undefined;
  /** Also aborts the signal of the place. */
  readonly until?: AbortSignal | undefined;
}

/** Resolves when this place is the first, or one of the first `holders`. If its lease expires before, it joins again at the end. */
export async function acquire(context: RecipeContext, name: string, options: AcquireOptions): Promise<Ownership> {
  const { signal } = options;
  for (;;) {
    const lease = await grantLease(context, options);
    const wait = new LinkedController(signal, lease.lost);
    try {
      const found = await new Waiter(context, name, lease, options).waitUntilFirst(wait.signal);
      // Reading `aborted` checks the clock: a lease that ran out during a pause holds nothing.
      if (found !== null && !lease.lost.aborted) return new Ownership(context, found, lease, options.until);
    } catch (error) {
      const isLeaseLost = lease.lost.aborted || (error instanceof ClientError && error.code === 'LeaseLost');
      if (signal.aborted || !isLeaseLost) {
        revokeInBackground(context, lease);
        throw signal.aborted ? abortError(signal) : error;
      }
    } finally {
      wait.release();
    }
    revokeInBackground(context, lease);
  }
}

/** `revision`: the store's when the entry was seen. */
interface WaiterEntry {
  readonly entry: Entry;
  readonly revision: number;
}

class Waiter {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #key: string;
  readonly #lease: Lease;
  readonly #options: AcquireOptions;

  constructor(context: RecipeContext, name: string, lease: Lease, options: AcquireOptions) {
    this.#context = context;
    this.#name = name;
    this.#key = `${name}/${BigInt.asUintN(64, lease.id).toString(16)}`;
    this.#lease = lease;
    this.#options = options;
  }

  /** Resolves with this place's entry when no earlier one is left, or with null if it has lost its place. */
  async waitUntilFirst(signal: AbortSignal): Promise<WaiterEntry | null> {
    const { store } = this.#context;
    const span = { prefix: `${this.#name}/` };
    let found = await this.#join(signal);
    for (;;) {
      const mine = found.entries.find((entry) => entry.key === this.#key);
      if (mine === undefined) return null;
      const { holders = 1, isTryOnly = false } = this.#options;
      const earlier = this.#predecessors(mine, found);
      if (earlier.length < holders) return { entry: mine, revision: found.revision };
      if (isTryOnly) throw acquireTimeoutError(this.#name);
      // Only the next waiter watches an entry, so that a release wakes one. With several holders, any of them may leave.
      const which = holders === 1 ? (earlier.at(-1) as Entry).key : span;
      await waitForDeletion(this.#context, which, found.revision, signal);
      found = await retryUntilAnswered(this.#context, signal, () => store.range(span, { signal }));
    }
  }

  /** Can be repeated: only this lease's owner writes the key, and only if it is absent. */
  async #join(signal: AbortSignal): Promise<RangeResult> {
    const { store } = this.#context;
    const write = put(this.#key, this.#options.value, { lease: this.#lease });
    const read = get({ prefix: `${this.#name}/` });
    const { read: found } = await retryUntilAnswered(this.#context, signal, (limits) =>
      store.txn([key(this.#key).isAbsent()], [write, read], [read], limits),
    );
    return found[0] as RangeResult;
  }

  #predecessors(mine: Entry, { entries }: RangeResult): readonly Entry[] {
    const blocking = entries.find(({ lease }) => lease === 0n);
    if (blocking !== undefined && this.#options.sharesPrefix !== true) {
      const message = `${blocking.key} has no lease, so it would block ${this.#name} for ever. Keep other keys out of ${this.#name}/, and delete it.`;
      throw misused(message);
    }
    return entries
      .filter(({ key, lease, createRevision }) => {
        return lease !== 0n && createRevision < mine.createRevision && isDirectChild(this.#name, key);
      })
      .toSorted((left, right) => left.createRevision - right.createRevision);
  }
}

/** Other names may begin with this one and a slash, and have places of their own. */
export function isDirectChild(name: string, key: string): boolean {
  return !key.includes('/', name.length + 1);
}

/** The first place of a queue. */
export class Ownership extends HeldKey implements Held {
  readonly #context: RecipeContext;
  readonly #lease: Lease;

  constructor(context: RecipeContext, found: WaiterEntry, lease: Lease, until?: AbortSignal) {
    super(found.entry.key, found.entry.createRevision, lease, [context.closing, until]);
    this.#context = context;
    this.#lease = lease;
    void this.#watch(found);
    const released = new Promise<void>((resolve) => {
      this.released.addEventListener('abort', () => resolve(), { once: true });
    });
    void track(context, released);
  }

  async release(): Promise<void> {
    this.beginRelease();
    await closeLease(this.#context, this.#lease).finally(() => this.onReleased());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => undefined);
  }

  /** Notices when somebody else deletes the key or revokes the lease. */
  async #watch({ entry, revision }: WaiterEntry): Promise<void> {
    const { key } = entry;
    const isMine = (state: State): boolean => state.get(key)?.createRevision === this.token;
    const onState = (state: State): void => {
      if (!isMine(state)) this.onDeleted();
    };
    const known = { state: new Map([[key, entry]]), revision };
    const options = { signal: this.released, isBackground: true, known };
    await listAndWatch(this.#context, singleKeySpan(key), options, onState).catch(() => undefined);
  }
}

export function acquireTimeoutError(name: string): ClientError {
  return new ClientError(
    'Timeout',
    'notApplied',
    `${name} was not free in time, or no member answered. Try again later.`,
    { isContended: true },
  );
}
