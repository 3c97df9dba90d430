/**
 * Executes validated requests (etcd: server/etcdserver/apply.go). Everything that can fail is checked before the first
 * change, so a transaction is executed completely or not at all.
 */
import { defined } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import type { Entry } from '../consensus/replica.ts';
import type { AuthTable } from './auth/auth-table.ts';
import { executeAuth } from './auth/execute.ts';
import { checkPermission } from './auth/rights.ts';
import { upperBound } from './bounds.ts';
import type { KvErrorCode } from './errors.ts';
import { evaluateCompare } from './execute-compare.ts';
import { exceedsKeyLimit, executeRange, MAX_RESULT_KEYS, toKeyValue } from './execute-range.ts';
import { KeyIntervals } from './key-intervals.ts';
import { executeLease } from './lease/execute.ts';
import { type LeaseId, NO_LEASE } from './lease/lease.ts';
import type { LeaseTable } from './lease/lease-table.ts';
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  isRequestOp,
  type KvRequest,
  type KvResult,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from './request.ts';
import type { Version } from './version.ts';
import type { VersionedStore } from './versioned-store.ts';

/** The replicated state that requests read and change. */
export interface KvState {
  readonly store: VersionedStore;
  readonly leases: LeaseTable;
  readonly auth: AuthTable;
  /** The state machine version that the cluster has agreed on; see rules.ts. */
  readonly rulesVersion: number;
}

/**
 * A request that has scanned this many bytes may not start another read. A read in progress is never cut short, so a
 * request can scan even a large store once, but not repeatedly. Unbounded scans would block every member or exhaust its
 * memory, and do so again on each log replay.
 */
const MAX_SCANNED_BYTES = 256 * 1024 * 1024;
/**
 * The fixed cost that each range read counts towards `MAX_SCANNED_BYTES`. Even an empty range can be slow, because
 * recently deleted keys are skipped one by one.
 */
const RANGE_OVERHEAD_BYTES = 512 * 1024;
/**
 * Maximum number of keys that one request may delete. Each deleted key takes about 1.3 KB of memory until the change is
 * on disk.
 */
export const MAX_DELETED_KEYS = 500_000;

/** `position` is the log entry that contains the request. Reads that bypass the log pass a placeholder. */
export function execute(state: KvState, request: KvRequest, position: Pick<Entry, 'index' | 'term'>): KvResult {
  const { store } = state;
  if (request.type === 'client') {
    const rejection = checkPermission(state, request.caller, request.request);
    return rejection === null ? execute(state, request.request, position) : { type: 'error', code: rejection };
  }
  if (request.type === 'compact') return compact(store, request.revision);
  if (request.type === 'auth') {
    const answer = executeAuth(state, request.command, position.index);
    if (typeof answer === 'string') return { type: 'error', code: answer };
    return { type: 'ok', response: { type: 'auth', header: { revision: store.revision }, answer } };
  }
  if (!isRequestOp(request)) return executeLease(state, request, position);
  const budget = new ScanBudget(store);
  const plan = buildPlan(store, request, budget);
  const deletedKeys = hasPutThatNeedsKey(plan) ? new KeyIntervals() : null;
  const problem = checkPlan(state, plan, { inTxn: false, deletedKeys, budget });
  if (problem !== null) return { type: 'error', code: problem };
  if (budget.isExceeded) return { type: 'error', code: 'requestTooLarge' };
  if (countOperations(plan) > 1) store.operations.txn++;
  const response = run(state, plan);
  store.commit();
  // The revision of a whole transaction is known only after its last operation.
  const header = { revision: store.revision };
  return { type: 'ok', response: response.type === 'txn' ? { ...response, header } : response };
}

function compact(store: VersionedStore, revision: number): KvResult {
  if (revision <= store.compacted) return { type: 'error', code: 'compacted' };
  if (revision > store.revision) return { type: 'error', code: 'futureRevision' };
  store.compact(revision);
  return { type: 'ok', response: { type: 'compact', header: { revision: store.revision } } };
}

/** A request with its branches chosen. Every compare, even a nested one, sees the state before the transaction. */
type Plan =
  | { readonly type: 'single'; readonly op: Exclude<RequestOp, TxnRequest> }
  | { readonly type: 'branch'; readonly succeeded: boolean; readonly plans: readonly Plan[] };

