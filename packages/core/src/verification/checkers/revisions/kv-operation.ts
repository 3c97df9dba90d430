/**
 * Operations on a store with revisions, such as etcd, as plain JSON in the `value` of history events. An event's `f` is
 * the operation's name: `put`, `range`, `deleteRange` or `txn`. The `invoke` event contains the request, and the `ok`
 * event contains the response.
 * Keys and values are strings. Bytes need an order-preserving encoding, such as hexadecimal.
 */
import { isObject } from '../../../base/is-object.ts';
export interface PutRequest {
  readonly key: string;
  readonly value: string;
}

export interface RangeRequest {
  readonly key: string;
  /** The exclusive end of the range. If omitted, the range contains only `key`. "\u0000" means no upper bound. */
  readonly end?: string;
  /** The revision to read. Default: the latest. */
  readonly revision?: number;
  /**
   * Whether one member may respond without a quorum. The response may then be stale, but must be correct for its
   * revision.
   */
  readonly serializable?: boolean;
  readonly limit?: number;
  readonly countOnly?: boolean;
  readonly keysOnly?: boolean;
}

export interface DeleteRangeRequest {
  readonly key: string;
  readonly end?: string;
}

/**
 * A condition of a transaction. `operand` is a string if the target is `value`, and a number otherwise. For an absent
 * key, the numeric targets are 0.
 */
export interface KvHistoryCompare {
  readonly key: string;
  readonly target: 'value' | 'version' | 'create' | 'mod';
  readonly result: 'equal' | 'notEqual' | 'greater' | 'less';
  readonly operand: string | number;
}

export interface TxnRequest {
  readonly compare: readonly KvHistoryCompare[];
  readonly success: readonly KvHistoryRequest[];
  readonly failure: readonly KvHistoryRequest[];
}

/** A request to the store. */
export type KvHistoryRequest =
  | ({ readonly f: 'put' } & PutRequest)
  | ({ readonly f: 'range' } & RangeRequest)
  | ({ readonly f: 'deleteRange' } & DeleteRangeRequest)
  | ({ readonly f: 'txn' } & TxnRequest);

/** A key-value pair in a response. Missing fields are not checked. */
export interface ObservedKeyValue {
  readonly key: string;
  readonly value?: string;
  readonly createRevision?: number;
  readonly modRevision?: number;
  readonly version?: number;
}

/**
 * A response. `revision` is the store's revision at that time, etcd's `header.revision`. It is required, except within
 * a transaction. The other fields are checked if they are present.
 */
export interface KvHistoryResponse {
  readonly revision?: number;
  readonly kvs?: readonly ObservedKeyValue[];
  readonly count?: number;
  readonly deleted?: number;
  readonly succeeded?: boolean;
  readonly responses?: readonly KvHistoryResponse[];
}

export const KV_FUNCTIONS: readonly string[] = ['put', 'range', 'deleteRange', 'txn'];

/**
 * Validates a request. Returns null if it is valid. Otherwise returns a clause that describes the problem, to be
 * appended to a location such as "line 3". `depth` is the current nesting depth.
 */
export function validateRequest(f: string, value: unknown, depth = 0): string | null {
  if (!isObject(value)) return `is a ${f} without its request: expected an object`;
  switch (f) {
    case 'put':
      return requireString(value, 'key', f) ?? requireString(value, 'value', f);
    case 'range':
      return requireString(value, 'key', f) ?? checkOptional(value, 'end', 'string', f) ?? validateRange(value);
    case 'deleteRange':
      return requireString(value, 'key', f) ?? checkOptional(value, 'end', 'string', f);
    case 'txn':
      return validateTxn(value, depth);
    default:
      return `has the unknown f ${JSON.stringify(f)}: use one of ${KV_FUNCTIONS.join(', ')}`;
  }
}

/** Validates a response. It must have enough fields to show whether the request wrote anything. */
export function validateResponse(f: string, request: unknown, value: unknown): string | null {
  if (!isObject(value)) return `answers a ${f} without an object: expected at least {revision}`;
  if (!isRevision(value['revision'])) return `answers a ${f} without its revision: record the revision of the store`;
  return validateResponseLists(value, 0) ?? validateEffect(f, request, value);
}

