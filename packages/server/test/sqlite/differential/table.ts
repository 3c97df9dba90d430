/** Generates an ordinary table, its indexes and triggers, and statements that use it. */
import type { SQLInputValue } from '../../../src/sqlite/index.ts';
import type { Choices, Feature } from './choices.ts';
import type { GeneratedStatement } from './script.ts';

/** A part of a schema that generates its own statements. */
export interface SchemaObject {
  /** The statements that create the object. */
  readonly definitions: readonly string[];
  generateWrite(): GeneratedStatement;
  generateRead(): GeneratedStatement;
}

type KeyKind = 'integer' | 'autoincrement' | 'keyless' | 'textKey' | 'untypedKey' | 'compositeKey';

const KEY_KINDS = ['autoincrement', 'keyless', 'textKey', 'untypedKey', 'compositeKey'] as const;
const CONFLICT_RESOLUTIONS = ['replace', 'replace', 'ignore', 'ignore', 'fail', 'abort', 'rollback'];
const FOREIGN_KEY_ACTIONS = ['cascade', 'cascade', 'cascade', 'set null', 'set default', 'restrict', 'no action'];
const MAX_ROWID = 2n ** 63n - 1n;

/**
 * Every table has the columns `id`, `a` (integer), `b` (string), `c` (any value) and `parent`. Schema changes keep
 * these columns, so that a statement can be generated without knowing which earlier statements succeeded.
 */
export class Table implements SchemaObject {
  readonly name: string;
  readonly definitions: readonly string[];
  readonly #choices: Choices;
  readonly #features: Feature[] = [];
  readonly #keyKind: KeyKind;
  readonly #hasRowid: boolean;
  readonly #parent: Table | null;
  /** The part of `create table` after the name. */
  readonly #body: string;

