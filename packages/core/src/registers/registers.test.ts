/**
 * Tests the leaderless registers. A *tag* is the timestamp that orders a key's versions. A *dot* identifies a write by
 * its origin and sequence number. In titles, REG1 and the like cite SPEC.md, and G1 and the like cite zoo/README.md.
 */
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { HYBRID_TIME_ZERO, MAX_PHYSICAL_MS } from '../clocks/hybrid-clock.ts';
import { VectorClock } from '../clocks/index.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { encodeToken } from './causal-context.ts';
import type { RegisterMessage } from './message.ts';
import { configurationId } from './options.ts';
import type { RegisterOutcome } from './request.ts';
import { TAG, type Tag, type Version } from './version.ts';

const SECOND = 1_000 * MS;

function sessionToken(outcome: RegisterOutcome | undefined): Uint8Array {
  if (outcome === undefined || outcome.type === 'NotApplied' || outcome.type === 'Unknown' || outcome.token === null) {
    throw new Error(`no session in ${JSON.stringify(outcome)}`);
  }
  return outcome.token;
}

/**
 * Performs a strong write on member 1 that times out with an unknown outcome. Then heals the network, so that the write
 * reaches every member. Returns the write's tag.
 */
function makeTimedOutWrite(cluster: RegistersCluster, key: string, value: string): Tag | null {
  cluster.shouldDrop = (from, _, message) => from === 1 && carriesVersion(message.type);
  const write = cluster.write(1, key, value, 'strong');
  expect(cluster.runAndGetOutcome(write)).toBe('Unknown: NoMajority');
  cluster.heal();
  cluster.run(2 * SECOND);
  const outcome = cluster.outcomes.get(write);
  return outcome?.type === 'Unknown' ? outcome.tag : null;
}

function carriesVersion(type: RegisterMessage['type']): boolean {
  return type === 'store' || type === 'push' || type === 'delta' || type === 'repair' || type === 'weak';
}

