/**
 * Resolves the outcome of a transaction whose response was lost, for `transact` with `once`.
 *
 * The transaction also writes a random id to a marker key, on the condition that the marker is unchanged since the
 * previous transaction. After a lost response, the client tries to overwrite the marker. The overwrite has that
 * condition too, so at most one of the two writes succeeds. If the overwrite wins, the transaction is fenced off: it
 * can never commit. Otherwise the marker's value shows whether the transaction committed. Merely reading the marker
 * would not be enough, because the transaction may still be in flight.
 *
 * Markers are attached to a lease, so they disappear with their client.
 */
import { ClientError } from '../support/error.ts';
import { type Comparison, type Condition, get, keyBytes, type Operation, put } from './operations.ts';
import type { BasicStore, Lease, RequestOptions, TxnResult } from './types.ts';

const PREFIX = 'polder/once/';
const TTL = '60s';
/** The value with which a client fences off a transaction after a lost response. */
const FENCED = 'never';

/** A marker key. It serves one transaction at a time. */
interface Marker {
  readonly key: string;
  readonly lease: Lease;
  /** Revision of the marker's last write, or 0 if it was never written. */
  revision: number;
  /** Whether a transaction with an unknown outcome may still change the marker. */
  isInDoubt: boolean;
}

export class CommitMarkers {
  readonly #store: BasicStore;
  readonly #random: () => number;
  readonly #freeMarkers: Marker[] = [];
  #lease: Promise<Lease> | null = null;
  #createdCount = 0;

  constructor(store: BasicStore, random: () => number) {
    this.#store = store;
    this.#random = random;
  }

  /** Revokes the lease, which deletes all markers. */
  async close(): Promise<void> {
    const lease = await this.#lease?.catch(() => null);
    await lease?.close().catch(() => undefined);
  }

  /** Commits a transaction. Returns null if it did not commit and never will, so that it is safe to retry. */
  async commit(
    conditions: readonly Condition[],
    operations: readonly Operation[],
    getOptions: () => RequestOptions,
  ): Promise<Pick<TxnResult, 'succeeded'> | null> {
    const lease = await this.#ensureLease().catch((error: unknown) => {
      // The outcome that is unknown is the lease's. The transaction has not been sent.
      if (hasUnknownOutcome(error)) return null;
      throw error;
    });
    if (lease === null) return null;
    const marker = await this.#acquire(lease, getOptions);
    const id = String(this.#random());
    const putMarker = put(marker.key, id, { lease });
    try {
      const result = await this.#store.txn(
        [...conditions, markerUnchangedCondition(marker)],
        [...operations, putMarker],
        [get(marker.key)],
        getOptions(),
      );
      // The marker's own condition fails if another client has deleted the marker, for example by deleting all keys.
      // In that case, abandon the marker and let the caller retry.
      const currentRevision = result.read[0]?.entries[0]?.revision ?? 0;
      if (!result.succeeded && currentRevision !== marker.revision) return null;
      if (result.succeeded) marker.revision = result.revision;
      this.#freeMarkers.push(marker);
      return result;
    } catch (error) {
      if (error instanceof ClientError && error.code === 'LeaseLost') {
        this.#lease = null;
        return null;
      }
      marker.isInDoubt = hasUnknownOutcome(error);
      try {
        if (!marker.isInDoubt) throw error;
        return (await this.#resolveOutcome(marker, id, getOptions, error)) ? { succeeded: true } : null;
      } finally {
        this.#freeMarkers.push(marker);
      }
    }
  }

  /** Reuses a free marker if possible, because each marker occupies a key until this client closes. */
  async #acquire(lease: Lease, getOptions: () => RequestOptions): Promise<Marker> {
    for (let marker = this.#freeMarkers.pop(); marker !== undefined; marker = this.#freeMarkers.pop()) {
      if (marker.lease !== lease) continue;
      if (marker.isInDoubt) await this.#resolveOutcome(marker, '', getOptions, null).catch(() => undefined);
      if (!marker.isInDoubt) return marker;
      this.#freeMarkers.unshift(marker);
      break;
    }
    const key = `${PREFIX}${lease.id.toString(16)}/${++this.#createdCount}`;
    return { key, lease, revision: 0, isInDoubt: false };
  }

  /** Returns whether the transaction `id` committed. If it did not, it never will. */
  async #resolveOutcome(
    marker: Marker,
    id: string,
    getOptions: () => RequestOptions,
    lostResponseError: unknown,
  ): Promise<boolean> {
    const putFence = put(marker.key, FENCED, { lease: marker.lease });
    for (;;) {
      let result: TxnResult;
      try {
        result = await this.#store.txn([markerUnchangedCondition(marker)], [putFence], [get(marker.key)], getOptions());
      } catch (error) {
        // The response to this attempt was lost too.
        if (hasUnknownOutcome(error)) continue;
        throw lostResponseError;
      }
      const current = result.read[0]?.entries[0];
      marker.revision = result.succeeded ? result.revision : (current?.revision ?? 0);
      marker.isInDoubt = false;
      // If the marker has disappeared with its lease, the outcome can no longer be determined.
      if (!result.succeeded && current === undefined) throw lostResponseError;
      return current?.text === id;
    }
  }

  async #ensureLease(): Promise<Lease> {
    const pendingLease = this.#lease ?? this.#store.lease({ ttl: TTL });
    this.#lease = pendingLease;
    const lease = await pendingLease.catch((error: unknown) => {
      this.#lease = null;
      throw error;
    });
    if (!lease.lost.aborted) return lease;
    if (this.#lease === pendingLease) this.#lease = null;
    return this.#ensureLease();
  }
}

function markerUnchangedCondition({ key, revision }: Marker): Condition {
  const comparison: Comparison = {
    condition: true,
    span: { from: keyBytes(key), to: null },
    result: 'equal',
    target: 'mod',
    value: revision,
  };
  return comparison;
}

function hasUnknownOutcome(error: unknown): boolean {
  return error instanceof ClientError && error.outcome === 'unknown';
}
