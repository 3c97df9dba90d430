import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { ClockSkewMonitor } from './clock-skew-monitor.ts';
import type { Level } from './index.ts';

const SECOND = 1_000 * MS;
const WEAKER_LEVELS: readonly Level[] = ['weak', 'eventual', 'causal'];

/** Returns how far a write's tag (its hybrid logical timestamp) is ahead of the given member's wall clock. */
function getTagSkewMs(cluster: RegistersCluster, writeId: number, member: number): number | null {
  const outcome = cluster.outcomes.get(writeId);
  return outcome?.type === 'written' ? outcome.tag.time.physicalMs - cluster.member(member).wallMs : null;
}

describe('a member whose wall clock differs too much from the others', () => {
  it.each([
    ['ahead', 60_000],
    ['behind', -60_000],
  ])('refuses to create tags while its clock is %s, and reports the skew (REG10, G10)', (state, jumpMs) => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'before', 'eventual'));
    cluster.member(1).wallMs += jumpMs;
    for (const level of WEAKER_LEVELS)
      expect(cluster.describeOutcome(cluster.write(1, 'x', level, level)), level).toBe('NotApplied: ClockDrift');
    expect(cluster.replica(1).status()).toMatchObject({ clock: state, counters: { driftRefusals: 3 } });
    expect(cluster.replica(2).status().clock).toBe('trusted');
  });

  it('serves reads at every level, and counts towards the quorums of other members’ requests (REG10)', () => {
    const cluster = new RegistersCluster(3);
    cluster.member(1).wallMs += 60_000;
    cluster.partition([3], [1, 2]);
    const write = cluster.write(2, 'x', 'a', 'strong');
    expect(cluster.runAndGetOutcome(write)).toBe('written at strong');
    for (const level of ['weak', 'eventual', 'causal', 'strong'] as const) {
      expect(cluster.runAndGetOutcome(cluster.read(1, 'x', level)), level).toBe('a');
    }
    expect(getTagSkewMs(cluster, write, 2)).toBeLessThanOrEqual(0);
  });

  it('can still make strong writes, deriving their tags from a majority’s tags (REG10, G14)', () => {
    const cluster = new RegistersCluster(3);
    const firstWrite = cluster.write(2, 'x', 'a', 'strong');
    cluster.runAndGetOutcome(firstWrite);
    cluster.member(1).wallMs += 60_000;
    const write = cluster.write(1, 'x', 'b', 'strong');
    expect(cluster.runAndGetOutcome(write)).toBe('written at strong');
    const [first, second] = [cluster.outcomes.get(firstWrite), cluster.outcomes.get(write)];
    if (first?.type !== 'written' || second?.type !== 'written') throw new Error('expected both writes to succeed');
    const { physicalMs, logical } = first.tag.time;
    expect(second.tag.time).toEqual({ physicalMs, logical: logical + 1 });
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('b');
  });

  it('creates tags again as soon as its clock is correct, even if it can reach nobody (REG10)', () => {
    const cluster = new RegistersCluster(3);
    cluster.member(1).wallMs += 60_000;
    cluster.run(5 * SECOND);
    // Messages that arrive meanwhile do not advance member 1's hybrid clock.
    cluster.runAndGetOutcome(cluster.write(2, 'x', 'a', 'eventual'), SECOND);
    cluster.partition([1], [2, 3]);
    expect(cluster.replica(1).status().clock).toBe('ahead');
    cluster.member(1).wallMs -= 60_000;
    const write = cluster.write(1, 'x', 'b', 'eventual');
    expect(cluster.runAndGetOutcome(write)).toBe('written at eventual');
    expect(Math.abs(getTagSkewMs(cluster, write, 2) ?? Number.NaN)).toBeLessThan(1_000);
    expect(cluster.replica(1).status().clock).toBe('trusted');
  });

  it('recovers after a clock fix, even if it created future-dated tags while isolated (REG10)', () => {
    const cluster = new RegistersCluster(3);
    cluster.crash(1);
    cluster.member(1).wallMs += 3_600_000;
    cluster.partition([1], [2, 3]);
    cluster.start(1);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
    cluster.heal();
    cluster.run(2 * SECOND);
    expect(cluster.describeOutcome(cluster.write(1, 'y', 'b', 'eventual'))).toBe('NotApplied: ClockDrift');
    cluster.member(1).wallMs -= 3_600_000;
    cluster.run(2 * SECOND);
    const write = cluster.write(1, 'y', 'b', 'eventual');
    expect(cluster.runAndGetOutcome(write)).toBe('written at eventual');
    expect(Math.abs(getTagSkewMs(cluster, write, 2) ?? Number.NaN)).toBeLessThan(1_000);
  });

  it('is trusted in a two-member cluster, where no majority can disagree with it (REG10)', () => {
    const twoMembers = new RegistersCluster(2);
    twoMembers.member(1).wallMs += 60_000;
    twoMembers.run(2 * SECOND);
    expect(twoMembers.runAndGetOutcome(twoMembers.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
  });

  it('behaves the same after it was saved and loaded (REG10)', () => {
    const cluster = new RegistersCluster(3);
    cluster.member(1).wallMs += 60_000;
    cluster.reload(1);
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('NotApplied: ClockDrift');
    cluster.member(1).wallMs -= 60_000;
    cluster.reload(1);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
  });
});