describe('consistency levels', () => {
  it('a weak write returns immediately, reaches the others, and is repaired if its only message is lost (REG1)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (_, to, message) => message.type === 'weak' && to === 3;
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'weak'))).toBe('written at weak');
    cluster.run(50 * MS);
    expect([2, 3].map((id) => cluster.describeOutcome(cluster.read(id, 'x', 'weak')))).toEqual(['a', 'absent']);
    cluster.run(30 * SECOND);
    expect(cluster.describeOutcome(cluster.read(3, 'x', 'weak'))).toBe('a');
  });

  it('both sides of a partition accept eventual writes, and converge once it heals (REG2)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([1], [2, 3]);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
    expect(cluster.runAndGetOutcome(cluster.write(3, 'x', 'b', 'eventual'))).toBe('written at eventual');
    expect([1, 2].map((id) => cluster.describeOutcome(cluster.read(id, 'x', 'eventual')))).toEqual(['a', 'b']);
    cluster.heal();
    cluster.run(3 * SECOND);
    expect([1, 2, 3].map((id) => cluster.describeOutcome(cluster.read(id, 'x', 'eventual')))).toEqual(['b', 'b', 'b']);
  });

  it('an acknowledged eventual write survives a power cut right after its acknowledgement (REG2)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([1], [2, 3]);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
    cluster.crash(1);
    cluster.start(1);
    expect(cluster.describeOutcome(cluster.read(1, 'x', 'eventual'))).toBe('a');
  });

  it('a session that moves to another member waits until that member has caught up (REG3)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([3], [1, 2]);
    const write = cluster.write(1, 'x', 'a', 'causal', { token: new Uint8Array(0) });
    cluster.run(10 * MS);
    const token = sessionToken(cluster.outcomes.get(write));
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'causal', { token }))).toBe('NotApplied: BehindToken');
    const pendingRead = cluster.read(3, 'x', 'causal', { token, timeoutUs: 5 * SECOND });
    cluster.run(100 * MS);
    expect(cluster.describeOutcome(pendingRead)).toBeNull();
    cluster.heal();
    expect(cluster.runAndGetOutcome(pendingRead, 2 * SECOND)).toBe('a');
  });

  it('a causal read hides a version until its causes arrive; an eventual read does not (REG3, G11)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (_, to, message) =>
      to === 3 && carriesVersion(message.type) && JSON.stringify(message).includes('"key":"cause"');
    const cause = cluster.write(1, 'cause', 'a', 'causal', { token: new Uint8Array(0) });
    cluster.run(MS);
    cluster.write(1, 'effect', 'b', 'causal', { token: sessionToken(cluster.outcomes.get(cause)) });
    cluster.run(MS);
    expect(cluster.describeOutcome(cluster.read(3, 'effect', 'eventual'))).toBe('b');
    expect(cluster.describeOutcome(cluster.read(3, 'effect', 'causal'))).toBe('absent');
    cluster.heal();
    cluster.run(2 * SECOND);
    expect(cluster.describeOutcome(cluster.read(3, 'effect', 'causal'))).toBe('b');
  });

  it('strong reads and writes fail without a majority of the configured members (REG4, G1)', () => {
    const cluster5 = new RegistersCluster(5);
    cluster5.partition([1, 2], [3, 4, 5]);
    const [minorityWrite, majorityWrite] = [
      cluster5.write(1, 'x', 'a', 'strong'),
      cluster5.write(4, 'x', 'b', 'strong'),
    ];
    const read = cluster5.read(2, 'x', 'strong');
    cluster5.run(SECOND);
    expect([minorityWrite, majorityWrite, read].map((id) => cluster5.describeOutcome(id))).toEqual([
      'NotApplied: NoMajority',
      'written at strong',
      'NotApplied: NoMajority',
    ]);
    cluster5.heal();
    expect(cluster5.runAndGetOutcome(cluster5.read(1, 'x', 'strong'))).toBe('b');
  });

  it('a strong read takes one round trip if all members agree (REG4)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    let storeMessages = 0;
    cluster.shouldDrop = (_, __, message) => {
      if (message.type === 'store') storeMessages++;
      return false;
    };
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'), MS)).toBe('a');
    expect(storeMessages).toBe(0);
  });

  it('a strong read ensures that a majority holds the version that it returns (REG4, G2)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, _, message) => from === 1 && carriesVersion(message.type);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'))).toBe('Unknown: NoMajority');
    cluster.shouldDrop = (from, to, message) => from === 3 || to === 3 || (from === 1 && message.type === 'delta');
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('a');
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('a');
  });

  it('a strong write’s tag exceeds all tags in its quorum, even with a slow local clock (REG4, G3)', () => {
    const cluster = new RegistersCluster(3);
    cluster.member(1).wallMs -= 400;
    cluster.shouldDrop = (_, to, message) => to === 1 && carriesVersion(message.type);
    cluster.runAndGetOutcome(cluster.write(2, 'x', 'a', 'strong'), MS);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'b', 'strong'), MS);
    cluster.heal();
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('b');
  });

  it('a strong read restarts whenever it finds a newer version, until a majority agrees (REG5, G4)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(2, 'x', 'old', 'strong'));
    cluster.member(1).wallMs -= 450;
    // The read gets replies that were sent before the strong write.
    cluster.shouldDrop = (from, to) => (from === 1 && to === 3) || (from === 3 && to === 1);
    cluster.shouldHold = (_, to, message) => to === 1 && message.type === 'queried';
    const read = cluster.read(1, 'x', 'strong', { timeoutUs: 10 * SECOND });
    cluster.deliver();
    cluster.shouldHold = (_, to, message) => to === 1 && carriesVersion(message.type);
    const staleReplies = cluster.heldMessages;
    cluster.heldMessages = [];
    expect(cluster.runAndGetOutcome(cluster.write(2, 'x', 'strong', 'strong'), MS)).toBe('written at strong');
    cluster.shouldHold = (from, _, message) => from === 1 && message.type === 'push';
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'weaker', 'eventual'), MS)).toBe('written at eventual');
    cluster.shouldHold = () => false;
    cluster.heldMessages = staleReplies;
    cluster.releaseHeld();
    cluster.run(100 * MS);
    expect(cluster.describeOutcome(read)).toBe('strong');
  });

  it('a degraded strong request reports the level it got (REG12)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    cluster.partition([1], [2, 3]);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'b', 'strong', { degradeTo: 'eventual' }))).toBe(
      'written at eventual',
    );
    const read = cluster.read(1, 'x', 'strong', { degradeTo: 'eventual' });
    cluster.run(SECOND);
    expect(cluster.outcomes.get(read)).toMatchObject({ type: 'read', level: 'eventual', reached: [1] });
    expect(cluster.describeOutcome(read)).toBe('b');
  });

  it('a request never busy-loops after it degrades, or while a disk sync delays its degrading (REG12)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([1], [2, 3]);
    const write = cluster.write(2, 'x', 'a', 'causal', { token: new Uint8Array(0) });
    cluster.run(MS);
    const token = sessionToken(cluster.outcomes.get(write));
    const read = cluster.read(1, 'x', 'strong', { token, degradeTo: 'causal' });
    cluster.run(160 * MS);
    expect(cluster.describeOutcome(read)).toBeNull();
    expect(cluster.replica(1).deadlineUs()).toBeGreaterThan(cluster.nowUs);
    cluster.heal();
    cluster.stalledDisks.add(1);
    const stalledWrite = cluster.write(1, 'y', 'b', 'strong', { degradeTo: 'eventual' });
    cluster.run(160 * MS);
    expect(cluster.describeOutcome(stalledWrite)).toBeNull();
    expect(cluster.replica(1).deadlineUs()).toBeGreaterThan(cluster.nowUs);
    cluster.stalledDisks.clear();
    cluster.partition([1], [2, 3]);
    cluster.run(MS);
    expect(cluster.describeOutcome(stalledWrite)).toBe('written at eventual');
  });

  it('a bucket for strong writes rejects weaker ones (REG13)', () => {
    const cluster = new RegistersCluster(3, { buckets: [{ prefix: 'locks/', admits: 'strong' }] });
    expect(cluster.describeOutcome(cluster.write(1, 'locks/a', 'b', 'eventual'))).toBe('NotApplied: LevelRefused');
    expect(cluster.runAndGetOutcome(cluster.write(1, 'locks/a', 'b', 'strong'))).toBe('written at strong');
    expect(cluster.describeOutcome(cluster.read(1, 'locks/a', 'eventual'))).toBe('b');
  });

  it('a range is ordered by key and omits deleted keys', () => {
    const cluster = new RegistersCluster(3);
    for (const [key, value] of [
      ['a/2', 'y'],
      ['a/1', 'x'],
      ['b/1', 'z'],
      ['a/3', null],
    ] as const) {
      cluster.runAndGetOutcome(cluster.write(1, key, value, 'eventual'));
    }
    const range = { type: 'range', prefix: 'a/', limit: 10, degradeTo: null, timeoutUs: SECOND, token: null } as const;
    for (const level of ['weak', 'eventual', 'causal'] as const) {
      expect(cluster.describeOutcome(cluster.submit(2, { ...range, level }))).toBe('a/1=x a/2=y');
    }
    const limitedRange = cluster.submit(2, { ...range, level: 'eventual', limit: 1 });
    expect(cluster.outcomes.get(limitedRange)).toMatchObject({ more: true, entries: [{ key: 'a/1' }] });
  });
});

