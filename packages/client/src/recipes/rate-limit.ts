import type { RateLimit, RequestOptions, Store } from '../store/types.ts';
import { toMilliseconds } from '../support/duration.ts';
import { misuseError } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import { checkName } from './shared/arguments.ts';
import { type RecipeContext } from './shared/context.ts';

/**
 * A sliding-window rate limit across processes. Permits in use are stored in keys whose leases last for the window, so
 * no wall clock matters. A lease's TTL is rounded to whole seconds and includes the reservation's validity. With a short
 * `per`, the actual rate is therefore noticeably lower than the configured one.
 */
export function rateLimit(context: RecipeContext, name: string, options: Parameters<Store['rateLimit']>[1]): RateLimit {
  checkName(name, 'A rate limit');
  checkOptions('rateLimit', options, ['limit', 'per']);
  const perMs = toMilliseconds(options.per, 'The option per of rateLimit');
  if (options.limit === undefined) throw misuseError('rateLimit needs the option `limit`.');
  const rate = { name: `rates/${name}`, limit: options.limit, perMs };
  return {
    take(takeOptions: RequestOptions = {}) {
      // The line settles the caller's own promise, so that the caller runs before the next permit is handed out.
      const caller = Promise.withResolvers<void>();
      import('./permit-line.ts')
        .then(({ PermitLine }) => PermitLine.of(context, rate).serve(caller, takeOptions))
        .catch(caller.reject);
      return caller.promise;
    },
  };
}
