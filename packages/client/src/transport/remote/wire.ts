/** Converts requests and responses between this package's types and etcd's messages. */
import {
  type Compare,
  DeleteRangeRequest,
  type DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseHeader,
  type ResponseOp,
  Compare_CompareResult as Result,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  Compare_CompareTarget as Target,
  TxnRequest,
  type TxnResponse,
  type WatchCreateRequest,
  WatchRequest,
  type WatchResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import {
  decodeDeleteRangeResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  decodeWatchResponse,
} from '../../grpc/fast-decoders.ts';
import type { StoreComparison, StoreRequest, StoreResponse } from '../../store/basic-store.ts';
import type { MemberOperation } from '../../store/embedded-member.ts';
import type { KeyRange } from '../../store/keyspace.ts';

interface Codec<Request, Response> {
  readonly encode: (request: Request) => Uint8Array;
  readonly decode: (response: Uint8Array) => Response;
}

interface WithHeader {
  readonly header: ResponseHeader | undefined;
}

/** The codecs of the KV and Watch services, keyed by method name. */
export interface MessageCodecs {
  readonly Range: Codec<RangeRequest, RangeResponse>;
  readonly Put: Codec<PutRequest, WithHeader>;
  readonly DeleteRange: Codec<DeleteRangeRequest, DeleteRangeResponse>;
  readonly Txn: Codec<TxnRequest, TxnResponse>;
  readonly Watch: Codec<WatchCreateRequest, WatchResponse>;
}

/** The codecs for gRPC. The object has no top-level calls, so that bundlers can tree-shake it from browser builds. */
export const protobufCodecs: MessageCodecs = {
  Range: {
    encode: (request) => RangeRequest.encode(request).finish(),
    decode: decodeRangeResponse,
  },
  Put: {
    encode: (request) => PutRequest.encode(request).finish(),
    decode: (response) => PutResponse.decode(response),
  },
  DeleteRange: {
    encode: (request) => DeleteRangeRequest.encode(request).finish(),
    decode: decodeDeleteRangeResponse,
  },
  Txn: {
    encode: (request) => TxnRequest.encode(request).finish(),
    decode: decodeTxnResponse,
  },
  Watch: {
    encode: (value) => WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish(),
    decode: decodeWatchResponse,
  },
};

/**
 * A request in the form of a transaction operation. To send it outside a transaction, look up its `$case` in `METHODS`.
 */
export type WireRequest = NonNullable<RequestOp['request']>;

export const METHODS = {
  requestRange: 'Range',
  requestPut: 'Put',
  requestDeleteRange: 'DeleteRange',
  requestTxn: 'Txn',
} as const satisfies Record<WireRequest['$case'], keyof MessageCodecs>;

export function requestToWire(request: StoreRequest, allowStale = false): WireRequest {
  switch (request.type) {
    case 'put': {
      const { key, value, lease } = request;
      return {
        $case: 'requestPut',
        value: { key, value, lease, prevKv: false, ignoreValue: false, ignoreLease: false },
      };
    }
    case 'range':
      return { $case: 'requestRange', value: rangeRequest(request, allowStale) };
    case 'deleteRange': {
      const { key, rangeEnd = EMPTY_BYTES } = request;
      return { $case: 'requestDeleteRange', value: { key, rangeEnd, prevKv: false } };
    }
    case 'txn': {
      const { compare, success, failure } = request;
      const toWire = (operation: StoreRequest): RequestOp => ({ request: requestToWire(operation) });
      const value = { compare: compare.map(compareToWire), success: success.map(toWire), failure: failure.map(toWire) };
      return { $case: 'requestTxn', value };
    }
  }
}

const EMPTY_BYTES = new Uint8Array(0);

function rangeRequest(
  {
    key,
    rangeEnd = EMPTY_BYTES,
    limit = 0,
    revision = 0,
    keysOnly = false,
    sortTarget,
    sortOrder,
    maxCreateRevision = 0,
    skipCount,
  }: Omit<Extract<MemberOperation, { type: 'range' }>, 'type'>,
  serializable: boolean,
): RangeRequest {
  return {
    key,
    rangeEnd,
    limit: BigInt(limit),
    revision: BigInt(revision),
    sortOrder: sortOrder ? SortOrder.DESCEND : SortOrder.NONE,
    sortTarget: sortTarget ? SortTarget.CREATE : SortTarget.KEY,
    serializable,
    keysOnly,
    countOnly: false,
    minModRevision: 0n,
    maxModRevision: 0n,
    minCreateRevision: 0n,
    maxCreateRevision: BigInt(maxCreateRevision),
    skipCount,
  };
}

/**
 * Builds a linearizable read of the store's revision. The read uses the first key of the watched range, so a user who
 * may watch that range needs no extra permission.
 */
export function revisionRequest({ key }: KeyRange): RangeRequest {
  return { ...rangeRequest({ key }, false), countOnly: true };
}

const COMPARE_RESULTS = { equal: Result.EQUAL, greater: Result.GREATER, less: Result.LESS };

const COMPARE_TARGETS = {
  version: [Target.VERSION, 'version'],
  create: [Target.CREATE, 'createRevision'],
  mod: [Target.MOD, 'modRevision'],
  lease: [Target.LEASE, 'lease'],
  value: [Target.VALUE, 'value'],
} as const;

function compareToWire({ key, rangeEnd, result, target: targetName, value }: StoreComparison): Compare {
  const [target, $case] = COMPARE_TARGETS[targetName];
  const targetUnion = { $case, value: typeof value === 'number' ? BigInt(value) : value } as Compare['targetUnion'];
  return { key, rangeEnd, result: COMPARE_RESULTS[result], target, targetUnion };
}

/** For a response that is part of a transaction, pass the transaction's `revision`. */
export function responseFromWire(
  response: Partial<RangeResponse & DeleteRangeResponse & TxnResponse>,
  revision = revisionOf(response),
): StoreResponse {
  const { kvs = [], more = false, count = 0n, deleted = 0n, succeeded = false, responses = [] } = response;
  return {
    revision,
    kvs,
    more,
    count,
    deleted: Number(deleted),
    succeeded,
    readResults: responses.flatMap(collectRanges),
  };
}

function collectRanges({ response }: ResponseOp): readonly RangeResponse[] {
  if (response?.$case === 'responseTxn') return response.value.responses.flatMap(collectRanges);
  return response?.$case === 'responseRange' ? [response.value] : [];
}

export function revisionOf({ header }: Partial<WithHeader>): number {
  return Number(header?.revision ?? 0n);
}