describe('the comparison of wall clocks', () => {
  it('ignores learners, whose clocks may be wrong (REG10)', () => {
    const clockSkew = new ClockSkewMonitor({ majority: 2, maxDriftMs: 500 });
    clockSkew.setVoters([1, 2, 3], 2);
    const now = { monotonicUs: 1_000, wallMs: 1_000_000 };
    for (const [peer, aheadMs] of Object.entries({ 2: 0, 3: 0, 4: 60_000, 5: 60_000 })) {
      clockSkew.onRequestSent(Number(peer), now);
      clockSkew.onResponse(Number(peer), now.wallMs, now.wallMs + aheadMs, now);
    }
    expect(clockSkew.stateAt(now)).toBe('trusted');
  });

  it('matches a delayed response with its own probe (REG10)', () => {
    const clockSkew = new ClockSkewMonitor({ majority: 2, maxDriftMs: 500 });
    const timeAt = (ms: number) => ({ monotonicUs: ms * 1_000, wallMs: 1_000_000 + ms });
    for (const peer of [2, 3]) {
      clockSkew.onRequestSent(peer, timeAt(0));
      clockSkew.onRequestSent(peer, timeAt(30_000));
      clockSkew.onResponse(peer, timeAt(0).wallMs, timeAt(1).wallMs, timeAt(30_001));
    }
    expect(clockSkew.stateAt(timeAt(30_001))).toBe('trusted');
  });

  it('never mistakes slow messages for clock skew (REG10)', async () => {
    const exchange = fc.record({
      outboundMs: fc.nat(30_000),
      returnMs: fc.nat(30_000),
      skewMs: fc.integer({ min: -500, max: 500 }),
    });
    await fc.assert(
      fc.property(fc.array(exchange, { minLength: 2, maxLength: 4 }), (exchanges) => {
        const clockSkew = new ClockSkewMonitor({ majority: 2, maxDriftMs: 500 });
        const timeAt = (ms: number) => ({ monotonicUs: ms * 1_000, wallMs: 1_000_000 + ms });
        let nowMs = 0;
        for (const [peer, { outboundMs, returnMs, skewMs }] of exchanges.entries()) {
          clockSkew.onRequestSent(peer, timeAt(nowMs));
          const requestWallMs = timeAt(nowMs).wallMs;
          const peerWallMs = timeAt(nowMs + outboundMs).wallMs + skewMs;
          nowMs += outboundMs + returnMs;
          clockSkew.onResponse(peer, requestWallMs, peerWallMs, timeAt(nowMs));
        }
        expect(clockSkew.stateAt(timeAt(nowMs))).toBe('trusted');
      }),
    );
  });
});
