/** Converts the store's responses to etcd's generated types. */

import type {
  ResponseHeader,
  DeleteRangeResponse as WireDeleteRange,
  ResponseOp as WireOp,
  PutResponse as WirePut,
  RangeResponse as WireRange,
  TxnResponse as WireTxn,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import type { KeyValue as WireKeyValue } from '@polder/client/internal/generated/mvccpb/kv';
import type {
  DeleteRangeResponse,
  KeyValue,
  PutResponse,
  RangeResponse,
  ResponseOp,
  TxnResponse,
} from '@polder/core/kv/internal';

export function rangeToWire(response: RangeResponse, header: ResponseHeader): WireRange {
  return { header, kvs: response.kvs.map(keyValueToWire), more: response.more, count: BigInt(response.count) };
}

export function putToWire(response: PutResponse, header: ResponseHeader): WirePut {
  return { header, prevKv: response.prevKv === null ? undefined : keyValueToWire(response.prevKv) };
}

export function deleteRangeToWire(response: DeleteRangeResponse, header: ResponseHeader): WireDeleteRange {
  return { header, deleted: BigInt(response.deleted), prevKvs: response.prevKvs.map(keyValueToWire) };
}

export function txnToWire(response: TxnResponse, header: ResponseHeader): WireTxn {
  return { header, succeeded: response.succeeded, responses: response.responses.map(operationToWire) };
}

/** Converts a response inside a transaction. As in etcd, its header has only the revision. */
function operationToWire(response: ResponseOp): WireOp {
  const header = { clusterId: 0n, memberId: 0n, revision: BigInt(response.header.revision), raftTerm: 0n };
  switch (response.type) {
    case 'range':
      return { response: { $case: 'responseRange', value: rangeToWire(response, header) } };
    case 'put':
      return { response: { $case: 'responsePut', value: putToWire(response, header) } };
    case 'deleteRange':
      return { response: { $case: 'responseDeleteRange', value: deleteRangeToWire(response, header) } };
    case 'txn':
      return { response: { $case: 'responseTxn', value: txnToWire(response, header) } };
  }
}

export function keyValueToWire(kv: KeyValue): WireKeyValue {
  return {
    key: kv.key,
    createRevision: BigInt(kv.createRevision),
    modRevision: BigInt(kv.modRevision),
    version: BigInt(kv.version),
    value: kv.value,
    lease: kv.lease,
  };
}
