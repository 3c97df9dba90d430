/**
 * Classifies a server's error: whether the request had an effect, and what may make a retry succeed.
 *
 * etcd's protocol distinguishes many errors only by their message. Only this file parses those messages; all other code
 * uses the returned fields.
 */

import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { ClientError, type ErrorCode, misuseError } from '../../support/error.ts';
import { OtherClusterError } from './own-cluster.ts';

/** What may make a retry of the request succeed. */
type Remedy = 'none' | 'newLogin' | 'otherMember' | 'laterAttempt';

export interface Failure {
  readonly code: ErrorCode;
  /** Whether the request certainly had no effect. */
  readonly isRejected: boolean;
  readonly remedy: Remedy;
  readonly text: string;
}

/** Error messages that prove that a request had no effect. The gRPC status code alone is ambiguous. */
const REJECTIONS: readonly (readonly [RegExp, ErrorCode, Remedy])[] = [
  [/authentication failed/, 'Unauthenticated', 'none'],
  // The token has expired, or a user or role has changed since. That says nothing about the password.
  [/invalid auth token|auth store is old|in header is old/, 'NoAnswer', 'newLogin'],
  // Authentication was enabled after the login.
  [/user name is empty/, 'Unauthenticated', 'newLogin'],
  [/permission denied/, 'PermissionDenied', 'none'],
  [/no leader|leader changed|proposal dropped|for learner|not capable/, 'NoLeader', 'otherMember'],
  [/meant for another cluster/, 'NoAnswer', 'otherMember'],
  [/too many requests/, 'TooManyRequests', 'laterAttempt'],
  [/database space exceeded/, 'NoSpace', 'none'],
  [/corrupt cluster/, 'CorruptCluster', 'none'],
  [/too large lease TTL/, 'Misused', 'none'],
  [/too many operations|too large|larger than max/, 'TooLarge', 'none'],
  [/lease not found/, 'LeaseLost', 'none'],
  [/has been compacted/, 'Compacted', 'none'],
  [/future revision/, 'Reset', 'none'],
];

/** Servers return these codes before they execute a request. */
const INVALID_REQUEST_CODES: readonly number[] = [
  GrpcCode.invalidArgument,
  GrpcCode.notFound,
  GrpcCode.failedPrecondition,
  GrpcCode.outOfRange,
  GrpcCode.unimplemented,
];

const CONNECT_CODES_BY_RELEVANCE: readonly ErrorCode[] = ['Unauthenticated', 'NoLeader', 'NotTrusted'];

export function classifyFailure(error: GrpcError): Failure {
  const { code, message: text, neverSent } = error;
  if (neverSent) return { code: 'NoAnswer', isRejected: true, remedy: 'otherMember', text };
  // This request may have been applied: gRPC servers check the size of the response only after executing the request.
  if (/trying to send message larger/.test(text)) return { code: 'TooLarge', isRejected: false, remedy: 'none', text };
  const [, errorCode, remedy] = REJECTIONS.find(([pattern]) => pattern.test(text)) ?? [];
  if (errorCode !== undefined && remedy !== undefined) return { code: errorCode, isRejected: true, remedy, text };
  if (INVALID_REQUEST_CODES.includes(code)) return { code: 'Misused', isRejected: true, remedy: 'none', text };
  if (code === GrpcCode.unauthenticated) {
    return { code: 'Unauthenticated', isRejected: true, remedy: 'newLogin', text };
  }
  if (code === GrpcCode.resourceExhausted) {
    return { code: 'TooManyRequests', isRejected: true, remedy: 'laterAttempt', text };
  }
  const isTimeout = code === GrpcCode.deadlineExceeded || /timed out/.test(text);
  const remedyForReads = code === GrpcCode.unavailable ? 'otherMember' : 'none';
  return { code: isTimeout ? 'Timeout' : 'Unknown', isRejected: false, remedy: remedyForReads, text };
}

/** Reports a lost response as `NoAnswer`, where `Unknown` would claim that a write to the store may have been applied. */
export function unknownAsNoAnswer(code: ErrorCode): ErrorCode {
  return code === 'Unknown' ? 'NoAnswer' : code;
}

/** Whether a login failed only because the cluster has authentication disabled. */
export function isAuthDisabled({ message }: GrpcError): boolean {
  return message.includes('authentication is not enabled');
}

/** Returns the error for a member's refusal of a request that names another cluster, if `message` is one. */
export function findOtherClusterError(address: string, message: string): OtherClusterError | undefined {
  const match = /meant for another cluster(?: than (.*))?/.exec(message);
  return match === null ? undefined : new OtherClusterError(address, match[1] ?? '', true);
}

function isCausedByOtherCluster(error: unknown): boolean {
  return error instanceof OtherClusterError || (error instanceof Error && isCausedByOtherCluster(error.cause));
}

/** Returns the failure that best explains why no address gives a connection. It names another cluster that has answered. */
export function summarizeConnectFailures(failures: readonly ClientError[]): ClientError | null {
  const byRelevance = CONNECT_CODES_BY_RELEVANCE.map((code) => failures.find((failure) => failure.code === code));
  const best = byRelevance.find((failure) => failure !== undefined) ?? failures[0] ?? null;
  const other = failures.find(isCausedByOtherCluster);
  if (best === null || other === undefined || other === best) return best;
  return new ClientError(best.code, best.outcome, `${best.message}; ${other.message}`, { cause: best.cause });
}

/** Converts a server's reason for cancelling a watch to an error. The reason comes without a status code. */
export function watchCancelError(reason: string): ClientError | GrpcError {
  if (/range is empty/.test(reason))
    return misuseError('The span of the watch is empty: its end must be after its start.');
  const code = /permission denied|auth/.test(reason) ? GrpcCode.permissionDenied : GrpcCode.unavailable;
  return new GrpcError(code, reason || 'the server ended the watch');
}

/**
 * Classifies a `GrpcError`. Any other error is a bug and is rethrown, so that it does not look like a failed request.
 */
export function classifyOrRethrow(error: unknown): Failure {
  if (error instanceof GrpcError) return classifyFailure(error);
  throw error;
}
