/** Converts between etcd's protobuf messages and the requests and responses of core's store. */

import type * as kv from '@polder/core/kv/internal';
import * as rpc from '../../src/generated/etcdserverpb/rpc.ts';
import type { KeyValue } from '../../src/generated/mvccpb/kv.ts';

type WireRequest = NonNullable<rpc.RequestOp['request']>;
type WireResponse = NonNullable<rpc.ResponseOp['response']>;

/** In the order of the enums `Compare.CompareResult` and `Compare.CompareTarget`. */
const RESULTS = ['equal', 'greater', 'less', 'notEqual'] as const;
const TARGETS = ['version', 'create', 'mod', 'value', 'lease'] as const;

/** Decodes a request to the KV service. Returns null for other methods. */
export function decodeRequest(method: string, message: Uint8Array): kv.RequestOp | null {
  switch (method) {
    case 'Range':
      return requestFromWire({ $case: 'requestRange', value: rpc.RangeRequest.decode(message) });
    case 'Put':
      return requestFromWire({ $case: 'requestPut', value: rpc.PutRequest.decode(message) });
    case 'DeleteRange':
      return requestFromWire({ $case: 'requestDeleteRange', value: rpc.DeleteRangeRequest.decode(message) });
    case 'Txn':
      return requestFromWire({ $case: 'requestTxn', value: rpc.TxnRequest.decode(message) });
    default:
      return null;
  }
}

export function encodeResponse(response: kv.ResponseOp): Uint8Array {
  const { $case, value } = responseToWire(response);
  switch ($case) {
    case 'responseRange':
      return rpc.RangeResponse.encode(value).finish();
    case 'responsePut':
      return rpc.PutResponse.encode(value).finish();
    case 'responseDeleteRange':
      return rpc.DeleteRangeResponse.encode(value).finish();
    case 'responseTxn':
      return rpc.TxnResponse.encode(value).finish();
  }
}

/** Converts only the fields that Polder's client sets. It never asks for previous values. */
function requestFromWire({ $case, value }: WireRequest): kv.RequestOp {
  switch ($case) {
    case 'requestRange': {
      const { key, rangeEnd, serializable, countOnly, keysOnly, limit, revision } = value;
      return {
        type: 'range',
        key,
        rangeEnd,
        serializable,
        countOnly,
        keysOnly,
        limit: Number(limit),
        revision: Number(revision),
        maxCreateRevision: Number(value.maxCreateRevision),
        sortOrder: value.sortOrder === 0 ? 'none' : 'descend',
        sortTarget: value.sortTarget === 0 ? 'key' : 'create',
        skipCount: value.skipCount === true,
      };
    }
    case 'requestPut':
      return { type: 'put', key: value.key, value: value.value, lease: value.lease };
    case 'requestDeleteRange':
      return { type: 'deleteRange', key: value.key, rangeEnd: value.rangeEnd };
    case 'requestTxn': {
      const convert = ({ request }: rpc.RequestOp) => (request === undefined ? [] : [requestFromWire(request)]);
      const [success, failure] = [value.success.flatMap(convert), value.failure.flatMap(convert)];
      return { type: 'txn', compare: value.compare.map(compareFromWire), success, failure };
    }
  }
}

function compareFromWire({ key, rangeEnd, result, target, targetUnion }: rpc.Compare): kv.Compare {
  if (targetUnion === undefined) throw new TypeError('A comparison needs a value to compare with.');
  // The operand has the same field name in both forms. Versions and revisions become numbers.
  const { $case: field, value } = targetUnion;
  const operand = field === 'lease' || field === 'value' ? value : Number(value);
  return { key, rangeEnd, result: RESULTS[result], target: TARGETS[target], [field]: operand } as unknown as kv.Compare;
}

function responseToWire(response: kv.ResponseOp): WireResponse {
  const header = createHeader(response.header.revision);
  switch (response.type) {
    case 'range': {
      const { kvs, more, count } = response;
      return { $case: 'responseRange', value: { header, kvs: kvs.map(keyValueToWire), more, count: BigInt(count) } };
    }
    case 'put':
      return { $case: 'responsePut', value: { header, prevKv: undefined } };
    case 'deleteRange':
      return { $case: 'responseDeleteRange', value: { header, deleted: BigInt(response.deleted), prevKvs: [] } };
    case 'txn': {
      const responses = response.responses.map((each) => ({ response: responseToWire(each) }));
      return { $case: 'responseTxn', value: { header, succeeded: response.succeeded, responses } };
    }
  }
}

export function keyValueToWire({ createRevision, modRevision, version, ...rest }: kv.KeyValue): KeyValue {
  return {
    ...rest,
    createRevision: BigInt(createRevision),
    modRevision: BigInt(modRevision),
    version: BigInt(version),
  };
}

export function createHeader(revision: number): rpc.ResponseHeader {
  return { clusterId: 1n, memberId: 1n, revision: BigInt(revision), raftTerm: 1n };
}