/** Limits how much one request reads and deletes. */
class ScanBudget {
  readonly #store: VersionedStore;
  readonly #startBytes: number;
  /** Size of the values that the request itself has put, which later reads in the same request may return. */
  #writtenBytes = 0;
  #estimatedBytes = 0;
  #deletedKeyCount = 0;
  /** A dry run measures the cost of a read, but only if another read follows, because only that one could be refused. */
  #unmeasuredRead: RangeRequest | null = null;
  isExceeded = false;

  constructor(store: VersionedStore) {
    this.#store = store;
    this.#startBytes = store.scannedBytes;
  }

  onPut({ value }: PutRequest): void {
    this.#writtenBytes += value?.length ?? 0;
  }

  onRange(request: RangeRequest): void {
    if (this.tryChargeRead(request.rangeEnd)) this.#unmeasuredRead = request;
  }

  onDelete({ key, rangeEnd }: DeleteRangeRequest): void {
    if (!this.tryChargeRead(rangeEnd)) return;
    const isSingleKey = (rangeEnd?.length ?? 0) === 0;
    this.#deletedKeyCount += isSingleKey ? 1 : this.#store.count(key, upperBound(key, rangeEnd), this.#store.revision);
    this.isExceeded = this.#deletedKeyCount > MAX_DELETED_KEYS;
  }

