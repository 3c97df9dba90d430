/** Generates a scenario deterministically from a seed: a schema, calls, migrations and faults. */
import { Choices, type Feature } from './choices.ts';
import type { GeneratedStatement, Script, ScriptStatement } from './script.ts';
import { generateSpecialObjects } from './special-objects.ts';
import { type SchemaObject, Table, toLiteral } from './table.ts';

export interface Call {
  /** The database method to call. `execute` and `query` take a single statement. */
  readonly api: 'transaction' | 'batch' | 'execute' | 'query';
  readonly script: Script;
  /** An index into the available members. */
  readonly memberIndex: number;
  /**
   * The features that this call uses. With `mixedVersions`, each member has a different version of the transaction
   * function. The leader then cannot execute a follower's call, so the follower executes the call itself.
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
  /** How the migration is passed: as a plain string, as `{ name, sql }`, or as `{ name, run }`. */
  readonly form: 'sql' | 'function';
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
  /** The DDL statements that create the schema. */
  readonly definitions: readonly string[];
  /** Whether `definitions` run in a transaction or in a migration. */
  readonly definedBy: 'transaction' | 'migration';
  readonly steps: readonly Step[];
}

const FAULTS = ['leaderTransfer', 'memberStop', 'partition', 'snapshot'] as const;
/** Savepoint names, including some that an implementation might use internally. */
const SAVEPOINTS = ['one', 'two', 'call', 'batch'];
const INVALID_STATEMENTS = ['select * from missing', 'insert into audit values (1)', 'selec 1', "select json('{')"];

export function generateScenario(seed: number, disabledFeatures: readonly string[]): Scenario {
  return new ScenarioGenerator(new Choices(seed, disabledFeatures)).generate();
}

class ScenarioGenerator {
  readonly #choices: Choices;
  readonly #tables: Table[] = [];
  readonly #objects: SchemaObject[];

  constructor(choices: Choices) {
    this.#choices = choices;
    for (let count = choices.intBetween(2, 4); count > 0; count--) this.#tables.push(new Table(choices, this.#tables));
    this.#objects = [...this.#tables, ...generateSpecialObjects(choices, this.#tables)];
  }

