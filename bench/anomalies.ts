/** Measures the transaction, causality and session checkers on long histories. */
import { randomAt, scaleRandom } from '@polder/core';
import {
  checkCausal,
  checkSequential,
  checkSessions,
  checkTransactions,
  type RecordedOperation,
} from '@polder/core/checkers';

const TRANSACTIONS = 100_000;
const OPERATIONS = 100_000;
const CLIENTS = 20;
const CONCURRENT_KEYS = 10;
/** A key is retired after this many writes, so that lists stay short. */
const MAX_WRITES_PER_KEY = 32;
const ROUNDS = 3;

export interface AnomaliesReport {
  readonly rows: readonly AnomaliesRow[];
}

interface AnomaliesRow {
  readonly name: string;
  readonly operations: number;
  readonly result: string;
  /** The time of the fastest round. */
  readonly ms: number;
  readonly perSecond: number;
}

export function benchAnomalies(): AnomaliesReport {
  const listHistory = generateTransactions(TRANSACTIONS, 'list-append', false);
  const quarterLengthHistory = listHistory.slice(0, TRANSACTIONS / 4);
  const registerHistory = generateTransactions(TRANSACTIONS, 'register', false);
  const staleHistory = generateTransactions(TRANSACTIONS, 'list-append', true);
  const singleOperations = generateSingleOperations(OPERATIONS);
  const rows = [
    measure('list-append, quarter length', quarterLengthHistory, () => checkTransactions(quarterLengthHistory).result),
    measure('list-append', listHistory, () => checkTransactions(listHistory).result),
    measure(
      'list-append, real time',
      listHistory,
      () => checkTransactions(listHistory, { model: 'strict-serializable' }).result,
    ),
    measure('list-append, stale snapshots', staleHistory, () => checkTransactions(staleHistory).result),
    measure('registers', registerHistory, () => checkTransactions(registerHistory).result),
    measure('causal, CC', singleOperations, () => checkCausal(singleOperations).result),
    measure('causal, CCv', singleOperations, () => checkCausal(singleOperations, { model: 'CCv' }).result),
    measure('causal, CM', singleOperations, () => checkCausal(singleOperations, { model: 'CM' }).result),
    measure('sessions', singleOperations, () => checkSessions(singleOperations).result),
    measure('sequential', singleOperations, () => checkSequential(singleOperations).result),
  ];
  return { rows };
}

function measure(name: string, operations: readonly RecordedOperation[], check: () => string): AnomaliesRow {
  let ms = Number.POSITIVE_INFINITY;
  let result = '';
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = performance.now();
    result = check();
    ms = Math.min(ms, performance.now() - startMs);
  }
  return { name, operations: operations.length, result, ms, perSecond: (operations.length / ms) * 1_000 };
}

/**
 * Generates a history of transactions with one to four steps, each applied atomically when it completes. With
 * `hasStaleReads`, some transactions read an older state.
 */
function generateTransactions(
  count: number,
  type: 'list-append' | 'register',
  hasStaleReads: boolean,
): RecordedOperation[] {
  let randomCounter = 0;
  const randomInt = (bound: number): number => scaleRandom(randomAt(1, 0, 0, randomCounter++), bound);
  const activeKeys = Array.from({ length: CONCURRENT_KEYS }, (_, key) => key);
  const lists = new Map<number, readonly number[]>();
  const inFlight: { process: number; invokedAt: number }[] = [];
  const history: RecordedOperation[] = [];
  let [startedCount, time, nextKey, nextValue] = [0, 0, CONCURRENT_KEYS, 1];
  while (history.length < count) {
    if (startedCount < count && inFlight.length < CLIENTS && (inFlight.length === 0 || randomInt(2) === 0)) {
      inFlight.push({ process: startedCount++ % CLIENTS, invokedAt: time++ });
      continue;
    }
    const [{ process, invokedAt } = { process: 0, invokedAt: 0 }] = inFlight.splice(randomInt(inFlight.length), 1);
    const readOnly = randomInt(3) === 0;
    const staleness = hasStaleReads && readOnly && randomInt(100) === 0 ? 1 : 0;
    const value = Array.from({ length: 1 + randomInt(4) }, () => {
      const slot = randomInt(CONCURRENT_KEYS);
      const key = activeKeys[slot] ?? 0;
      const list = lists.get(key) ?? [];
      const visibleValues = list.slice(0, list.length - staleness);
      if (readOnly || randomInt(2) === 0)
        return ['r', key, type === 'list-append' ? visibleValues : (visibleValues.at(-1) ?? null)];
      lists.set(key, [...list, nextValue]);
      if (list.length + 1 >= MAX_WRITES_PER_KEY) activeKeys[slot] = nextKey++;
      return [type === 'list-append' ? 'append' : 'w', key, nextValue++];
    });
    history.push({ process, f: 'txn', key: '', value, outcome: 'ok', invokedAt, completedAt: time++ });
  }
  return history;
}

/** Generates a history of single reads and writes by ten sessions, whose replicas lag behind one shared log. */
function generateSingleOperations(count: number): RecordedOperation[] {
  let randomCounter = 0;
  const randomInt = (bound: number): number => scaleRandom(randomAt(2, 0, 0, randomCounter++), bound);
  const sessions = Array.from({ length: 10 }, () => ({ appliedCount: 0, state: new Map<string, number>() }));
  const log: (readonly [string, number])[] = [];
  return Array.from({ length: count }, (_, index): RecordedOperation => {
    const process = randomInt(sessions.length);
    const session = sessions[process] ?? { appliedCount: 0, state: new Map<string, number>() };
    const key = `k${randomInt(10)}`;
    const isWrite = randomInt(3) === 0;
    if (isWrite) log.push([key, index]);
    const target = isWrite ? log.length : Math.min(log.length, session.appliedCount + randomInt(6));
    for (const [name, value] of log.slice(session.appliedCount, target)) session.state.set(name, value);
    session.appliedCount = target;
    const value = isWrite ? index : (session.state.get(key) ?? null);
    return {
      process,
      f: isWrite ? 'write' : 'read',
      key,
      value,
      outcome: 'ok',
      invokedAt: 2 * index,
      completedAt: 2 * index + 1,
    };
  });
}

export function formatAnomalies({ rows }: AnomaliesReport): string {
  const lines = rows.map(({ name, operations, result, ms, perSecond }) => {
    return `  ${name.padEnd(32)} ${operations} operations, ${result}: ${ms.toFixed(0)} ms, ${Math.round(perSecond)}/s`;
  });
  return [`anomalies: the best of ${ROUNDS} rounds, one thread`, ...lines].join('\n');
}
