/** Assembles etcd's gRPC API, and implements its KV service. The other services have their own files. */

import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  type MessageFns,
  PutRequest,
  RangeRequest,
  type ResponseHeader,
  StatusRequest,
  StatusResponse,
  TxnRequest,
  TxnResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus as Serving,
} from '@polder/client/internal/generated/grpc/health/v1/health';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import {
  AUTHENTICATED_PROBE,
  isReadOnly,
  isSerializable,
  type KvRequest,
  type KvResponse,
} from '@polder/core/kv/internal';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { LeaseOperations, MembershipOperations, StartedRead, Store } from '../../store/store.ts';
import type { LongResponse } from '../grpc/long-response.ts';
import type { GrpcMethod, UnaryHandler } from '../grpc/server.ts';
import { alarmMethod, listStatusErrors } from './alarms.ts';
import { clusterMethods } from './cluster.ts';
import { EncodedResponse, hasManyPairs } from './encoded-response.ts';
import { checkPermission, ETCD_VERSION, etcdError, toEtcdError } from './errors.ts';
import { deleteRangeFromWire, putFromWire, rangeFromWire, toSafeInteger, txnFromWire } from './from-wire.ts';
import { leaseMethods } from './leases.ts';
import { lockMethods } from './locks.ts';
import { LongRangeResponse } from './long-range.ts';
import { maintenanceMethods } from './maintenance.ts';
import { decode, findMemberId, headerFields, responseHeader, restrictToRoot, unary } from './method.ts';
import { rangeStreamMethod } from './range-stream.ts';
import { encodePutResponse, encodeRangeResponse } from './response-bytes.ts';
import { deleteRangeToWire, txnToWire } from './to-wire.ts';

const SERVICES = new Set([
  '',
  'etcdserverpb.KV',
  'etcdserverpb.Lease',
  'etcdserverpb.Watch',
  'etcdserverpb.Cluster',
  'etcdserverpb.Maintenance',
  'etcdserverpb.Auth',
  'v3lockpb.Lock',
  'v3electionpb.Election',
]);

/** Returns the supported methods of etcd's API. Others fail with UNIMPLEMENTED. */
export function etcdMethods(
  store: Store,
  membership: MembershipOperations | null,
  leases: LeaseOperations | null,
): [string, GrpcMethod][] {
  const header = (revision: number): ResponseHeader => responseHeader(store, revision);
  return [
    kvMethod(store, 'Range', RangeRequest, rangeFromWire, 'range', (response) =>
      encodeRangeResponse(response, headerFields(store, response.header.revision)),
    ),
    rangeStreamMethod(store),
    kvMethod(store, 'Put', PutRequest, putFromWire, 'put', (response) =>
      encodePutResponse(response, headerFields(store, response.header.revision)),
    ),
    kvMethod(store, 'DeleteRange', DeleteRangeRequest, deleteRangeFromWire, 'deleteRange', (response, signal) =>
      hasManyPairs(response)
        ? EncodedResponse.fromDeletion(response, headerFields(store, response.header.revision), signal)
        : DeleteRangeResponse.encode(deleteRangeToWire(response, header(response.header.revision))).finish(),
    ),
    kvMethod(store, 'Txn', TxnRequest, txnFromWire, 'txn', (response, signal) =>
      hasManyPairs(response)
        ? EncodedResponse.fromTxn(response, headerFields(store, response.header.revision), signal)
        : TxnResponse.encode(txnToWire(response, header(response.header.revision))).finish(),
    ),
    kvMethod(store, 'Compact', CompactionRequest, compactFromWire, 'compact', (response) =>
      CompactionResponse.encode({ header: header(response.header.revision) }).finish(),
    ),
    ...(leases === null ? [] : [...leaseMethods(store, leases), ...lockMethods(store, leases)]),
    ...clusterMethods(store, membership),
    unary('/etcdserverpb.Maintenance/Status', StatusRequest, StatusResponse, async () => buildStatusResponse(store)),
    alarmMethod(store),
    ...maintenanceMethods(store).map((method) => restrictToRoot(store, method)),
    unary('/grpc.health.v1.Health/Check', HealthCheckRequest, HealthCheckResponse, async ({ service }) => {
      if (!SERVICES.has(service)) throw new GrpcError(GrpcCode.notFound, 'unknown service');
      const { leader, catchUp } = store.status();
      return { status: leader === 0 || catchUp !== 'done' ? Serving.NOT_SERVING : Serving.SERVING };
    }),
  ];
}

/** An encoded response, or a promise for a large response that is encoded incrementally. */
type ResponseBytes = Uint8Array | Promise<LongResponse>;

/** Creates a KV method, which decodes and validates a request, passes it to the store, and encodes the response. */
function kvMethod<Wire, Type extends KvResponse['type']>(
  store: Store,
  name: string,
  requestCodec: MessageFns<Wire>,
  fromWire: (wire: Wire) => KvRequest,
  type: Type,
  encode: (response: Extract<KvResponse, { type: Type }>, signal: AbortSignal) => ResponseBytes,
): [string, GrpcMethod] {
  const encodeResult = ({ result }: StartedRead, signal: AbortSignal): ResponseBytes =>
    result.type === 'long'
      ? LongRangeResponse.create(result, headerFields(store, result.revision), signal)
      : encode(unwrapResponse(result, type), signal);
  const handle: UnaryHandler = (message, signal) => {
    const fail = (error: unknown): never => {
      throw toEtcdError(error, signal);
    };
    try {
      const request = fromWire(decode(requestCodec, message));
      const readOnly = isReadOnly(request);
      if (!readOnly && message.length > store.limits.requestBytes) throw etcdError('requestTooLarge', store.limits);
      const outcome: StartedRead | Promise<StartedRead> = readOnly
        ? store.startRead(request, { serializable: isSerializable(request), signal })
        : store.propose(request, { signal });
      if (outcome instanceof Promise)
        return outcome.then((each): ReturnType<UnaryHandler> => encodeResult(each, signal)).catch(fail);
      const bytes = encodeResult(outcome, signal);
      return bytes instanceof Promise ? bytes.catch(fail) : bytes;
    } catch (error) {
      return fail(error);
    }
  };
  return [`/etcdserverpb.KV/${name}`, { type: 'unary', handle }];
}

function compactFromWire(wire: CompactionRequest): KvRequest {
  return { type: 'compact', revision: toSafeInteger(wire.revision), physical: wire.physical };
}

function buildStatusResponse(store: Store): StatusResponse {
  checkPermission(store, AUTHENTICATED_PROBE);
  const storeStatus = store.status();
  return {
    header: responseHeader(store, storeStatus.revision),
    version: ETCD_VERSION,
    dbSize: BigInt(storeStatus.sizeBytes),
    leader: findMemberId(store, storeStatus.leader),
    raftIndex: BigInt(storeStatus.lastIndex),
    raftTerm: BigInt(storeStatus.term),
    raftAppliedIndex: BigInt(storeStatus.appliedIndex),
    errors: listStatusErrors(store),
    dbSizeInUse: BigInt(storeStatus.sizeBytes),
    isLearner: store.members().find(({ number }) => number === storeStatus.member)?.isLearner ?? true,
    storageVersion: ETCD_VERSION.replace(/\d+$/, '0'),
    dbSizeQuota: BigInt(storeStatus.quotaBytes),
    // etcd's downgrade mode is never enabled, because the cluster negotiates its state machine version automatically
    // (docs/operations/upgrades.md, "Rolling upgrade").
    downgradeInfo: { enabled: false, targetVersion: '' },
  };
}
