/** Changes the two things about a Kysely instance that no dialect can: its `transaction()` and its streams. */
import type { Kysely, KyselyPlugin, QueryExecutor, Transaction } from 'kysely';

export type Callback<Tables> = (tx: Transaction<Tables>) => Promise<unknown>;
type RunTransaction<Tables> = (callback: Callback<Tables>, plugins: KyselyPlugin[]) => Promise<unknown>;

/** The methods that return a new plain `Kysely`. Not every version has them all. */
const INSTANCE_COPIERS = [
  'withPlugin',
  'withoutPlugins',
  'withSchema',
  'withTables',
  '$extendTables',
  '$omitTables',
  '$pickTables',
];
const EXECUTOR_COPIERS = ['withConnectionProvider', 'withPlugin', 'withPlugins', 'withPluginAtFront', 'withoutPlugins'];

/** Replaces `transaction()`. A driver sees only BEGIN and COMMIT, but Polder needs the callback. */
export function redirectTransactions<Tables>(orm: Kysely<Tables>, run: RunTransaction<Tables>): Kysely<Tables> {
  // Kysely's own SQLite driver ignores both settings too.
  const builder = {
    setAccessMode: () => builder,
    setIsolationLevel: () => builder,
    execute: (callback: Callback<Tables>) => run(callback, [...orm.getExecutor().plugins]),
  };
  patchCopies(orm, INSTANCE_COPIERS, (copy) => redirectTransactions(copy, run));
  return Object.assign(orm, { transaction: () => builder });
}

/**
 * Makes `stream()` read all rows before it yields the first. Otherwise it would keep the connection of a transaction,
 * and a query inside its loop would wait for ever.
 */
export function bufferStreams(executor: QueryExecutor): QueryExecutor {
  const stream = executor.stream.bind(executor);
  executor.stream = async function* <Row>(...args: Parameters<typeof stream>) {
    const results = [];
    for await (const result of stream<Row>(...args)) results.push(result);
    yield* results;
  };
  patchCopies(executor, EXECUTOR_COPIERS, bufferStreams);
  return executor;
}

function patchCopies<Target extends object>(
  target: Target,
  copiers: readonly string[],
  patch: (copy: Target) => Target,
): void {
  for (const name of copiers) {
    const copy = Reflect.get(target, name) as ((...args: unknown[]) => Target) | undefined;
    if (copy !== undefined) Reflect.set(target, name, (...args: unknown[]) => patch(copy.apply(target, args)));
  }
}
