/** Tests the leader history and the load metrics, without real members. */

import type { LiveMember, LiveState } from '@polder/lab/live-api.d.ts';
import { expect, test } from 'vitest';
import { ClusterPoller } from './cluster-poller.ts';
import { HOUR_MS, LeaderHistory } from './leadership.ts';
import { increaseSince, LoadTracker, parseCounters, quantileMs } from './load.ts';
import { findLeader } from './observe.ts';

test('keeps one hour of leadership history, including leaderless periods', () => {
  const leadership = new LeaderHistory();
  leadership.record(1_000, 'm1', 1);
  leadership.record(2_000, 'm1', 1);
  leadership.record(3_000, '', 0);
  leadership.record(5_000, 'm2', 2);
  expect(leadership.periods).toEqual([
    { fromMs: 1_000, toMs: 3_000, leader: 'm1', term: 1 },
    { fromMs: 3_000, toMs: 5_000, leader: '', term: 0 },
    { fromMs: 5_000, toMs: 5_000, leader: 'm2', term: 2 },
  ]);
  leadership.record(HOUR_MS + 4_000, 'm2', 2);
  expect(leadership.periods.map(({ leader }) => leader)).toEqual(['', 'm2']);
});

test('extends a leader’s period across a gap in observations only if the term is the same', () => {
  const leadership = new LeaderHistory();
  leadership.record(0, 'm1', 1);
  leadership.record(600_000, 'm1', 1);
  leadership.record(1_200_000, 'm1', 3);
  expect(leadership.periods).toEqual([
    { fromMs: 0, toMs: 600_000, leader: 'm1', term: 1 },
    { fromMs: 1_200_000, toMs: 1_200_000, leader: 'm1', term: 3 },
  ]);
});

test('an unresponsive leader is still reported if it and its followers form a majority', () => {
  const member = (name: string, leader: number, role: LiveMember['role'] = 'follower') =>
    ({
      name,
      leader,
      role,
      term: role === null ? 1 : 2,
      isVoter: true,
      reaches: [] as readonly number[],
    }) as LiveMember;
  const members = [member('m1', 0, null), member('m2', 1), member('m3', 1), member('m4', 0), member('m5', 0)];
  expect(findLeader(members, 3)).toEqual({ name: 'm1', term: 2 });
  expect(findLeader([member('m1', 0, 'follower'), ...members.slice(1)], 3)).toBeNull();
});

test('finds the leader through one member that reaches those who have never responded', () => {
  const hidden = (name: string) => ({ name, leader: 0, role: null, term: 0, isVoter: true }) as LiveMember;
  const witness: LiveMember = { ...hidden('m1'), role: 'follower', leader: 2, term: 2, reaches: [1, 2, 3] };
  const others = ['m2', 'm3', 'm4', 'm5'].map(hidden);
  expect(findLeader([witness, ...others], 3)).toEqual({ name: 'm2', term: 2 });
  expect(findLeader([{ ...witness, reaches: [1, 2] }, ...others], 3)).toBeNull();
});

test('polls the members only while a browser page is subscribed', async () => {
  let pollCount = 0;
  const poller = new ClusterPoller(() => {
    pollCount++;
    return { local: null, members: [] };
  });
  const nextState = (): Promise<LiveState> =>
    new Promise((resolve) => {
      const unsubscribe = poller.subscribe({
        onState: (state) => {
          unsubscribe();
          resolve(state);
        },
        onLoginRequired: () => undefined,
      });
    });
  await nextState();
  poller.pollNow();
  await new Promise((resolve) => setImmediate(resolve));
  expect(pollCount).toBe(1);
  await nextState();
  expect(pollCount).toBe(2);
});

/** Builds metrics from request counts: `quick` took up to 1 ms, `slow` up to 256 ms, and `slowest` took longer. */
const formatMetrics = (id: string, quick: number, slow: number, slowest: number): string =>
  [
    `etcd_server_id{server_id="${id}"} 1`,
    ...(['proposal', 'read'] as const).flatMap((kind) => [
      `polder_request_seconds_bucket{kind="${kind}",le="0.001"} ${quick}`,
      `polder_request_seconds_bucket{kind="${kind}",le="0.256"} ${quick + slow}`,
      `polder_request_seconds_bucket{kind="${kind}",le="+Inf"} ${quick + slow + slowest}`,
    ]),
    `etcd_network_peer_round_trip_time_seconds_bucket{To="b",le="0.001"} ${quick}`,
    `etcd_network_peer_round_trip_time_seconds_bucket{To="b",le="+Inf"} ${quick}`,
  ].join('\n');

test('measures load, slow requests and round-trip times between two scrapes', () => {
  const load = new LoadTracker();
  const recordScrape = (atMs: number, ...counts: readonly [number, number, number]): void => {
    const counters = ['a', 'b'].map((id) => [id, parseCounters(formatMetrics(id, ...counts), atMs)] as const);
    load.record(new Map(counters), atMs);
  };
  recordScrape(0, 100, 0, 0);
  expect(load.current).toBeNull();
  recordScrape(5_000, 200, 50, 3);
  expect(load.current).toMatchObject({ writesPerSecond: 61.2, readsPerSecond: 61.2 });
  expect(load.latencySamples).toMatchObject([{ atMs: 0, slow: 12 }]);
  expect(load.roundTripMs('a', 'b')).toBe(0.5);
  expect(load.roundTripMs('b', 'a')).toBeNull();
  // A restart resets the counters.
  recordScrape(10_000, 5, 0, 0);
  expect(load.current).toMatchObject({ writesPerSecond: 2 });
  expect(load.latencySamples).toMatchObject([{ atMs: 0, slow: 12 }]);
});

test('estimates quantiles within a bucket', () => {
  const earlierBuckets = new Map([
    [0.001, 1],
    [0.002, 1],
    [Number.POSITIVE_INFINITY, 1],
  ]);
  const laterBuckets = new Map([
    [0.001, 51],
    [0.002, 101],
    [Number.POSITIVE_INFINITY, 101],
  ]);
  expect(quantileMs(increaseSince(earlierBuckets, laterBuckets), 0.75)).toBeCloseTo(1.5);
  expect(quantileMs(increaseSince(laterBuckets, laterBuckets), 0.75)).toBeNull();
});
