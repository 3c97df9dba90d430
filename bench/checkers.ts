/** Compares the speed of the linearizability checker with a plain Wing and Gong search (the peer). */
import {
  checkLinearizable,
  type HistoryEvent,
  IMPOSSIBLE,
  LinearizabilityChecker,
  type Model,
} from '@polder/core/checkers';
import { textLog } from '@polder/test-support/text-log';
import { picker, type RegisterHistoryOptions, registerHistory, withStaleRead } from './histories.ts';
import { wingGong } from './wing-gong.ts';

const HISTORIES = 10_000;
const WARM_UP = 500;
const PEER_STEPS = 200_000;
/** As in the logs of Jepsen's tests of etcd: five clients, few values, hardly a pause between operations. */
const CRASHING: RegisterHistoryOptions = { operations: 100, clients: 5, values: 5, swapPercent: 30, crashPercent: 5 };
const CROWDED: RegisterHistoryOptions = { ...CRASHING, clients: 8 };
const UNIQUE: RegisterHistoryOptions = {
  operations: 1_000_000,
  clients: 8,
  values: 0,
  swapPercent: 0,
  crashPercent: 1,
};
const LONG: RegisterHistoryOptions = { operations: 100_000, clients: 8, values: 5, swapPercent: 30, crashPercent: 0 };

const TEXT_LOGS = 10;
const TEXT_KEYS = 10;
const SET_ADDS = 20_000;

/** A model of put, append and get on strings, without hints for the checker. */
const TEXT: Model<string> = {
  name: 'text',
  functions: {
    get: { reads: true, changes: false, answers: true },
    put: { reads: false, changes: false, answers: false },
    append: { reads: false, changes: false, answers: false },
  },
  partitioned: true,
  initial: () => '',
  identity: (state) => state,
  step: (state, { f, argument, result }) => textStep(state, f, f === 'get' ? result : argument) ?? IMPOSSIBLE,
  complaint: () => null,
};

interface Timed {
  readonly seconds: number;
  /** CPU time, which other load on the machine hardly affects. */
  readonly cpuSeconds: number;
  readonly operations: number;
  readonly verdicts: Readonly<Record<string, number>>;
}

export interface CheckersReport {
  /** 10,000 histories of one register, 100 operations each, 5 % of them timed out; every fourth with a stale read. */
  readonly many: Timed;
  /** The same histories, checked by the peer. It stops after 200,000 steps, and must agree otherwise. */
  readonly manyByPeer: Timed;
  /** As many histories, with eight clients each. */
  readonly crowded: Timed;
  /** A million reads and writes of values that are written once. */
  readonly unique: Timed;
  /** 100,000 operations on one register, checked incrementally and as one batch. */
  readonly streamed: Timed & { readonly mostKept: number };
  readonly atOnce: Timed;
  /** Ten logs of 50 clients that put, append to and get ten strings. */
  readonly texts: Timed;
  /** The same logs, checked key by key by the peer, with at most 200,000 steps per key. */
  readonly textsByPeer: Timed;
  /** Ten clients add unique values to a set. `halfSet` has half as many adds. */
  readonly set: Timed;
  readonly halfSet: Timed;
  readonly peakMemoryMb: number;
}

