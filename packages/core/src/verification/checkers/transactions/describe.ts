import { clientOf } from '../history.ts';
import { formatValue } from '../recorded.ts';
import type { Transaction, TransactionViolation } from './model.ts';
import { INITIAL_ELEMENT, type InternTable } from './parse.ts';

const MAX_SHOWN_ELEMENTS = 12;

export function describeTransaction({ operation }: Transaction): string {
  return `process ${clientOf(operation)}'s transaction (event ${operation.invokedAt})`;
}

export function formatKey(interned: InternTable, key: number): string {
  return interned.keyNames[key] ?? 'an unknown key';
}

/** Formats a written value. `element` is the value's id in `interned`. */
export function formatElement(interned: InternTable, element: number): string {
  return element === INITIAL_ELEMENT ? 'nothing' : formatValue(interned.valueOf[element]);
}

/** Formats a list. Only the end of a long one is shown, because that is where versions differ. */
export function formatList(interned: InternTable, elements: readonly number[]): string {
  const formattedElements = elements.slice(-MAX_SHOWN_ELEMENTS).map((element) => formatElement(interned, element));
  return `[${elements.length > MAX_SHOWN_ELEMENTS ? `(${elements.length - MAX_SHOWN_ELEMENTS} more), ` : ''}${formattedElements.join(', ')}]`;
}

/** For example: process 2's transaction (event 9) read "x" as [1, 2]. */
export function describeRead(interned: InternTable, transaction: Transaction, key: number, value: string): string {
  return `${describeTransaction(transaction)} read ${formatKey(interned, key)} as ${value}`;
}

/** For example: process 1's transaction (event 4) appended 2 to "x". */
export function describeWrite(
  interned: InternTable,
  transaction: Transaction,
  element: number,
  verb = 'wrote',
): string {
  const key = formatKey(interned, interned.keyOf[element] ?? INITIAL_ELEMENT);
  return `${describeTransaction(transaction)} ${verb} ${formatElement(interned, element)} to ${key}`;
}

/** Describes an anomaly without a cycle. */
export function acyclicAnomaly(
  transactions: readonly Transaction[],
  sentence: string,
): Omit<TransactionViolation, 'anomaly'> {
  const text = `${sentence.slice(0, 1).toUpperCase()}${sentence.slice(1)}`;
  return { transactions: transactions.map(({ operation }) => operation), cycle: [], sentence: text };
}
