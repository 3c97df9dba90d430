import { afterEach, expect, test, vi } from 'vitest';
import { ReadLag } from './read-lag.ts';

afterEach(() => void vi.restoreAllMocks());

function setUp() {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const pings: (() => void)[] = [];
  const lag = new ReadLag((onAcknowledged) => pings.push(onAcknowledged));
  const stayBehind = (durationMs: number) => {
    for (const endMs = nowMs + durationMs; nowMs < endMs; nowMs += 50) lag.onBehind();
  };
  const acknowledge = (count: number) => {
    for (const onAcknowledged of pings.splice(0, count)) onAcknowledged();
  };
  return { lag, pings, stayBehind, acknowledge };
}

test('a burst that is read within its timeout is charged nothing', () => {
  const { lag, stayBehind } = setUp();
  stayBehind(4_950);
  expect(lag.charge(5_000)).toBe(0);
});

test('once a call has expired in the socket, later ones are charged their age until the connection catches up', () => {
  const { lag, stayBehind, acknowledge } = setUp();
  stayBehind(5_000);
  expect(lag.charge(5_000)).toBe(5_000);
  acknowledge(8);
  expect(lag.charge(5_000)).toBe(3_000);
  acknowledge(12);
  stayBehind(3_000);
  expect(lag.charge(5_000)).toBe(0);
});

test('a call without a timeout is never charged', () => {
  const { lag, stayBehind } = setUp();
  stayBehind(60_000);
  expect([lag.charge(5_000), lag.charge(null)]).toEqual([60_000, 0]);
});

test('a client that acknowledges nothing gets a bounded number of pings', () => {
  const { pings, stayBehind } = setUp();
  stayBehind(600_000);
  expect(pings).toHaveLength(256);
});
