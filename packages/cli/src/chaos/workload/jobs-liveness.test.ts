import { expect, test } from 'vitest';
import { CONCURRENCY, checkLiveness, PROBE_EVERY_MS } from './jobs-liveness.ts';
import type { Interval, WorkloadEvent } from './workload.ts';

/** The helpers take times in seconds. */
const END = 60;
const WALL_MS = 1e12;

const event = (at: number, type: WorkloadEvent['type'], f: string, value: object, process = 'p1.1'): WorkloadEvent => {
  return { process, type, f, value: { wallMs: WALL_MS + at * 1_000, ...value }, atMs: at * 1_000 };
};
const add = (name: string, at: number, more = {}, type: WorkloadEvent['type'] = 'ok'): WorkloadEvent[] => [
  event(at, 'invoke', 'add', { name, ...more }),
  event(at, type, 'add', { name, ...more }),
];
const attempt = (name: string, from: number, to: number, end: 'info' | 'fail' = 'info'): WorkloadEvent[] => [
  event(from, 'invoke', 'attempt', { name, worker: 'w1', token: from }),
  event(to, end, 'attempt', { name, worker: 'w1', token: from }),
];
/** Returns the events of a job that is added and runs once. */
const job = (name: string, added: number, from: number, to = from + 0.1, more = {}): WorkloadEvent[] => [
  ...add(name, added, more),
  ...attempt(name, from, to),
];

/** Probes of another worker, which is never free. `lateMs` returns how late the probe after that time is. */
function probes(worker: string, lateMs: (at: number) => number = () => 0, aheadMs = 0): WorkloadEvent[] {
  const events: WorkloadEvent[] = [];
  for (let at = 0; at < END; at += (PROBE_EVERY_MS + lateMs(at)) / 1_000) {
    events.push(event(at, 'info', 'probe', { worker, isOk: true, wallMs: WALL_MS + at * 1_000 + aheadMs }, worker));
  }
  return events;
}

/** Checks the events, together with those of a healthy worker `w1`. */
function check(events: readonly WorkloadEvent[], calm: Interval[] = [{ fromMs: 0, toMs: END * 1_000 }]) {
  const all = [event(0, 'invoke', 'work', { worker: 'w1' }), ...probes('w1'), ...events];
  return checkLiveness(
    all.sort((a, b) => a.atMs - b.atMs),
    calm,
  );
}

const limitOne = { key: 'k' };
const limitTwo = { key: 'k', limit: 2 };
const times = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

test.each<[string, WorkloadEvent[]]>([
  ['a job that waits beside an idle worker', job('a', 10, 13)],
  [
    'a job that newer ones keep passing',
    [...job('a', 10, 20), ...times(9).flatMap((n) => job(`b${n}`, 11 + n, 11 + n))],
  ],
  ['a delayed job that starts late', job('a', 10, 18, 19, { afterMs: 5_000 })],
  ['a retry that starts late', [...add('a', 10), ...attempt('a', 10, 11, 'fail'), ...attempt('a', 15, 16)]],
  ['a job whose group is empty again', [...job('b', 10, 10, 20, limitOne), ...job('a', 10, 23, 24, limitOne)]],
  ['a group that stays below its limit', [...job('b', 10, 10, 20, limitTwo), ...job('a', 10, 20, 21, limitTwo)]],
  [
    'a stall that outlasts a stall of the machine',
    [...job('a', 10, 30), ...probes('w2', (at) => (at < 12 ? 3_000 : 0))],
  ],
  [
    'a job whose worker was killed long ago',
    [...add('a', 1), event(1, 'invoke', 'attempt', { name: 'a', worker: 'w2' }, 'p2.1'), ...attempt('a', 10, 11)],
  ],
])('Q8: finds %s', (_, events) => {
  expect(check(events).findings).toEqual([expect.stringContaining('The job a stalled')]);
});

test.each<[string, WorkloadEvent[]]>([
  ['a wait of two seconds', job('a', 10, 12)],
  ['a wait beside a full worker', [...job('a', 10, 20), ...times(CONCURRENCY).flatMap((n) => job(`b${n}`, 9, 9, 20))]],
  ['a wait beside a stopping worker', [...job('a', 10, 20), event(11, 'info', 'work', { worker: 'w1' })]],
  ['a backlog of short jobs', times(100).flatMap((n) => job(`a${n}`, 10, 10 + n / 5, 10.01 + n / 5))],
  ['a delayed job that starts when it is due', job('a', 10, 15, 16, { afterMs: 5_000 })],
  [
    'a delayed job beside a slow clock',
    [...job('a', 10, 25, 26, { afterMs: 5_000 }), ...probes('w2', () => 0, -10_000)],
  ],
  ['a retry after its delay', [...add('a', 10), ...attempt('a', 10, 11, 'fail'), ...attempt('a', 13.9, 14)]],
  ['a job whose group is full', [...job('b', 10, 10, 20, limitOne), ...job('a', 10, 20, 21, limitOne)]],
  ['a group that works off its backlog', times(9).flatMap((n) => job(`a${n}`, 10, 11 + n, 11.1 + n, limitOne))],
  ['a job that was stored at an unknown time', [...add('a', 10, {}, 'info'), ...attempt('a', 20, 21)]],
  ['a wait while round trips are slow', [...job('a', 10, 30), ...probes('w2', () => 150)]],
  ['a wait after another process stood still', [...job('a', 10, 20), ...probes('w2', (at) => (at < 12 ? 3_000 : 0))]],
  ['a wait after a failed probe', [...job('a', 10, 18), event(11, 'info', 'probe', { worker: 'w1', isOk: false })]],
])('Q8: accepts %s', (_, events) => {
  expect(check(events).findings).toEqual([]);
});

test('checks only fault-free periods, after leases have had time to expire', () => {
  const calm = [{ fromMs: 20_000, toMs: 40_000 }];
  expect(check([...job('a', 10, 27), ...job('b', 39, 50)], calm)).toMatchObject({ findings: [], judgedMs: 13_950 });
  expect(check(job('a', 10, 29), calm).findings).toHaveLength(1);
});

test('reports one finding for a stall that holds up many jobs', () => {
  const events = [...job('a', 10, 20), ...job('b', 12, 20), ...job('c', 30, 40)];
  expect(check(events).findings).toEqual([expect.stringContaining('job a '), expect.stringContaining('job c ')]);
});