describe('outcomes', () => {
  it('an unfinished write is Unknown; retrying it with its tag cannot undo a later write (REG6, G5)', () => {
    const cluster = new RegistersCluster(3);
    const tag = makeTimedOutWrite(cluster, 'x', 'a');
    expect(cluster.runAndGetOutcome(cluster.write(2, 'x', 'b', 'strong'))).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong', { tag }))).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.write(3, 'x', 'a', 'strong', { tag }))).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('b');
  });

  it('a write’s outcome stays unknown if its retry is rejected with NotJoined (REG6, REG8)', () => {
    const cluster = new RegistersCluster(3);
    const tag = makeTimedOutWrite(cluster, 'x', 'a');
    cluster.wipe(2);
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    cluster.start(2);
    const retry = cluster.write(2, 'x', 'a', 'strong', { tag });
    expect(cluster.runAndGetOutcome(retry)).toBe('Unknown: NotJoined');
    expect(cluster.outcomes.get(retry)).toMatchObject({ tag });
  });

  it('a retried write may not degrade, because it would get a new tag (REG6, G5)', () => {
    const cluster = new RegistersCluster(3);
    const retryOptions = { tag: makeTimedOutWrite(cluster, 'x', 'a'), degradeTo: 'eventual' } as const;
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'strong', retryOptions))).toBe(
      'NotApplied: InvalidRequest',
    );
  });

  it('a write that was never sent to a peer is reported as NotApplied (REG6)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([1], [2, 3]);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'))).toBe('NotApplied: NoMajority');
    cluster.heal();
    cluster.run(20 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(1, 'x', 'strong'))).toBe('absent');
  });

  it('the maximum timestamp is rejected in messages and as a retry’s tag (REG10, G14)', () => {
    const maxTag: Tag = {
      time: { physicalMs: MAX_PHYSICAL_MS, logical: 65_535 },
      member: 1,
      incarnation: 101,
      boot: 1,
    };
    const writer = new ByteWriter();
    TAG.encode(writer, maxTag);
    expect(() => TAG.decode(new ByteReader(writer.finish()))).toThrow(
      expect.objectContaining({ code: 'MalformedBytes' }),
    );
    const cluster = new RegistersCluster(3);
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'strong', { tag: maxTag }))).toBe(
      'NotApplied: InvalidRequest',
    );
  });

  it('a client timestamp large enough to overflow later tags is rejected (REG10, G14)', () => {
    const cluster = new RegistersCluster(3);
    const time = { physicalMs: MAX_PHYSICAL_MS - 1, logical: 65_535 };
    const tag = { time, member: 1, incarnation: 101, boot: 1 };
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'strong', { tag }))).toBe('NotApplied: InvalidRequest');
    const token = encodeToken(configurationId([1, 2, 3]), { dots: VectorClock.empty, latest: time });
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'causal', { token }))).toBe('NotApplied: MalformedToken');
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'b', 'eventual'))).toBe('written at eventual');
    expect(cluster.describeOutcome(cluster.read(2, 'x', 'eventual'))).toBe('b');
  });

  it('a cancelled request is answered immediately (REG6)', () => {
    const cluster = new RegistersCluster(3);
    cluster.partition([1], [2, 3]);
    const read = cluster.read(1, 'x', 'strong');
    cluster.cancel(1, read);
    expect(cluster.describeOutcome(read)).toBe('NotApplied: Cancelled');
  });

  it('a damaged token, or one from another store, is rejected (REG11)', () => {
    const cluster = new RegistersCluster(3);
    const sessionState = { dots: VectorClock.from([['1#101', 3]]), latest: HYBRID_TIME_ZERO };
    const validToken = encodeToken(configurationId([1, 2, 3]), sessionState);
    for (const [token, code] of [
      [validToken.subarray(0, validToken.length - 1), 'MalformedToken'],
      [Uint8Array.from([9, ...validToken.subarray(1)]), 'MalformedToken'],
      [new Uint8Array(100_000), 'MalformedToken'],
      [encodeToken(configurationId([1, 2]), sessionState), 'ForeignToken'],
    ] as const) {
      expect(cluster.describeOutcome(cluster.read(1, 'x', 'causal', { token }))).toBe(`NotApplied: ${code}`);
    }
  });
});

