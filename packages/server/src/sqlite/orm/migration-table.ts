/** Reads the table in which Kysely's own migrator records the applied migrations. */
import type { MigrateOptions, ReplicatedSqlite, SQLOutputValue } from '../index.ts';
import { quoteName } from '../sql/database.ts';

/** Returns the migrations' names, or an empty array if the table does not exist. */
export async function readMigrationTable(
  db: ReplicatedSqlite,
  table: string,
  options: MigrateOptions,
): Promise<SQLOutputValue[]> {
  const { baseline: _, ...callOptions } = options;
  // Wait until the member is up to date, by running an empty list of migrations. `migrate` is used for its long
  // timeout, because the other members may not have started yet.
  await db.migrate([], callOptions);
  return db.read(
    (sql) => {
      if (sql.prepare('select 1 from pragma_table_info(?)').get(table) === undefined) return [];
      const rows = sql.prepare(`select name from ${quoteName(table)}`).all();
      return rows.map((row) => row['name'] ?? null);
    },
    { local: true },
  );
}
