/**
 * Replaces `transaction()` of a Kysely instance. A driver sees only BEGIN and COMMIT, but Polder needs the callback in
 * order to run it again.
 */
import type { Kysely, KyselyPlugin, Transaction } from 'kysely';

type Callback<Tables> = (tx: Transaction<Tables>) => Promise<unknown>;
type RunTransaction<Tables> = (callback: Callback<Tables>, plugins: KyselyPlugin[]) => Promise<unknown>;

/** The methods that return a new plain `Kysely`, which needs the replacement too. Not every version has them all. */
const DERIVING_METHODS = [
  'withPlugin',
  'withoutPlugins',
  'withSchema',
  'withTables',
  '$extendTables',
  '$omitTables',
  '$pickTables',
];

export function redirectTransactions<Tables>(orm: Kysely<Tables>, run: RunTransaction<Tables>): Kysely<Tables> {
  // Kysely's own SQLite driver ignores both settings too.
  const builder = {
    setAccessMode: () => builder,
    setIsolationLevel: () => builder,
    execute: (callback: Callback<Tables>) => run(callback, [...orm.getExecutor().plugins]),
  };
  for (const name of DERIVING_METHODS) {
    const derive = Reflect.get(orm, name) as ((...args: unknown[]) => Kysely<Tables>) | undefined;
    if (derive === undefined) continue;
    Reflect.set(orm, name, (...args: unknown[]) => redirectTransactions(derive.apply(orm, args), run));
  }
  return Object.assign(orm, { transaction: () => builder });
}
