/** The checks that etcd makes before it proposes a request (etcd: server/etcdserver/api/v3rpc/key.go). */

import { upperBound } from './bounds.ts';
import type { KvErrorCode } from './errors.ts';
import { KeyIntervals } from './key-intervals.ts';
import { type LeaseId, NO_LEASE } from './lease/lease.ts';
import { MemoryStore } from './memory-store.ts';
import type { DeleteRangeRequest, KvRequest, PutRequest, RequestOp, TxnRequest } from './request.ts';

export const MAX_TXN_OPS = 128;
/** Maximum size of all keys, values and range ends of a request: etcd's --max-request-bytes. */
export const MAX_REQUEST_BYTES = 1.5 * 1024 * 1024;
/**
 * Maximum encoded overhead of an operation or a comparison, besides its keys and values. It counts towards the size
 * limit, because thousands of tiny operations could otherwise make an entry too large for a message between members.
 */
const OP_OVERHEAD_BYTES = 72;
/** etcd's limit, about 285 years. */
export const MAX_LEASE_TTL_SECONDS = 9_000_000_000;

/** Maximum depth of nested transactions. The codec relies on this limit. */
const MAX_TXN_DEPTH = MAX_TXN_OPS;

/** Limits on the number of operations in a transaction and on the size of a request. */
export interface RequestLimits {
  readonly txnOps: number;
  readonly requestBytes: number;
}

/** etcd's defaults, which are the hard limits at state machine version 0. */
export const DEFAULT_LIMITS: RequestLimits = { txnOps: MAX_TXN_OPS, requestBytes: MAX_REQUEST_BYTES };

/**
 * The hard limits once the cluster has agreed on state machine version 1 or later. Each member may apply lower limits
 * to its own clients. The number of operations is limited only by their total size. A request of the maximum size still
 * fits into a 4 MiB message together with 1 MiB of other requests.
 */
export const HIGHEST_LIMITS: RequestLimits = {
  txnOps: Number.MAX_SAFE_INTEGER,
  requestBytes: 2.5 * 1024 * 1024,
};

/** Returns why a request is rejected, or null if it can be encoded and proposed. */
export function checkKvRequest(request: KvRequest, limits = DEFAULT_LIMITS): KvErrorCode | null {
  switch (request.type) {
    case 'compact':
    case 'leaseList':
    case 'auth':
      return null;
    case 'client':
      return checkKvRequest(request.request, limits);
    case 'leaseGrant':
      return checkLease(request.id, request.ttlSeconds);
    case 'leaseRevoke':
    case 'leaseGet':
      return checkLease(request.id, 0);
    case 'range':
    case 'put':
    case 'deleteRange':
    case 'txn':
      return (
        checkOp(request, limits.txnOps, 0) ?? (estimateSize(request) > limits.requestBytes ? 'requestTooLarge' : null)
      );
  }
}

function checkLease(id: LeaseId, ttlSeconds: number): KvErrorCode | null {
  if (id === NO_LEASE) return 'leaseNotFound';
  return ttlSeconds > MAX_LEASE_TTL_SECONDS ? 'leaseTtlTooLarge' : null;
}

function checkOp(op: RequestOp, opsLeft: number, depth: number): KvErrorCode | null {
  switch (op.type) {
    case 'range':
    case 'deleteRange':
      return op.key.length === 0 ? 'emptyKey' : null;
    case 'put':
      return checkPut(op);
    case 'txn':
      return checkTxnOps(op, opsLeft, depth) ?? (depth === 0 ? checkDuplicates(op) : null);
  }
}

function checkPut(put: PutRequest): KvErrorCode | null {
  if (put.key.length === 0) return 'emptyKey';
  if (put.ignoreValue === true && (put.value?.length ?? 0) > 0) return 'valueProvided';
  if (put.ignoreLease === true && (put.lease ?? NO_LEASE) !== NO_LEASE) return 'leaseProvided';
  return null;
}

/**
 * Checks a transaction. A nested transaction gets only its parent's unused operation budget, which also bounds the
 * depth.
 */
function checkTxnOps(txn: TxnRequest, opsLeft: number, depth: number): KvErrorCode | null {
  const opCount = Math.max(txn.compare.length, txn.success.length, txn.failure.length);
  if (opCount > opsLeft || depth > MAX_TXN_DEPTH) return 'tooManyOps';
  if (txn.compare.some((compare) => compare.key.length === 0)) return 'emptyKey';
  for (const op of [...txn.success, ...txn.failure]) {
    const problem = checkOp(op, opsLeft - opCount, depth + 1);
    if (problem !== null) return problem;
  }
  return null;
}