export function benchCheckers(): CheckersReport {
  const histories = corpus(CRASHING);
  for (const history of histories.slice(0, WARM_UP)) checkLinearizable(history);
  const answers: string[] = [];
  const many = timed(histories, (history) => {
    const { result } = checkLinearizable(history);
    answers.push(result);
    return result;
  });
  let asked = 0;
  const manyByPeer = timed(histories, (history) => {
    const answer = wingGong(history, PEER_STEPS);
    const result = answer === null ? 'unknown' : answer ? 'valid' : 'invalid';
    if (answer !== null && result !== answers[asked]) throw new Error(`history ${asked}: the two do not agree`);
    asked++;
    return result;
  });
  const crowded = timed(corpus(CROWDED), (history) => checkLinearizable(history).result);
  const long = [registerHistory(picker(1), LONG)];
  let mostKept = 0;
  const atOnce = timed(long, (history) => checkLinearizable(history).result);
  const streamed = timed(long, (history) => {
    const checker = new LinearizabilityChecker('cas-register');
    for (const [i, event] of history.entries()) {
      checker.add(event);
      if (i % 256 === 0) mostKept = Math.max(mostKept, checker.kept);
    }
    return checker.verdict().result;
  });
  const unique = timed([registerHistory(picker(2), UNIQUE)], (history) => checkLinearizable(history).result);
  const logs = Array.from({ length: TEXT_LOGS }, (_, seed) => textLog(picker(seed), 50, TEXT_KEYS, 1_350));
  const texts = timed(logs, (history) => checkLinearizable(history, { model: TEXT }).result);
  const textsByPeer = timed(logs, textsAnswer);
  const halfSet = timed([setHistory(SET_ADDS / 2)], (history) => checkLinearizable(history, { model: 'set' }).result);
  const set = timed([setHistory(SET_ADDS)], (history) => checkLinearizable(history, { model: 'set' }).result);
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

function textStep(state: unknown, f: string, value: unknown): string | undefined {
  if (f === 'get') return value === undefined || value === state ? `${state}` : undefined;
  return f === 'put' ? `${value}` : `${state}${value}`;
}

/** Combines the peer's verdicts for all keys. */
function textsAnswer(history: readonly HistoryEvent[]): string {
  const keys = [...new Set(history.map(({ key }) => key))];
  const answers = keys.map((key) => {
    return wingGong(
      history.filter((event) => event.key === key),
      PEER_STEPS,
      textStep,
      '',
    );
  });
  return answers.includes(false) ? 'invalid' : answers.includes(null) ? 'unknown' : 'valid';
}

function setHistory(adds: number): HistoryEvent[] {
  const clients = 10;
  const events: HistoryEvent[] = [];
  const say = (process: number, type: 'invoke' | 'ok', f: string, value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: 0 });
  };
  for (let i = 0; i < adds + clients; i++) {
    if (i >= clients) say(i % clients, 'ok', 'add', i - clients);
    if (i < adds) say(i % clients, 'invoke', 'add', i);
  }
  say(clients, 'invoke', 'read', null);
  say(
    clients,
    'ok',
    'read',
    Array.from({ length: adds }, (_, i) => i),
  );
  return events;
}

function corpus(options: RegisterHistoryOptions): (readonly HistoryEvent[])[] {
  return Array.from({ length: HISTORIES }, (_, seed) => {
    const pick = picker(seed);
    const events = registerHistory(pick, options);
    return seed % 4 === 0 ? withStaleRead(pick, events) : events;
  });
}

function timed(
  histories: readonly (readonly HistoryEvent[])[],
  check: (history: readonly HistoryEvent[]) => string,
): Timed {
  const verdicts: Record<string, number> = {};
  const startMs = performance.now();
  const before = process.cpuUsage();
  for (const history of histories) {
    const verdict = check(history);
    verdicts[verdict] = (verdicts[verdict] ?? 0) + 1;
  }
  const seconds = (performance.now() - startMs) / 1_000;
  const used = process.cpuUsage(before);
  const cpuSeconds = (used.user + used.system) / 1e6;
  const events = histories.reduce((sum, history) => sum + history.length, 0);
  return { seconds, cpuSeconds, operations: Math.round(events / 2), verdicts };
}

export function formatCheckers(report: CheckersReport): string {
  const line = (name: string, { seconds, cpuSeconds, operations, verdicts }: Timed, more = ''): string => {
    const rate = Math.round(operations / seconds).toLocaleString('en');
    const counts = Object.entries(verdicts).map(([verdict, count]) => `${count} ${verdict}`);
    return `  ${name.padEnd(44)} ${seconds.toFixed(2)} s (${cpuSeconds.toFixed(2)} of CPU), ${rate} operations/s, ${counts.join(', ')}${more}`;
  };
  const { many, manyByPeer, crowded, unique, streamed, atOnce, peakMemoryMb } = report;
  const { texts, textsByPeer, set, halfSet } = report;
  const times = (a: Timed, b: Timed): string => `; ${(a.cpuSeconds / b.cpuSeconds).toFixed(1)} times as long`;
  return [
    'checkers: linearizability, one thread',
    line('10,000 registers x 100 operations, 5 % crash', many),
    line('the same by Wing and Gong', manyByPeer, `; ${(manyByPeer.seconds / many.seconds).toFixed(1)} times as long`),
    line('10,000 more by eight clients each', crowded),
    line('1,000,000 operations, unique values', unique),
    line('100,000 operations at once', atOnce),
    line('100,000 operations streamed', streamed, `; at most ${streamed.mostKept} records kept`),
    line('10 logs of 50 clients, 10 texts each', texts),
    line('the same by Wing and Gong', textsByPeer, times(textsByPeer, texts)),
    line('10,000 adds to a set', halfSet),
    line('20,000 adds to a set', set, times(set, halfSet)),
    `  peak memory of the whole benchmark, histories included: ${peakMemoryMb} MB`,
  ].join('\n');
}
