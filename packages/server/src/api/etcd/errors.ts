/** Translates the store's errors into etcd's codes and messages (etcd: api/v3rpc/rpctypes/error.go). */

import { encodeLimitsDetail } from '@polder/client/internal/grpc/limits-detail';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { PolderError } from '@polder/core/internal';
import { type InternalRequest, KV_ERRORS, type KvErrorCode, type RequestLimits } from '@polder/core/kv/internal';
import { KvError } from '../../store/kv-errors.ts';
import type { Store } from '../../store/store.ts';
import { DEADLINE_EXCEEDED, STORE_DAMAGED, TIMED_OUT } from '../grpc/final-status.ts';

/** The etcd version that Polder reports. Clients use it for feature detection, and kubeadm rejects lower versions. */
export const ETCD_VERSION = '3.5.24';

export function etcdError(code: KvErrorCode, limits?: RequestLimits): GrpcError {
  const { grpc, text } = KV_ERRORS[code];
  return new GrpcError(grpc, text, { details: limits === undefined ? [] : [encodeLimitsDetail(limits)] });
}

/**
 * Translates a store error into etcd's error, and returns any other error unchanged. `signal` is the request's abort
 * signal.
 */
export function toEtcdError(error: unknown, signal: AbortSignal): unknown {
  if (error instanceof KvError) return etcdError(error.reason, error.limits);
  if (!(error instanceof PolderError)) return error;
  const options = { cause: error };
  switch (error.code) {
    case 'NoLeader':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: no leader', options);
    case 'NotApplied':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: leader changed', options);
    case 'Aborted':
    case 'Timeout':
    case 'Unknown':
      return signal.aborted ? DEADLINE_EXCEEDED : TIMED_OUT;
    case 'CorruptStore':
      return STORE_DAMAGED;
    case 'TooManyRequests':
      return new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: too many requests', options);
    case 'NoSpace':
      return new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: mvcc: database space exceeded', options);
    case 'Stopped':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: server stopped', options);
    case 'CorruptCluster':
      return new GrpcError(GrpcCode.dataLoss, 'etcdserver: corrupt cluster', options);
    case 'RootLockedOut':
    case 'UnsupportedSystem':
      return new GrpcError(GrpcCode.failedPrecondition, error.message, options);
    case 'StateReplaced':
      return new GrpcError(GrpcCode.unavailable, error.message, options);
    default:
      return error;
  }
}

/** Throws etcd's error if the client may not make this request. `store` is that client's view of the store. */
export function checkPermission(store: Pick<Store, 'findAuthError'>, request: InternalRequest): void {
  const errorCode = store.findAuthError(request);
  if (errorCode !== null) throw etcdError(errorCode);
}
