import type { LockHandle, Store } from '../store/types.ts';
import { withDeadline } from '../support/deadline.ts';
import { toMilliseconds, withUnitToMs } from '../support/duration.ts';
import { checkOptions } from '../support/options.ts';
import { TRY_ONCE_TIMEOUT_MS } from '../support/timing.ts';
import { checkName } from './shared/arguments.ts';
import { type RecipeContext } from './shared/context.ts';
import { formatHolders } from './shared/holders.ts';
import { DEFAULT_TTL } from './shared/leases.ts';
import { acquire, acquireTimeoutError } from './shared/waiter.ts';

/** Implements `Store.lock`. */
export async function lock(
  context: RecipeContext,
  name: string,
  options: Parameters<Store['lock']>[1] = {},
): Promise<LockHandle> {
  checkName(name, 'A lock');
  checkOptions('lock', options, ['signal', 'timeout', 'ttl', 'holders']);
  const { ttl = DEFAULT_TTL, timeout, signal, holders = 1 } = options;
  const ttlMs = withUnitToMs(ttl, 'The option ttl of lock');
  const timeoutMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of lock');
  const isTryOnly = timeoutMs === 0;
  const limits = {
    signal,
    timeoutMs: isTryOnly ? TRY_ONCE_TIMEOUT_MS : timeoutMs,
    createTimeoutError: () => acquireTimeoutError(name, timeoutMs || TRY_ONCE_TIMEOUT_MS),
  };
  const value = formatHolders(holders);
  return withDeadline(context, limits, (signal) =>
    acquire(context, name, { description: `the lock "${name}"`, ttlMs, value, signal, isTryOnly, holders }),
  );
}
