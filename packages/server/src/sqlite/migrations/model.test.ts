/**
 * Seeded lives of projects, whose releases start on two databases. Each effect of a migration inserts its own number.
 * The oracle is plain SQLite, which runs each effect of a successful call once. POLDER_SEED repeats one life.
 */
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { PlainDatabase } from '../../../test/sqlite/migrations/plain-database.ts';
import { SeededRandom } from '../../../test/sqlite/seeded-random.ts';
import { loadArray, planLists } from './lists.ts';
import type { Migration } from './migration.ts';

const { POLDER_SEED } = process.env;
const SEEDS = POLDER_SEED === undefined ? Array.from({ length: 60 }, (_, index) => index + 1) : [Number(POLDER_SEED)];
const SCHEMA = 'create table log (effect)';
const SELECT_LOG = 'select effect from log order by effect';

interface Entry {
  readonly name: string;
  readonly effects: readonly number[];
  readonly isFunction: boolean;
}

/** One module's migrations. A release passes all its lists in one call. */
interface List {
  readonly entries: readonly Entry[];
  readonly replaced: Readonly<Record<string, string | null>>;
  readonly lineEnding: string;
}

const toStatement = (effect: number): string => `insert into log values (${effect});`;

function toMigration({ name, effects, isFunction }: Entry, lineEnding: string): Migration {
  const statements = effects.map(toStatement);
  // The comment makes every renaming an edit too.
  if (!isFunction) return { name, sql: [`-- ${name}`, ...statements].join(lineEnding) };
  return { name, run: async (execute) => void (await execute(statements.join(''))) };
}

/** A careful project declares what it replaces. A careless one does not, and also edits applied SQL. */
class Project {
  readonly #random: SeededRandom;
  readonly #isCareful: boolean;
  #serial = 0;

  constructor(random: SeededRandom, isCareful: boolean) {
    this.#random = random;
    this.#isCareful = isCareful;
  }

  createList(): List {
    return { entries: this.#random.list(1, 3, () => this.#createEntry()), replaced: {}, lineEnding: '\n' };
  }

  change(list: List): List {
    const { entries } = list;
    const index = this.#random.intBelow(entries.length);
    const entry = entries[index] as Entry;
    const head = entries.slice(0, index + 1);
    const append = (): List => ({ ...list, entries: [...entries, this.#createEntry()] });
    const edited = { ...entry, effects: [...entry.effects, ++this.#serial] };
    return this.#random.pick([
      append,
      () => ({ ...list, entries: entries.toSpliced(index, 0, this.#createEntry()) }),
      () => ({ ...list, lineEnding: list.lineEnding === '\n' ? '\r\n' : '\n' }),
      () => this.#replace(list, [entry], this.#createEntry(entry.effects)),
      () => this.#replace(append(), head, this.#createEntry(head.flatMap(({ effects }) => effects))),
      () => (entries.length > 1 ? this.#replace(list, [entry], null) : list),
      () => (this.#isCareful || entry.isFunction ? list : { ...list, entries: entries.with(index, edited) }),
    ])();
  }

  /** Moves the last migration of `from` to the end of `to`, under a new name. */
  move(from: List, to: List): List[] {
    const entry = from.entries.at(-1) as Entry;
    if (from.entries.length === 1) return [from, to];
    const successor = this.#createEntry(entry.effects);
    const declared = this.#isCareful && { [entry.name]: successor.name };
    const kept = Object.entries(from.replaced).filter(([, next]) => next !== entry.name);
    return [
      { ...from, entries: from.entries.slice(0, -1), replaced: Object.fromEntries(kept) },
      { ...to, entries: [...to.entries, successor], replaced: { ...to.replaced, ...declared } },
    ];
  }

  #createEntry(effects: readonly number[] = [++this.#serial]): Entry {
    return { name: `m${++this.#serial}`, effects, isFunction: this.#random.chance(0.4) };
  }

  #replace(list: List, olds: readonly Entry[], successor: Entry | null): List {
    const entries = list.entries.flatMap((entry) =>
      olds.includes(entry) ? (entry === olds[0] && successor) || [] : entry,
    );
    const kept = Object.entries(list.replaced).filter(([, next]) => !olds.some(({ name }) => name === next));
    const declared = this.#isCareful ? olds.map(({ name }) => [name, successor?.name ?? null] as const) : [];
    return { ...list, entries, replaced: Object.fromEntries([...kept, ...declared]) };
  }
}

class Deployment {
  readonly #database = new PlainDatabase(SCHEMA);
  readonly #oracle = new DatabaseSync(':memory:');

  constructor() {
    this.#oracle.exec('create table log (effect primary key on conflict ignore)');
  }

  /** Returns whether the release has started. */
  async start(release: readonly List[]): Promise<boolean> {
    const readRecords = (): unknown[] => this.#database.column('select name from polder_migrations');
    const recordsBefore = readRecords();
    const lists = release.map(({ entries, lineEnding }) =>
      loadArray(entries.map((entry) => toMigration(entry, lineEnding))),
    );
    const replaced = Object.fromEntries(release.flatMap((list) => Object.entries(list.replaced)));
    const error: unknown = await this.#database
      .start(planLists(lists, { replaced }))
      .catch((thrown: unknown) => thrown);
    const effects = release.flatMap(({ entries }) => entries.flatMap((entry) => entry.effects));
    if (error === undefined) this.#oracle.exec(effects.map(toStatement).join(''));
    expect(this.#database.column(SELECT_LOG)).toEqual(this.#oracle.prepare(SELECT_LOG).all().flatMap(Object.values));
    if (error === undefined) return true;
    expect(error).toMatchObject({ code: 'MigrationRefused' });
    expect(readRecords()).toEqual(recordsBefore);
    return false;
  }
}

async function play(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const isCareful = seed % 2 === 0;
  const project = new Project(random, isCareful);
  const production = new Deployment();
  const lagging = new Deployment();
  let release = random.list(1, 2, () => project.createList());
  for (const deployment of [production, lagging]) expect(await deployment.start(release)).toBe(true);
  for (let count = 0; count < 5; count++) {
    const previous = release;
    const [first, second] = previous as [List, List?];
    release =
      second !== undefined && random.chance(0.3)
        ? project.move(first, second).toReversed()
        : previous.map((list) => (random.chance(0.7) ? project.change(list) : list));
    // The previous release starts again in a rolling deployment or a rollback.
    for (const each of [release, previous, release]) expect((await production.start(each)) || !isCareful).toBe(true);
    // This database skips releases, so it may have only a part of a squash.
    if (random.chance(0.5)) await lagging.start(release);
  }
}

it('every effect runs exactly once or its call is refused, and a careful project is never refused', async () => {
  for (const seed of SEEDS) {
    await play(seed).catch((cause: unknown) => {
      throw new Error(`Seed ${seed} fails. Repeat it with POLDER_SEED=${seed}.`, { cause });
    });
  }
});