  /** Whether the request may start another read. Counts its cost if so. */
  tryChargeRead(rangeEnd: Uint8Array | undefined): boolean {
    if (this.#unmeasuredRead !== null) executeRange(this.#store, this.#unmeasuredRead);
    this.#unmeasuredRead = null;
    const bytes = this.#store.scannedBytes - this.#startBytes + this.#estimatedBytes;
    this.isExceeded ||= bytes > MAX_SCANNED_BYTES;
    this.#estimatedBytes += this.#writtenBytes + ((rangeEnd?.length ?? 0) > 0 ? RANGE_OVERHEAD_BYTES : 0);
    return !this.isExceeded;
  }
}

function buildPlan(store: VersionedStore, op: RequestOp, budget: ScanBudget): Plan {
  if (op.type !== 'txn') return { type: 'single', op };
  const succeeded = op.compare.every(
    (compare) => budget.tryChargeRead(compare.rangeEnd) && evaluateCompare(store, compare),
  );
  const branch = succeeded ? op.success : op.failure;
  return { type: 'branch', succeeded, plans: branch.map((child) => buildPlan(store, child, budget)) };
}

/** Returns the number of operations that the plan executes. */
function countOperations(plan: Plan): number {
  return plan.type === 'single' ? 1 : plan.plans.reduce((sum, child) => sum + countOperations(child), 0);
}

function hasPutThatNeedsKey(plan: Plan): boolean {
  return plan.type === 'single' ? plan.op.type === 'put' && needsKey(plan.op) : plan.plans.some(hasPutThatNeedsKey);
}

/** Whether the put fails unless its key exists. */
function needsKey({ ignoreValue, ignoreLease }: PutRequest): boolean {
  return ignoreValue === true || ignoreLease === true;
}

interface CheckContext {
  readonly inTxn: boolean;
  /** Keys that earlier operations of the transaction delete. Null if no put depends on them. */
  readonly deletedKeys: KeyIntervals | null;
  readonly budget: ScanBudget;
}

function checkPlan(state: KvState, plan: Plan, context: CheckContext): KvErrorCode | null {
  if (plan.type === 'single') return checkOperation(state, plan.op, context);
  const childContext = context.inTxn ? context : { ...context, inTxn: true };
  for (const child of plan.plans) {
    const problem = checkPlan(state, child, childContext);
    if (problem !== null) return problem;
  }
  return null;
}

function checkOperation(state: KvState, op: Exclude<RequestOp, TxnRequest>, context: CheckContext): KvErrorCode | null {
  const { store } = state;
  const { inTxn, deletedKeys, budget } = context;
  switch (op.type) {
    case 'range': {
      const revision = op.revision ?? 0;
      if (revision > store.revision) return 'futureRevision';
      if (revision > 0 && revision < store.compacted) return 'compacted';
      // Skip the key limit check for a standalone read if the whole store is below the limit. In a transaction, always
      // run the check, because the keys that it counts are charged to the scan budget.
      if ((inTxn || store.keyCount > MAX_RESULT_KEYS) && exceedsKeyLimit(store, op)) return 'requestTooLarge';
      if (inTxn) budget.onRange(op);
      return null;
    }
    case 'put':
      budget.onPut(op);
      return checkPut(state, op, context);
    case 'deleteRange':
      deletedKeys?.add(op.key, upperBound(op.key, op.rangeEnd));
      budget.onDelete(op);
      return null;
  }
}

function checkPut(
  { store, leases }: KvState,
  put: PutRequest,
  { inTxn, deletedKeys }: CheckContext,
): KvErrorCode | null {
  const { lease: id = NO_LEASE } = put;
  const leaseError: KvErrorCode | null = id === NO_LEASE || leases.get(id) !== undefined ? null : 'leaseNotFound';
  // Keys that this transaction has deleted count as missing. etcd 3.4.23 lacks this check, so there a put with
  // `ignoreValue` or `ignoreLease` on such a key crashes every member.
  const isMissing = needsKey(put) && (store.get(put.key) === undefined || deletedKeys?.has(put.key) === true);
  const keyError: KvErrorCode | null = isMissing ? 'keyNotFound' : null;
  // etcd checks the lease first in a single put, and the key first in a transaction.
  return inTxn ? (keyError ?? leaseError) : (leaseError ?? keyError);
}

function run(state: KvState, plan: Plan): ResponseOp {
  if (plan.type === 'branch') return runBranch(state, plan.succeeded, plan.plans);
  state.store.operations[plan.op.type]++;
  switch (plan.op.type) {
    case 'range':
      return executeRange(state.store, plan.op);
    case 'put':
      return put(state, plan.op);
    case 'deleteRange':
      return deleteRange(state, plan.op);
  }
}

/** Leaves the header's revision at 0, as etcd does for nested transactions. `execute` sets the outermost header. */
function runBranch(state: KvState, succeeded: boolean, plans: readonly Plan[]): TxnResponse {
  const responses = plans.map((plan) => run(state, plan));
  return { type: 'txn', header: { revision: 0 }, succeeded, responses };
}

function put({ store, leases }: KvState, request: PutRequest): PutResponse {
  const lease = resolveLease(store, request);
  const prevVersion = request.prevKv === true ? store.get(request.key) : undefined;
  const previous = store.put(request.key, resolveValue(store, request), lease);
  leases.moveKey(request.key, previous?.lease ?? NO_LEASE, lease);
  const prevKv = prevVersion === undefined ? null : toKeyValue(prevVersion, false);
  return { type: 'put', header: { revision: store.revision }, prevKv };
}

function resolveValue(store: VersionedStore, { key, value, ignoreValue }: PutRequest): Uint8Array {
  if (ignoreValue !== true) return value ?? EMPTY_BYTES;
  return defined(store.get(key)?.value ?? undefined, 'a missing key was already rejected');
}

function resolveLease(store: VersionedStore, { key, lease = NO_LEASE, ignoreLease }: PutRequest): LeaseId {
  return ignoreLease === true ? defined(store.get(key)?.lease, 'a missing key was already rejected') : lease;
}

function deleteRange(state: KvState, request: DeleteRangeRequest): DeleteRangeResponse {
  const { store } = state;
  const { versions } = store.range(request.key, upperBound(request.key, request.rangeEnd), store.revision, 0);
  deleteVersions(state, versions);
  return deleteRangeResponse(store, request, versions.length, versions);
}

export function deleteVersions(
  { store, leases }: Pick<KvState, 'store' | 'leases'>,
  versions: readonly Version[],
): void {
  for (const version of versions) {
    store.delete(version);
    leases.moveKey(version.key, version.lease, NO_LEASE);
  }
}

/** Builds the response. `versions` are the deleted versions, which are needed only with `prevKv`. */
export function deleteRangeResponse(
  store: VersionedStore,
  request: DeleteRangeRequest,
  deletedCount: number,
  versions: readonly Version[],
): DeleteRangeResponse {
  return {
    type: 'deleteRange',
    header: { revision: store.revision },
    deleted: deletedCount,
    prevKvs: request.prevKv === true ? versions.map((version) => toKeyValue(version, false)) : [],
  };
}