function validateEffect(f: string, request: unknown, value: unknown): string | null {
  if (!isObject(value) || !isObject(request)) return `answers a ${f} without an object`;
  if (f === 'deleteRange' && !isRevision(value['deleted']))
    return 'answers a deleteRange without "deleted": record the number of deleted keys';
  if (f !== 'txn') return null;
  if (typeof value['succeeded'] !== 'boolean') return 'answers a txn without "succeeded": expected true or false';
  const branch = getList(request, value['succeeded'] ? 'success' : 'failure');
  const responses = getList(value, 'responses');
  for (const [i, operation] of branch.entries()) {
    const nestedFunction = isObject(operation) ? operation['f'] : undefined;
    if (nestedFunction !== 'deleteRange' && nestedFunction !== 'txn') continue;
    if (responses.length !== branch.length) return 'answers a txn without a response for each operation of its branch';
    const problem = validateEffect(nestedFunction, operation, responses[i]);
    if (problem !== null) return problem;
  }
  return null;
}

const MAX_DEPTH = 8;
const TARGETS: readonly unknown[] = ['value', 'version', 'create', 'mod'];
const RESULTS: readonly unknown[] = ['equal', 'notEqual', 'greater', 'less'];

function validateRange(value: Record<string, unknown>): string | null {
  const numberProblem =
    checkOptional(value, 'revision', 'number', 'range') ?? checkOptional(value, 'limit', 'number', 'range');
  if (numberProblem !== null) return numberProblem;
  for (const flag of ['serializable', 'countOnly', 'keysOnly']) {
    const problem = checkOptional(value, flag, 'boolean', 'range');
    if (problem !== null) return problem;
  }
  return null;
}

function validateTxn(value: Record<string, unknown>, depth: number): string | null {
  if (depth > MAX_DEPTH) return `is a txn nested more than ${MAX_DEPTH} deep`;
  for (const compare of getList(value, 'compare')) {
    const isValid =
      isObject(compare) &&
      typeof compare['key'] === 'string' &&
      TARGETS.includes(compare['target']) &&
      RESULTS.includes(compare['result']) &&
      typeof compare['operand'] === (compare['target'] === 'value' ? 'string' : 'number');
    if (!isValid) return 'has a compare that is not {key, target, result, operand}';
  }
  for (const listName of ['compare', 'success', 'failure']) {
    if (!Array.isArray(value[listName])) return `is a txn without its list "${listName}"`;
  }
  for (const operation of [...getList(value, 'success'), ...getList(value, 'failure')]) {
    if (!isObject(operation) || typeof operation['f'] !== 'string') return 'has an operation in its txn without f';
    const problem = validateRequest(operation['f'], operation, depth + 1);
    if (problem !== null) return problem;
  }
  return null;
}

function validateResponseLists(value: Record<string, unknown>, depth: number): string | null {
  if (depth > MAX_DEPTH) return `has a response nested more than ${MAX_DEPTH} deep`;
  for (const list of ['kvs', 'responses']) {
    if (value[list] !== undefined && !Array.isArray(value[list])) return `has a response whose "${list}" is not a list`;
  }
  for (const kv of getList(value, 'kvs')) {
    if (!isObject(kv) || typeof kv['key'] !== 'string') return 'has a response in which an entry of "kvs" has no key';
  }
  for (const response of getList(value, 'responses')) {
    if (!isObject(response)) return 'has a nested response that is not an object';
    const problem = validateResponseLists(response, depth + 1);
    if (problem !== null) return problem;
  }
  return null;
}

function requireString(value: Record<string, unknown>, name: string, f: string): string | null {
  return typeof value[name] === 'string' ? null : `is a ${f} without its "${name}": expected a string`;
}

function checkOptional(value: Record<string, unknown>, name: string, type: string, f: string): string | null {
  if (value[name] === undefined || typeof value[name] === type) return null;
  return `is a ${f} whose "${name}" is not a ${type}`;
}

function getList(value: Record<string, unknown>, name: string): readonly unknown[] {
  const list = value[name];
  return Array.isArray(list) ? list : [];
}

function isRevision(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
