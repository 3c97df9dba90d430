/** Generates the scenario of a seed: a schema, calls, migrations and faults. It depends on nothing but the seed. */
import { Choices, type Feature } from './choices.test-support.ts';
import type { GeneratedStatement, Script, ScriptStatement } from './script.test-support.ts';
import { generateSpecialObjects } from './special-objects.test-support.ts';
import { type SchemaObject, Table, toLiteral } from './table.test-support.ts';

export interface Call {
  /** The method of the database. `execute` and `query` have one statement. */
  readonly api: 'transaction' | 'batch' | 'execute' | 'query';
  readonly script: Script;
  /** Selects one of the members that are available. */
  readonly member: number;
  /**
   * With `mixedVersions`, each member has a different version of the transaction, so followers execute their own calls.
   */
  readonly features: readonly Feature[];
}

export interface Fault {
  readonly type: 'leaderTransfer' | 'memberStop' | 'partition' | 'snapshot';
  /** 0 selects the leader, and 1 or 2 a follower. */
  readonly target: number;
  /** Time from the start of the step to the fault. */
  readonly delayMs: number;
}

export interface MigrationStep {
  readonly type: 'migration';
  readonly form: 'text' | 'sql' | 'function';
  readonly statements: readonly string[];
  /** The members that request the migration concurrently. */
  readonly members: readonly number[];
  readonly fault: Fault | null;
}

export interface ConcurrentStep {
  readonly type: 'concurrent';
  readonly calls: readonly Call[];
  /** A read that runs on another member after each call. */
  readonly read: GeneratedStatement;
  readonly fault: Fault | null;
}

export type Step =
  | { readonly type: 'call'; readonly call: Call }
  | ConcurrentStep
  | MigrationStep
  | { readonly type: 'vacuum' | 'restore'; readonly member: number }
  /** Ends all faults, and compares the contents of all members. */
  | { readonly type: 'compare' };

export interface Scenario {
  readonly definitions: readonly string[];
  readonly definedBy: 'transaction' | 'migration';
  readonly steps: readonly Step[];
}

const FAULTS = ['leaderTransfer', 'memberStop', 'partition', 'snapshot'] as const;
/** Savepoint names, including some that an implementation might use internally. */
const SAVEPOINTS = ['one', 'two', 'call', 'batch'];
const INVALID = ['select * from missing', 'insert into audit values (1)', 'selec 1', "select json('{')"];

export function generateScenario(seed: number, disabled: readonly string[]): Scenario {
  return new ScenarioGenerator(new Choices(seed, disabled)).generate();
}

class ScenarioGenerator {
  readonly #choose: Choices;
  readonly #tables: Table[] = [];
  readonly #objects: SchemaObject[];

  constructor(choose: Choices) {
    this.#choose = choose;
    for (let count = choose.between(2, 4); count > 0; count--) this.#tables.push(new Table(choose, this.#tables));
    this.#objects = [...this.#tables, ...generateSpecialObjects(choose, this.#tables)];
  }

