/**
 * Shorthands for building key-value requests, and the workload steps that send them. A step's `changes` flag is true
 * for writes.
 */
import { utf8 } from '../../../../base/bytes.ts';
import type { Compare, KvRequest, RequestOp } from '../../../../kv/request.ts';
import type { Json } from '../../../simulation/protocol.ts';
import type { SimpleKvResponse } from '../requests.ts';
import type { StoreRequest } from '../types.ts';

/** A workload step that sends one request. */
type RequestStep = { readonly type: 'ask'; readonly request: StoreRequest; readonly changes: boolean };

export function proposeStep(request: KvRequest): RequestStep {
  return { type: 'ask', request: { kind: 'propose', request }, changes: true };
}

export function readStep(request: KvRequest): RequestStep {
  return { type: 'ask', request: { kind: 'read', request }, changes: false };
}

export function get(key: string): RequestOp {
  return { type: 'range', key: utf8(key) };
}

/** Returns a request for the keys with this prefix, oldest first. */
export function list(prefix: string, limit = 0): RequestOp {
  const rangeEnd = utf8(prefix);
  rangeEnd[rangeEnd.length - 1] = (rangeEnd[rangeEnd.length - 1] as number) + 1;
  return { type: 'range', key: utf8(prefix), rangeEnd, sortTarget: 'create', sortOrder: 'ascend', limit };
}

export function put(key: string, value: Json): RequestOp {
  return { type: 'put', key: utf8(key), value: utf8(JSON.stringify(value)) };
}

export function remove(key: string): RequestOp {
  return { type: 'deleteRange', key: utf8(key) };
}

/**
 * Returns a comparison that holds if the key was last changed at this revision. Revision 0 means that the key is
 * absent.
 */
export function hasModRevision(key: string, modRevision: number): Compare {
  return { key: utf8(key), target: 'mod', result: 'equal', modRevision };
}

export function hasValue(key: string, value: Json): Compare {
  return { key: utf8(key), target: 'value', result: 'equal', value: utf8(JSON.stringify(value)) };
}

export function guardedTxn(compare: readonly Compare[], success: readonly RequestOp[]): KvRequest {
  return { type: 'txn', compare, success, failure: [] };
}

export function getKvs(response: Json | undefined): SimpleKvResponse['kvs'] {
  return (response as SimpleKvResponse).kvs;
}

/** Returns a key's value and mod revision from a response, or null and 0 if the key is absent. */
export function findValue(response: Json | undefined, key: string): { value: Json; mod: number } {
  const kv = getKvs(response).find((candidate) => candidate.key === key);
  return kv === undefined ? { value: null, mod: 0 } : { value: JSON.parse(kv.value), mod: kv.mod };
}

export function succeeded(response: Json | undefined): boolean {
  return (response as SimpleKvResponse).succeeded;
}
