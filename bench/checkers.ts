/** Compares the speed of the linearizability checker with a baseline: the basic search algorithm of Wing and Gong. */
import {
  checkLinearizable,
  type HistoryEvent,
  IMPOSSIBLE,
  LinearizabilityChecker,
  type Model,
} from '@polder/core/checkers';
import { generateStringHistory } from '@polder/test-support/string-history';
import { createRandomInt, generateRegisterHistory, type RegisterHistoryOptions, withStaleRead } from './histories.ts';
import { checkWithWingGong } from './wing-gong.ts';

const HISTORY_COUNT = 10_000;
const WARM_UP_HISTORIES = 500;
const MAX_BASELINE_STEPS = 200_000;
/** Modelled on Jepsen's etcd histories: five clients, few distinct values, and almost no pause between operations. */
const WITH_TIMEOUTS: RegisterHistoryOptions = {
  operations: 100,
  clients: 5,
  distinctValues: 5,
  casPercent: 30,
  timeoutPercent: 5,
};
const EIGHT_CLIENTS: RegisterHistoryOptions = { ...WITH_TIMEOUTS, clients: 8 };
const UNIQUE_VALUES: RegisterHistoryOptions = {
  operations: 1_000_000,
  clients: 8,
  distinctValues: 0,
  casPercent: 0,
  timeoutPercent: 1,
};
const LONG_HISTORY: RegisterHistoryOptions = {
  operations: 100_000,
  clients: 8,
  distinctValues: 5,
  casPercent: 30,
  timeoutPercent: 0,
};

const STRING_HISTORY_COUNT = 10;
const STRING_KEYS = 10;
const SET_ADDS = 20_000;

/** A model of put, append and get on strings, without hints for the checker. */
const STRING_MODEL: Model<string> = {
  name: 'text',
  functions: {
    get: { reads: true, changes: false, answers: true },
    put: { reads: false, changes: false, answers: false },
    append: { reads: false, changes: false, answers: false },
  },
  partitioned: true,
  initial: () => '',
  identity: (state) => state,
  step: (state, { f, argument, result }) =>
    applyStringOperation(state, f, f === 'get' ? result : argument) ?? IMPOSSIBLE,
  complaint: () => null,
};

interface Measurement {
  readonly seconds: number;
  /** CPU time, which other load on the machine hardly affects. */
  readonly cpuSeconds: number;
  readonly operations: number;
  readonly verdicts: Readonly<Record<string, number>>;
}

export interface CheckersReport {
  /**
   * 10,000 single-register histories of 100 operations each. 5% of the operations time out, and every fourth history
   * has a stale read.
   */
  readonly many: Measurement;
  /**
   * The same histories as `many`, checked by the baseline. The baseline gives up after 200,000 steps. Any verdict that
   * it does reach must match ours.
   */
  readonly manyByPeer: Measurement;
  /** Like `many`, but with eight clients per history. */
  readonly crowded: Measurement;
  /** One history of a million reads and writes, in which every written value is unique. */
  readonly unique: Measurement;
  /**
   * 100,000 operations on one register, checked incrementally (`streamed`) and as one batch (`atOnce`). `mostKept` is
   * the peak number of records that the incremental checker retained.
   */
  readonly streamed: Measurement & { readonly mostKept: number };
  readonly atOnce: Measurement;
  /** Ten histories, in each of which 50 clients run put, append and get operations on ten strings. */
  readonly texts: Measurement;
  /** The same histories as `texts`, checked key by key by the baseline, with at most 200,000 steps per key. */
  readonly textsByPeer: Measurement;
  /** Ten clients add unique values to a set. `halfSet` has half as many adds. */
  readonly set: Measurement;
  readonly halfSet: Measurement;
  readonly peakMemoryMb: number;
}

export function benchCheckers(): CheckersReport {
  const histories = generateCorpus(WITH_TIMEOUTS);
  for (const history of histories.slice(0, WARM_UP_HISTORIES)) checkLinearizable(history);
  const verdictList: string[] = [];
  const many = measure(histories, (history) => {
    const { result } = checkLinearizable(history);
    verdictList.push(result);
    return result;
  });
  let historyIndex = 0;
  const manyByPeer = measure(histories, (history) => {
    const isLinearizable = checkWithWingGong(history, MAX_BASELINE_STEPS);
    const result = isLinearizable === null ? 'unknown' : isLinearizable ? 'valid' : 'invalid';
    if (isLinearizable !== null && result !== verdictList[historyIndex])
      throw new Error(`history ${historyIndex}: our checker and Wing and Gong disagree`);
    historyIndex++;
    return result;
  });
  const crowded = measure(generateCorpus(EIGHT_CLIENTS), (history) => checkLinearizable(history).result);
  const longHistories = [generateRegisterHistory(createRandomInt(1), LONG_HISTORY)];
  let mostKept = 0;
  const atOnce = measure(longHistories, (history) => checkLinearizable(history).result);
  const streamed = measure(longHistories, (history) => {
    const checker = new LinearizabilityChecker('cas-register');
    for (const [i, event] of history.entries()) {
      checker.add(event);
      if (i % 256 === 0) mostKept = Math.max(mostKept, checker.retainedCount);
    }
    return checker.verdict().result;
  });
  const unique = measure(
    [generateRegisterHistory(createRandomInt(2), UNIQUE_VALUES)],
    (history) => checkLinearizable(history).result,
  );
  const stringHistories = Array.from({ length: STRING_HISTORY_COUNT }, (_, seed) =>
    generateStringHistory(createRandomInt(seed), 50, STRING_KEYS, 1_350),
  );
  const texts = measure(stringHistories, (history) => checkLinearizable(history, { model: STRING_MODEL }).result);
  const textsByPeer = measure(stringHistories, checkStringsWithBaseline);
  const halfSet = measure(
    [generateSetHistory(SET_ADDS / 2)],
    (history) => checkLinearizable(history, { model: 'set' }).result,
  );
  const set = measure([generateSetHistory(SET_ADDS)], (history) => checkLinearizable(history, { model: 'set' }).result);
  const peakMemoryMb = Math.round(process.resourceUsage().maxRSS / 1024);
  return {
    many,
    manyByPeer,
    crowded,
    unique,
    streamed: { ...streamed, mostKept },
    atOnce,
    texts,
    textsByPeer,
    set,
    halfSet,
    peakMemoryMb,
  };
}

