/**
 * Separate database calls do not share a connection. These checks reject statements that assume a shared connection.
 */
import { OperationError } from '../../base/errors.ts';
import { leadingWords, tokenize } from './tokens.ts';

const FALSE_VALUES = new Set(['0', 'off', 'no', 'false']);
const COUNTER_FUNCTIONS = new Set(['last_insert_rowid', 'changes', 'total_changes']);

/**
 * Throws `StatementRefused` if the first or only statement of a call relies on connection state shared with other
 * calls.
 */
export function checkStandalone(text: string): void {
  if (disablesForeignKeys(text)) {
    reject('PRAGMA foreign_keys = off would not apply to later calls. Use a migration, in which foreign keys are off.');
  }
  const counter = findCounterFunction(text);
  if (counter !== null) {
    const remedy = "Use RETURNING or the write's result, or put both statements into one transaction";
    reject(`${counter}() would not refer to your previous call, because calls share no connection. ${remedy}.`);
  }
}

/** Throws `StatementRefused` if the effect of a single-statement call would not outlast the call. */
export function rejectIfTemporary(text: string): void {
  const [verb, modifier = ''] = leadingWords(text, 2);
  const isTemporary = verb === 'create' && ['temp', 'temporary'].includes(modifier);
  if (verb !== 'savepoint' && !isTemporary) return;
  const problem = `${isTemporary ? 'CREATE TEMP' : 'SAVEPOINT'} would not last until your next call`;
  reject(`${problem}. Put the statements into a function for db.transaction(name, run).`);
}

function reject(message: string): never {
  throw new OperationError('StatementRefused', 'notApplied', message);
}

function disablesForeignKeys(text: string): boolean {
  const head = leadingWords(text, 6);
  const [name, , value = ''] = head.slice(head[2] === '.' ? 3 : 1);
  return head[0] === 'pragma' && name === 'foreign_keys' && FALSE_VALUES.has(value);
}

/**
 * Returns the per-connection counter function that the statement calls, or null. Ignores a trigger's body and a
 * RETURNING clause, which see the writes of their own statement.
 */
function findCounterFunction(text: string): string | null {
  if (!/last_insert_rowid|changes/i.test(text) || leadingWords(text, 1)[0] === 'create') return null;
  let [beforePrevious, previous] = ['', ''];
  for (const { value, isQuoted } of tokenize(text)) {
    const word = isQuoted ? '' : value;
    if (word === 'returning') return null;
    if (COUNTER_FUNCTIONS.has(beforePrevious) && previous === '(' && word === ')') return beforePrevious;
    [beforePrevious, previous] = [previous, word];
  }
  return null;
}
