/** Runs one scenario on a cluster and on plain, unreplicated SQLite (the oracle). Throws at the first difference. */
import { setTimeout as sleep } from 'node:timers/promises';
import { retryOn } from '@polder/test-support/waiting';
import type { Migration } from '../../../src/sqlite/index.ts';
import { CALL_OPTIONS, type Cluster, type Member, readJournal } from './cluster.ts';
import { buildCleanupStatements, findDifference, readContents } from './contents.ts';
import type { Coverage } from './coverage.ts';
import { type ExpectedOutcome, isExpected, PlainSqlite } from './plain-sqlite.ts';
import type { Call, ConcurrentStep, Fault, MigrationStep, Scenario, Step } from './scenario.ts';
import { canonicalize, captureOutcome, type Outcome } from './script.ts';

/** The result of a read made while calls were in flight. */
interface Observation {
  /** The indexes of the calls that had committed before the read, in commit order. */
  readonly commitOrder: readonly number[];
  readonly rows: unknown;
}

interface Response {
  readonly call: Call;
  /** The outcome, or null if it is unknown because the member was stopped or reported `ResultLost`. */
  readonly outcome: Outcome | null;
  readonly observation: Observation | null;
}

export class ScenarioRun {
  /** The steps so far, as SQL with comments. */
  readonly trace: string[] = [];
  readonly #seed: number;
  readonly #cluster: Cluster;
  readonly #coverage: Coverage;
  readonly #oracle = new PlainSqlite();

  constructor(seed: number, cluster: Cluster, coverage: Coverage) {
    this.#seed = seed;
    this.#cluster = cluster;
    this.#coverage = coverage;
  }

  async run(scenario: Scenario): Promise<void> {
    try {
      await this.#replaceSchema(scenario);
      for (const step of scenario.steps) await this.#runStep(step);
    } finally {
      this.#oracle.close();
    }
  }

  /**
   * Drops the previous scenario's tables and creates this scenario's schema, in a single migration or transaction.
   */
  async #replaceSchema({ definitions, definedBy }: Scenario): Promise<void> {
    this.trace.push(`-- schema, by ${definedBy}\n${toSql(definitions)}`);
    const failure = this.#oracle.migrate(definitions);
    if (failure !== null) throw new Error(`The generated schema is invalid: ${failure.message}`);
    const member = this.#cluster.pickMember(this.#seed);
    const statements = [...(await member.db.read(buildCleanupStatements, CALL_OPTIONS)), ...definitions];
    if (definedBy === 'migration') {
      this.#cluster.migrations.push({ name: `seed-${this.#seed}`, sql: toSql(statements) });
      return member.db.migrate(this.#cluster.migrations, CALL_OPTIONS);
    }
    const statement = {
      text: toSql(statements),
      kind: 'other',
      method: 'exec',
      isCaught: false,
      features: [],
    } as const;
    const script = { statements: [statement], ending: 'return', isAsync: false } as const;
    const outcome = await captureOutcome(member.call({ api: 'transaction', script, memberIndex: 0, features: [] }));
    if (!isResultLost(outcome)) assertExpected('The schema', outcome, { value: [undefined] });
  }

