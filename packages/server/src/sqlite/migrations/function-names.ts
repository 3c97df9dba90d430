/** A migration that is a function has no SQL by which a renaming could be recognized. Only the names give hints. */
import { OperationError } from '../../base/errors.ts';
import type { MigrationPlan, MigrationWarning, PlannedMigration } from './migration.ts';

/** Returns what follows the number in a name such as `003_add_cents`. */
function titleOf(name: string): string {
  return /\p{L}{2}.*/u.exec(name)?.[0] ?? name;
}

/**
 * Throws `MigrationRefused` if a pending function is probably an applied one under a new name, and warns if it might be.
 * Kysely's table belongs to one list, so there only the oldest names may vanish. Other programs may have several lists.
 */
export function checkFunctionNames(
  { migrations }: MigrationPlan,
  pending: readonly PlannedMigration[],
  vanished: readonly string[],
  appliedByOrm: ReadonlySet<string>,
): MigrationWarning[] {
  const listed = new Set(migrations.map(({ name }) => name));
  const [first = ''] = listed;
  const vanishedFromOrm = [...appliedByOrm].filter((name) => !listed.has(name));
  const unpruned = vanishedFromOrm.findLast((name) => name > first || !appliedByOrm.has(first));
  const candidates = [...vanished, ...vanishedFromOrm];
  return pending.flatMap(({ name, digest }) => {
    if (digest !== '' || candidates.length === 0) return [];
    const likely = candidates.find((old) => titleOf(old) === titleOf(name)) ?? unpruned;
    const problem = `The migration ${JSON.stringify(name)} may be a new name of ${JSON.stringify(likely ?? candidates.at(-1))}, which is applied and no longer listed`;
    if (likely === undefined) return { code: 'MigrationMissing', message: `${problem}. It runs as a new one.` };
    const remedy = 'If so, restore the old name. If not, list the old name too, with an empty function';
    throw new OperationError('MigrationRefused', 'notApplied', `${problem}. Nothing was changed. ${remedy}.`);
  });
}
