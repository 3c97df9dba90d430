/**
 * A function has no SQL by which a renaming could be recognized, so a new one must not run while another one of its list
 * has vanished. A database may have several lists. Each migration of a list with functions is therefore also recorded as
 * `list:NAME`, with the list's id as the digest.
 */
import { OperationError } from '../../base/errors.ts';
import type { MigrationRecord } from '../sql/internal-tables.ts';
import type { MigrationPlan, PlannedMigration } from './migration.ts';

/** An id has this prefix too, so that no release mistakes the record for a vanished function or a renamed migration. */
const LIST_PREFIX = 'list:';

export class FunctionList {
  readonly #plan: MigrationPlan;
  readonly #digests: ReadonlyMap<string, string>;
  /** The ids of the lists to which the plan's migrations belong. There are several if lists were merged. */
  readonly #ids: readonly string[];

  /** `digests` has the database's records by name. */
  constructor(plan: MigrationPlan, digests: ReadonlyMap<string, string>) {
    this.#plan = plan;
    this.#digests = digests;
    this.#ids = plan.migrations.flatMap(({ name }) => digests.get(LIST_PREFIX + name) ?? []);
  }

  /** Returns the record that assigns a migration to this list, unless it exists or is not needed. */
  listMissingRecords({ name }: PlannedMigration): MigrationRecord[] {
    const { isList, migrations } = this.#plan;
    if (!isList || this.#digests.has(LIST_PREFIX + name) || !migrations.some(isFunction)) return [];
    return [{ name: LIST_PREFIX + name, digest: this.#ids[0] ?? `${LIST_PREFIX}${migrations[0]?.name}` }];
  }

  /** Throws `MigrationRefused` if a pending function may be an applied one under a new name. An ORM's table is one list. */
  assertNoneRenamed(
    pending: readonly PlannedMigration[],
    vanished: readonly string[],
    appliedByOrm: Iterable<string>,
  ): void {
    const listed = new Set(this.#plan.migrations.map(({ name }) => name));
    const vanishedFromOrm = [...appliedByOrm].find((name) => !listed.has(name));
    for (const { name } of pending.filter(isFunction)) {
      const formerName = vanishedFromOrm ?? vanished.find((old) => this.#mayBeFormerName(old, name));
      if (formerName === undefined) continue;
      const problem = `The migration ${JSON.stringify(name)} may be a new name of ${JSON.stringify(formerName)}, which is applied and no longer listed`;
      const remedy =
        'If so, restore the old name. If not, list the old name too. Its function may be empty if no database needs it';
      throw new OperationError('MigrationRefused', 'notApplied', `${problem}. Nothing was changed. ${remedy}.`);
    }
  }

  /** A list is unknown if 0.8.0 or earlier has run it, or if all its names are new. Then only the names give a hint. */
  #mayBeFormerName(old: string, name: string): boolean {
    const id = this.#digests.get(LIST_PREFIX + old);
    return id === undefined || this.#ids.length === 0 ? titleOf(old) === titleOf(name) : this.#ids.includes(id);
  }
}

function isFunction({ digest }: PlannedMigration): boolean {
  return digest === '';
}

/** Returns what follows the number in a name such as `003_add_cents`. */
function titleOf(name: string): string {
  return /\p{L}{2}.*/u.exec(name)?.[0] ?? name;
}
