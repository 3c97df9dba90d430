/** Preloaded with `--import`, this makes Node load the ORMs that `.ci/install` has put into `.cache/oldest-orms`. */
import { registerHooks } from 'node:module';

const parentURL = new URL('../../../../.cache/oldest-orms/', import.meta.url).href;

registerHooks({
  resolve(specifier, context, next) {
    if (!/^(kysely|drizzle-orm)(\/|$)/.test(specifier)) return next(specifier, context);
    // Kysely 0.28 exports its migrator from its main entry point.
    return next(specifier === 'kysely/migration' ? 'kysely' : specifier, { ...context, parentURL });
  },
});