describe('disks and data directories', () => {
  it('no write is answered or sent before it is durable, even when it is retransmitted (REG7, G7)', () => {
    const cluster = new RegistersCluster(3);
    cluster.stalledDisks.add(1);
    let leakedMessages = 0;
    cluster.shouldDrop = (from, _, message) => {
      if (from === 1 && JSON.stringify(message).includes('"key":"x"') && message.type !== 'query') leakedMessages++;
      return false;
    };
    const eventualWrite = cluster.write(1, 'x', 'a', 'eventual', { timeoutUs: 20 * SECOND });
    const strongWrite = cluster.write(1, 'x', 'b', 'strong', { timeoutUs: 20 * SECOND });
    cluster.run(5 * SECOND);
    expect([leakedMessages, cluster.describeOutcome(eventualWrite), cluster.describeOutcome(strongWrite)]).toEqual([
      0,
      null,
      null,
    ]);
    cluster.stalledDisks.clear();
    cluster.run(SECOND);
    expect([cluster.describeOutcome(eventualWrite), cluster.describeOutcome(strongWrite)]).toEqual([
      'written at eventual',
      'written at strong',
    ]);
    expect(leakedMessages).toBeGreaterThan(0);
  });

  it('a wiped member joins quorums only after fetching every write it may have acknowledged (REG8, G6)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, to) => from === 3 || to === 3;
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'))).toBe('written at strong');
    cluster.wipe(2);
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    cluster.start(2);
    cluster.run(5 * SECOND);
    expect(cluster.replica(2).status().joined).toBe(false);
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('NotApplied: NoMajority');
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('NotApplied: NotJoined');
    cluster.heal();
    cluster.run(5 * SECOND);
    expect(cluster.replica(2).status().joined).toBe(true);
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('a');
  });

  it('a reply does not count towards a quorum if its sender has since been wiped (REG8, G6)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldHold = (from, to, message) => from === 2 && to === 1 && message.type === 'stored';
    cluster.shouldDrop = (from, to, message) =>
      (from === 1 && to === 3) || (from === 3 && to === 1 && message.type === 'stored');
    const write = cluster.write(1, 'x', 'a', 'strong', { timeoutUs: 60 * SECOND });
    cluster.run(MS);
    const oldReplies = cluster.heldMessages;
    expect(oldReplies.length).toBeGreaterThan(0);
    cluster.shouldHold = () => false;
    cluster.shouldDrop = (from, to, message) =>
      message.type === 'store' || (from === 1 && carriesVersion(message.type) && to > 0);
    cluster.wipe(2);
    cluster.start(2);
    cluster.run(10 * SECOND);
    cluster.heldMessages = oldReplies;
    cluster.releaseHeld();
    expect(cluster.describeOutcome(write)).toBeNull();
  });

  it('a wiped member cannot rejoin with data that it fetched before its peer caught up (REG8, G6)', () => {
    const cluster5 = new RegistersCluster(5);
    const isHiddenFromMinority = (to: number, { type }: RegisterMessage) => to >= 4 && carriesVersion(type);
    cluster5.shouldDrop = (from, to, message) => from < 4 && isHiddenFromMinority(to, message);
    expect(cluster5.runAndGetOutcome(cluster5.write(1, 'x', 'a', 'strong'))).toBe('written at strong');
    for (const id of [2, 3]) cluster5.wipe(id);
    cluster5.shouldDrop = (from, to, message) =>
      from === 1 || to === 1 || (from < 4 && isHiddenFromMinority(to, message));
    for (const id of [2, 3]) cluster5.start(id);
    cluster5.run(2 * SECOND);
    // Member 2 catches up from member 1 and tells member 3 so. Member 3 receives no versions from either of them.
    cluster5.shouldDrop = (from, to, message) =>
      (from < 3 && to === 3 && carriesVersion(message.type)) || (from < 4 && isHiddenFromMinority(to, message));
    cluster5.run(2 * SECOND);
    expect([2, 3].map((id) => cluster5.replica(id).status().joined)).toEqual([true, false]);
    cluster5.partition([1, 2], [3, 4, 5]);
    expect(cluster5.runAndGetOutcome(cluster5.read(5, 'x', 'strong'))).toBe('NotApplied: NoMajority');
  });

  it('a delayed message with an unknown, older directory id does not replace the current id (REG8)', () => {
    const cluster = new RegistersCluster(3);
    cluster.wipe(3);
    cluster.shouldHold = (from, to) => from === 3 && to === 1;
    cluster.start(3);
    cluster.run(SECOND);
    cluster.shouldHold = () => false;
    cluster.wipe(3);
    cluster.start(3);
    cluster.run(SECOND);
    cluster.releaseHeld();
    cluster.run(2 * SECOND);
    cluster.shouldDrop = (from, to) => from === 2 || to === 2;
    expect(cluster.runAndGetOutcome(cluster.write(3, 'x', 'a', 'strong'))).toBe('written at strong');
  });

  it('writes in a lost log are recovered from the other members (REG14)', () => {
    const cluster = new RegistersCluster(3);
    for (let i = 0; i < 600; i++) cluster.write(1 + (i % 3), `k${i}`, `${i}`, 'eventual');
    cluster.run(3 * SECOND);
    cluster.wipe(3);
    cluster.start(3);
    cluster.run(10 * SECOND);
    expect(cluster.replica(3).status()).toMatchObject({ joined: true, records: 600 });
    expect(cluster.replica(3).digest()).toEqual(cluster.replica(1).digest());
  });

  /**
   * Member 1 writes the key `old`, loses that log record, and restarts. No peer's version vector reaches member 1, so
   * its next write reuses the lost write's dot.
   */
  function createClusterAfterLostWrite(): RegistersCluster {
    const cluster = new RegistersCluster(3);
    const logLength = cluster.member(1).log.length;
    cluster.runAndGetOutcome(cluster.write(1, 'old', 'a', 'strong'), SECOND);
    cluster.crash(1);
    cluster.member(1).log.length = logLength;
    cluster.shouldDrop = (_, __, { type }) => ['pull', 'delta', 'sums'].includes(type);
    cluster.start(1);
    return cluster;
  }

  it('a strong write reaches a majority, even if its member lost its log tail and reuses a dot (REG4)', () => {
    const cluster = createClusterAfterLostWrite();
    expect(cluster.runAndGetOutcome(cluster.write(1, 'new', 'b', 'strong'))).toBe('written at strong');
    cluster.crash(1);
    expect(cluster.runAndGetOutcome(cluster.read(2, 'new', 'strong'))).toBe('b');
  });

  it('two writes with the same dot both reach every member (REG14)', () => {
    const cluster = createClusterAfterLostWrite();
    expect(cluster.runAndGetOutcome(cluster.write(1, 'new', 'b', 'eventual'))).toBe('written at eventual');
    cluster.shouldDrop = () => false;
    cluster.run(30 * SECOND);
    for (const id of cluster.ids) {
      expect(['old', 'new'].map((key) => cluster.describeOutcome(cluster.read(id, key, 'causal')))).toEqual(['a', 'b']);
    }
  });

  it('a member stops if its log has lost a deletion that no other member remembers (REG9, REG21)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'), SECOND);
    const logLength = cluster.member(3).log.length;
    cluster.runAndGetOutcome(cluster.write(1, 'x', null, 'strong'), 30 * SECOND);
    // Otherwise the member would find its log suspect, and repair it.
    cluster.settings = { ...cluster.settings, trustLog: true };
    expect(cluster.ids.map((id) => cluster.replica(id).status().records)).toEqual([0, 0, 0]);
    cluster.crash(3);
    cluster.member(3).log.length = logLength;
    // One peer's report is not enough, because that peer's log may be the damaged one.
    cluster.shouldDrop = (from, _, { type }) => from === 2 && type === 'deleted';
    cluster.start(3);
    cluster.run(60 * SECOND);
    cluster.shouldDrop = () => false;
    expect(() => cluster.run(60 * SECOND)).toThrow(/lost the deletion of "x"/);
    expect([1, 2].map((id) => cluster.describeOutcome(cluster.read(id, 'x', 'eventual')))).toEqual([
      'absent',
      'absent',
    ]);
  });

  it('a member relearns a peer’s directory id after losing it from the log (REG8, REG14)', () => {
    const cluster = new RegistersCluster(3);
    cluster.wipe(1);
    cluster.start(1);
    cluster.run(2 * SECOND);
    cluster.crash(3);
    const { log } = cluster.member(3);
    log.length = log.findLastIndex(({ type }) => type === 'bind');
    cluster.start(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'), 2 * SECOND);
    expect(cluster.ids.map((id) => cluster.replica(id).status())).toMatchObject([
      { bound: true, away: [], hintBacklog: 0 },
      { bound: true, away: [], hintBacklog: 0 },
      { bound: true, away: [], hintBacklog: 0 },
    ]);
  });

  it('a write completes even if all members are saved and reloaded midway', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldHold = (_, __, message) => message.type === 'stored';
    const write = cluster.write(1, 'x', 'a', 'strong');
    cluster.deliver();
    for (const id of cluster.ids) cluster.reload(id);
    cluster.shouldHold = () => false;
    cluster.releaseHeld();
    expect(cluster.runAndGetOutcome(write)).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('a');
  });
});

