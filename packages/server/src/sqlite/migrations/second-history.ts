/** An ORM can keep several histories in one database, each in its own table. Polder knows a migration only by its name. */
import type { DatabaseSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import { quoteName } from '../sql/database.ts';
import { hasTable } from '../sql/internal-tables.ts';

/** The columns of each ORM's table, and how its rows match Polder's records. */
const HISTORIES = {
  kysely: { columns: 'name,timestamp', match: 'other.name = record.name' },
  drizzle: { columns: 'id,hash,created_at', match: 'other.hash = record.digest' },
};
const SELECT_TABLES = `select name from sqlite_schema as candidate where type = 'table' and name <> ? collate nocase
  and case when rootpage > 0 then (select group_concat(name) from pragma_table_info(candidate.name)) end = ?`;

/** Throws `MigrationRefused` if one of `migrations`, which `table` lacks, would be skipped because another history has it. */
export function assertOwnHistory(
  database: DatabaseSync,
  orm: keyof typeof HISTORIES,
  table: string,
  migrations: readonly { readonly name: string; readonly digest?: string }[],
): void {
  if (migrations.length === 0 || !hasTable(database, 'polder_migrations')) return;
  const { columns, match } = HISTORIES[orm];
  for (const { name: otherTable } of database.prepare(SELECT_TABLES).all(table, columns)) {
    const select = `select record.name, record.digest from polder_migrations as record join ${quoteName(String(otherTable))} as other on ${match}`;
    const taken = new Map(
      database
        .prepare(select)
        .all()
        .map(({ name, digest }) => [name, digest]),
    );
    // The same SQL under the same name is the same migration, whose history has only moved.
    const name = migrations.find((each) => taken.has(each.name) && taken.get(each.name) !== each.digest)?.name;
    if (name === undefined) continue;
    const problem = `The history in ${JSON.stringify(otherTable)} already has a migration named ${JSON.stringify(name)}. Nothing was changed`;
    const remedy = "If this is another one, put its module's name before its own. If it is the same, pass a baseline";
    throw new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
  }
}
