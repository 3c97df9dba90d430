/** Generates an ordinary table, its indexes and triggers, and statements that use it. */
import type { SQLInputValue } from '../../index.ts';
import type { Choices, Feature } from './choices.test-support.ts';
import type { GeneratedStatement } from './script.test-support.ts';

/** A part of a schema that generates its own statements. */
export interface SchemaObject {
  /** The statements that create the object. */
  readonly definitions: readonly string[];
  write(): GeneratedStatement;
  read(): GeneratedStatement;
}

type Key = 'integer' | 'autoincrement' | 'keyless' | 'textKey' | 'untypedKey' | 'compositeKey';

const KEYS = ['autoincrement', 'keyless', 'textKey', 'untypedKey', 'compositeKey'] as const;
const RESOLUTIONS = ['replace', 'replace', 'ignore', 'ignore', 'fail', 'abort', 'rollback'];
const ACTIONS = ['cascade', 'cascade', 'cascade', 'set null', 'set default', 'restrict', 'no action'];
const MAX_ROWID = 2n ** 63n - 1n;

/**
 * Every table has the columns `id`, `a` (integer), `b` (string), `c` (any value) and `parent`. Schema changes keep
 * these columns, so that a statement can be generated without knowing which earlier statements succeeded.
 */
export class Table implements SchemaObject {
  readonly name: string;
  readonly definitions: readonly string[];
  readonly #choose: Choices;
  readonly #features: Feature[] = [];
  readonly #key: Key;
  readonly #hasRowid: boolean;
  readonly #parent: Table | null;
  /** The part of `create table` after the name. */
  readonly #body: string;