describe('tombstones', () => {
  it('tombstones are kept while a member is reported down, and collected once all members have them (REG9, G8, G12)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'));
    cluster.run(SECOND);
    cluster.shouldDrop = (from, to) => from === 3 || to === 3;
    cluster.runAndGetOutcome(cluster.write(1, 'x', null, 'eventual'));
    cluster.run(30 * SECOND);
    expect(cluster.replica(1).status()).toMatchObject({ records: 1, away: [3] });
    cluster.heal();
    cluster.run(30 * SECOND);
    expect(cluster.ids.map((id) => cluster.replica(id).status().records)).toEqual([0, 0, 0]);
    expect(cluster.replica(1).status().away).toEqual([]);
    expect(cluster.describeOutcome(cluster.read(3, 'x', 'eventual'))).toBe('absent');
  });

  it('a delayed write, even a weak one, cannot revive a key whose tombstone was collected (REG9, G13)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldHold = (_, to, message) => to === 3 && (message.type === 'push' || message.type === 'weak');
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'), MS);
    cluster.write(1, 'y', 'b', 'weak');
    cluster.run(MS);
    const delayedMessages = cluster.heldMessages;
    cluster.shouldHold = () => false;
    for (const key of ['x', 'y']) cluster.runAndGetOutcome(cluster.write(2, key, null, 'eventual'));
    cluster.run(30 * SECOND);
    expect(cluster.replica(3).status()).toMatchObject({ records: 0, collected: 2 });
    cluster.heldMessages = delayedMessages;
    cluster.releaseHeld();
    cluster.run(30 * SECOND);
    for (const key of ['x', 'y']) expect(cluster.describeOutcome(cluster.read(3, key, 'eventual'))).toBe('absent');
  });
});

