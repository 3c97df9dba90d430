/**
 * Injected bugs (mutants), each modelled on a bug in a real client or its callers. Tests enable them one at a time;
 * production code has no such switches. The bugs are also listed in the README of the zoo, Polder's catalogue of
 * injected bugs.
 */

import { key, put } from '../../src/store/operations.ts';
import type { BasicStore, Change, Entry, GetResult, Lease, LockHandle, Store } from '../../src/store/types.ts';
import { checkedSignal } from '../../src/support/checked-signal.ts';
import { withUnitToMs } from '../../src/support/duration.ts';
import { ClientError } from '../../src/support/error.ts';
import type { VirtualProcess } from '../virtual-server.ts';
import type { BugInjection } from './world.ts';

export interface ClientBug {
  readonly id: string;
  /** One sentence that describes the broken behavior. */
  readonly description: string;
  /** A bug report from a real client, or the document that states the rule. */
  readonly source: string;
  readonly injection: BugInjection;
}

/** A condition that always holds. */
export const ALWAYS = key('no such key').isAbsent();
const NEVER_ABORTED = new AbortController().signal;
const TTL_MS = 5_000;

export const RECIPE_BUGS: readonly ClientBug[] = [
  {
    id: 'client-lock-without-held',
    description: 'a program writes under a lock without making the write conditional on holding that lock',
    source: 'bsm/redislock#93, wolph/portalocker#146',
    injection: {
      overrideStore: (store) => ({
        lock: async (...input) => overrideLock(await store.lock(...input), { held: ALWAYS }),
      }),
    },
  },
  {
    id: 'client-watch-resumes-inside-a-revision',
    description:
      'a program resumes a watch at the next revision before it has seen all changes of the current revision',
    source: 'docs/guides/store.md, `isLast`',
    injection: { overrideStore: (store) => ({ watch: (...input) => markEveryChangeLast(store.watch(...input)) }) },
  },
  {
    id: 'client-release-deletes-any-key',
    description: 'a release deletes the first key of the lock, which may be that of the next holder',
    source: 'Redis, "Distributed Locks": the random value',
    injection: {
      overrideStore: (store, basicStore) => ({ lock: (...input) => lockWithUnsafeRelease(basicStore, store, input) }),
    },
  },
  {
    id: 'client-lock-on-an-expired-lease',
    description: 'a waiter takes the lock when it has no predecessor, although its own key has expired with its lease',
    source: 'etcd-io/etcd#9921',
    injection: {
      overrideStore: (_, basicStore, clock) => ({
        lock: async (name) => acquireNaively(basicStore, clock, name, hasNoPredecessor),
      }),
    },
  },
  {
    id: 'client-candidate-without-a-key',
    description: 'a candidate whose lease has expired keeps waiting, although it no longer has a key in the queue',
    source: 'etcd-io/etcd#21128',
    injection: {
      overrideStore: (_, basicStore, clock) => ({
        lead: async (name, work) => {
          const leadership = await acquireNaively(basicStore, clock, name, isFirst);
          if (!leadership.signal.aborted) await work(leadership);
          await leadership.release();
        },
      }),
    },
  },
  {
    id: 'client-lease-counts-from-the-answer',
    description: 'a lease is timed from the keep-alive response, not from the request',
    source: 'Gray and Cheriton, "Leases", 1989, section 2',
    injection: {
      overrideBasicStore: (store, process) => ({ lease: (options) => leaseTimedFromResponse(store, process, options) }),
    },
  },
  {
    id: 'client-lease-not-renewed',
    description: 'a lock is silently lost when its TTL expires, because nobody renews the lease',
    source: 'shubhamranjan/dotnet-etcd#321',
    injection: {
      overrideBasicStore: (store) => ({
        lease: async (options) =>
          overrideLease(await store.lease({ ...options, keepAlive: false }), { lost: NEVER_ABORTED }),
      }),
    },
  },
  {
    id: 'client-one-lease-for-all-locks',
    description: 'two locks of one process share a lease, and therefore a key, so both are acquired',
    source: 'etcd-io/etcd#11364, shubhamranjan/dotnet-etcd#201',
    injection: { overrideBasicStore: (store) => ({ lease: createSharedLeaseFactory(store) }) },
  },
  {
    id: 'client-repeats-conditional-writes',
    description:
      'a conditional write is retried after a lost response, and then reports a failure although it was applied',
    source: 'etcd-io/etcd#18424, etcd-io/jetcd#1444',
    injection: {
      overrideBasicStore: (store) => ({ txn: (...input) => store.txn(...input).catch(() => store.txn(...input)) }),
    },
  },
  {
    id: 'client-watch-skips-compacted-changes',
    description: 'a watch continues after a compaction without saying that it missed changes',
    source: 'etcd-io/etcd#8668, kragniz/python-etcd3#134',
    injection: { overrideBasicStore: (store) => ({ watch: (...input) => watchSkippingCompaction(store, ...input) }) },
  },
  {
    id: 'client-dead-services-remain',
    description: 'after a reconnect, the current services are merged into the old list, so dead services remain',
    source: 'ai-dynamo/dynamo#11144',
    injection: {
      overrideStore: (_, basicStore) => ({ follow: (...input) => followKeepingStaleKeys(basicStore, ...input) }),
    },
  },
];