  async #runStep(step: Step): Promise<void> {
    if (step.type === 'call') return this.#call(step.call);
    if (step.type === 'concurrent') return this.#callConcurrently(step);
    if (step.type === 'migration') return this.#migrate(step);
    this.trace.push(`-- ${step.type}`);
    if (step.type === 'compare') return this.#compareContents();
    const member = this.#cluster.pickMember(step.member);
    if (step.type === 'restore') await this.#cluster.restore(member);
    else {
      await member.db.vacuum(CALL_OPTIONS);
      this.#oracle.vacuum();
    }
    this.#coverage.features.add(step.type);
  }

  async #call(call: Call): Promise<void> {
    this.trace.push(describeCall(call));
    const outcome = await captureOutcome(this.#cluster.pickMember(call.memberIndex).call(call));
    const expected = this.#oracle.call(call);
    this.#coverage.addCall(call, expected);
    if (!isResultLost(outcome)) assertExpected('The call', outcome, expected);
  }

  /**
   * Injects the fault while `work` runs. The argument of `work` is the member that will be stopped or partitioned, if
   * any.
   */
  async #withFault<Value>(fault: Fault | null, work: (victim: Member | null) => Promise<Value>): Promise<Value> {
    if (fault === null) return work(null);
    const target = await this.#cluster.prepareFault(fault);
    this.trace.push(`-- during the next step: ${fault.type} at ${target.db.name} (${target.db.status().role})`);
    const [value] = await Promise.all([
      work(fault.type === 'memberStop' || fault.type === 'partition' ? target : null),
      sleep(fault.delayMs).then(() => this.#cluster.injectFault(fault, target)),
    ]);
    this.#coverage.features.add(fault.type);
    return value;
  }

  async #callConcurrently({ calls, read, fault }: ConcurrentStep): Promise<void> {
    const cluster = this.#cluster;
    const round = cluster.round++;
    const sendCall = async (call: Call, index: number, victim: Member | null): Promise<Response> => {
      // Avoid a partitioned member, which would respond only after the step.
      const member = cluster.pickMember(call.memberIndex, fault?.type === 'partition' ? victim : null);
      const outcome = await captureOutcome(member.call(call, [round, index]));
      const isInterrupted = member === victim && 'error' in outcome && INTERRUPTED_CODES.includes(outcome.error.code);
      if (isInterrupted || isResultLost(outcome)) return { call, outcome: null, observation: null };
      const observation = await cluster.pickMember(call.memberIndex + 1, victim).db.read(
        (sql) => ({
          commitOrder: readJournal(sql, 'calls'),
          rows: sql.prepare(read.text, { readBigInts: true }).all(),
        }),
        CALL_OPTIONS,
      );
      return { call, outcome, observation };
    };
    const responses = await this.#withFault(fault, (victim) => {
      this.trace.push(calls.map((call, index) => describeCall(call, `concurrent call ${index}: `)).join('\n'));
      return Promise.all(calls.map((call, index) => sendCall(call, index, victim)));
    });
    const closeRound = () => cluster.pickMember(round).closeRound(round);
    const commitOrder = await retryOn(closeRound, ({ code }) => code === 'ResultLost');
    this.trace[this.trace.length - 1] += `\n-- committed in the order ${canonicalize(commitOrder)}`;
    assertOrder(responses, commitOrder);
    this.#replay(responses, commitOrder, read.text);
    this.#coverage.features.add('concurrency');
  }

  /**
   * Replays the calls on plain SQLite in commit order. A failed call has no position in that order, so it counts as
   * correct if plain SQLite fails in the same way at any position.
   */
  #replay(responses: readonly Response[], order: readonly number[], readSql: string): void {
    const unexplainedFailures = new Set(responses.filter(({ outcome }) => outcome !== null && 'error' in outcome));
    for (let position = 0; position <= order.length; position++) {
      for (const response of unexplainedFailures) {
        const expected = this.#oracle.call(response.call);
        if ('value' in expected) this.#oracle.undo();
        else if (isExpected(response.outcome as Outcome, expected)) {
          unexplainedFailures.delete(response);
          this.#coverage.addCall(response.call, expected);
        }
      }
      for (const { observation } of responses) {
        if (observation?.commitOrder.length !== position) continue;
        const value = this.#oracle.sql.prepare(readSql, { readBigInts: true }).all();
        assertExpected(`After ${position} calls, "${readSql}"`, { value: observation.rows }, { value });
      }
      const next = responses[order[position] ?? -1];
      if (next === undefined) break;
      const expected = this.#oracle.call(next.call);
      this.#coverage.addCall(next.call, expected);
      if (next.outcome !== null || 'errors' in expected) {
        assertExpected(`Call ${order[position]}`, next.outcome ?? { value: 'unknown' }, expected);
      }
    }
    for (const response of unexplainedFailures) {
      const subject = `At every position in the commit order, failed call ${responses.indexOf(response)}`;
      assertExpected(subject, response.outcome as Outcome, this.#oracle.call(response.call));
    }
  }

  async #migrate(step: MigrationStep): Promise<void> {
    const migration = toMigration(step, `seed-${this.#seed}-step-${this.trace.length}`);
    const list = [...this.#cluster.migrations, migration];
    const outcomes = await this.#withFault(step.fault, (victim) => {
      this.trace.push(`-- migration (${step.form}) at ${step.members.length} members\n${toSql(step.statements)}`);
      const members = step.members.map((index) => this.#cluster.pickMember(index, victim));
      return Promise.all(members.map(({ db }) => captureOutcome(db.migrate(list, CALL_OPTIONS))));
    });
    const failure = this.#oracle.migrate(step.statements);
    if (failure === null) this.#cluster.migrations.push(migration);
    this.#coverage.addMigration(failure);
    this.#coverage.features.add(step.form === 'sql' ? 'migration' : 'functionMigration');
    for (const outcome of outcomes) {
      if (failure === null) assertExpected('The migration', outcome, { value: undefined });
      else {
        const { errcode, message = '' } = failure;
        // Polder's message wraps SQLite's, adding the migration's name and a remedy.
        const hasMessage = 'error' in outcome && outcome.error.message.includes(message);
        const error = {
          code: 'MigrationFailed',
          ...(errcode !== undefined && { errcode }),
          ...(!hasMessage && { message }),
        };
        assertExpected('The migration', outcome, { errors: [error] });
      }
    }
  }

  async #compareContents(): Promise<void> {
    await this.#cluster.heal();
    const members = this.#cluster.availableMembers;
    const replicas = await Promise.all(members.map(({ db }) => db.read(readContents, CALL_OPTIONS)));
    const expected = readContents(this.#oracle.sql);
    for (const [index, { logical, physical, integrity }] of replicas.entries()) {
      const differences = {
        'differs from plain SQLite': findDifference(expected.logical, logical),
        'differs from member a': findDifference(replicas[0]?.physical ?? [], physical),
        'fails integrity_check': findDifference(['ok'], [integrity]),
      };
      for (const [problem, difference] of Object.entries(differences)) {
        if (difference !== null) throw new Error(`Member ${members[index]?.db.name} ${problem}.\n${difference}`);
      }
    }
  }
}