  /** Foreign keys refer only to `earlierTables` and to this table, so tables can be dropped in reverse order. */
  constructor(choices: Choices, earlierTables: readonly Table[]) {
    const usedFeatures = this.#features;
    this.name = `t${earlierTables.length}`;
    this.#choices = choices;
    const candidateKeyKind = choices.pick(KEY_KINDS);
    this.#keyKind = choices.maybeUse(candidateKeyKind, 0.9, usedFeatures) ? candidateKeyKind : 'integer';
    this.#hasRowid =
      ['autoincrement', 'keyless'].includes(this.#keyKind) || !choices.maybeUse('withoutRowid', 0.45, usedFeatures);
    const parents = [...earlierTables, ...earlierTables, this].filter(
      (each) => !['keyless', 'compositeKey'].includes(each.#keyKind),
    );
    this.#parent = parents.length > 0 && choices.maybeUse('cascade', 0.8, usedFeatures) ? choices.pick(parents) : null;
    this.#body = this.#generateBody();
    this.definitions = [
      `create table ${this.name} ${this.#body}`,
      ...choices.list(0, 2, () => this.#createIndex(usedFeatures)),
      ...choices.list(0, 3, () => this.#createTrigger(usedFeatures)).flat(),
    ];
  }

  #generateBody(): string {
    const [choices, usedFeatures] = [this.#choices, this.#features];
    const isStrict = choices.maybeUse('strict', 0.4, usedFeatures);
    const anyType = isStrict ? 'any' : '';
    const maybeCollate = () =>
      choices.maybeUse('collation', 0.7, usedFeatures) ? ` collate ${choices.pick(['nocase', 'rtrim'])}` : '';
    const maybeOnConflict = () =>
      choices.maybeUse('conflictClause', 0.3, usedFeatures) ? ` on conflict ${choices.pick(CONFLICT_RESOLUTIONS)}` : '';
    const idColumnDefinitions: Record<KeyKind, () => string> = {
      integer: () => `integer primary key${maybeOnConflict()}`,
      autoincrement: () => 'integer primary key autoincrement',
      keyless: () => 'integer',
      textKey: () => `text${maybeCollate()} primary key${maybeOnConflict()}`,
      untypedKey: () => `${anyType} primary key`,
      compositeKey: () => 'integer',
    };
    const columns = [
      `id ${idColumnDefinitions[this.#keyKind]()}`,
      `a integer not null${maybeOnConflict()} default 7${choices.pick(['', ' check (a < 98)'])}`,
      `b text${maybeCollate()}${choices.chance(0.3) ? ` unique${maybeOnConflict()}` : ''}`,
      `c ${isStrict ? 'any' : choices.pick(['', 'blob', 'real', 'numeric', 'text'])}`,
      `parent ${anyType}${this.#generateReference()}`,
    ];
    if (choices.maybeUse('generatedColumn', 0.6, usedFeatures)) {
      columns.push(`g text as (${choices.pick(['a * 2', 'upper(b) || a'])}) ${choices.pick(['stored', 'virtual'])}`);
    }
    if (this.#keyKind === 'compositeKey') columns.push(`primary key (id, a desc)${maybeOnConflict()}`);
    const options = [...(isStrict ? ['strict'] : []), ...(this.#hasRowid ? [] : ['without rowid'])];
    return `(${columns.join(', ')}) ${options.join(', ')}`;
  }

  #generateReference(): string {
    if (this.#parent === null) return '';
    const choices = this.#choices;
    const deferred = choices.maybeUse('deferredKey', 0.6, this.#features) ? ' deferrable initially deferred' : '';
    return ` references ${this.#parent.name} (id) on delete ${choices.pick(FOREIGN_KEY_ACTIONS)} on update ${choices.pick(FOREIGN_KEY_ACTIONS)}${deferred}`;
  }

  #createIndex(usedFeatures: Feature[]): string {
    const choices = this.#choices;
    const terms = choices.maybeUse('expressionIndex', 0.7, usedFeatures)
      ? choices.pick(['(lower(b), a)', '(a % 10, length(c), id)', '(b collate nocase desc) where a > 50'])
      : choices.pick(['(a, b)', '(parent, id)', '(c, b)']);
    return `create ${choices.pick(['', '', 'unique '])}index if not exists ${this.#pickObjectName('index')} on ${this.name} ${terms}`;
  }

  #createTrigger(usedFeatures: Feature[]): string[] {
    const choices = this.#choices;
    const event = choices.pick(['insert', 'update', 'update of b', 'delete']);
    const row = event === 'delete' ? 'old' : 'new';
    const head = `create trigger if not exists ${this.#pickObjectName('trigger')}`;
    if (choices.maybeUse('raise', 0.4, usedFeatures)) {
      const raise = choices.pick(['ignore', "abort, 'aborted'", "fail, 'failed'", "rollback, 'rolled back'"]);
      const when = `${choices.pick(['before', 'after'])} ${event} on ${this.name} when ${row}.a % 13 = ${choices.intBelow(13)}`;
      return [`${head} ${when} begin select raise(${raise}); end`];
    }
    if (!choices.maybeUse('trigger', 0.9, usedFeatures)) return [];
    const body = choices.pick([
      `insert into audit (event, subject) values ('${event} ${this.name}', ${row}.id)`,
      `update ${this.name} set a = a + 1 where id = ${row}.id and a % 4 <> 0`,
      `delete from audit where subject = ${row}.id`,
    ]);
    return [`${head} after ${event} on ${this.name} begin ${body}; end`];
  }

  #pickObjectName(type: 'index' | 'trigger'): string {
    return `${this.name}_${type}${this.#choices.intBelow(4)}`;
  }

  generateWrite(): GeneratedStatement {
    const choices = this.#choices;
    if (choices.chance(0.5)) return this.generateInsert();
    const features = [...this.#features];
    const text = choices.chance(0.75)
      ? `update${this.#conflictClause(features)} ${this.name} set ${this.#assignment(features)} where ${this.#condition()}`
      : `delete from ${this.name} where ${this.#condition()}`;
    return { text: `${text}${this.#returningClause(features)}`, kind: 'write', features };
  }

  generateInsert(): GeneratedStatement {
    const choices = this.#choices;
    const features = [...this.#features];
    const values: SQLInputValue[] = [];
    const bind = (value: SQLInputValue): string => {
      values.push(value);
      return '?';
    };
    const generateRow = (): string => {
      const columnValues = [this.#keyValue(features), this.#integerValue(), choices.label(), this.#anyValue(features)];
      return `(${columnValues.map(choices.chance(0.5) ? bind : toLiteral).join(', ')}, ${this.#parentValue()})`;
    };
    const head = `insert${this.#conflictClause(features)} into ${this.name} (id, a, b, c, parent)`;
    const isUpsert = choices.maybeUse('upsert', 0.3, features);
    const action = choices.pick(['nothing', 'update set c = excluded.c', 'update set a = a + 1 where a < excluded.a']);
    const tail = `${isUpsert ? ` on conflict do ${action}` : ''}${this.#returningClause(features)}`;
    const text = `${head} values ${choices.list(1, 3, generateRow).join(', ')}${tail}`;
    return { text, values, kind: this.#hasRowid && !isUpsert ? 'insert' : 'write', features };
  }

  /** Returns an INSERT statement with enough rows to cause page splits. */
  generateBulkInsert(): GeneratedStatement {
    const [first, count] = [this.#choices.intBetween(100, 5_000), this.#choices.pick([5, 20, 120])];
    const series = `with recursive n (i) as (values (${first}) union all select i + 1 from n where i < ${first + count})`;
    const id = this.#keyKind === 'textKey' ? "'Key' || i" : 'i';
    const row = `${id}, i % 7 * 13, 'Row ' || i, printf('%.*c', i % 90, 'c'), ${this.#parentValue()}`;
    const text = `${series} insert or ignore into ${this.name} (id, a, b, c, parent) select ${row} from n`;
    return { text, kind: 'write', features: this.#features };
  }

  generateRead(): GeneratedStatement {
    const { name } = this;
    const text = this.#choices.pick([
      `select ${this.#hasRowid ? 'rowid as row, ' : ''}* from ${name} where ${this.#condition()} limit 8`,
      `select * from ${name} limit 3`,
      `select count(*), total(a), min(b), max(id) from ${name}`,
      `select b, rank() over (order by b) from ${name} order by b, id limit 5`,
      `select x.id, y.id, y.b from ${name} x left join ${this.#parent?.name ?? name} y on y.id = x.parent limit 5`,
    ]);
    return { text, kind: 'read', features: this.#features };
  }

  /** Returns statements that change the schema of this table. */
  generateAlter(): string[] {
    const { name } = this;
    const choices = this.#choices;
    const alter = `alter table ${name}`;
    const column = `extra${choices.intBelow(3)}`;
    return choices.pick([
      () => [this.#createIndex([])],
      () => [`drop trigger if exists ${this.#pickObjectName('trigger')}`, ...this.#createTrigger([])],
      () => [`drop index if exists ${this.#pickObjectName('index')}`, `reindex ${name}`],
      () => [`${alter} add column ${column} text default '${choices.word()}'`],
      () => [`${alter} add column scratch integer default 1`, `${alter} drop column scratch`],
      () => [`${alter} rename column c to renamed`, `${alter} rename column renamed to c`],
      () => [`${alter} rename to renamed`, `alter table renamed rename to ${name}`],
      () => [`drop table if exists copy`, `create table copy as select id, b from ${name} where ${this.#condition()}`],
    ])();
  }

  /**
   * Returns the statements with which Prisma rebuilds a table. Run them in a migration, where foreign keys are off:
   * with foreign keys on, DROP TABLE would cascade to child tables.
   */
  generateRebuild(): string[] {
    const { name } = this;
    return [
      `create table new_${name} ${this.#body}`,
      `insert into new_${name} (id, a, b, c, parent) select id, a, b, c, parent from ${name}`,
      `drop table ${name}`,
      `alter table new_${name} rename to ${name}`,
      ...this.definitions.slice(1),
    ];
  }

  #conflictClause(usedFeatures: Feature[]): string {
    return this.#choices.maybeUse('conflictClause', 0.4, usedFeatures)
      ? ` or ${this.#choices.pick(CONFLICT_RESOLUTIONS)}`
      : '';
  }

  #returningClause(usedFeatures: Feature[]): string {
    return this.#choices.maybeUse('returning', 0.3, usedFeatures)
      ? ` returning ${this.#choices.pick(['*', 'id', 'a, b'])}`
      : '';
  }

  #assignment(usedFeatures: Feature[]): string {
    const choices = this.#choices;
    // Expressions for a new key that may compare equal to the old key, but is stored differently.
    const equalKey = { textKey: choices.pick(['lower(id)', 'upper(id)', "id || ' '"]), untypedKey: 'id * 1.0' };
    return choices.pick([
      () => `a = (a + ${choices.intBetween(1, 20)}) % 99`,
      () => `b = ${choices.pick(['lower(b)', 'upper(b)', "b || 'x'", 'null'])}`,
      () => `c = ${toLiteral(this.#anyValue(usedFeatures))}`,
      () => `parent = ${this.#parentValue()}`,
      () =>
        `id = ${this.#keyKind === 'textKey' || this.#keyKind === 'untypedKey' ? equalKey[this.#keyKind] : 'id % 1000 + 40'}`,
      () => (this.#keyKind === 'keyless' ? 'rowid = rowid + 1000' : `(a, c) = (${toLiteral(this.#integerValue())}, a)`),
    ])();
  }

  #condition(): string {
    const choices = this.#choices;
    return choices.pick([
      `id in (select id from ${this.name} order by id limit ${choices.intBetween(1, 3)} offset ${choices.intBelow(4)})`,
      `id = (select max(id) from ${this.name})`,
      `a % 5 = ${choices.intBelow(5)}`,
      `b like '${choices.word()}%'`,
      `b > '${choices.label()}'`,
    ]);
  }

  #keyValue(usedFeatures: Feature[]): SQLInputValue {
    const choices = this.#choices;
    const smallInteger = choices.intBetween(1, 60);
    if (this.#keyKind === 'textKey') return choices.chance(0.03) ? null : choices.label();
    if (this.#keyKind === 'untypedKey') return choices.pick([BigInt(smallInteger), smallInteger, String(smallInteger)]);
    if (choices.maybeUse('largeId', 0.1, usedFeatures)) {
      // Only AUTOINCREMENT tables get the largest rowid, because later inserts then fail predictably with SQLITE_FULL.
      // In any other table, SQLite would go on to pick rowids at random.
      if (this.#keyKind === 'autoincrement' && choices.chance(0.15)) return MAX_ROWID;
      return choices.pick([2n ** 53n, 2n ** 62n, -(2n ** 62n)]) + BigInt(smallInteger);
    }
    return this.#hasRowid && choices.chance(0.5) ? null : BigInt(smallInteger);
  }

  #integerValue(): SQLInputValue {
    return this.#choices.chance(0.02) ? this.#choices.pick([null, 'many']) : BigInt(this.#choices.intBelow(100));
  }

  #anyValue(usedFeatures: Feature[]): SQLInputValue {
    const choices = this.#choices;
    if (choices.maybeUse('overflowPage', 0.1, usedFeatures))
      return choices.label().repeat(choices.intBetween(150, 1_500));
    const bytes = Uint8Array.from(choices.list(0, 9, () => choices.intBelow(256)));
    return choices.pick([
      null,
      BigInt(choices.intBelow(9)),
      choices.intBelow(999) / 8,
      1e300,
      -MAX_ROWID,
      '',
      "it's 🌊",
      '1.0',
      bytes,
    ]);
  }

  #parentValue(): string {
    const choices = this.#choices;
    if (this.#parent === null || choices.chance(0.2)) return 'null';
    if (choices.chance(0.06)) return String(choices.intBetween(1, 60));
    return `(select id from ${this.#parent.name} order by id limit 1 offset ${choices.intBelow(4)})`;
  }
}

export function toLiteral(value: SQLInputValue): string {
  if (typeof value === 'string') return `'${value.replaceAll("'", "''")}'`;
  if (typeof value === 'number') return value.toExponential();
  if (value === null || typeof value === 'bigint') return String(value);
  return `x'${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('hex')}'`;
}
