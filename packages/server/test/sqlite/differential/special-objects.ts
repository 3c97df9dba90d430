/** Generates the parts of a schema that are not ordinary tables: virtual tables, views, and tables with special values. */
import type { Choices, Feature } from './choices.ts';
import type { SchemaObject, Table } from './table.ts';

/**
 * The column whose values come from the clock or from `random()`. The values match across replicas, but differ from
 * those in the unreplicated SQLite database that serves as the reference.
 */
export const NONDETERMINISTIC_COLUMN = 'noise';

interface Template {
  readonly definitions: readonly string[];
  /** Each call returns new candidate statements, from which the caller picks one. */
  readonly writes: () => readonly string[];
  readonly reads: () => readonly string[];
}

const TEMPLATES = {
  fts3: (choices) =>
    fullTextTemplate(choices, 'search3', choices.pick(['fts3(body)', 'fts4(body)', 'fts4(body, prefix="2")'])),
  fts5: (choices) =>
    fullTextTemplate(choices, 'search5', `fts5(body${choices.pick(['', ', tokenize=porter', ", prefix='2'"])})`),
  externalContent,
  rtree,
  view,
  megabyteValue,
  nondeterminism,
} satisfies Partial<Record<Feature, (choices: Choices, table: Table) => Template>>;

export function generateSpecialObjects(choices: Choices, tables: readonly Table[]): SchemaObject[] {
  const enabledFeatures = (Object.keys(TEMPLATES) as (keyof typeof TEMPLATES)[]).filter((feature) =>
    choices.isEnabled(feature),
  );
  return enabledFeatures.map((feature) => {
    const { definitions, writes, reads } = TEMPLATES[feature](choices, choices.pick(tables));
    return {
      definitions,
      generateWrite: () => ({ text: choices.pick(writes()), kind: 'write', features: [feature] }),
      generateRead: () => ({ text: choices.pick(reads()), kind: 'read', features: [feature] }),
    };
  });
}

function fullTextTemplate(choices: Choices, name: string, module: string): Template {
  return {
    definitions: [`create virtual table ${name} using ${module}`],
    writes: () => [
      `insert into ${name} (body) values ('${choices.sentence()}'), ('${choices.sentence()}')`,
      `insert into ${name} (body) values ('${choices.sentence()}')`,
      `insert or replace into ${name} (rowid, body) values (${choices.intBetween(1, 20)}, '${choices.sentence()}')`,
      `update ${name} set body = '${choices.sentence()}' where rowid % 3 = ${choices.intBelow(3)}`,
      `delete from ${name} where ${name} match '${choices.word()} ${choices.word()}'`,
      `insert into ${name} (${name}) values ('${choices.pick(['optimize', 'rebuild', 'integrity-check'])}')`,
    ],
    reads: () => [`select rowid, body from ${name} where ${name} match '${choices.word()}' order by rowid`],
  };
}

/**
 * A full-text index over another table. It refers to rows by their implicit rowid, so it returns wrong rows if
 * replication changes rowids.
 */
function externalContent(choices: Choices): Template {
  const add = 'insert into article_index (rowid, body) values (new.rowid, new.body);';
  const remove = "insert into article_index (article_index, rowid, body) values ('delete', old.rowid, old.body);";
  return {
    definitions: [
      'create table articles (slug text not null primary key, body text)',
      "create virtual table article_index using fts5(body, content='articles')",
      `create trigger article_added after insert on articles begin ${add} end`,
      `create trigger article_changed after update on articles begin ${remove} ${add} end`,
      `create trigger article_removed after delete on articles begin ${remove} end`,
    ],
    writes: () => {
      const rows = choices.list(1, 4, () => `('${choices.label()}', '${choices.sentence()}')`);
      const insert = `insert into articles values ${rows.join(', ')} on conflict do update set body = excluded.body`;
      return [insert, insert, `delete from articles where slug like '${choices.word()}%'`];
    },
    reads: () => [`select rowid, body from article_index where article_index match '${choices.word()}' order by rowid`],
  };
}

function rtree(choices: Choices): Template {
  const randomRange = (): string => `${choices.intBelow(50)}, ${choices.intBetween(48, 99)}.5`;
  return {
    definitions: [
      `create virtual table boxes using ${choices.pick(['rtree', 'rtree_i32'])}(id, x0, x1, y0, y1, +label)`,
    ],
    writes: () => [
      `insert into boxes values (null, ${randomRange()}, ${randomRange()}, '${choices.word()}')`,
      `insert or replace into boxes values (${choices.intBetween(1, 20)}, ${randomRange()}, ${randomRange()}, null)`,
      // More boxes than fit into one R-tree node.
      `with recursive n (i) as (values (1) union all select i + 1 from n where i < 60)
        insert into boxes select null, i, i + ${choices.intBelow(9)}, i % 7, 9, i from n`,
      `update boxes set x1 = x1 + 1 where id % 4 = ${choices.intBelow(4)}`,
      `delete from boxes where id % 3 = ${choices.intBelow(3)}`,
    ],
    reads: () => [`select * from boxes where x0 <= ${choices.intBelow(60)} and x1 >= 30 order by id limit 9`],
  };
}

function view(choices: Choices, { name }: Table): Template {
  const insteadOf = (event: string, body: string): string =>
    `create trigger labels_${event} instead of ${event} on labels begin ${body}; end`;
  return {
    definitions: [
      `create view labels as select id, b as label from ${name}`,
      insteadOf('insert', `insert into ${name} (id, b) values (new.id, new.label)`),
      insteadOf('update', `update ${name} set b = new.label where id = old.id`),
      insteadOf('delete', `delete from ${name} where id = old.id`),
    ],
    writes: () => [
      `insert into labels values (${choices.intBetween(1, 90)}, '${choices.label()}')`,
      `update labels set label = label || '!' where label like '${choices.word()}%'`,
      'delete from labels where id = (select min(id) from labels)',
    ],
    reads: () => ['select * from labels order by id, label limit 6'],
  };
}

/** A table with huge values. Its changes exceed one log entry, and its deletions leave long freelists. */
function megabyteValue(choices: Choices): Template {
  const id = (): number => choices.intBetween(1, 2);
  return {
    definitions: ['create table files (id integer primary key, content)'],
    writes: () => [
      `replace into files values (${id()}, printf('%.*c', ${choices.intBetween(1_100_000, 1_500_000)}, '${choices.word()}'))`,
      `replace into files values (${id()}, zeroblob(${choices.intBetween(4_000, 1_200_000)}))`,
      `update files set content = substr(content, ${choices.intBetween(2, 900_000)}) where id = ${id()}`,
      `delete from files where id = ${id()}`,
    ],
    reads: () => ['select id, length(content), substr(content, -5) from files'],
  };
}

function nondeterminism(choices: Choices): Template {
  const volatileExpression = (): string =>
    choices.pick(['random()', 'randomblob(20)', "unixepoch('subsec')", 'current_timestamp']);
  return {
    definitions: [
      `create table samples (id integer primary key, ${NONDETERMINISTIC_COLUMN} default (${volatileExpression()}))`,
    ],
    writes: () => [
      'insert into samples default values',
      `insert into samples values (null, ${volatileExpression()})`,
      `update samples set ${NONDETERMINISTIC_COLUMN} = ${volatileExpression()} where id % 2 = ${choices.intBelow(2)}`,
    ],
    reads: () => [`select id, typeof(${NONDETERMINISTIC_COLUMN}) from samples`],
  };
}
