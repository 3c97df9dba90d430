/**
 * Describes what a consistency checker found in a history. In a `Finding`, the result `kept` means no violation and
 * `broken` means a violation. `more` is the explanation below the title.
 */

import {
  clientOf,
  type HistoryEvent,
  type Operation,
  pairOperations,
  type RecordedHistory,
  type TransactionVerdict,
  type TransactionViolation,
  type Violation,
} from '@polder/core/checkers';
import { checkRecordedHistory, type HistoryCheck, normalizeFunctionNames } from '@polder/core/checkers/internal';
import { printableText } from '@polder/core/clocks/internal';
import { replaceUnquoted } from '../../run/replace-unquoted.ts';
import { capitalize } from '../capitalize.ts';
import { pluralize } from '../format-numbers.ts';
import { formatOperation, formatValue } from './format.ts';
import type { Finding, Step } from './opened-file.ts';

/**
 * The report shows the longest valid order that leads up to the violation, but only its last `SHOWN_STEPS` operations.
 */
const SHOWN_STEPS = 5;

/** Describes the verdict of `polder check`. */
export function describeCheck(check: HistoryCheck): Finding {
  const { history, ignoredTimes } = check;
  const finding = describeVerdict(check);
  const notes = [
    ...finding.notes,
    ...(ignoredTimes === null ? [] : [`${capitalize(ignoredTimes)}.`]),
    ...history.leftOut.map(
      ({ what, count, firstLine }) => `Left out: ${what} (${count}, the first in line ${firstLine}).`,
    ),
  ];
  return { ...finding, notes };
}

function describeVerdict(check: HistoryCheck): Finding {
  const { events, where } = check.history;
  if (events.length === 0) return unknownFinding('This file has no operations.', '', []);
  if (check.verdict.result === 'unknown') {
    const detail = `${capitalize(check.verdict.reason ?? 'it gave up')}.`;
    return unknownFinding('The checker cannot decide this history.', detail, ['For options, use polder check FILE.']);
  }
  if (check.type === 'transactions') return describeTransactions(check.verdict, check.history);
  if (check.type === 'kv') {
    const { violation } = check.verdict;
    if (violation === undefined) return describeValidHistory(events);
    const { operation, sentence } = violation;
    const title = `No order explains what process ${printableText(String(clientOf(operation)))} was told.`;
    const notes = ['This assumes that the store was empty at revision 1. If not, use polder check --first-revision.'];
    return { result: 'broken', title, more: sentence, focus: chartEventId(operation), order: null, notes };
  }
  const { violation, assumed, model } = check.verdict;
  if (violation === undefined) return describeValidHistory(events);
  const notes =
    assumed === undefined ? [] : [`This assumes that ${assumed}. For another value, use polder check --first-value.`];
  const operations = pairOperations(normalizeFunctionNames(events), where);
  return { ...describeViolation({ violation, model }, operations, 'Process'), notes };
}

function describeTransactions({ violations, caveat }: TransactionVerdict, history: RecordedHistory): Finding {
  const [violation] = violations;
  if (violation === undefined) {
    const strict = checkRecordedHistory(history, { model: 'strict-serializable' });
    const [strictViolation] =
      strict.type === 'transactions' && strict.verdict.result === 'invalid' ? strict.verdict.violations : [];
    const notes = [
      ...(strictViolation === undefined ? [] : [`They are not strictly serializable: ${strictViolation.sentence}`]),
      ...(caveat === undefined ? [] : [`This is not a proof: ${caveat}.`]),
    ];
    const detail =
      'The transactions were checked for serializability, which allows an order that contradicts real time.';
    return { result: 'kept', title: 'No anomaly was found.', more: detail, focus: null, order: null, notes };
  }
  const { anomaly, sentence, transactions } = violation;
  const title =
    transactions.length > 1
      ? `No order explains these ${transactions.length} transactions.`
      : 'No order explains this transaction.';
  const last = transactions.at(-1);
  const focus = last === undefined ? null : chartEventId(last as Operation);
  const detail = `${sentence} This is called ${anomaly}.`;
  const notes = anomaly === 'thin-air-read' ? ['This assumes that all keys were empty at first.'] : [];
  return { result: 'broken', title, more: detail, focus, order: describeCycle(violation), notes };
}

/** Lists the transactions of a dependency cycle: each must precede the next, and the last must precede the first. */
function describeCycle({ transactions, cycle }: TransactionViolation): Finding['order'] {
  if (cycle.length === 0) return null;
  const steps = cycle.map(({ from }, i): Step => {
    const transaction = transactions[from] as Operation;
    return {
      id: chartEventId(transaction),
      text: formatOperation(transaction),
      after: i === cycle.length - 1 ? 'before the first' : 'before the next',
    };
  });
  return { title: 'Each must come before the next', steps, leftOut: 0 };
}

