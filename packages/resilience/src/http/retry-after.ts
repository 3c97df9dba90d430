import { causeChain } from '../base/fields.ts';
import { checkOutcome } from '../base/options.ts';
import { isResilienceError, type Outcome } from '../base/outcome.ts';
import type { Platform } from '../runtime/runtime.ts';
import { systemRuntime } from '../runtime/system.ts';
import { getHeader, parseHttpDate } from './headers.ts';

/**
 * Returns the requested retry delay in ms. It comes from a policy error's `retryAfterMs`, or from a response's
 * Retry-After header (RFC 9110, 10.2.3). The response may be the returned value, or attached to the error.
 * If Retry-After is a date, the delay is measured from the response's Date header to avoid clock skew. Browsers hide
 * the Date header from scripts, so the platform's clock is the fallback.
 */
export function retryAfterOf(
  outcome: Outcome<unknown>,
  platform: Pick<Platform, 'unixMs'> = systemRuntime.platform,
): number | undefined {
  checkOutcome(outcome, 'retryAfterOf');
  // Applications often wrap their HTTP client's errors, so follow the cause chain.
  for (const subject of outcome.ok ? [outcome.value] : causeChain(outcome.error)) {
    const afterMs = readRetryAfter(subject, platform);
    if (afterMs !== undefined) return afterMs;
  }
  return undefined;
}

function readRetryAfter(subject: unknown, platform: Pick<Platform, 'unixMs'>): number | undefined {
  if (isResilienceError(subject)) return subject.retryAfterMs;
  if (typeof subject !== 'object' || subject === null) return undefined;
  const { retryAfterMs, headers, response } = subject as Record<string, unknown>;
  if (typeof retryAfterMs === 'number' && retryAfterMs >= 0) return retryAfterMs;
  const responseHeaders = headers ?? (response as { headers?: unknown } | undefined)?.headers;
  const value = getHeader(responseHeaders, 'retry-after');
  if (value === undefined) return undefined;
  // The standard allows only whole seconds, but real APIs send decimals.
  if (/^(\d+(\.\d*)?|\.\d+)$/.test(value)) return Math.round(Number(value) * 1_000);
  const retryAtMs = parseHttpDate(value);
  if (retryAtMs === undefined) return undefined;
  const sentAtMs = parseHttpDate(getHeader(responseHeaders, 'date') ?? '') ?? platform.unixMs?.();
  return sentAtMs === undefined ? undefined : Math.max(0, retryAtMs - sentAtMs);
}