interface WriteSet {
  /** The keys that are put, indexed by their string form. */
  readonly puts: Map<string, Uint8Array>;
  readonly deletes: KeyIntervals;
}

function checkDuplicates(txn: TxnRequest): KvErrorCode | null {
  return hasConflict(txn.success) || hasConflict(txn.failure) ? 'duplicateKey' : null;
}

function hasConflict(ops: readonly RequestOp[]): boolean {
  return hasOverlappingWrites(ops) && collectWriteSet(ops) === null;
}

/**
 * Whether a put shares its key with any other write, in whichever nested branch. Every conflict needs such an overlap.
 * Few transactions have one, and ruling it out needs no write set for each branch.
 */
function hasOverlappingWrites(ops: readonly RequestOp[]): boolean {
  const putKeys = new MemoryStore<true>();
  const deletes: DeleteRangeRequest[] = [];
  let putCount = 0;
  const collect = (op: RequestOp): void => {
    if (op.type === 'put') {
      putKeys.put(op.key, true);
      putCount++;
    } else if (op.type === 'deleteRange') {
      deletes.push(op);
    } else if (op.type === 'txn') {
      op.success.forEach(collect);
      op.failure.forEach(collect);
    }
  };
  ops.forEach(collect);
  const deletesPutKey = (op: DeleteRangeRequest): boolean =>
    (op.rangeEnd?.length ?? 0) === 0
      ? putKeys.get(op.key) !== undefined
      : putKeys.count(op.key, rangeEndForDuplicateCheck(op)) > 0;
  return putKeys.size < putCount || deletes.some(deletesPutKey);
}

/**
 * Returns the keys that a branch may put or delete. Returns null on a conflict: a key is put twice, or both put and
 * deleted.
 */
function collectWriteSet(ops: readonly RequestOp[]): WriteSet | null {
  const puts = new Map<string, Uint8Array>();
  const deletes = new KeyIntervals();
  for (const op of ops) if (op.type === 'deleteRange') deletes.add(op.key, rangeEndForDuplicateCheck(op));
  for (const op of ops) {
    if (op.type !== 'txn') continue;
    const success = collectWriteSet(op.success);
    const failure = collectWriteSet(op.failure);
    if (success === null || failure === null) return null;
    for (const [keyString, key] of success.puts) {
      if (puts.has(keyString) || deletes.has(key)) return null;
      puts.set(keyString, key);
    }
    for (const [keyString, key] of failure.puts) {
      // Both branches may put the same key, because only one of them will run.
      if ((puts.has(keyString) && !success.puts.has(keyString)) || deletes.has(key)) return null;
      puts.set(keyString, key);
    }
    deletes.addAll(success.deletes);
    deletes.addAll(failure.deletes);
  }
  for (const op of ops) {
    if (op.type !== 'put') continue;
    const keyString = keyToString(op.key);
    if (puts.has(keyString) || deletes.has(op.key)) return null;
    puts.set(keyString, op.key);
  }
  return { puts, deletes };
}

/**
 * Returns the end of a delete range for the duplicate check. etcd treats an open-ended range as empty in that check, so
 * one transaction may delete such a range and then put a key into it (observed with 3.4.23).
 */
function rangeEndForDuplicateCheck(op: DeleteRangeRequest): Uint8Array {
  return upperBound(op.key, op.rangeEnd) ?? op.key;
}

/** Limits the number of arguments in one call of `String.fromCharCode`. */
const MAX_CHARS_PER_CALL = 4_096;

/** Returns a string with one character per byte, because a Map compares byte arrays by identity, not by content. */
function keyToString(key: Uint8Array): string {
  let keyString = '';
  for (let offset = 0; offset < key.length; offset += MAX_CHARS_PER_CALL) {
    keyString += Reflect.apply(
      String.fromCharCode,
      null,
      key.length > MAX_CHARS_PER_CALL ? key.subarray(offset, offset + MAX_CHARS_PER_CALL) : key,
    );
  }
  return keyString;
}

function estimateSize(request: RequestOp): number {
  switch (request.type) {
    case 'range':
    case 'deleteRange':
      return request.key.length + (request.rangeEnd?.length ?? 0);
    case 'put':
      return request.key.length + (request.value?.length ?? 0);
    case 'txn': {
      let size = 0;
      for (const compare of request.compare) {
        size += OP_OVERHEAD_BYTES + compare.key.length + (compare.rangeEnd?.length ?? 0);
        if (compare.target === 'value') size += compare.value.length;
      }
      for (const op of request.success) size += OP_OVERHEAD_BYTES + estimateSize(op);
      for (const op of request.failure) size += OP_OVERHEAD_BYTES + estimateSize(op);
      return size;
    }
  }
}
