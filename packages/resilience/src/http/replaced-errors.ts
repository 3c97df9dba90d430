/** Frees the connection of a response whose error a policy has replaced, unless somebody may still want the body. */
import { asFields, causeChain } from '../base/fields.ts';
import { getNodeModule } from '../base/node-modules.ts';
import type { Platform } from '../runtime/runtime.ts';
import { isResponse, releaseBody } from './response.ts';
import { isWebStream } from './watched-body.ts';

/** For the response of a shared error, the number of callers that hold it beside the last one. */
const otherHolderCounts = new WeakMap<object, number>();

/** Records that several callers get this same error, so that its response is released only if all of them replace it. */
export function noteSharedError(error: unknown, callerCount: number): void {
  for (const response of listResponses(error))
    otherHolderCounts.set(response, (otherHolderCounts.get(response) ?? 0) + callerCount - 1);
}

/**
 * Cancels the bodies that nobody has begun to read. `isUnreachable` says whether the caller has certainly lost access to
 * them. It may be slow, so it is called only if there is such a body.
 */
export function releaseReplacedError(error: unknown, platform: Platform, isUnreachable = (): boolean => true): void {
  for (const response of listResponses(error)) {
    if (listUnreadBodies(response).length === 0 || !isUnreachable()) continue;
    // Reading that has just begun needs a turn of the event loop. undici's `body.text()` shows no sign of it at first, and
    // a clone of node-fetch stalls if the original is destroyed while their pipes start.
    platform.schedule(0, () => release(response));
  }
}

function release(response: object): void {
  const otherHolderCount = otherHolderCounts.get(response) ?? 0;
  if (otherHolderCount > 0) otherHolderCounts.set(response, otherHolderCount - 1);
  else for (const body of listUnreadBodies(response)) releaseBody(body);
}

/** Applications wrap their HTTP client's errors, and so does `retry` when its budget is exhausted. */
function listResponses(error: unknown): Set<object> {
  const responses = [...causeChain(error)].map(({ response }) => response);
  return new Set(responses.filter((response) => typeof response === 'object' && response !== null));
}

function listUnreadBodies(response: object): unknown[] {
  const fields = asFields(response);
  if (isResponse(response)) return fields['bodyUsed'] === false ? [fields['body']].filter(isUnreadStream) : [];
  return [response, fields['body'], fields['data']].filter(isUnreadStream);
}

function isUnreadStream(stream: unknown): boolean {
  const { locked, readableFlowing } = asFields(stream);
  // A Node stream leaves the state null when it is piped, iterated, paused or given a listener for its data.
  const hasNoReader = isWebStream(stream) ? locked === false : readableFlowing === null;
  return hasNoReader && !getNodeModule<{ isDisturbed(stream: unknown): boolean }>('node:stream')?.isDisturbed(stream);
}
