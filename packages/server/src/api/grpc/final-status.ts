/**
 * Chooses the final status of a failed call, for gRPC and for the JSON gateway.
 * Suppose the server returns DEADLINE_EXCEEDED or CANCELLED before the client's own timer fires. etcd's Go client
 * (client/v3/retry_interceptor.go) then retries the call, even a write. A write that may still take effect must
 * therefore get neither code. It gets etcd's "request timed out" instead. On that error, the Go client retries only
 * idempotent calls.
 */
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { isCorruptStore } from '@polder/core/kv/internal';
import { clampTimerMs } from '../../base/clock.ts';
import { getMethodTraits } from '../../host/methods.ts';

/**
 * Matches etcd's services. Polder's service for registers is excluded, because its clients read the outcome from the
 * status details.
 */
const ETCD_SERVICES = /^\/(etcdserverpb|v3lockpb|v3electionpb)\./;

/**
 * Added to a write's server-side timeout, so that the client's timer fires first and its caller sees the usual deadline
 * error.
 */
const WRITE_GRACE_MS = 100;

/**
 * Shared error instances, because a stack trace costs more than the rest of a call, and thousands of calls may end
 * together.
 */
export const DEADLINE_EXCEEDED = new GrpcError(GrpcCode.deadlineExceeded, 'context deadline exceeded');
export const TIMED_OUT = new GrpcError(GrpcCode.unavailable, 'etcdserver: request timed out');
export const TOO_MANY_REQUESTS = new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: too many requests');
/**
 * Reports that this member's store is corrupt. etcd's "corrupt cluster" error is not used, because clients would then
 * not retry the read on a healthy member.
 */
export const STORE_DAMAGED = new GrpcError(
  GrpcCode.unavailable,
  "etcdserver: this member's store is damaged; use another member",
);

function isEtcdWrite(path: string): boolean {
  return getMethodTraits(path).isSafeToRetry !== true && ETCD_SERVICES.test(path);
}

/** Returns the server-side timeout for a call with the given client timeout. */
export function serverTimeoutMs(path: string, timeoutMs: number): number {
  return isEtcdWrite(path) ? clampTimerMs(timeoutMs + WRITE_GRACE_MS) : timeoutMs;
}

/** Maps an error to the status that ends the call. Returns null if the error is a server bug. */
export function toFinalStatus(path: string, error: unknown): GrpcError | null {
  if (!(error instanceof GrpcError)) return isCorruptStore(error) ? STORE_DAMAGED : null;
  const isContextError = error.code === GrpcCode.deadlineExceeded || error.code === GrpcCode.cancelled;
  return isContextError && isEtcdWrite(path) ? TIMED_OUT : error;
}
