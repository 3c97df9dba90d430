/** Turns the argument of one call of `migrate` into a plan for each of its lists. */
import { PolderError } from '@polder/core/internal';
import {
  collectNames,
  type FileChoices,
  type ListOptions,
  type MigrateOptions,
  type Migration,
  type MigrationPlan,
  planMigrations,
} from './migration.ts';

export const LOAD_LIST = Symbol.for('polder.loadList');

/** A list whose files or modules have been read. */
export interface LoadedList {
  /** The names that `baseline` and `replaced` may use for its migrations. */
  readonly names: readonly string[];
  plan(options: ListOptions): MigrationPlan;
}

/** The result of an ORM instance's `migrations`. */
export interface OrmList {
  [LOAD_LIST](): Promise<LoadedList>;
}

export interface FolderList {
  /** A path or a `file:` URL. */
  readonly folder: string | URL;
  /** Says of each doubtful file whether to run or to skip it. The error `MigrationRefused` prints this option. */
  readonly files?: FileChoices;
}

export type MigrationList = string | Migration | readonly Migration[] | FolderList | OrmList;

export function loadArray(list: string | readonly Migration[]): LoadedList {
  return {
    names: planMigrations(list, {}).migrations.map(({ name }) => name),
    plan: (options) => planMigrations(list, options),
  };
}

/** Joins neighbouring migrations into one array, in which their order counts. */
export function groupMigrations(items: readonly MigrationList[]): Exclude<MigrationList, Migration>[] {
  const lists: Exclude<MigrationList, Migration>[] = [];
  let group: Migration[] = [];
  for (const item of items) {
    if (typeof item !== 'object' || !('name' in item)) lists.push(item);
    else if (lists.at(-1) === group) group.push(item);
    else lists.push((group = [item]));
  }
  return items.length === 0 ? [[]] : lists;
}

/** Gives each list the baseline and the successors that it has. Throws `InvalidOptions` for a duplicate or unknown name. */
export function planLists(
  lists: readonly LoadedList[],
  { baseline = [], replaced = {} }: MigrateOptions,
): MigrationPlan[] {
  const baselines = [baseline].flat();
  // The first list gets the unknown names, and rejects them.
  const findOwner = (name: string): LoadedList | undefined =>
    lists.find(({ names }) => names.includes(name)) ?? lists[0];
  const plans = lists.map((list) => {
    const named = baselines.filter((name) => name !== '' && findOwner(name) === list);
    if (named.length > 1)
      throw new PolderError(
        'InvalidOptions',
        `Invalid baselines ${JSON.stringify(named)}. Name at most one migration of each list.`,
      );
    const ownBaseline = named[0] ?? baselines.find((name) => name === '');
    const ownEntries = Object.entries(replaced).filter(
      ([, successor]) => successor === null || findOwner(successor) === list,
    );
    return list.plan({
      replaced: Object.fromEntries(ownEntries),
      ...(ownBaseline !== undefined && { baseline: ownBaseline }),
    });
  });
  // Names are unique across the lists, too.
  collectNames(plans.flatMap(({ migrations }) => migrations));
  return plans;
}
