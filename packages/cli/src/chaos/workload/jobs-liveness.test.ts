import { expect, test } from 'vitest';
import { CONCURRENCY, checkLiveness, PROBE_EVERY_MS } from './jobs-liveness.ts';
import type { Interval, WorkloadEvent } from './workload.ts';

/** The length of the run. All helpers in this file take times in seconds. */
const END_SECOND = 60;
const START_WALL_MS = 1e12;

const event = (
  atSeconds: number,
  type: WorkloadEvent['type'],
  f: string,
  value: object,
  process = 'p1.1',
): WorkloadEvent => {
  return { process, type, f, value: { wallMs: START_WALL_MS + atSeconds * 1_000, ...value }, atMs: atSeconds * 1_000 };
};
const addEvents = (
  name: string,
  atSeconds: number,
  fields = {},
  type: WorkloadEvent['type'] = 'ok',
): WorkloadEvent[] => [
  event(atSeconds, 'invoke', 'add', { name, ...fields }),
  event(atSeconds, type, 'add', { name, ...fields }),
];
const attemptEvents = (name: string, from: number, to: number, outcome: 'info' | 'fail' = 'info'): WorkloadEvent[] => [
  event(from, 'invoke', 'attempt', { name, worker: 'w1', token: from }),
  event(to, outcome, 'attempt', { name, worker: 'w1', token: from }),
];
/** Returns the events of a job that is added and runs once. */
const jobEvents = (name: string, addedAt: number, from: number, to = from + 0.1, fields = {}): WorkloadEvent[] => [
  ...addEvents(name, addedAt, fields),
  ...attemptEvents(name, from, to),
];

/**
 * Returns the events of a worker's periodic health probes. `lateMs(t)` is the extra delay between the probe at second
 * `t` and the next probe.
 */
function probeEvents(worker: string, lateMs: (second: number) => number = () => 0, clockSkewMs = 0): WorkloadEvent[] {
  const events: WorkloadEvent[] = [];
  for (let second = 0; second < END_SECOND; second += (PROBE_EVERY_MS + lateMs(second)) / 1_000) {
    events.push(
      event(
        second,
        'info',
        'probe',
        { worker, isOk: true, wallMs: START_WALL_MS + second * 1_000 + clockSkewMs },
        worker,
      ),
    );
  }
  return events;
}

/** Checks the events, together with those of a healthy worker `w1`. */
function check(
  events: readonly WorkloadEvent[],
  faultFreePeriods: Interval[] = [{ fromMs: 0, toMs: END_SECOND * 1_000 }],
) {
  const all = [event(0, 'invoke', 'work', { worker: 'w1' }), ...probeEvents('w1'), ...events];
  return checkLiveness(
    all.sort((a, b) => a.atMs - b.atMs),
    faultFreePeriods,
  );
}

const groupWithLimitOne = { key: 'k' };
const groupWithLimitTwo = { key: 'k', limit: 2 };
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

test.each<[string, WorkloadEvent[]]>([
  ['a job that waits while a worker is idle', jobEvents('a', 10, 13)],
  [
    'a job that newer jobs keep overtaking',
    [...jobEvents('a', 10, 20), ...range(9).flatMap((n) => jobEvents(`b${n}`, 11 + n, 11 + n))],
  ],
  ['a delayed job that starts late', jobEvents('a', 10, 18, 19, { afterMs: 5_000 })],
  [
    'a retry that starts late',
    [...addEvents('a', 10), ...attemptEvents('a', 10, 11, 'fail'), ...attemptEvents('a', 15, 16)],
  ],
  [
    'a job that keeps waiting after its group has emptied',
    [...jobEvents('b', 10, 10, 20, groupWithLimitOne), ...jobEvents('a', 10, 23, 24, groupWithLimitOne)],
  ],
  [
    'a group that stays below its limit',
    [...jobEvents('b', 10, 10, 20, groupWithLimitTwo), ...jobEvents('a', 10, 20, 21, groupWithLimitTwo)],
  ],
  [
    'a queue stall that outlasts a machine pause',
    [...jobEvents('a', 10, 30), ...probeEvents('w2', (second) => (second < 12 ? 3_000 : 0))],
  ],
  [
    'a job whose worker was killed long ago',
    [
      ...addEvents('a', 1),
      event(1, 'invoke', 'attempt', { name: 'a', worker: 'w2' }, 'p2.1'),
      ...attemptEvents('a', 10, 11),
    ],
  ],
])('Q8: finds %s', (_, events) => {
  expect(check(events).findings).toEqual([expect.stringContaining('The job a stalled')]);
});

test.each<[string, WorkloadEvent[]]>([
  ['a wait of two seconds', jobEvents('a', 10, 12)],
  [
    'a wait while all slots are busy',
    [...jobEvents('a', 10, 20), ...range(CONCURRENCY).flatMap((n) => jobEvents(`b${n}`, 9, 9, 20))],
  ],
  ['a wait while the worker is stopping', [...jobEvents('a', 10, 20), event(11, 'info', 'work', { worker: 'w1' })]],
  ['a backlog of short jobs', range(100).flatMap((n) => jobEvents(`a${n}`, 10, 10 + n / 5, 10.01 + n / 5))],
  ['a delayed job that starts when it is due', jobEvents('a', 10, 15, 16, { afterMs: 5_000 })],
  [
    'a delayed job while another worker’s clock is behind',
    [...jobEvents('a', 10, 25, 26, { afterMs: 5_000 }), ...probeEvents('w2', () => 0, -10_000)],
  ],
  [
    'a retry after its delay',
    [...addEvents('a', 10), ...attemptEvents('a', 10, 11, 'fail'), ...attemptEvents('a', 13.9, 14)],
  ],
  [
    'a job whose group is full',
    [...jobEvents('b', 10, 10, 20, groupWithLimitOne), ...jobEvents('a', 10, 20, 21, groupWithLimitOne)],
  ],
  [
    'a group that drains its backlog',
    range(9).flatMap((n) => jobEvents(`a${n}`, 10, 11 + n, 11.1 + n, groupWithLimitOne)),
  ],
  ['a job that was stored at an unknown time', [...addEvents('a', 10, {}, 'info'), ...attemptEvents('a', 20, 21)]],
  ['a wait while round trips are slow', [...jobEvents('a', 10, 30), ...probeEvents('w2', () => 150)]],
  [
    'a wait after another process stalled',
    [...jobEvents('a', 10, 20), ...probeEvents('w2', (second) => (second < 12 ? 3_000 : 0))],
  ],
  [
    'a wait after a failed probe',
    [...jobEvents('a', 10, 18), event(11, 'info', 'probe', { worker: 'w1', isOk: false })],
  ],
])('Q8: accepts %s', (_, events) => {
  expect(check(events).findings).toEqual([]);
});

test('checks only fault-free periods, after leases have had time to expire', () => {
  const faultFreePeriods = [{ fromMs: 20_000, toMs: 40_000 }];
  expect(check([...jobEvents('a', 10, 27), ...jobEvents('b', 39, 50)], faultFreePeriods)).toMatchObject({
    findings: [],
    checkedMs: 13_950,
  });
  expect(check(jobEvents('a', 10, 29), faultFreePeriods).findings).toHaveLength(1);
});

test('reports one finding for a stall that holds up many jobs', () => {
  const events = [...jobEvents('a', 10, 20), ...jobEvents('b', 12, 20), ...jobEvents('c', 30, 40)];
  expect(check(events).findings).toEqual([expect.stringContaining('job a '), expect.stringContaining('job c ')]);
});
