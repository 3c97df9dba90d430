/**
 * A script is the list of statements that one transaction callback runs. The same code runs it against the cluster and
 * against plain SQLite.
 */
import { createHash } from 'node:crypto';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { SQLInputValue, Sql } from '../../../src/sqlite/index.ts';
import type { Feature } from './choices.ts';

export interface GeneratedStatement {
  readonly text: string;
  readonly values?: readonly SQLInputValue[];
  /**
   * Determines which parts of the result are defined. `changes` is defined for `write` and `insert`.
   * `lastInsertRowid` is defined only for an `insert` that changes a row. Otherwise the fields hold stale values from
   * earlier statements.
   */
  readonly kind: 'read' | 'write' | 'insert' | 'other';
  readonly features: readonly Feature[];
}

export interface ScriptStatement extends GeneratedStatement {
  readonly method: 'all' | 'get' | 'iterate' | 'run' | 'exec';
  /** Whether the transaction callback catches an error from this statement and continues. */
  readonly isCaught: boolean;
}

export interface Script {
  readonly statements: readonly ScriptStatement[];
  /**
   * What the transaction callback does after its statements. `throw`: it throws. `await`: it yields to the event loop,
   * and then reruns the statements. `leak`: it returns, but schedules the statements to run again later.
   */
  readonly ending: 'return' | 'throw' | 'await' | 'leak';
  /** Whether the transaction callback awaits a microtask before each statement. */
  readonly isAsync: boolean;
}

export interface Failure {
  readonly code?: unknown;
  readonly errcode?: unknown;
  readonly message: string;
}

export type Outcome = { readonly value: unknown } | { readonly error: Failure };

const MAX_ITERATED_ROWS = 2;
const MAX_PRINTED_CHARS = 60;

export function runScript(sql: Sql, { statements, ending }: Script): unknown[] {
  const runAll = (): unknown[] => statements.map((statement) => runStatement(sql, statement));
  const results = runAll();
  if (ending === 'throw') throw new Error('Deliberate error from the script.');
  // The leaked statements must throw. If any takes effect instead, the comparison with plain SQLite catches it.
  if (ending === 'leak') void captureOutcome(nextIteration().then(runAll));
  return results;
}

export async function runAsyncScript(sql: Sql, script: Script): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const statement of script.statements) {
    await Promise.resolve();
    results.push(runStatement(sql, statement));
  }
  if (script.ending !== 'await') return [...results, ...runScript(sql, { ...script, statements: [] })];
  await nextIteration();
  return runScript(sql, script);
}

function runStatement(sql: Sql, statement: ScriptStatement): unknown {
  try {
    return callMethod(sql, statement);
  } catch (error) {
    if (statement.isCaught) return { error: toFailure(error) };
    throw error;
  }
}

function callMethod(sql: Sql, statement: ScriptStatement): unknown {
  const { text, values = [], method } = statement;
  if (method === 'exec') return sql.exec(text);
  const prepared = sql.prepare(text, { readBigInts: true });
  if (method === 'run') return pickDefinedCounters(statement, prepared.run(...values));
  if (method !== 'iterate') return prepared[method](...values);
  const rows: unknown[] = [];
  for (const row of prepared.iterate(...values)) if (rows.push(row) === MAX_ITERATED_ROWS) break;
  return rows;
}

export function pickDefinedCounters(
  { kind }: GeneratedStatement,
  { changes, lastInsertRowid }: { readonly changes: number | bigint; readonly lastInsertRowid: number | bigint },
): object {
  if (kind === 'insert' && changes > 0) return { changes: Number(changes), lastInsertRowid };
  return kind === 'insert' || kind === 'write' ? { changes: Number(changes) } : {};
}

export function toFailure(error: unknown): Failure {
  const { code, errcode, message } = error as Failure;
  return { code, errcode, message };
}

export function captureOutcome(call: Promise<unknown>): Promise<Outcome> {
  return call.then(
    (value) => ({ value }),
    (error: unknown) => ({ error: toFailure(error) }),
  );
}

/** Returns a string that is equal for equal values, and distinguishes SQLite's storage classes. Long values are hashed. */
export function canonicalize(value: unknown): string {
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'string') return JSON.stringify(abbreviate(value));
  if (value instanceof Uint8Array) return `x'${abbreviate(Buffer.from(value).toString('hex'))}'`;
  if (Array.isArray(value)) return `[${value.map(canonicalize).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const fields = Object.entries(value).map(([name, each]) => `${name}: ${canonicalize(each)}`);
  return `{${fields.join(', ')}}`;
}

function abbreviate(text: string): string {
  if (text.length <= 2 * MAX_PRINTED_CHARS) return text;
  return `${text.slice(0, MAX_PRINTED_CHARS)}… ${text.length} ${createHash('sha1').update(text).digest('base64')}`;
}
