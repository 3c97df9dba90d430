/** Converts etcd's requests from their generated types to the types of core's store. */

import {
  RangeRequest_SortOrder as Order,
  Compare_CompareResult as Result,
  RangeRequest_SortTarget as Sort,
  Compare_CompareTarget as Target,
  type Compare as WireCompare,
  type DeleteRangeRequest as WireDeleteRange,
  type RequestOp as WireOp,
  type PutRequest as WirePut,
  type RangeRequest as WireRange,
  type TxnRequest as WireTxn,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import {
  type Compare,
  type DeleteRangeRequest,
  NO_LEASE,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from '@polder/core/kv/internal';

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Converts a 64-bit integer to a number, clamped to the safe integer range. Revisions and versions never get that
 * large, so clamping does not affect results.
 */
export function toSafeInteger(value: bigint): number {
  if (value > MAX_SAFE) return Number.MAX_SAFE_INTEGER;
  if (value < -MAX_SAFE) return -Number.MAX_SAFE_INTEGER;
  return Number(value);
}

const SORT_ORDERS = { [Order.NONE]: 'none', [Order.ASCEND]: 'ascend', [Order.DESCEND]: 'descend' } as const;
const SORT_TARGETS = {
  [Sort.KEY]: 'key',
  [Sort.VERSION]: 'version',
  [Sort.CREATE]: 'create',
  [Sort.MOD]: 'mod',
  [Sort.VALUE]: 'value',
} as const;
const COMPARE_RESULTS = {
  [Result.EQUAL]: 'equal',
  [Result.GREATER]: 'greater',
  [Result.LESS]: 'less',
  [Result.NOT_EQUAL]: 'notEqual',
} as const;

/** Looks up an enum value. Clients may send numbers that the proto file does not define. */
function lookUpEnum<T>(table: Readonly<Record<number, T>>, value: number, errorMessage: string): T {
  const found = table[value];
  if (found === undefined) throw new GrpcError(GrpcCode.invalidArgument, errorMessage);
  return found;
}

export function rangeFromWire(wire: WireRange): RangeRequest {
  return {
    type: 'range',
    key: wire.key,
    rangeEnd: wire.rangeEnd,
    limit: toSafeInteger(wire.limit),
    revision: toSafeInteger(wire.revision),
    sortOrder: lookUpEnum(SORT_ORDERS, wire.sortOrder, 'etcdserver: invalid sort option'),
    sortTarget: lookUpEnum(SORT_TARGETS, wire.sortTarget, 'etcdserver: invalid sort option'),
    serializable: wire.serializable,
    keysOnly: wire.keysOnly,
    countOnly: wire.countOnly,
    minModRevision: toSafeInteger(wire.minModRevision),
    maxModRevision: toSafeInteger(wire.maxModRevision),
    minCreateRevision: toSafeInteger(wire.minCreateRevision),
    maxCreateRevision: toSafeInteger(wire.maxCreateRevision),
    skipCount: wire.skipCount === true,
  };
}

export function putFromWire(wire: WirePut): PutRequest {
  return {
    type: 'put',
    key: wire.key,
    value: wire.value,
    lease: wire.lease,
    prevKv: wire.prevKv,
    ignoreValue: wire.ignoreValue,
    ignoreLease: wire.ignoreLease,
  };
}

export function deleteRangeFromWire(wire: WireDeleteRange): DeleteRangeRequest {
  return { type: 'deleteRange', key: wire.key, rangeEnd: wire.rangeEnd, prevKv: wire.prevKv };
}

export function txnFromWire(wire: WireTxn): TxnRequest {
  return {
    type: 'txn',
    compare: wire.compare.map(compareFromWire),
    success: wire.success.map(operationFromWire),
    failure: wire.failure.map(operationFromWire),
  };
}

function operationFromWire(wire: WireOp): RequestOp {
  switch (wire.request?.$case) {
    case 'requestRange':
      return rangeFromWire(wire.request.value);
    case 'requestPut':
      return putFromWire(wire.request.value);
    case 'requestDeleteRange':
      return deleteRangeFromWire(wire.request.value);
    case 'requestTxn':
      return txnFromWire(wire.request.value);
    case undefined:
      // This is etcd's response to an empty operation.
      throw new GrpcError(GrpcCode.invalidArgument, 'etcdserver: key not found');
  }
}

/** Converts a comparison. As in etcd, an operand that does not match the comparison's target counts as 0 or empty. */
function compareFromWire(wire: WireCompare): Compare {
  const common = {
    key: wire.key,
    rangeEnd: wire.rangeEnd,
    result: lookUpEnum(COMPARE_RESULTS, wire.result, 'etcdserver: invalid compare result'),
  };
  const operand = wire.targetUnion;
  switch (wire.target) {
    case Target.VERSION:
      return { ...common, target: 'version', version: operand?.$case === 'version' ? toSafeInteger(operand.value) : 0 };
    case Target.CREATE:
      return {
        ...common,
        target: 'create',
        createRevision: operand?.$case === 'createRevision' ? toSafeInteger(operand.value) : 0,
      };
    case Target.MOD:
      return {
        ...common,
        target: 'mod',
        modRevision: operand?.$case === 'modRevision' ? toSafeInteger(operand.value) : 0,
      };
    case Target.LEASE:
      return { ...common, target: 'lease', lease: operand?.$case === 'lease' ? operand.value : NO_LEASE };
    case Target.VALUE:
      return { ...common, target: 'value', value: operand?.$case === 'value' ? operand.value : new Uint8Array(0) };
    default:
      throw new GrpcError(GrpcCode.invalidArgument, 'etcdserver: invalid compare target');
  }
}