  /** Foreign keys refer only to `earlier` tables and to this one, so tables can be dropped in reverse order. */
  constructor(choose: Choices, earlier: readonly Table[]) {
    const used = this.#features;
    this.name = `t${earlier.length}`;
    this.#choose = choose;
    const key = choose.pick(KEYS);
    this.#key = choose.use(key, 0.9, used) ? key : 'integer';
    this.#hasRowid = ['autoincrement', 'keyless'].includes(this.#key) || !choose.use('withoutRowid', 0.45, used);
    const parents = [...earlier, ...earlier, this].filter((each) => !['keyless', 'compositeKey'].includes(each.#key));
    this.#parent = parents.length > 0 && choose.use('cascade', 0.8, used) ? choose.pick(parents) : null;
    this.#body = this.#generateBody();
    this.definitions = [
      `create table ${this.name} ${this.#body}`,
      ...choose.list(0, 2, () => this.#createIndex(used)),
      ...choose.list(0, 3, () => this.#createTrigger(used)).flat(),
    ];
  }

  #generateBody(): string {
    const [choose, used] = [this.#choose, this.#features];
    const isStrict = choose.use('strict', 0.4, used);
    const any = isStrict ? 'any' : '';
    const collate = () => (choose.use('collation', 0.7, used) ? ` collate ${choose.pick(['nocase', 'rtrim'])}` : '');
    const onConflict = () =>
      choose.use('conflictClause', 0.3, used) ? ` on conflict ${choose.pick(RESOLUTIONS)}` : '';
    const keys: Record<Key, () => string> = {
      integer: () => `integer primary key${onConflict()}`,
      autoincrement: () => 'integer primary key autoincrement',
      keyless: () => 'integer',
      textKey: () => `text${collate()} primary key${onConflict()}`,
      untypedKey: () => `${any} primary key`,
      compositeKey: () => 'integer',
    };
    const columns = [
      `id ${keys[this.#key]()}`,
      `a integer not null${onConflict()} default 7${choose.pick(['', ' check (a < 98)'])}`,
      `b text${collate()}${choose.chance(0.3) ? ` unique${onConflict()}` : ''}`,
      `c ${isStrict ? 'any' : choose.pick(['', 'blob', 'real', 'numeric', 'text'])}`,
      `parent ${any}${this.#generateReference()}`,
    ];
    if (choose.use('generatedColumn', 0.6, used)) {
      columns.push(`g text as (${choose.pick(['a * 2', 'upper(b) || a'])}) ${choose.pick(['stored', 'virtual'])}`);
    }
    if (this.#key === 'compositeKey') columns.push(`primary key (id, a desc)${onConflict()}`);
    const options = [...(isStrict ? ['strict'] : []), ...(this.#hasRowid ? [] : ['without rowid'])];
    return `(${columns.join(', ')}) ${options.join(', ')}`;
  }

  #generateReference(): string {
    if (this.#parent === null) return '';
    const choose = this.#choose;
    const deferred = choose.use('deferredKey', 0.6, this.#features) ? ' deferrable initially deferred' : '';
    return ` references ${this.#parent.name} (id) on delete ${choose.pick(ACTIONS)} on update ${choose.pick(ACTIONS)}${deferred}`;
  }

  #createIndex(used: Feature[]): string {
    const choose = this.#choose;
    const terms = choose.use('expressionIndex', 0.7, used)
      ? choose.pick(['(lower(b), a)', '(a % 10, length(c), id)', '(b collate nocase desc) where a > 50'])
      : choose.pick(['(a, b)', '(parent, id)', '(c, b)']);
    return `create ${choose.pick(['', '', 'unique '])}index if not exists ${this.#dependentName('index')} on ${this.name} ${terms}`;
  }

  #createTrigger(used: Feature[]): string[] {
    const choose = this.#choose;
    const event = choose.pick(['insert', 'update', 'update of b', 'delete']);
    const row = event === 'delete' ? 'old' : 'new';
    const head = `create trigger if not exists ${this.#dependentName('trigger')}`;
    if (choose.use('raise', 0.4, used)) {
      const raise = choose.pick(['ignore', "abort, 'aborted'", "fail, 'failed'", "rollback, 'rolled back'"]);
      const when = `${choose.pick(['before', 'after'])} ${event} on ${this.name} when ${row}.a % 13 = ${choose.below(13)}`;
      return [`${head} ${when} begin select raise(${raise}); end`];
    }
    if (!choose.use('trigger', 0.9, used)) return [];
    const body = choose.pick([
      `insert into audit (event, subject) values ('${event} ${this.name}', ${row}.id)`,
      `update ${this.name} set a = a + 1 where id = ${row}.id and a % 4 <> 0`,
      `delete from audit where subject = ${row}.id`,
    ]);
    return [`${head} after ${event} on ${this.name} begin ${body}; end`];
  }

  #dependentName(type: 'index' | 'trigger'): string {
    return `${this.name}_${type}${this.#choose.below(4)}`;
  }

  write(): GeneratedStatement {
    const choose = this.#choose;
    if (choose.chance(0.5)) return this.insert();
    const features = [...this.#features];
    const text = choose.chance(0.75)
      ? `update${this.#resolution(features)} ${this.name} set ${this.#assignment(features)} where ${this.#condition()}`
      : `delete from ${this.name} where ${this.#condition()}`;
    return { text: `${text}${this.#returning(features)}`, kind: 'write', features };
  }

  insert(): GeneratedStatement {
    const choose = this.#choose;
    const features = [...this.#features];
    const values: SQLInputValue[] = [];
    const bind = (value: SQLInputValue): string => {
      values.push(value);
      return '?';
    };
    const row = (): string => {
      const columnValues = [this.#keyValue(features), this.#integer(), choose.label(), this.#anyValue(features)];
      return `(${columnValues.map(choose.chance(0.5) ? bind : toLiteral).join(', ')}, ${this.#parentValue()})`;
    };
    const head = `insert${this.#resolution(features)} into ${this.name} (id, a, b, c, parent)`;
    const isUpsert = choose.use('upsert', 0.3, features);
    const action = choose.pick(['nothing', 'update set c = excluded.c', 'update set a = a + 1 where a < excluded.a']);
    const tail = `${isUpsert ? ` on conflict do ${action}` : ''}${this.#returning(features)}`;
    const text = `${head} values ${choose.list(1, 3, row).join(', ')}${tail}`;
    return { text, values, kind: this.#hasRowid && !isUpsert ? 'insert' : 'write', features };
  }

  /** Returns an insert of enough rows to split pages. */
  fill(): GeneratedStatement {
    const [first, count] = [this.#choose.between(100, 5_000), this.#choose.pick([5, 20, 120])];
    const series = `with recursive n (i) as (values (${first}) union all select i + 1 from n where i < ${first + count})`;
    const id = this.#key === 'textKey' ? "'Key' || i" : 'i';
    const row = `${id}, i % 7 * 13, 'Row ' || i, printf('%.*c', i % 90, 'c'), ${this.#parentValue()}`;
    const text = `${series} insert or ignore into ${this.name} (id, a, b, c, parent) select ${row} from n`;
    return { text, kind: 'write', features: this.#features };
  }

  read(): GeneratedStatement {
    const { name } = this;
    const text = this.#choose.pick([
      `select ${this.#hasRowid ? 'rowid as row, ' : ''}* from ${name} where ${this.#condition()} limit 8`,
      `select * from ${name} limit 3`,
      `select count(*), total(a), min(b), max(id) from ${name}`,
      `select b, rank() over (order by b) from ${name} order by b, id limit 5`,
      `select x.id, y.id, y.b from ${name} x left join ${this.#parent?.name ?? name} y on y.id = x.parent limit 5`,
    ]);
    return { text, kind: 'read', features: this.#features };
  }

  /** Returns statements that change the schema of this table. */
  alter(): string[] {
    const { name } = this;
    const choose = this.#choose;
    const alter = `alter table ${name}`;
    const column = `extra${choose.below(3)}`;
    return choose.pick([
      () => [this.#createIndex([])],
      () => [`drop trigger if exists ${this.#dependentName('trigger')}`, ...this.#createTrigger([])],
      () => [`drop index if exists ${this.#dependentName('index')}`, `reindex ${name}`],
      () => [`${alter} add column ${column} text default '${choose.word()}'`],
      () => [`${alter} add column scratch integer default 1`, `${alter} drop column scratch`],
      () => [`${alter} rename column c to renamed`, `${alter} rename column renamed to c`],
      () => [`${alter} rename to renamed`, `alter table renamed rename to ${name}`],
      () => [`drop table if exists copy`, `create table copy as select id, b from ${name} where ${this.#condition()}`],
    ])();
  }

  /**
   * Returns the statements with which Prisma rebuilds a table. With foreign keys on, they would delete the rows of
   * child tables.
   */
  rebuild(): string[] {
    const { name } = this;
    return [
      `create table new_${name} ${this.#body}`,
      `insert into new_${name} (id, a, b, c, parent) select id, a, b, c, parent from ${name}`,
      `drop table ${name}`,
      `alter table new_${name} rename to ${name}`,
      ...this.definitions.slice(1),
    ];
  }

  #resolution(used: Feature[]): string {
    return this.#choose.use('conflictClause', 0.4, used) ? ` or ${this.#choose.pick(RESOLUTIONS)}` : '';
  }

  #returning(used: Feature[]): string {
    return this.#choose.use('returning', 0.3, used) ? ` returning ${this.#choose.pick(['*', 'id', 'a, b'])}` : '';
  }

  #assignment(used: Feature[]): string {
    const choose = this.#choose;
    // The new key equals the old one in comparisons, but is stored differently.
    const equalKey = { textKey: choose.pick(['lower(id)', 'upper(id)', "id || ' '"]), untypedKey: 'id * 1.0' };
    return choose.pick([
      () => `a = (a + ${choose.between(1, 20)}) % 99`,
      () => `b = ${choose.pick(['lower(b)', 'upper(b)', "b || 'x'", 'null'])}`,
      () => `c = ${toLiteral(this.#anyValue(used))}`,
      () => `parent = ${this.#parentValue()}`,
      () => `id = ${this.#key === 'textKey' || this.#key === 'untypedKey' ? equalKey[this.#key] : 'id % 1000 + 40'}`,
      () => (this.#key === 'keyless' ? 'rowid = rowid + 1000' : `(a, c) = (${toLiteral(this.#integer())}, a)`),
    ])();
  }

  #condition(): string {
    const choose = this.#choose;
    return choose.pick([
      `id in (select id from ${this.name} order by id limit ${choose.between(1, 3)} offset ${choose.below(4)})`,
      `id = (select max(id) from ${this.name})`,
      `a % 5 = ${choose.below(5)}`,
      `b like '${choose.word()}%'`,
      `b > '${choose.label()}'`,
    ]);
  }

  #keyValue(used: Feature[]): SQLInputValue {
    const choose = this.#choose;
    const small = choose.between(1, 60);
    if (this.#key === 'textKey') return choose.chance(0.03) ? null : choose.label();
    if (this.#key === 'untypedKey') return choose.pick([BigInt(small), small, String(small)]);
    if (choose.use('largeId', 0.1, used)) {
      // After the largest rowid, AUTOINCREMENT fails with SQLITE_FULL. Other tables would pick rowids at random.
      if (this.#key === 'autoincrement' && choose.chance(0.15)) return MAX_ROWID;
      return choose.pick([2n ** 53n, 2n ** 62n, -(2n ** 62n)]) + BigInt(small);
    }
    return this.#hasRowid && choose.chance(0.5) ? null : BigInt(small);
  }

  #integer(): SQLInputValue {
    return this.#choose.chance(0.02) ? this.#choose.pick([null, 'many']) : BigInt(this.#choose.below(100));
  }

  #anyValue(used: Feature[]): SQLInputValue {
    const choose = this.#choose;
    if (choose.use('overflowPage', 0.1, used)) return choose.label().repeat(choose.between(150, 1_500));
    const bytes = Uint8Array.from(choose.list(0, 9, () => choose.below(256)));
    return choose.pick([
      null,
      BigInt(choose.below(9)),
      choose.below(999) / 8,
      1e300,
      -MAX_ROWID,
      '',
      "it's 🌊",
      '1.0',
      bytes,
    ]);
  }

  #parentValue(): string {
    const choose = this.#choose;
    if (this.#parent === null || choose.chance(0.2)) return 'null';
    if (choose.chance(0.06)) return String(choose.between(1, 60));
    return `(select id from ${this.#parent.name} order by id limit 1 offset ${choose.below(4)})`;
  }
}

export function toLiteral(value: SQLInputValue): string {
  if (typeof value === 'string') return `'${value.replaceAll("'", "''")}'`;
  if (typeof value === 'number') return value.toExponential();
  if (value === null || typeof value === 'bigint') return String(value);
  return `x'${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('hex')}'`;
}