  generate(): Scenario {
    const choose = this.#choose;
    const audit = `create table audit (${choose.has('keyless') ? '' : 'id integer primary key, '}event, subject)`;
    const fills = this.#tables.map((table) => this.#createCall([table.fill(), table.insert()], 'transaction'));
    const steps = choose.list(10, 16, () => this.#step());
    const insert = (step: Step): void => void steps.splice(choose.below(steps.length), 0, step);
    if (choose.has('migration')) for (const step of choose.list(1, 2, () => this.#migration())) insert(step);
    for (const type of ['vacuum', 'restore'] as const) if (choose.has(type)) insert({ type, member: choose.below(3) });
    if (choose.chance(0.3)) insert({ type: 'compare' });
    return {
      definitions: [audit, ...this.#objects.flatMap(({ definitions }) => definitions)],
      definedBy: choose.has('transactionalDdl') ? 'transaction' : 'migration',
      steps: [...fills.map((call): Step => ({ type: 'call', call })), ...steps, { type: 'compare' }],
    };
  }

  #step(): Step {
    const choose = this.#choose;
    if (choose.use('concurrency', 0.35, [])) {
      const calls = choose.list(2, 7, () => this.#transaction());
      return { type: 'concurrent', calls, read: this.#read(), fault: this.#fault(4) };
    }
    if (choose.use('query', 0.15, [])) return { type: 'call', call: this.#createCall([this.#read()], 'query') };
    if (!choose.use('execute', 0.3, [])) return { type: 'call', call: this.#transaction() };
    return { type: 'call', call: this.#createCall([choose.chance(0.3) ? this.#read() : this.#write()], 'execute') };
  }

  #fault(maxDelayMs: number): Fault | null {
    const choose = this.#choose;
    const fault = { type: choose.pick(FAULTS), target: choose.below(3), delayMs: choose.below(maxDelayMs) };
    return choose.has(fault.type) ? fault : null;
  }

  #transaction(): Call {
    const api = this.#choose.use('batch', 0.2, []) ? 'batch' : 'transaction';
    return this.#createCall(this.#choose.list(1, 4, () => this.#fragment()).flat(), api);
  }

  #createCall(generated: readonly GeneratedStatement[], api: Call['api']): Call {
    const choose = this.#choose;
    const features: Feature[] = api === 'transaction' ? [] : [api];
    const use = (feature: Feature, probability: number): boolean =>
      api === 'transaction' && choose.use(feature, probability, features);
    const catches = use('caughtError', 0.5);
    const statements = generated.map((each) => ({ ...each, method: this.#method(each), isCaught: catches }));
    let ending: Script['ending'] = 'return';
    if (use('thrownError', 0.08)) ending = 'throw';
    else if (use('lateStatement', 0.1)) ending = choose.pick(['await', 'leak']);
    const isAsync = ending === 'await' || use('asyncFunction', 0.4);
    use('mixedVersions', 0.4);
    return { api, script: { statements, ending, isAsync }, member: choose.below(3), features };
  }

  #method({ kind, features, values = [] }: GeneratedStatement): ScriptStatement['method'] {
    if (values.length === 0 && this.#choose.use('transactionalDdl', kind === 'other' ? 0.5 : 0.1, [])) return 'exec';
    return kind === 'read' || features.includes('returning')
      ? this.#choose.pick(['all', 'all', 'get', 'iterate'])
      : 'run';
  }

  /** Returns statements that belong together. */
  #fragment(): GeneratedStatement[] {
    const choose = this.#choose;
    const features: Feature[] = [];
    const toStatement = (text: string): GeneratedStatement => ({ text, kind: 'other', features });
    const table = choose.pick(this.#tables);
    if (choose.use('savepoint', 0.12, features)) {
      const name = choose.pick(SAVEPOINTS);
      const [release, rollback] = [`release ${name}`, `rollback to ${name}`];
      const end = choose.pick([[release], [rollback, release], [rollback], [], [`release ${choose.pick(SAVEPOINTS)}`]]);
      return [toStatement(`savepoint ${name}`), ...this.#fragment(), this.#write(), ...end.map(toStatement)];
    }
    if (choose.use('transactionalDdl', 0.05, features)) return [...table.alter().map(toStatement), table.read()];
    if (choose.use('temporaryTable', 0.05, features)) {
      return [
        `create temp table if not exists picked as select id from ${table.name} order by id limit 2`,
        `update ${table.name} set c = 'picked' where id in picked`,
        ...choose.pick([[], ['drop table picked']]),
      ].map(toStatement);
    }
    if (choose.use('pragma', 0.1, features)) {
      const pragma = choose.pick([
        'defer_foreign_keys = on',
        'recursive_triggers = on',
        `user_version = ${choose.below(99)}`,
      ]);
      return [toStatement(`pragma ${pragma}`), table.write()];
    }
    if (choose.chance(0.01)) return [{ text: choose.pick(INVALID), kind: 'read', features }];
    return [choose.chance(0.2) ? this.#read() : this.#write()];
  }

  #write(): GeneratedStatement {
    return this.#choose.pick([...this.#tables, ...this.#objects]).write();
  }

  #read(): GeneratedStatement {
    return this.#choose.pick(this.#objects).read();
  }

  #migration(): MigrationStep {
    const choose = this.#choose;
    const generatePart = (): string[] => {
      const table = choose.pick(this.#tables);
      return choose.pick([
        () => table.alter(),
        () => table.alter(),
        () => table.rebuild(),
        () => [inlineValues(this.#write())],
        () => [inlineValues(this.#write())],
        // Nothing cascades in a migration, so these two break foreign keys if the table has any.
        () => [`delete from ${table.name} where a % 2 = 0`],
        () => [`update ${table.name} set parent = 77777 where a % 3 = 0`],
        () => [choose.chance(0.5) ? choose.pick(INVALID) : `analyze ${table.name}`],
      ])();
    };
    return {
      type: 'migration',
      form: choose.has('namedMigration') ? choose.pick(['sql', 'function']) : 'text',
      statements: choose.list(1, 3, generatePart).flat(),
      members: choose.list(1, choose.pick([1, 1, 3]), () => choose.below(3)),
      fault: this.#fault(40),
    };
  }
}

function inlineValues({ text, values = [] }: GeneratedStatement): string {
  const remaining = [...values];
  return text.replaceAll('?', () => toLiteral(remaining.shift() ?? null));
}
