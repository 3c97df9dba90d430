import { checkTransactions } from '@polder/core/checkers';
import { canonicalJson } from '../protocol.ts';
import {
  type ConsistencyModel,
  type Findings,
  InvalidReplyError,
  type Invocation,
  isArray,
  type Operation,
  readField,
  type SendRequest,
  toFindings,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

const DEFAULT_KEY_COUNT = 10;
const DEFAULT_MAX_TXN_LENGTH = 4;
const DEFAULT_WRITES_PER_KEY = 16;

/** Small transactions on a few keys. Every write and append to a key has a unique value. */
export function transactionWorkload(options: WorkloadOptions, writeKind: 'w' | 'append'): Workload {
  const { random, keyCount, maxTransactionLength, maxWritesPerKey, consistencyModel } = options;
  const activeKeys = Array.from({ length: keyCount ?? DEFAULT_KEY_COUNT }, (_, key) => ({ key, writeCount: 0 }));
  let nextKey = activeKeys.length;
  const nextOperation = (): MicroOperation => {
    const activeKey = random.pick(activeKeys);
    if (random.nextInt(2) === 0) return ['r', activeKey.key, null];
    if (activeKey.writeCount >= (maxWritesPerKey ?? DEFAULT_WRITES_PER_KEY)) {
      activeKey.key = nextKey++;
      activeKey.writeCount = 0;
    }
    return [writeKind, activeKey.key, ++activeKey.writeCount];
  };
  const nextInvocation = (): Invocation => {
    const length = 1 + random.nextInt(maxTransactionLength ?? DEFAULT_MAX_TXN_LENGTH);
    return { f: 'txn', value: Array.from({ length }, nextOperation) };
  };
  return {
    createSession: (call) => ({ perform: ({ value }) => perform(call, value as MicroOperation[]) }),
    nextInvocation,
    check: (history) => checkTxnHistory(history, consistencyModel),
  };
}

async function perform(call: SendRequest, requested: readonly MicroOperation[]): Promise<MicroOperation[]> {
  const reply = await call({ type: 'txn', txn: requested });
  const completed = readField(reply, 'txn', isArray, 'an array');
  const mismatchIndex = requested.findIndex((operation, index) => !isCompletionOf(operation, completed[index]));
  if (mismatchIndex < 0 && completed.length === requested.length) return completed as MicroOperation[];
  throw new InvalidReplyError(
    `answered the transaction ${canonicalJson(requested)} with ${canonicalJson(completed)}; expected the same operations in the same ` +
      'order, reads with their values, writes unchanged',
  );
}

function isCompletionOf(requested: MicroOperation, completed: unknown): boolean {
  if (!isArray(completed) || completed.length !== 3 || completed[0] !== requested[0]) return false;
  if (canonicalJson(completed[1]) !== canonicalJson(requested[1])) return false;
  return requested[0] === 'r' || canonicalJson(completed[2]) === canonicalJson(requested[2]);
}

// ── the checker ──────────────────────────────────────────────────────────────────────────────────────────────────

export type MicroOperation = readonly [f: 'r' | 'w' | 'append', key: unknown, value: unknown];

const MAX_SHOWN_ANOMALIES = 5;
/** No isolation level allows a transaction to miss its own writes, or to see them too early. */
const ALWAYS_FORBIDDEN_ANOMALIES = ['internal', 'future-read'];
/** Maps the checker's name of an anomaly to its name in the report, where the two differ. */
const REPORT_NAMES: Readonly<Record<string, string>> = { 'future-read': 'internal', 'thin-air-read': 'invented-value' };

export function checkTxnHistory(history: readonly Operation[], model: ConsistencyModel): Findings {
  const transactions = history.map(({ process, outcome, value, result, invokedAt, completedAt }) => {
    return { process, outcome, f: 'txn', key: '', value: outcome === 'ok' ? result : value, invokedAt, completedAt };
  });
  const { violations, tolerated, reason, anomalies } = checkTransactions(transactions, { model });
  const forbiddenAnomalies = [
    ...violations,
    ...tolerated.filter(({ anomaly }) => ALWAYS_FORBIDDEN_ANOMALIES.includes(anomaly)),
  ];
  const counts: Record<string, number> = {};
  for (const anomaly of new Set(forbiddenAnomalies.map((each) => each.anomaly))) {
    counts[toReportedName(anomaly)] = (counts[toReportedName(anomaly)] ?? 0) + (anomalies[anomaly] ?? 0);
  }
  const reasons = forbiddenAnomalies
    .slice(0, MAX_SHOWN_ANOMALIES)
    .map(({ anomaly, sentence }) => `${toReportedName(anomaly)}: ${sentence}`);
  return toFindings(reasons, reason === null ? [] : [reason], { judgedAs: model, anomalies: counts });
}

function toReportedName(anomaly: string): string {
  return REPORT_NAMES[anomaly] ?? anomaly;
}
