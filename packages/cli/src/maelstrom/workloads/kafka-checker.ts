import { canonicalJson } from '../protocol.ts';
import { type Findings, formatExamples, type Operation, toFindings } from './workload.ts';

export type OffsetMessage = [offset: number, message: unknown];

/** The result of one poll: for each key, the requested offset and the returned messages. */
export interface PollResult {
  readonly from: Readonly<Record<string, number>>;
  readonly messages: Readonly<Record<string, readonly OffsetMessage[]>>;
}

interface KeyLog {
  /** The messages that clients saw at each offset. Two messages at one offset are a violation. */
  readonly messagesByOffset: Map<number, Set<string>>;
  readonly polledOffsets: Set<number>;
  readonly acknowledgedOffsets: Set<number>;
  readonly offsetsByMessage: Map<string, Set<number>>;
  /** The known offsets in ascending order. Computed after the whole history has been read. */
  sortedOffsets: number[];
}

type Anomaly =
  | 'inconsistent-offsets'
  | 'duplicate'
  | 'lost-write'
  | 'unseen'
  | 'poll-skip'
  | 'int-poll-skip'
  | 'nonmonotonic-poll'
  | 'int-nonmonotonic-poll'
  | 'nonmonotonic-send'
  | 'aborted-read'
  | 'invented-message'
  | 'invented-commit';

/** The meaning of each anomaly. Maelstrom's names are used where they exist; `int-` means internal to one poll. */
const ANOMALY_DESCRIPTIONS: Readonly<Record<Anomaly, string>> = {
  'inconsistent-offsets': 'one offset held two messages',
  duplicate: 'one message appears at two offsets',
  'lost-write': 'an offset was never polled, although later offsets were',
  unseen: 'an acknowledged message was never polled, not even by the final read of the whole log',
  'poll-skip': 'the start of a poll skipped an existing offset that the client had not read',
  'int-poll-skip': 'one poll skipped an offset that exists',
  'nonmonotonic-poll': 'a poll returned an offset below the requested one',
  'int-nonmonotonic-poll': 'offsets did not increase within one poll',
  'nonmonotonic-send': "offsets did not increase across one client's sends",
  'aborted-read': 'a poll returned a message whose send had definitely failed',
  'invented-message': 'a poll returned a message that was never sent',
  'invented-commit': 'an offset was listed as committed but was never committed',
};

/** Finds the anomalies of append-only logs. Offsets may have gaps, so only offsets that a client saw are known to exist. */
export function checkLog(history: readonly Operation[]): Findings {
  const detailsByAnomaly = new Map<Anomaly, string[]>();
  const report = (anomaly: Anomaly, key: string, detail: string): void => {
    const list = detailsByAnomaly.get(anomaly) ?? [];
    list.push(`key ${key}: ${detail}`);
    detailsByAnomaly.set(anomaly, list);
  };
  const logs = collectLogs(history);
  for (const [key, log] of logs) checkContents(key, log, report);
  checkPolls(history, logs, report);
  checkSends(history, report);
  checkMessageOrigins(history, logs, report);
  checkCommits(history, report);
  const isDrained = history.some(({ final, outcome }) => final && outcome === 'ok');
  if (!isDrained) detailsByAnomaly.delete('unseen');
  const violations = [...detailsByAnomaly].map(
    ([anomaly, list]) =>
      `${anomaly} (${ANOMALY_DESCRIPTIONS[anomaly]}), ${list.length} times: ${formatExamples(list.slice(0, 3))}`,
  );
  const undecidedReasons = isDrained
    ? []
    : ['no final read of the logs succeeded, so lost messages cannot be detected'];
  const sends = history.filter(({ f }) => f === 'send');
  return toFindings(violations, undecidedReasons, {
    keys: logs.size,
    sent: sends.length,
    acknowledged: sends.filter(({ outcome }) => outcome === 'ok').length,
    anomalies: Object.fromEntries([...detailsByAnomaly].map(([anomaly, list]) => [anomaly, list.length])),
  });
}

type ReportAnomaly = (anomaly: Anomaly, key: string, detail: string) => void;

function getPollResults({ f, outcome, result }: Operation): readonly PollResult[] {
  return outcome === 'ok' && (f === 'poll' || f === 'drain') ? (result as PollResult[]) : [];
}

function asSend(operation: Operation): { key: string; message: string } | null {
  if (operation.f !== 'send') return null;
  const { key, message } = operation.value as { key: string; message: unknown };
  return { key, message: canonicalJson(message) };
}

function collectLogs(history: readonly Operation[]): Map<string, KeyLog> {
  const logs = new Map<string, KeyLog>();
  const observe = (key: string, offset: number, message: string): KeyLog => {
    let log = logs.get(key);
    if (log === undefined) {
      log = {
        messagesByOffset: new Map(),
        polledOffsets: new Set(),
        acknowledgedOffsets: new Set(),
        offsetsByMessage: new Map(),
        sortedOffsets: [],
      };
      logs.set(key, log);
    }
    log.messagesByOffset.set(offset, (log.messagesByOffset.get(offset) ?? new Set()).add(message));
    log.offsetsByMessage.set(message, (log.offsetsByMessage.get(message) ?? new Set()).add(offset));
    return log;
  };
  for (const operation of history) {
    const send = asSend(operation);
    if (send !== null && operation.outcome === 'ok') {
      const offset = operation.result as number;
      observe(send.key, offset, send.message).acknowledgedOffsets.add(offset);
    }
    for (const { messages } of getPollResults(operation)) {
      for (const [key, pairs] of Object.entries(messages)) {
        for (const [offset, message] of pairs) observe(key, offset, canonicalJson(message)).polledOffsets.add(offset);
      }
    }
  }
  for (const log of logs.values()) log.sortedOffsets = [...log.messagesByOffset.keys()].sort((a, b) => a - b);
  return logs;
}