// ── locks and leases ────────────────────────────────────────────────────────────────────────────────────────────

function overrideLock(lock: LockHandle, changes: Partial<LockHandle>): LockHandle {
  const { token, signal, held } = lock;
  const release = changes.release ?? (() => lock.release());
  return { token, signal, held, release, [Symbol.asyncDispose]: release, ...changes };
}

async function lockWithUnsafeRelease(
  basicStore: BasicStore,
  store: Store,
  input: Parameters<Store['lock']>,
): Promise<LockHandle> {
  const lock = await store.lock(...input);
  const release = async (): Promise<void> => {
    const [first] = sortByCreation((await basicStore.range({ prefix: `${input[0]}/` })).entries);
    if (first !== undefined) await basicStore.delete(first.key);
    await lock.release();
  };
  return overrideLock(lock, { release });
}

type AcquireCondition = (
  contender: { readonly key: string; readonly token: number },
  entries: readonly Entry[],
) => boolean;

const hasNoPredecessor: AcquireCondition = ({ token }, entries) =>
  entries.every(({ createRevision }) => createRevision >= token);
const isFirst: AcquireCondition = ({ key }, entries) => sortByCreation(entries)[0]?.key === key;

/** Acquires a lock by joining its queue once, and never checks the lease while it waits. */
async function acquireNaively(
  basicStore: BasicStore,
  clock: VirtualProcess['clock'],
  name: string,
  canAcquire: AcquireCondition,
): Promise<LockHandle> {
  const lease = await retryUntilAnswered(() => basicStore.lease({ ttl: `${TTL_MS}ms` }));
  const ownKey = `${name}/${lease.id.toString(16)}`;
  await basicStore.txn([key(ownKey).isAbsent()], [put(ownKey, '', { lease })]).catch(() => undefined);
  const { entry } = await retryUntilAnswered(() => basicStore.get(ownKey));
  // The lease has already expired.
  if (entry === null) return acquireNaively(basicStore, clock, name, canAcquire);
  const token = entry.createRevision;
  for (;;) {
    const { entries } = await retryUntilAnswered(() => basicStore.range({ prefix: `${name}/` }));
    if (canAcquire({ key: ownKey, token }, entries)) break;
    await clock.sleep(500);
  }
  const release = (): Promise<void> => lease.close().catch(() => undefined);
  const held = key(ownKey).unchangedSince({ entry, revision: 0 } satisfies GetResult);
  return { token, signal: lease.lost, held, release, [Symbol.asyncDispose]: release };
}

function sortByCreation(entries: readonly Entry[]): readonly Entry[] {
  return entries.toSorted((left, right) => left.createRevision - right.createRevision);
}