function applyStringOperation(state: unknown, f: string, value: unknown): string | undefined {
  if (f === 'get') return value === undefined || value === state ? `${state}` : undefined;
  return f === 'put' ? `${value}` : `${state}${value}`;
}

/** Combines the baseline's verdicts for all keys. */
function checkStringsWithBaseline(history: readonly HistoryEvent[]): string {
  const keys = [...new Set(history.map(({ key }) => key))];
  const verdictList = keys.map((key) => {
    return checkWithWingGong(
      history.filter((event) => event.key === key),
      MAX_BASELINE_STEPS,
      applyStringOperation,
      '',
    );
  });
  return verdictList.includes(false) ? 'invalid' : verdictList.includes(null) ? 'unknown' : 'valid';
}

function generateSetHistory(adds: number): HistoryEvent[] {
  const clients = 10;
  const events: HistoryEvent[] = [];
  const emit = (process: number, type: 'invoke' | 'ok', f: string, value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: 0 });
  };
  for (let i = 0; i < adds + clients; i++) {
    if (i >= clients) emit(i % clients, 'ok', 'add', i - clients);
    if (i < adds) emit(i % clients, 'invoke', 'add', i);
  }
  emit(clients, 'invoke', 'read', null);
  emit(
    clients,
    'ok',
    'read',
    Array.from({ length: adds }, (_, i) => i),
  );
  return events;
}

function generateCorpus(options: RegisterHistoryOptions): (readonly HistoryEvent[])[] {
  return Array.from({ length: HISTORY_COUNT }, (_, seed) => {
    const randomInt = createRandomInt(seed);
    const events = generateRegisterHistory(randomInt, options);
    return seed % 4 === 0 ? withStaleRead(randomInt, events) : events;
  });
}

function measure(
  histories: readonly (readonly HistoryEvent[])[],
  check: (history: readonly HistoryEvent[]) => string,
): Measurement {
  const verdicts: Record<string, number> = {};
  const startMs = performance.now();
  const cpuAtStart = process.cpuUsage();
  for (const history of histories) {
    const verdict = check(history);
    verdicts[verdict] = (verdicts[verdict] ?? 0) + 1;
  }
  const seconds = (performance.now() - startMs) / 1_000;
  const cpuUsed = process.cpuUsage(cpuAtStart);
  const cpuSeconds = (cpuUsed.user + cpuUsed.system) / 1e6;
  const eventCount = histories.reduce((sum, history) => sum + history.length, 0);
  return { seconds, cpuSeconds, operations: Math.round(eventCount / 2), verdicts };
}

export function formatCheckers(report: CheckersReport): string {
  const formatLine = (
    name: string,
    { seconds, cpuSeconds, operations, verdicts }: Measurement,
    suffix = '',
  ): string => {
    const rate = Math.round(operations / seconds).toLocaleString('en');
    const counts = Object.entries(verdicts).map(([verdict, count]) => `${count} ${verdict}`);
    return `  ${name.padEnd(44)} ${seconds.toFixed(2)} s (${cpuSeconds.toFixed(2)} of CPU), ${rate} operations/s, ${counts.join(', ')}${suffix}`;
  };
  const { many, manyByPeer, crowded, unique, streamed, atOnce, peakMemoryMb } = report;
  const { texts, textsByPeer, set, halfSet } = report;
  const formatRatio = (a: Measurement, b: Measurement): string =>
    `; ${(a.cpuSeconds / b.cpuSeconds).toFixed(1)} times as long`;
  return [
    'checkers: linearizability, one thread',
    formatLine('10,000 registers x 100 operations, 5% timeout', many),
    formatLine(
      'the same by Wing and Gong',
      manyByPeer,
      `; ${(manyByPeer.seconds / many.seconds).toFixed(1)} times as long`,
    ),
    formatLine('10,000 registers, eight clients each', crowded),
    formatLine('1,000,000 operations, unique values', unique),
    formatLine('100,000 operations in one batch', atOnce),
    formatLine('100,000 operations streamed', streamed, `; at most ${streamed.mostKept} records kept`),
    formatLine('10 histories of 50 clients, 10 strings each', texts),
    formatLine('the same by Wing and Gong', textsByPeer, formatRatio(textsByPeer, texts)),
    formatLine('10,000 adds to a set', halfSet),
    formatLine('20,000 adds to a set', set, formatRatio(set, halfSet)),
    `  peak memory of the whole benchmark, histories included: ${peakMemoryMb} MB`,
  ].join('\n');
}
