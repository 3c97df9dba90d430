import { checkArgument, fields, oneOf } from '../../../base/argument-checks.ts';
import { checkOperations, POSITIVE } from '../arguments.ts';
import { buildVerdict, formatValue, inInvocationOrder, type RecordedOperation } from '../recorded.ts';
import { findCycles } from './cycles.ts';
import { Dependencies } from './dependencies.ts';
import { describeTransaction, formatKey } from './describe.ts';
import { Findings } from './findings.ts';
import { ListAnalysis } from './list-append.ts';
import { findLostUpdates } from './lost-updates.ts';
import { FORBIDDEN_ANOMALIES, TIME_ORDER, type TransactionModel, type TransactionVerdict } from './model.ts';
import { INITIAL_ELEMENT, parseTransactions, type TransactionHistory } from './parse.ts';
import { RegisterAnalysis } from './register.ts';
import { addProcessOrder, addRealtimeOrder } from './time-order.ts';
import { addVersionOrder } from './version-order.ts';

/** Options of `checkTransactions`. */
export interface TransactionOptions {
  /**
   * The isolation level that the store claims. Anomalies allowed at this level are reported separately. Default:
   * `serializable`.
   */
  readonly model?: TransactionModel;
  /**
   * Maximum number of graph nodes to visit while searching for cycles. Past this limit, the search is no longer
   * exhaustive: it still reports cycles, but they may not be the shortest.
   */
  readonly maxVisits?: number;
  /** Maximum number of violations to describe per kind of anomaly. Further violations are only counted. Default: 8. */
  readonly maxOfEach?: number;
}

const USAGE = "checkTransactions(operations, { model: 'serializable' })";
const OPTIONS = /* @__PURE__ */ fields<TransactionOptions>({
  model: oneOf(...Object.keys(FORBIDDEN_ANOMALIES)),
  maxVisits: POSITIVE,
  maxOfEach: POSITIVE,
});
const DEFAULT_MAX_VISITS = 20_000_000;
const DEFAULT_MAX_PER_KIND = 8;

/**
 * Finds the anomalies in a history of transactions, using Elle's method (Kingsbury and Alvaro, VLDB 2020). Operations
 * other than `txn` are ignored. The `value` of an `ok` operation must include the results of its reads.
 * `valid` means that nothing observed contradicts the model; unobserved writes cannot be checked. Throws
 * `MalformedHistory`.
 */
export function checkTransactions(
  operations: readonly RecordedOperation[],
  options: TransactionOptions = {},
): TransactionVerdict {
  checkOperations(operations, USAGE);
  checkArgument(OPTIONS, options, 'options', USAGE);
  const { model = 'serializable', maxVisits = DEFAULT_MAX_VISITS, maxOfEach = DEFAULT_MAX_PER_KIND } = options;
  const history = parseTransactions(inInvocationOrder(operations));
  const countsByOutcome = { ok: 0, fail: 0, info: 0 };
  for (const { outcome } of history.transactions) countsByOutcome[outcome]++;
  const ambiguityReason = explainDuplicateWrite(history) ?? explainNullWrite(history);
  if (ambiguityReason !== null) {
    return {
      result: 'unknown',
      reason: ambiguityReason,
      violations: [],
      model,
      anomalies: {},
      tolerated: [],
      transactions: countsByOutcome,
    };
  }
  const findings = new Findings(maxOfEach);
  const dependencies = new Dependencies(history.transactions, history.internTable);
  const Analysis = history.type === 'list-append' ? ListAnalysis : RegisterAnalysis;
  const allowsDirtyReads = !FORBIDDEN_ANOMALIES[model].has('G1a');
  findLostUpdates(new Analysis(history, dependencies, findings).run(allowsDirtyReads), history.internTable, findings);
  const timeOrder = TIME_ORDER[model];
  if (history.type === 'register') addVersionOrder(history, dependencies, timeOrder);
  if (timeOrder === 'realtime') addRealtimeOrder(dependencies.builder, history.transactions);
  if (timeOrder === 'process') addProcessOrder(dependencies.builder, history.transactions);
  const isExhaustive = findCycles(dependencies.builder.build(), history, timeOrder, findings, maxVisits);
  const forbidden = findings.violations.filter(({ anomaly }) => FORBIDDEN_ANOMALIES[model].has(anomaly));
  const tolerated = findings.violations.filter(({ anomaly }) => !FORBIDDEN_ANOMALIES[model].has(anomaly));
  const reason = explainInconclusive(history, tolerated.length > 0 && !isExhaustive, maxVisits);
  const verdict = {
    ...buildVerdict(forbidden, reason),
    model,
    anomalies: findings.counts,
    tolerated,
    transactions: countsByOutcome,
  };
  const caveat = verdict.result === 'valid' ? blindWriteCaveat(history) : null;
  return caveat === null ? verdict : { ...verdict, caveat };
}

