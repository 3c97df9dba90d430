/**
 * Deletes many keys in steps of a few milliseconds each, before the deletion's log entry is applied. Each step modifies
 * only a fork of the state, so a partial deletion is never visible and can be discarded safely.
 */
import { EMPTY_BYTES } from '../base/bytes.ts';
import type { Entry } from '../consensus/replica.ts';
import { checkPermission } from './auth/rights.ts';
import { successor, upperBound } from './bounds.ts';
import { deleteRangeResponse, deleteVersions, type KvState, MAX_DELETED_KEYS } from './execute.ts';
import { finishRevocation, leaseToRevoke } from './lease/execute.ts';
import type { DeleteRangeRequest, KvRequest, KvResult, LeaseRevokeRequest } from './request.ts';
import type { Version } from './version.ts';

const KEYS_PER_STEP = 1_000;

type Deletion = DeleteRangeRequest | LeaseRevokeRequest;

export class LongDeletion {
  readonly #state: KvState;
  readonly #request: Deletion;
  readonly #fork: Pick<KvState, 'store' | 'leases'>;
  #deletedCount = 0;
  /**
   * The deleted versions, collected only if the request sets `prevKv`. Retaining them is costly, because they then
   * survive young-generation garbage collection.
   */
  readonly #deletedVersions: Version[] = [];
  #nextKey: Uint8Array | null;

  private constructor(state: KvState, request: Deletion) {
    this.#state = state;
    this.#request = request;
    this.#fork = { store: state.store.fork(), leases: state.leases.fork() };
    this.#nextKey = request.type === 'deleteRange' ? request.key : EMPTY_BYTES;
  }

  /** Starts a stepwise deletion. Returns null if the request will be rejected, or is not a large deletion. */
  static begin(state: KvState, request: KvRequest, position: Pick<Entry, 'index' | 'term'>): LongDeletion | null {
    if (request.type === 'client') {
      const isDenied = checkPermission(state, request.caller, request.request) !== null;
      return isDenied ? null : LongDeletion.begin(state, request.request, position);
    }
    return isLargeDeletion(state, request, position) ? new LongDeletion(state, request) : null;
  }

  /** Deletes the next batch of keys. Returns whether more remain. */
  step(): boolean {
    if (this.#nextKey === null) return false;
    const versions = this.#readBatch(this.#nextKey);
    deleteVersions(this.#fork, versions);
    this.#deletedCount += versions.length;
    const wantsPrevKv = this.#request.type === 'deleteRange' && this.#request.prevKv === true;
    if (wantsPrevKv) for (const version of versions) this.#deletedVersions.push(version);
    const last = versions.length < KEYS_PER_STEP ? undefined : versions.at(-1);
    this.#nextKey = last === undefined || this.exceedsLimit ? null : successor(last.key);
    return this.#nextKey !== null;
  }

  /**
   * Whether the request deletes too many keys. Such a request must take the normal apply path, where it is rejected.
   */
  get exceedsLimit(): boolean {
    return this.#request.type === 'deleteRange' && this.#deletedCount > MAX_DELETED_KEYS;
  }

  /** Makes the deletion visible. `step` must have returned false, and the state must not have changed since `begin`. */
  finish(): KvResult {
    const { store, leases } = this.#state;
    store.join(this.#fork.store);
    leases.mergeFork(this.#fork.leases);
    if (this.#request.type === 'leaseRevoke') return finishRevocation(this.#state, this.#request);
    store.operations.deleteRange++;
    const response = deleteRangeResponse(store, this.#request, this.#deletedCount, this.#deletedVersions);
    store.commit();
    return { type: 'ok', response };
  }

  discard(): void {
    this.#fork.store.close();
    this.#fork.leases.close();
  }

  /** Reads the next batch from the original state, which still has all keys. */
  #readBatch(from: Uint8Array): Version[] {
    const { store, leases } = this.#state;
    const request = this.#request;
    const versions: Version[] = [];
    if (request.type === 'deleteRange') {
      const add = (_: Uint8Array, version: Version): boolean => versions.push(version) < KEYS_PER_STEP;
      store.current.scan(from, upperBound(request.key, request.rangeEnd), add);
    } else {
      for (const key of leases.keysOf(request.id, from, KEYS_PER_STEP)) versions.push(store.existing(key));
    }
    return versions;
  }
}

function isLargeDeletion(
  state: KvState,
  request: KvRequest,
  position: Pick<Entry, 'index' | 'term'>,
): request is Deletion {
  if (request.type === 'leaseRevoke') {
    if (leaseToRevoke(state, request, position) === undefined) return false;
    return state.leases.keysOf(request.id, EMPTY_BYTES, KEYS_PER_STEP).length === KEYS_PER_STEP;
  }
  if (request.type !== 'deleteRange' || (request.rangeEnd?.length ?? 0) === 0) return false;
  const to = upperBound(request.key, request.rangeEnd);
  return state.store.current.countSome(request.key, to, KEYS_PER_STEP).count >= KEYS_PER_STEP;
}
