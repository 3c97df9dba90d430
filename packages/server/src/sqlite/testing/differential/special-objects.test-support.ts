/** Generates the parts of a schema that are not ordinary tables: virtual tables, views, and tables with special values. */
import type { Choices, Feature } from './choices.test-support.ts';
import type { SchemaObject, Table } from './table.test-support.ts';

/** The column whose values come from the clock or from `random()`. Replicas agree on it, but plain SQLite cannot. */
export const NOISE_COLUMN = 'noise';

interface Template {
  readonly definitions: readonly string[];
  /** Each call returns new candidates, of which one is used. */
  readonly writes: () => readonly string[];
  readonly reads: () => readonly string[];
}

const TEMPLATES = {
  fts3: (choose) => fullText(choose, 'search3', choose.pick(['fts3(body)', 'fts4(body)', 'fts4(body, prefix="2")'])),
  fts5: (choose) => fullText(choose, 'search5', `fts5(body${choose.pick(['', ', tokenize=porter', ", prefix='2'"])})`),
  externalContent,
  rtree,
  view,
  megabyteValue,
  nondeterminism,
} satisfies Partial<Record<Feature, (choose: Choices, table: Table) => Template>>;

export function generateSpecialObjects(choose: Choices, tables: readonly Table[]): SchemaObject[] {
  const enabled = (Object.keys(TEMPLATES) as (keyof typeof TEMPLATES)[]).filter((feature) => choose.has(feature));
  return enabled.map((feature) => {
    const { definitions, writes, reads } = TEMPLATES[feature](choose, choose.pick(tables));
    return {
      definitions,
      write: () => ({ text: choose.pick(writes()), kind: 'write', features: [feature] }),
      read: () => ({ text: choose.pick(reads()), kind: 'read', features: [feature] }),
    };
  });
}

function fullText(choose: Choices, name: string, module: string): Template {
  return {
    definitions: [`create virtual table ${name} using ${module}`],
    writes: () => [
      `insert into ${name} (body) values ('${choose.sentence()}'), ('${choose.sentence()}')`,
      `insert into ${name} (body) values ('${choose.sentence()}')`,
      `insert or replace into ${name} (rowid, body) values (${choose.between(1, 20)}, '${choose.sentence()}')`,
      `update ${name} set body = '${choose.sentence()}' where rowid % 3 = ${choose.below(3)}`,
      `delete from ${name} where ${name} match '${choose.word()} ${choose.word()}'`,
      `insert into ${name} (${name}) values ('${choose.pick(['optimize', 'rebuild', 'integrity-check'])}')`,
    ],
    reads: () => [`select rowid, body from ${name} where ${name} match '${choose.word()}' order by rowid`],
  };
}

/**
 * A full-text index over another table. It refers to rows by their implicit rowid, so it returns wrong rows if
 * replication changes rowids.
 */
function externalContent(choose: Choices): Template {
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
      const rows = choose.list(1, 4, () => `('${choose.label()}', '${choose.sentence()}')`);
      const insert = `insert into articles values ${rows.join(', ')} on conflict do update set body = excluded.body`;
      return [insert, insert, `delete from articles where slug like '${choose.word()}%'`];
    },
    reads: () => [`select rowid, body from article_index where article_index match '${choose.word()}' order by rowid`],
  };
}

function rtree(choose: Choices): Template {
  const box = (): string => `${choose.below(50)}, ${choose.between(48, 99)}.5`;
  return {
    definitions: [
      `create virtual table boxes using ${choose.pick(['rtree', 'rtree_i32'])}(id, x0, x1, y0, y1, +label)`,
    ],
    writes: () => [
      `insert into boxes values (null, ${box()}, ${box()}, '${choose.word()}')`,
      `insert or replace into boxes values (${choose.between(1, 20)}, ${box()}, ${box()}, null)`,
      // More boxes than fit into one node.
      `with recursive n (i) as (values (1) union all select i + 1 from n where i < 60)
        insert into boxes select null, i, i + ${choose.below(9)}, i % 7, 9, i from n`,
      `update boxes set x1 = x1 + 1 where id % 4 = ${choose.below(4)}`,
      `delete from boxes where id % 3 = ${choose.below(3)}`,
    ],
    reads: () => [`select * from boxes where x0 <= ${choose.below(60)} and x1 >= 30 order by id limit 9`],
  };
}

function view(choose: Choices, { name }: Table): Template {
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
      `insert into labels values (${choose.between(1, 90)}, '${choose.label()}')`,
      `update labels set label = label || '!' where label like '${choose.word()}%'`,
      'delete from labels where id = (select min(id) from labels)',
    ],
    reads: () => ['select * from labels order by id, label limit 6'],
  };
}

/** A table with huge values. Its changes exceed one log entry, and its deletions leave long freelists. */
function megabyteValue(choose: Choices): Template {
  const id = (): number => choose.between(1, 2);
  return {
    definitions: ['create table files (id integer primary key, content)'],
    writes: () => [
      `replace into files values (${id()}, printf('%.*c', ${choose.between(1_100_000, 1_500_000)}, '${choose.word()}'))`,
      `replace into files values (${id()}, zeroblob(${choose.between(4_000, 1_200_000)}))`,
      `update files set content = substr(content, ${choose.between(2, 900_000)}) where id = ${id()}`,
      `delete from files where id = ${id()}`,
    ],
    reads: () => ['select id, length(content), substr(content, -5) from files'],
  };
}

function nondeterminism(choose: Choices): Template {
  const noise = (): string => choose.pick(['random()', 'randomblob(20)', "unixepoch('subsec')", 'current_timestamp']);
  return {
    definitions: [`create table samples (id integer primary key, ${NOISE_COLUMN} default (${noise()}))`],
    writes: () => [
      'insert into samples default values',
      `insert into samples values (null, ${noise()})`,
      `update samples set ${NOISE_COLUMN} = ${noise()} where id % 2 = ${choose.below(2)}`,
    ],
    reads: () => [`select id, typeof(${NOISE_COLUMN}) from samples`],
  };
}
