/**
 * Detects redirects. HTTP clients follow redirects, so "connection refused" or a 429 may come from the second request,
 * after a POST was executed. The error does not show this, but Node's diagnostics channels for undici and `node:http`
 * do. The channels do not identify the caller, so one redirect makes every attempt in flight ambiguous.
 */
import { type Context, lastAttemptSerial } from '../pipeline/context.ts';
import type { Outcome } from './outcome.ts';
import { isSafeMethod } from './service-error.ts';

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
/** The serial number of the newest attempt when the last redirect of an unsafe request (such as a POST) was seen. */
let redirectedAtSerial = -1;

/**
 * Starts observing redirects. Must be called before starting any attempt that will be passed to
 * `mayHaveBeenRedirected`.
 */
export function observeRedirects(): void {
  if (channels !== undefined) return;
  const { process } = globalThis as { process?: { getBuiltinModule?(name: string): DiagnosticsChannels | undefined } };
  channels = process?.getBuiltinModule?.('node:diagnostics_channel') ?? null;
  for (const name of ['undici:request:headers', 'http.client.response.finish']) channels?.subscribe(name, onResponse);
}

function onResponse({ request, response }: Exchange): void {
  if (REDIRECT_STATUSES.includes(response.statusCode) && !isSafeMethod(request.method)) {
    redirectedAtSerial = lastAttemptSerial();
  }
}

/**
 * Whether the attempt may have sent a request with an unsafe method that was redirected. The first server may have
 * executed such a request.
 */
export function mayHaveBeenRedirected(attempt: Context, outcome: Outcome<unknown>): boolean {
  if (channels !== null) return redirectedAtSerial >= attempt.serial;
  const response = outcome.ok ? outcome.value : (outcome.error as { readonly response?: unknown } | null)?.response;
  return (response as { readonly redirected?: unknown } | null | undefined)?.redirected === true;
}
