import type { Held, Store } from '../store/types.ts';
import { milliseconds } from '../support/duration.ts';
import { misused, typeOf } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import { type RecipeContext, within } from './shared/context.ts';
import { DEFAULT_TTL_MS, firstPlace, timedOut } from './shared/waiter.ts';

/** Longest time for the answers of the members when the program does not want to wait for the lock. */
const TRY_MS = 5_000;

/** Waits for the lock, first come, first served. With `holders`, that many have it at a time. Default `ttl`: 10 s. */
export async function lock(
  context: RecipeContext,
  name: string,
  options: Parameters<Store['lock']>[1] = {},
): Promise<Held> {
  checkName(name, 'A lock');
  checkOptions('lock', options, ['signal', 'timeout', 'ttl', 'holders']);
  const { ttl = DEFAULT_TTL_MS, timeout, signal, holders } = options;
  const ttlMs = milliseconds(ttl, 'The option ttl of lock');
  const timeoutMs = timeout === undefined ? null : milliseconds(timeout, 'The option timeout of lock');
  const isOnlyTried = timeoutMs === 0;
  const limits = { signal, timeoutMs: isOnlyTried ? TRY_MS : timeoutMs, late: () => timedOut(name) };
  return within(context, limits, (signal) =>
    firstPlace(context, name, { ttlMs, value: '', signal, isOnlyTried, holders }),
  );
}

export function checkName(name: string, what: string): void {
  if (typeof name !== 'string' || name === '')
    throw misused(`${what} needs a name, which is ${typeOf(name)}. Give a string that is not empty.`);
  if (!name.isWellFormed())
    throw misused(`${what} has a name with a lone surrogate, which UTF-8 cannot store. Use toWellFormed().`);
}