/** The error codes that a call can get when its member stops. */
const INTERRUPTED_CODES: readonly unknown[] = ['Stopped', 'Unknown'];

/**
 * Whether the call's result is unavailable because its member installed a snapshot instead of applying the call's log
 * entry. Later comparisons still check the call's effect.
 */
function isResultLost(outcome: Outcome): boolean {
  return 'error' in outcome && outcome.error.code === 'ResultLost';
}

function assertExpected(subject: string, outcome: Outcome, expected: ExpectedOutcome): void {
  if (isExpected(outcome, expected)) return;
  const toLines = (each: Outcome | ExpectedOutcome): string[] =>
    'value' in each
      ? [each.value].flat().map((result, index) => `result ${index}: ${canonicalize(result)}`)
      : [JSON.stringify(each)];
  throw new Error(`${subject} differs from plain SQLite.\n${findDifference(toLines(expected), toLines(outcome))}`);
}

/** Checks that exactly the successful calls took effect, once each, and that reads are linearizable. */
function assertOrder(responses: readonly Response[], order: readonly number[]): void {
  for (const [index, { outcome, observation }] of responses.entries()) {
    const effectCount = order.filter((call) => call === index).length;
    const hasSucceeded = outcome !== null && 'value' in outcome;
    if (outcome === null ? effectCount > 1 : effectCount !== Number(hasSucceeded)) {
      throw new Error(`Call ${index} took effect ${effectCount} times, with the outcome ${canonicalize(outcome)}.`);
    }
    if (observation === null) continue;
    const isPrefix = observation.commitOrder.every((call, position) => order[position] === call);
    if (!isPrefix || observation.commitOrder.includes(index) !== hasSucceeded) {
      throw new Error(`A read after call ${index} saw the calls ${canonicalize(observation.commitOrder)}.`);
    }
  }
}

function toMigration({ form, statements }: MigrationStep, name: string): Migration {
  if (form === 'sql') return { name, sql: toSql(statements) };
  return {
    name,
    run: async (execute) => {
      for (const text of statements) await execute(text);
    },
  };
}

function toSql(statements: readonly string[]): string {
  return statements.map((text) => `${text};`).join('\n');
}

function describeCall({ api, script }: Call, prefix = ''): string {
  const lines = script.statements.map(({ text, values = [], method, isCaught }) => {
    return `${text}; -- ${method}${values.length > 0 ? ` ${canonicalize(values)}` : ''}${isCaught ? ', errors caught' : ''}`;
  });
  return [`-- ${prefix}${script.isAsync ? 'async ' : ''}${api}, ends with ${script.ending}`, ...lines].join('\n');
}