function overrideLease(lease: Lease, changes: Partial<Lease>): Lease {
  const close = (): Promise<void> => lease.close();
  return { id: lease.id, lost: lease.lost, close, [Symbol.asyncDispose]: close, ...changes };
}

async function leaseTimedFromResponse(
  store: BasicStore,
  process: VirtualProcess,
  options: Parameters<BasicStore['lease']>[0],
): Promise<Lease> {
  if (options.keepAlive === false) return store.lease(options);
  const lease = await store.lease({ ...options, keepAlive: false });
  const { clock } = process;
  const ttlMs = withUnitToMs(options.ttl, 'ttl');
  const controller = new AbortController();
  let confirmedMs = clock.monotonicMs();
  const checkExpiry = (): void => {
    if (clock.monotonicMs() - confirmedMs >= 0.9 * ttlMs && !hasEnded) markLost();
  };
  let hasEnded = false;
  const markLost = (): void => {
    hasEnded = true;
    controller.abort(new ClientError('LeaseLost', 'notApplied', 'The lease is lost.'));
  };
  const renew = async (): Promise<void> => {
    while (!hasEnded) {
      await clock.sleep(ttlMs / 3);
      const remainingSeconds = await process.keepAlive(lease.id, { timeoutMs: ttlMs }).catch(() => null);
      if (remainingSeconds === 0 && !hasEnded) markLost();
      // The bug: the TTL is counted from the response, which may arrive long after the server renewed the lease.
      if (remainingSeconds !== null) confirmedMs = clock.monotonicMs();
      checkExpiry();
    }
  };
  void renew();
  const close = (): Promise<void> => {
    hasEnded = true;
    return lease.close();
  };
  return overrideLease(lease, { lost: checkedSignal(controller, checkExpiry), close });
}

function createSharedLeaseFactory(store: BasicStore): BasicStore['lease'] {
  let currentLease: Lease | null = null;
  return async (options) => {
    if (options.keepAlive === false) return store.lease(options);
    if (currentLease?.lost.aborted === true) currentLease = null;
    if (currentLease === null) {
      const lease = await store.lease(options);
      const close = (): Promise<void> => {
        currentLease = null;
        return lease.close();
      };
      currentLease ??= overrideLease(lease, { close });
    }
    return currentLease;
  };
}

// ── calls and watches ───────────────────────────────────────────────────────────────────────────────────────────

async function retryUntilAnswered<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ClientError) || !['Unknown', 'Timeout', 'NoLeader', 'NoAnswer'].includes(error.code))
        throw error;
    }
  }
}

async function* markEveryChangeLast(changes: AsyncIterable<Change>): AsyncGenerator<Change, void, void> {
  for await (const change of changes) yield { ...change, isLast: true };
}

async function* watchSkippingCompaction(
  store: BasicStore,
  ...[keyOrSpan, options]: Parameters<BasicStore['watch']>
): AsyncGenerator<Change, void, void> {
  let from = options?.from;
  for (;;) {
    try {
      return yield* store.watch(keyOrSpan, { ...options, from });
    } catch (error) {
      if (!(error instanceof ClientError) || error.from === undefined) throw error;
      from = error.from;
    }
  }
}

async function* followKeepingStaleKeys(
  basicStore: BasicStore,
  ...[span, { signal } = {}]: Parameters<Store['follow']>
): AsyncGenerator<ReadonlyMap<string, Entry>, void, void> {
  const state = new Map<string, Entry>();
  while (signal?.aborted !== true) {
    const { entries, revision } = await retryUntilAnswered(() => basicStore.range(span));
    for (const entry of entries) state.set(entry.key, entry);
    yield state;
    try {
      for await (const change of basicStore.watch(span, { from: revision + 1, signal })) {
        if (change.type === 'put') state.set(change.key, change.entry);
        else state.delete(change.key);
        yield state;
      }
    } catch (error) {
      if (!(error instanceof ClientError) || error.from === undefined) throw error;
    }
  }
}
