/** Grants and revokes the leases that recipes (locks, elections and so on) use, with retries. */

import { isRetryable } from '../../recovery/recovery.ts';
import type { Lease } from '../../store/types.ts';
import { unlessAborted } from '../../support/deadline.ts';
import { MIN_TTL_MS } from '../../support/duration.ts';
import { type RecipeContext, retryUntilAnswered, trackPendingWork } from './context.ts';

export const DEFAULT_TTL = '10s';

/**
 * The maximum number of background attempts to revoke a lease. After that, the lease is left to expire. An attempt
 * times out after 2 s.
 */
const MAX_REVOKE_ATTEMPTS = 5;

interface LeaseOptions {
  readonly ttlMs: number;
  readonly keepAlive?: boolean;
  readonly signal: AbortSignal;
}

/** Grants a lease, with retries. If the grant succeeds after `signal` was aborted, the lease is revoked. */
export function grantLease(context: RecipeContext, { signal, ttlMs, keepAlive = true }: LeaseOptions): Promise<Lease> {
  return retryUntilAnswered(context, signal, async () => {
    const lease = context.store.lease({ ttl: `${Math.max(MIN_TTL_MS, ttlMs)}ms`, keepAlive });
    try {
      return await unlessAborted(lease, signal);
    } catch (error) {
      lease.then((lateLease) => revokeInBackground(context, lateLease)).catch(() => undefined);
      throw error;
    }
  });
}

/**
 * Like `lease.close()`, but never rejects, because cleanup must not hide the error of the work. After a failure it
 * keeps retrying in the background, and at the latest the lease expires.
 */
export async function closeLease(context: RecipeContext, lease: Lease): Promise<void> {
  await lease.close().catch(() => revokeInBackground(context, lease));
}

export function revokeInBackground(context: RecipeContext, lease: Lease): void {
  void trackPendingWork(context, revokeWithRetries(lease));
}

async function revokeWithRetries(lease: Lease): Promise<void> {
  for (let attempt = 1; attempt <= MAX_REVOKE_ATTEMPTS; attempt++) {
    try {
      return await lease.close();
    } catch (error) {
      if (!isRetryable(error)) return;
    }
  }
}