function checkContents(key: string, log: KeyLog, report: ReportAnomaly): void {
  const highestPolled =
    log.sortedOffsets.findLast((offset) => log.polledOffsets.has(offset)) ?? Number.NEGATIVE_INFINITY;
  for (const offset of log.sortedOffsets) {
    const messages = log.messagesByOffset.get(offset) ?? new Set();
    if (messages.size > 1) report('inconsistent-offsets', key, `offset ${offset} is ${[...messages].join(' and ')}`);
    if (log.polledOffsets.has(offset)) continue;
    const detail = `offset ${offset}, message ${[...messages].join(', ')}`;
    report(offset < highestPolled ? 'lost-write' : 'unseen', key, detail);
  }
  for (const [message, offsets] of log.offsetsByMessage) {
    if (offsets.size > 1) report('duplicate', key, `message ${message} at offsets ${[...offsets].join(' and ')}`);
  }
}

function checkPolls(history: readonly Operation[], logs: ReadonlyMap<string, KeyLog>, report: ReportAnomaly): void {
  for (const operation of history) {
    for (const { from, messages } of getPollResults(operation)) {
      for (const [key, pairs] of Object.entries(messages)) {
        const sortedOffsets = logs.get(key)?.sortedOffsets ?? [];
        let expectedOffset = from[key] ?? 0;
        for (const [index, [offset]] of pairs.entries()) {
          const detail = `process ${operation.process} expected offset ${expectedOffset} or the next existing one, got ${offset}`;
          const isWithinPoll = index > 0;
          if (offset < expectedOffset)
            report(isWithinPoll ? 'int-nonmonotonic-poll' : 'nonmonotonic-poll', key, detail);
          if (hasOffsetBetween(sortedOffsets, expectedOffset, offset))
            report(isWithinPoll ? 'int-poll-skip' : 'poll-skip', key, detail);
          expectedOffset = offset + 1;
        }
      }
    }
  }
}

/** Whether there is a known offset in [from, to). */
function hasOffsetBetween(sortedOffsets: readonly number[], from: number, to: number): boolean {
  if (from >= to) return false;
  let [low, high] = [0, sortedOffsets.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sortedOffsets[middle] ?? 0) < from) low = middle + 1;
    else high = middle;
  }
  return (sortedOffsets[low] ?? Number.POSITIVE_INFINITY) < to;
}

function checkSends(history: readonly Operation[], report: ReportAnomaly): void {
  const lastOffsets = new Map<string, number>();
  for (const operation of [...history].sort((a, b) => a.invokedAt - b.invokedAt)) {
    const send = asSend(operation);
    if (send === null || operation.outcome !== 'ok') continue;
    const processAndKey = `${operation.process} ${send.key}`;
    const [offset, previousOffset] = [operation.result as number, lastOffsets.get(processAndKey)];
    if (previousOffset !== undefined && offset <= previousOffset) {
      report(
        'nonmonotonic-send',
        send.key,
        `process ${operation.process} got offset ${offset} after ${previousOffset}`,
      );
    }
    lastOffsets.set(processAndKey, offset);
  }
}

function checkMessageOrigins(
  history: readonly Operation[],
  logs: ReadonlyMap<string, KeyLog>,
  report: ReportAnomaly,
): void {
  const outcomes = new Map<string, Operation['outcome']>();
  for (const operation of history) {
    const send = asSend(operation);
    if (send !== null) outcomes.set(`${send.key} ${send.message}`, operation.outcome);
  }
  for (const [key, log] of logs) {
    for (const offset of log.polledOffsets) {
      for (const message of log.messagesByOffset.get(offset) ?? []) {
        const outcome = outcomes.get(`${key} ${message}`);
        if (outcome === 'fail') report('aborted-read', key, `message ${message} at offset ${offset}`);
        if (outcome === undefined) report('invented-message', key, `message ${message} at offset ${offset}`);
      }
    }
  }
}

function checkCommits(history: readonly Operation[], report: ReportAnomaly): void {
  // A commit with an unknown outcome may explain any committed offset, so no violation is certain.
  if (history.some(({ f, outcome }) => f === 'commit' && outcome !== 'ok')) return;
  const committedOffsets = new Map<string, number>();
  for (const { f, result } of history) {
    if (f !== 'commit') continue;
    for (const [key, offset] of Object.entries(result as Record<string, number>)) {
      committedOffsets.set(key, Math.max(committedOffsets.get(key) ?? -1, offset));
    }
  }
  for (const { f, outcome, result, node } of history) {
    if (f !== 'assign' || outcome !== 'ok') continue;
    for (const [key, offset] of Object.entries(result as Record<string, number>)) {
      const highest = committedOffsets.get(key) ?? -1;
      if (offset > highest)
        report('invented-commit', key, `${node} listed ${offset}, the highest committed is ${highest}`);
    }
  }
}