describe('clocks', () => {
  it('a member whose clock is far ahead rejects eventual writes and counts the rejections (REG10, G10)', () => {
    const cluster = new RegistersCluster(3);
    cluster.member(1).wallMs += 60_000;
    cluster.run(2 * SECOND);
    expect(cluster.describeOutcome(cluster.write(1, 'x', 'a', 'eventual'))).toBe('NotApplied: ClockDrift');
    expect(cluster.replica(1).status().counters.driftRefusals).toBeGreaterThan(0);
    expect(cluster.runAndGetOutcome(cluster.write(2, 'x', 'b', 'eventual'))).toBe('written at eventual');
  });

  it('a tag from far in the future neither prevents strong writes nor moves a clock (REG10, G14)', () => {
    const cluster = new RegistersCluster(3);
    const time = { physicalMs: 9_000_000_000, logical: 0 };
    const version: Version = {
      key: 'x',
      tag: { time, member: 2, incarnation: 200, boot: 1 },
      // The origin uses an old directory id of member 2. With the current id, member 2 would detect a write that it
      // never made.
      dot: { origin: '2#200', sequence: 1 },
      dependencies: VectorClock.empty,
      value: utf8('future'),
      siblings: null,
    };
    const now = { monotonicUs: cluster.nowUs, wallMs: Math.floor(cluster.member(3).wallMs) };
    const push = { type: 'push', version } as const;
    cluster.replica(3).step(now, { type: 'receive', from: 2, epoch: 0, directory: 201, addressee: 301, message: push });
    cluster.run(2 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(1, 'x', 'strong'))).toBe('future');
    const write = cluster.write(1, 'x', 'now', 'strong');
    expect(cluster.runAndGetOutcome(write)).toBe('written at strong');
    expect(cluster.outcomes.get(write)).toMatchObject({ tag: { time: { physicalMs: 9_000_000_000, logical: 1 } } });
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('now');
    const otherWrite = cluster.write(3, 'other', 'b', 'eventual');
    expect(cluster.runAndGetOutcome(otherWrite)).toBe('written at eventual');
    const outcome = cluster.outcomes.get(otherWrite);
    expect(outcome?.type === 'written' && outcome.tag.time.physicalMs < 9_000_000_000).toBe(true);
  });
});