/**
 * Returns a caveat if a key has blind writes (writes by transactions that did not read the key first). The order of a
 * key's versions is fully known only if each writer read the previous version.
 */
function blindWriteCaveat({ type, transactions, internTable }: TransactionHistory): string | null {
  if (type === 'list-append') return null;
  const writtenKeys = new Set<number>();
  const [rewrittenKeys, blindKeys] = [new Set<number>(), new Set<number>()];
  for (const { outcome, steps } of transactions) {
    if (outcome === 'fail') continue;
    const accessedKeys = new Set<number>();
    for (const step of steps) {
      if (step.type === 'write' && !accessedKeys.has(step.key)) blindKeys.add(step.key);
      if (step.type === 'write' && internTable.isFinalWrite[step.element])
        (writtenKeys.has(step.key) ? rewrittenKeys : writtenKeys).add(step.key);
      accessedKeys.add(step.key);
    }
  }
  const key = [...blindKeys].find((each) => rewrittenKeys.has(each));
  if (key === undefined) return null;
  const problem = `${formatKey(internTable, key)} has blind writes, whose order is partly unknown`;
  return `${problem}, so an anomaly may have gone unnoticed: append to lists, or read each key before writing it`;
}

/** Explains which element (a value written to a key) was written more than once, or returns null if none was. */
function explainDuplicateWrite({ transactions, internTable }: TransactionHistory): string | null {
  const element = internTable.duplicateElement;
  if (element === INITIAL_ELEMENT) return null;
  const key = internTable.keyOf[element] ?? INITIAL_ELEMENT;
  const writers = transactions.filter(({ steps }) => {
    return steps.some((step) => (step.type === 'append' || step.type === 'write') && step.element === element);
  });
  const writerDescriptions = writers.slice(0, 2).map(describeTransaction).join(' and ');
  const valueDescription = `${formatValue(internTable.valueOf[element])} at ${formatKey(internTable, key)}`;
  return `${valueDescription} is written more than once (${writerDescriptions}): write each value of a key once, so that a read shows its writer`;
}

/**
 * Explains why a write of null makes the history ambiguous, or returns null. A read of null could have seen either the
 * initial value or that write.
 */
function explainNullWrite({ type, transactions, internTable }: TransactionHistory): string | null {
  if (type === 'list-append') return null;
  const steps = transactions.flatMap((transaction) => transaction.steps.map((step) => ({ transaction, step })));
  const keysReadAsNull = new Set(
    steps.filter(({ step }) => step.type === 'read' && step.element === INITIAL_ELEMENT).map(({ step }) => step.key),
  );
  const nullWrite = steps.find(({ transaction: { outcome }, step }) => {
    return (
      step.type === 'write' && outcome !== 'fail' && keysReadAsNull.has(step.key) && isNull(internTable, step.element)
    );
  });
  if (nullWrite === undefined) return null;
  const { transaction, step } = nullWrite;
  const advice = 'write a non-null value, even for a delete';
  return `${describeTransaction(transaction)} wrote null to ${formatKey(internTable, step.key)}, which looks like the initial value: ${advice}`;
}

function isNull({ valueOf }: TransactionHistory['internTable'], element: number): boolean {
  return (valueOf[element] ?? null) === null;
}

/** Returns why the history is inconclusive even if no violation was found, or null. */
function explainInconclusive(
  { transactions }: TransactionHistory,
  hitVisitLimit: boolean,
  maxVisits: number,
): string | null {
  if (!transactions.some(({ outcome }) => outcome === 'ok')) return 'no transaction succeeded: run for longer';
  const hasReads = transactions.some(({ steps }) => steps.some(({ type }) => type === 'list' || type === 'read'));
  if (!hasReads) return 'no transaction that succeeded read anything, so nothing shows what the writes did: add reads';
  if (!hitVisitLimit) return null;
  return `only cycles that the model allows were found within ${maxVisits} visits: raise maxVisits`;
}