function describeValidHistory(events: readonly HistoryEvent[]): Finding {
  const invocationCount = events.reduce((count, { type }) => count + (type === 'invoke' ? 1 : 0), 0);
  const title = 'One order explains every answer.';
  const detail = `All ${pluralize(invocationCount, 'operation')} could have happened one after the other, so the clients saw nothing wrong.`;
  return { result: 'kept', title, more: detail, focus: null, order: null, notes: [] };
}

function unknownFinding(title: string, detail: string, notes: readonly string[]): Finding {
  return { result: 'unknown', title, more: detail, focus: null, order: null, notes };
}

/** Describes a linearizability violation. `processNoun` is the word that the description uses for a process. */
export function describeViolation(
  { violation, model }: { readonly violation: Violation; readonly model: string },
  operations: readonly Operation[],
  processNoun: 'Process' | 'Client',
): Finding {
  const { operation, order, sentence } = violation;
  const isRegister = model === 'register' || model === 'cas-register';
  const explanation = replaceUnquoted(sentence, (part) =>
    part
      .replace(/ \(events \d+ to \d+\)/, '')
      .replaceAll('Process', processNoun)
      .replaceAll('process', processNoun.toLowerCase()),
  );
  return {
    result: 'broken',
    title: isRegister ? formatRegisterTitle(operation, operations, processNoun) : explanation,
    more: isRegister ? explanation : 'Every order that respects real time was tried.',
    focus: chartEventId(operation),
    order: order.length === 0 ? null : describeOrder(operation, order, isRegister),
    notes: [],
  };
}

function formatRegisterTitle(operation: Operation, operations: readonly Operation[], processNoun: string): string {
  const { f, key, value, invokedAt, completedAt } = operation;
  const observedValue = f === 'cas' ? (value as unknown[])[0] : value;
  // Non-breaking spaces keep a key and its value on one line.
  const name = key === '' ? '' : `${printableText(key)}\u00a0=\u00a0`;
  const observation = `${processNoun} ${printableText(String(clientOf(operation)))} ${f === 'cas' ? 'found' : 'read'} ${name}${formatValue(observedValue)}`;
  const writes = operations.filter((each) => each.key === key && each.f !== 'read' && each.outcome !== 'fail');
  const writesObservedValue = (each: Operation): boolean =>
    formatValue(getWrittenValue(each)) === formatValue(observedValue);
  if (observedValue !== null && !writes.some((each) => writesObservedValue(each) && each.invokedAt < completedAt))
    return `${observation}, which nobody had written.`;
  const earlierWrites = writes
    .filter((each) => each.completedAt < invokedAt)
    .sort((a, b) => b.completedAt - a.completedAt);
  const [latest] = earlierWrites;
  if (latest === undefined || writesObservedValue(latest)) return `${observation}, which no order explains.`;
  return `${observation}, but ${name}${formatValue(getWrittenValue(latest))} was already written.`;
}

function describeOrder(operation: Operation, order: readonly Operation[], isRegister: boolean): Finding['order'] {
  const { key } = operation;
  let value: unknown = null;
  const steps = order.map((each): Step => {
    if (each.f !== 'read') value = getWrittenValue(each);
    return {
      id: chartEventId(each),
      text: formatOperation(each),
      after: isRegister ? `${key === '' ? 'it' : key} is ${formatValue(value)}` : '',
    };
  });
  const violatingStep = {
    id: chartEventId(operation),
    text: formatOperation(operation),
    after: operation.f === 'read' && isRegister ? `must give ${formatValue(value)}` : 'does not fit',
  };
  // Never omit just one step: the note about the omission would take as much space as the step itself.
  const omittedCount = steps.length <= SHOWN_STEPS + 1 ? 0 : steps.length - SHOWN_STEPS;
  return {
    title: 'The longest order that explains the answers',
    steps: [...steps.slice(omittedCount), violatingStep],
    leftOut: omittedCount,
  };
}

function getWrittenValue({ f, value }: Operation): unknown {
  return f === 'cas' ? (value as unknown[])[1] : value;
}

/** Returns the chart's ID for an operation's completion event, or for its invocation if it never completed. */
function chartEventId({ invokedAt, completedAt }: Pick<Operation, 'invokedAt' | 'completedAt'>): number {
  return Number.isFinite(completedAt) ? completedAt : invokedAt;
}
