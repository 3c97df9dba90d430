/** Converts the keys, values and ranges of the embedded API to etcd's requests. */
import { prefixEnd } from '@polder/client/internal/operations';
import { utf8 } from '@polder/core/internal';
import type {
  Compare,
  KvRequest,
  Lease,
  LeaseId,
  RangeRequest,
  RequestOp,
  SortOrder,
  SortTarget,
  TxnRequest,
} from '@polder/core/kv/internal';

/** A key or value. Strings are encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/**
 * A range of keys: all that begin with `prefix`, or those from `from` (inclusive) to `to` (exclusive). Without `to`,
 * the range has no upper bound.
 */
export type Span = { readonly prefix: Bytes } | { readonly from: Bytes; readonly to?: Bytes };

/** A lease to attach keys to: the result of `grantLease`, or any object with a lease id. */
export type LeaseReference = Pick<Lease, 'id'>;

/** A relaxed version of an etcd type, which accepts strings for bytes, and lease objects for lease ids. */
export type Loose<T> = T extends Uint8Array
  ? Bytes
  : T extends LeaseId
    ? LeaseId | LeaseReference
    : T extends readonly (infer Element)[]
      ? readonly Loose<Element>[]
      : T extends object
        ? { readonly [Key in keyof T]: Loose<T[Key]> }
        : T;

export interface TxnInput {
  /** The conditions. `success` is executed if all conditions hold or the list is empty, and `failure` otherwise. */
  readonly compare?: readonly Loose<Compare>[];
  readonly success?: readonly Loose<RequestOp>[];
  readonly failure?: readonly Loose<RequestOp>[];
}

export interface RangeInput {
  readonly limit?: number;
  /** Read the store as it was at this revision. */
  readonly revision?: number;
  readonly order?: SortOrder;
  readonly sortBy?: SortTarget;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
}

const ZERO_BYTE = new Uint8Array([0]);
const EMPTY_RANGE = { key: new Uint8Array([1]), rangeEnd: new Uint8Array([1]) };

/**
 * Converts a key or value to bytes. A byte array is not copied, so the caller must encode or copy the result before the
 * application can modify the original. The result is a plain Uint8Array, so that `slice` makes a copy of it. A Buffer's
 * `slice` would not.
 */
export function toBytes(value: Bytes): Uint8Array {
  return typeof value === 'string' ? utf8(value) : new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
}

export function toLeaseId(lease: LeaseId | LeaseReference): LeaseId {
  return typeof lease === 'bigint' ? lease : lease.id;
}

/** Returns etcd's key and range end. */
export function toKeyRange(span: Span): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  if ('prefix' in span) {
    const prefix = toBytes(span.prefix);
    // An empty prefix means all keys. etcd rejects an empty key, so start at the lowest valid key, a zero byte.
    return { key: prefix.length === 0 ? ZERO_BYTE : prefix, rangeEnd: prefixEnd(prefix) };
  }
  const from = toBytes(span.from);
  const key = from.length === 0 ? ZERO_BYTE : from;
  if (span.to === undefined) return { key, rangeEnd: ZERO_BYTE };
  const to = toBytes(span.to);
  // If `to` is empty or a single zero byte, no key sorts below it, so the range is empty. Neither value can be used as
  // `rangeEnd`, because etcd reads an empty end as "a single key", and a zero byte as "no upper bound".
  return to.length === 0 || (to.length === 1 && to[0] === 0) ? EMPTY_RANGE : { key, rangeEnd: to };
}

export function toRangeRequest(
  keyRange: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array },
  input: RangeInput,
): RangeRequest {
  const { limit, revision, order, sortBy, keysOnly, countOnly } = input;
  return {
    type: 'range',
    ...keyRange,
    ...(limit === undefined ? {} : { limit }),
    ...(revision === undefined ? {} : { revision }),
    ...(order === undefined ? {} : { sortOrder: order }),
    ...(sortBy === undefined ? {} : { sortTarget: sortBy }),
    ...(keysOnly === undefined ? {} : { keysOnly }),
    ...(countOnly === undefined ? {} : { countOnly }),
  };
}

export function toTxnRequest({ compare = [], success = [], failure = [] }: TxnInput): TxnRequest {
  return {
    type: 'txn',
    compare: compare.map((each) => normalize<Compare>(each)),
    success: success.map((operation) => normalize<RequestOp>(operation)),
    failure: failure.map((operation) => normalize<RequestOp>(operation)),
  };
}

/** Names of the fields that hold bytes, in all of etcd's types. */
const BYTE_FIELDS: ReadonlySet<string> = new Set(['key', 'rangeEnd', 'value']);

function normalize<T extends Compare | KvRequest>(input: Loose<T>): T {
  const definedFields = Object.entries(input as object).filter(([, value]) => value !== undefined);
  const fields = definedFields.map(([name, value]: [string, unknown]) => {
    if (Array.isArray(value)) return [name, value.map((each: Loose<T>) => normalize(each))];
    if (name === 'lease') return [name, toLeaseId(value as LeaseId | LeaseReference)];
    return [name, BYTE_FIELDS.has(name) ? toBytes(value as Bytes) : value];
  });
  return Object.fromEntries(fields) as T;
}
