/**
 * Detects redirects. HTTP clients follow redirects automatically. A refused connection or a 429 may therefore come from
 * the follow-up request, after the original POST was executed. The error does not reveal the redirect, but Node's
 * diagnostics channels for undici and `node:http` do. The channels do not identify the caller, so after one redirect,
 * every attempt in flight counts as possibly executed.
 */
import { lastAttemptSerial } from '../base/attempt-serial.ts';
import { getNodeModule } from '../base/node-modules.ts';
import type { Outcome } from '../base/outcome.ts';
import { isSafeMethod } from './client-errors.ts';

interface Exchange {
  readonly request: { readonly method: string };
  readonly response: { readonly statusCode: number };
}

interface DiagnosticsChannels {
  subscribe(name: string, listener: (exchange: Exchange) => void): void;
}

const REDIRECT_STATUSES = [301, 302, 303, 307, 308];

/** Node's diagnostics channels: undefined before the first use, and null on platforms without them. */
let channels: DiagnosticsChannels | null | undefined;
/** The value of `lastAttemptSerial()` at the most recent redirect of an unsafe request, such as a POST. */
let redirectedAtSerial = -1;

/**
 * Starts observing redirects. Must be called before starting any attempt that will be passed to
 * `mayHaveBeenRedirected`.
 */
export function observeRedirects(): void {
  if (channels !== undefined) return;
  channels = getNodeModule<DiagnosticsChannels>('node:diagnostics_channel') ?? null;
  for (const name of ['undici:request:headers', 'http.client.response.finish']) channels?.subscribe(name, onResponse);
}

function onResponse({ request, response }: Exchange): void {
  if (REDIRECT_STATUSES.includes(response.statusCode) && !isSafeMethod(request.method)) {
    redirectedAtSerial = lastAttemptSerial();
  }
}

/**
 * Whether an unsafe request (such as a POST) may have been redirected during this attempt. If so, the first server may
 * have executed it.
 */
export function mayHaveBeenRedirected(attempt: { readonly serial: number }, outcome: Outcome<unknown>): boolean {
  if (channels !== null) return redirectedAtSerial >= attempt.serial;
  const response = outcome.ok ? outcome.value : (outcome.error as { readonly response?: unknown } | null)?.response;
  return (response as { readonly redirected?: unknown } | null | undefined)?.redirected === true;
}