  generate(): Scenario {
    const choices = this.#choices;
    const auditDdl = `create table audit (${choices.isEnabled('keyless') ? '' : 'id integer primary key, '}event, subject)`;
    const initialInserts = this.#tables.map((table) =>
      this.#createCall([table.generateBulkInsert(), table.generateInsert()], 'transaction'),
    );
    const steps = choices.list(10, 16, () => this.#generateStep());
    const insertAtRandom = (step: Step): void => void steps.splice(choices.intBelow(steps.length), 0, step);
    if (choices.isEnabled('migration'))
      for (const step of choices.list(1, 2, () => this.#generateMigration())) insertAtRandom(step);
    for (const type of ['vacuum', 'restore'] as const)
      if (choices.isEnabled(type)) insertAtRandom({ type, member: choices.intBelow(3) });
    if (choices.chance(0.3)) insertAtRandom({ type: 'compare' });
    return {
      definitions: [auditDdl, ...this.#objects.flatMap(({ definitions }) => definitions)],
      definedBy: choices.isEnabled('transactionalDdl') ? 'transaction' : 'migration',
      steps: [...initialInserts.map((call): Step => ({ type: 'call', call })), ...steps, { type: 'compare' }],
    };
  }

  #generateStep(): Step {
    const choices = this.#choices;
    if (choices.maybeUse('concurrency', 0.35, [])) {
      const calls = choices.list(2, 7, () => this.#generateTransaction());
      return { type: 'concurrent', calls, read: this.#generateRead(), fault: this.#generateFault(4) };
    }
    if (choices.maybeUse('query', 0.15, []))
      return { type: 'call', call: this.#createCall([this.#generateRead()], 'query') };
    if (!choices.maybeUse('execute', 0.3, [])) return { type: 'call', call: this.#generateTransaction() };
    return {
      type: 'call',
      call: this.#createCall([choices.chance(0.3) ? this.#generateRead() : this.#generateWrite()], 'execute'),
    };
  }

  #generateFault(maxDelayMs: number): Fault | null {
    const choices = this.#choices;
    const fault = { type: choices.pick(FAULTS), target: choices.intBelow(3), delayMs: choices.intBelow(maxDelayMs) };
    return choices.isEnabled(fault.type) ? fault : null;
  }

  #generateTransaction(): Call {
    const api = this.#choices.maybeUse('batch', 0.2, []) ? 'batch' : 'transaction';
    return this.#createCall(this.#choices.list(1, 4, () => this.#generateFragment()).flat(), api);
  }

  #createCall(generated: readonly GeneratedStatement[], api: Call['api']): Call {
    const choices = this.#choices;
    const features: Feature[] = api === 'transaction' ? [] : [api];
    const maybeUse = (feature: Feature, probability: number): boolean =>
      api === 'transaction' && choices.maybeUse(feature, probability, features);
    const catchesErrors = maybeUse('caughtError', 0.5);
    const statements = generated.map((each) => ({ ...each, method: this.#pickMethod(each), isCaught: catchesErrors }));
    let ending: Script['ending'] = 'return';
    if (maybeUse('thrownError', 0.08)) ending = 'throw';
    else if (maybeUse('lateStatement', 0.1)) ending = choices.pick(['await', 'leak']);
    const isAsync = ending === 'await' || maybeUse('asyncFunction', 0.4);
    // Called only for its side effect: it may add the feature to `features`.
    maybeUse('mixedVersions', 0.4);
    return { api, script: { statements, ending, isAsync }, memberIndex: choices.intBelow(3), features };
  }

  #pickMethod({ kind, features, values = [] }: GeneratedStatement): ScriptStatement['method'] {
    if (values.length === 0 && this.#choices.maybeUse('transactionalDdl', kind === 'other' ? 0.5 : 0.1, []))
      return 'exec';
    return kind === 'read' || features.includes('returning')
      ? this.#choices.pick(['all', 'all', 'get', 'iterate'])
      : 'run';
  }

  /** Returns a short sequence of related statements, such as a savepoint with its writes. */
  #generateFragment(): GeneratedStatement[] {
    const choices = this.#choices;
    const features: Feature[] = [];
    const toStatement = (text: string): GeneratedStatement => ({ text, kind: 'other', features });
    const table = choices.pick(this.#tables);
    if (choices.maybeUse('savepoint', 0.12, features)) {
      const name = choices.pick(SAVEPOINTS);
      const [release, rollback] = [`release ${name}`, `rollback to ${name}`];
      const closingStatements = choices.pick([
        [release],
        [rollback, release],
        [rollback],
        [],
        [`release ${choices.pick(SAVEPOINTS)}`],
      ]);
      return [
        toStatement(`savepoint ${name}`),
        ...this.#generateFragment(),
        this.#generateWrite(),
        ...closingStatements.map(toStatement),
      ];
    }
    if (choices.maybeUse('transactionalDdl', 0.05, features))
      return [...table.generateAlter().map(toStatement), table.generateRead()];
    if (choices.maybeUse('temporaryTable', 0.05, features)) {
      return [
        `create temp table if not exists picked as select id from ${table.name} order by id limit 2`,
        `update ${table.name} set c = 'picked' where id in picked`,
        ...choices.pick([[], ['drop table picked']]),
      ].map(toStatement);
    }
    if (choices.maybeUse('pragma', 0.1, features)) {
      const pragma = choices.pick([
        'defer_foreign_keys = on',
        'recursive_triggers = on',
        `user_version = ${choices.intBelow(99)}`,
      ]);
      return [toStatement(`pragma ${pragma}`), table.generateWrite()];
    }
    if (choices.chance(0.01)) return [{ text: choices.pick(INVALID_STATEMENTS), kind: 'read', features }];
    return [choices.chance(0.2) ? this.#generateRead() : this.#generateWrite()];
  }

  #generateWrite(): GeneratedStatement {
    return this.#choices.pick([...this.#tables, ...this.#objects]).generateWrite();
  }

  #generateRead(): GeneratedStatement {
    return this.#choices.pick(this.#objects).generateRead();
  }

  #generateMigration(): MigrationStep {
    const choices = this.#choices;
    const generatePart = (): string[] => {
      const table = choices.pick(this.#tables);
      return choices.pick([
        () => table.generateAlter(),
        () => table.generateAlter(),
        () => table.generateRebuild(),
        () => [inlineValues(this.#generateWrite())],
        () => [inlineValues(this.#generateWrite())],
        // Foreign key actions do not cascade in a migration, so the next two statements can violate foreign keys.
        () => [`delete from ${table.name} where a % 2 = 0`],
        () => [`update ${table.name} set parent = 77777 where a % 3 = 0`],
        () => [choices.chance(0.5) ? choices.pick(INVALID_STATEMENTS) : `analyze ${table.name}`],
      ])();
    };
    return {
      type: 'migration',
      form: choices.isEnabled('functionMigration') ? choices.pick(['sql', 'function']) : 'sql',
      statements: choices.list(1, 3, generatePart).flat(),
      members: choices.list(1, choices.pick([1, 1, 3]), () => choices.intBelow(3)),
      fault: this.#generateFault(40),
    };
  }
}

function inlineValues({ text, values = [] }: GeneratedStatement): string {
  const remaining = [...values];
  return text.replaceAll('?', () => toLiteral(remaining.shift() ?? null));
}
