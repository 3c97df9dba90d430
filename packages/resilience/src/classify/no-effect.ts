/**
 * Decides whether a failure proves that the work had no effect. `classify` takes the likeliest reading of an error,
 * whereas a proof must leave no other.
 */
import type { Fields } from '../base/fields.ts';
import { isResilienceError, type Outcome } from '../base/outcome.ts';
import { getErrorStatus } from '../http/client-errors.ts';
import { retryAfterOf } from '../http/retry-after.ts';
import { classify, classifyStatus, getTraits, listCauses, MAX_CAUSES } from './classify.ts';
import { classifyConnectionError } from './connection-error.ts';
import { classifyDatabaseError } from './database-error.ts';
import type { OutcomeClass } from './outcome-class.ts';
import { claimsNoEffect, classifyGrpc, classifyServiceError } from './service-error.ts';

const REJECTION_CLASSES: ReadonlySet<OutcomeClass> = new Set(['refused', 'limited', 'conflict', 'client']);

export function provesNoEffect(outcome: Outcome<unknown>): boolean {
  return isProof(outcome.ok ? outcome.value : outcome.error, { remainingCount: MAX_CAUSES });
}

/** `walk` bounds the number of inspected errors, because causes may form a cycle. */
function isProof(error: unknown, walk: { remainingCount: number }): boolean {
  if (typeof error !== 'object' || error === null || walk.remainingCount-- <= 0) return false;
  if (claimsNoEffect(error)) return true;
  const causes = listCauses(error);
  const areCausesProofs = (): boolean => causes.every((cause) => isProof(cause, walk));
  // The cause of a policy's rejection is the failure of the attempt before it.
  if (isResilienceError(error)) return classify({ ok: false, error }) === 'rejectedLocally' && areCausesProofs();
  // A message may quote anything, such as the body of a response. So it can refute a proof, but not give one.
  const { message } = error as Fields;
  if (typeof message === 'string' && isRejection(error, message) === false) return false;
  const isRejected = isRejection(error, '');
  if (isRejected === undefined) return causes.length > 0 && areCausesProofs();
  return isRejected && !causes.some((cause) => getTraits(classify({ ok: false, error: cause })).isAmbiguous);
}

/** Whether the error itself says that the request was rejected or never sent. Undefined leaves that to its causes. */
function isRejection(error: object, text: string): boolean | undefined {
  const { name, code, syscall } = error as Fields;
  // gRPC also reports RESOURCE_EXHAUSTED for a response that is too large.
  if (classifyGrpc(error) === 'limited') return false;
  // The target's answer comes first, because its message may quote a connection error of the target's own.
  const answer = classifyDatabaseError(error, text) ?? classifyServiceError(error);
  if (answer !== undefined && answer !== 'unavailable') return REJECTION_CLASSES.has(answer);
  const status = getErrorStatus(error, text);
  if (status === 503) return retryAfterOf({ ok: false, error }) === undefined ? undefined : true;
  if (status !== undefined) return REJECTION_CLASSES.has(classifyStatus(status, 'unknown'));
  // gRPC's own client writes the reason for UNAVAILABLE only into the message.
  const reason = classifyGrpc(error) === 'unavailable' ? String((error as Fields)['message']) : text;
  const connection = classifyConnectionError(name, code, reason);
  // A host can also become unreachable on an established connection.
  return connection === undefined ? undefined : connection === 'refused' && syscall !== 'read' && syscall !== 'write';
}
