/**
 * IDs in titles refer to invariants in SPEC.md (RI…) and rules in zoo/README.md. The harness option `log` lists the
 * term of each entry.
 */
import { describe, expect, it } from 'vitest';
import { type RaftEffect, RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  entry,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';
import { equalBytes, utf8 } from '../../base/bytes.ts';
import { randomAt, scaleRandom } from '../../base/random.ts';
import type { SnapshotTransferOptions } from '../snapshot-transfer.ts';

const containsNoProposal = () => false;

const EMPTY_BYTES = new Uint8Array(0);

describe('a snapshot received from the leader', () => {
  const chunk = { type: 'snapshotChunk', term: 3, index: 9, snapshotTerm: 2 } as const;
  const storedEvent = { type: 'snapshotStored', index: 9, term: 2, whole: false } as const;
  const installedEvent = {
    type: 'snapshotInstalled',
    configuration: EMPTY_BYTES,
    settled: containsNoProposal,
  } as const;

  /** Receives the whole snapshot, so that its installation begins. */
  function receiveSnapshot(follower: RaftHarness, index = 9, term = 2): RaftEffect[] {
    follower.receive(2, { ...chunk, index, snapshotTerm: term, offset: 0, data: utf8('abc'), done: true });
    return follower.step({ ...storedEvent, index, term, nextOffset: 3, whole: true });
  }

  it('is stored in chunks, and acknowledged once it is installed (R17, RI18)', () => {
    const follower = new RaftHarness({ log: [1, 1], term: 3 });
    const firstEffects = follower.receive(2, { ...chunk, offset: 0, data: utf8('ab'), done: false });
    expect(effectsOfType(firstEffects, 'storeSnapshot')).toMatchObject([{ index: 9, term: 2, offset: 0, done: false }]);
    expect(filterSendEffects(firstEffects, 'snapshotReply')).toEqual([]);
    const afterFirstChunk = follower.step({ ...storedEvent, nextOffset: 2 });
    expect(filterSendEffects(afterFirstChunk, 'snapshotReply', 2)[0]?.message).toMatchObject({
      nextOffset: 2,
      installed: false,
    });
    expect(effectsOfType(afterFirstChunk, 'installSnapshot')).toEqual([]);
    follower.receive(2, { ...chunk, offset: 2, data: utf8('c'), done: true });
    const afterLastChunk = follower.step({ ...storedEvent, nextOffset: 3, whole: true });
    expect(effectsOfType(afterLastChunk, 'installSnapshot')).toEqual([{ type: 'installSnapshot', index: 9, term: 2 }]);
    // During the installation this member changes nothing else, but answers its leader's heartbeats.
    expect(follower.receiveAppend(2, { previousIndex: 2, previousTerm: 1, entries: [entry(3, 3)] })).toEqual([]);
    expect(filterSendEffects(follower.receiveAppend(2, { round: 7 }), 'appended', 2)[0]?.message).toMatchObject({
      round: 7,
      matchIndex: 0,
    });
    expect(follower.receive(2, { ...chunk, offset: 0, data: utf8('x'), done: false })).toEqual([]);
    expect(follower.status()).toMatchObject({ lastIndex: 2, commitIndex: 0 });
    const effects = follower.step({ ...installedEvent, index: 9, term: 2 });
    expect(follower.status()).toMatchObject({ firstIndex: 10, lastIndex: 9, commitIndex: 9 });
    expect(filterSendEffects(effects, 'snapshotReply', 2)[0]?.message).toMatchObject({ index: 9, installed: true });
    follower.receiveAppend(2, { previousIndex: 9, previousTerm: 2, entries: [entry(10, 3)], commitIndex: 10 });
    expect(effectsOfType(follower.effects, 'apply').map((apply) => apply.entry.index)).toEqual([10]);
  });

  it('is ignored if the commit index has caught up with it, even during the transfer (R17, RI18)', () => {
    const follower = new RaftHarness({ log: [1, 1, 1], term: 3 });
    follower.receive(2, { ...chunk, index: 3, snapshotTerm: 1, offset: 0, data: utf8('a'), done: true });
    follower.receiveAppend(2, { previousIndex: 3, previousTerm: 1, commitIndex: 3 });
    const lateEffects = follower.step({ ...storedEvent, index: 3, term: 1, nextOffset: 1, whole: true });
    expect(effectsOfType(lateEffects, 'installSnapshot')).toEqual([]);
    expect(filterSendEffects(lateEffects, 'snapshotReply', 2)[0]?.message).toMatchObject({ index: 3, installed: true });
    const duplicateEffects = follower.receive(2, {
      ...chunk,
      index: 3,
      snapshotTerm: 1,
      offset: 0,
      data: utf8('a'),
      done: true,
    });
    expect(effectsOfType(duplicateEffects, 'storeSnapshot')).toEqual([]);
    expect(filterSendEffects(duplicateEffects, 'snapshotReply', 2)[0]?.message).toMatchObject({
      index: 3,
      installed: true,
    });
    expect(follower.lastIndex).toBe(3);
  });

  it('is re-requested from offset 0 if damaged, and the member keeps running (R17, RI18)', () => {
    const follower = new RaftHarness({ log: [1, 1], term: 3 });
    receiveSnapshot(follower);
    const effects = follower.step({ ...storedEvent, nextOffset: 0 });
    expect(filterSendEffects(effects, 'snapshotReply', 2)[0]?.message).toMatchObject({
      nextOffset: 0,
      installed: false,
    });
    follower.receiveAppend(2, { previousIndex: 2, previousTerm: 1, entries: [entry(3, 3)] });
    expect(follower.lastIndex).toBe(3);
  });

  it("keeps later entries only if the log contains the snapshot's last entry (R17, RI18)", () => {
    const lastIndexAfterInstall = (term: number): number => {
      const follower = new RaftHarness({ log: [1, 1, 1], term: 3 });
      receiveSnapshot(follower, 2, term);
      follower.step({ ...installedEvent, index: 2, term });
      return follower.lastIndex;
    };
    expect([lastIndexAfterInstall(1), lastIndexAfterInstall(2)]).toEqual([3, 2]);
  });

  it('is not installed by a member that has begun to campaign (R17, RI18)', () => {
    const installingFollower = new RaftHarness({ log: [1, 1], term: 3 });
    receiveSnapshot(installingFollower);
    installingFollower.receive(2, { type: 'timeoutNow', term: 3 });
    expect(installingFollower.role).toBe('follower');
    // The disk was slow, so this member is already a candidate when the last chunk is written.
    const candidate = new RaftHarness({ log: [1, 1, 1], term: 3 });
    candidate.receive(2, { ...chunk, index: 2, snapshotTerm: 1, offset: 0, data: utf8('abc'), done: true });
    candidate.receive(2, { type: 'timeoutNow', term: 3 });
    expect(candidate.role).toBe('candidate');
    const lateEffects = candidate.step({ ...storedEvent, index: 2, term: 1, nextOffset: 3, whole: true });
    expect(effectsOfType(lateEffects, 'installSnapshot')).toEqual([]);
  });

  it('fails the local proposals that it covers with Unknown, as their results are lost (R23, RI13)', () => {
    const follower = new RaftHarness({ log: [1, 1], term: 3 });
    follower.receiveAppend(2);
    follower.propose(1);
    follower.propose(2);
    receiveSnapshot(follower);
    const effects = follower.step({ ...installedEvent, index: 9, term: 2, settled: (id) => id === 1 });
    expect(effectsOfType(effects, 'rejected')).toEqual([{ type: 'rejected', id: 1, reason: 'Unknown' }]);
  });
});

describe('a leader that sends a snapshot', () => {
  const SNAPSHOT_BYTES = 10;
  const STALL_TIMEOUT_US = ELECTION_US;
  const requestedChunks = (effects: readonly RaftEffect[]) =>
    effectsOfType(effects, 'readSnapshot').map(({ index, offset }) => [index, offset]);

  /**
   * Starts sending snapshot 4 (10 bytes) to member 3, in chunks of 2 bytes with a window of 3 chunks. The first chunk
   * has been read.
   */
  function startSending(options: Partial<SnapshotTransferOptions> = {}) {
    const snapshots = { chunkBytes: 2, windowChunks: 3, ...options };
    const leader = new RaftHarness({ log: [1, 1, 1], snapshots }).becomeLeader();
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.step({ type: 'compacted', index: 4, term: leader.term, through: 4 });
    const { term } = leader;
    leader.receive(3, { type: 'conflict', term, round: 0, previousIndex: 3, hintTerm: 0, hintIndex: 1 });
    const read = (offset: number, index = 4) => {
      const data = utf8('ab');
      return leader.step({ type: 'snapshotRead', to: 3, index, term, offset, data, sizeBytes: SNAPSHOT_BYTES });
    };
    const reply = (nextOffset: number, installed = false, index = 4) =>
      leader.receive(3, { type: 'snapshotReply', term, index, nextOffset, installed });
    return { leader, read, reply, firstEffects: read(0) };
  }

  it('reads the newest snapshot, keeps a window of chunks in flight, then resumes the log (R18, RI17, RI31)', () => {
    const { leader, read, reply, firstEffects } = startSending();
    expect(requestedChunks(leader.effects)).toEqual([
      [0, 0],
      [4, 2],
      [4, 4],
    ]);
    expect(filterSendEffects(firstEffects, 'snapshotChunk', 3)[0]?.message).toMatchObject({
      index: 4,
      offset: 0,
      done: false,
    });
    expect(requestedChunks(read(2))).toEqual([]);
    expect(requestedChunks(reply(2))).toEqual([[4, 6]]);
    expect(requestedChunks(reply(6))).toEqual([[4, 8]]);
    expect(filterSendEffects(read(8), 'snapshotChunk', 3)[0]?.message).toMatchObject({ offset: 8, done: true });
    expect(requestedChunks(reply(10))).toEqual([]);
    leader.propose(1);
    const effects = reply(0, true);
    expect(effectsOfType(effects, 'closeSnapshot')).toEqual([{ type: 'closeSnapshot', to: 3 }]);
    expect(filterSendEffects(effects, 'append', 3)[0]?.message).toMatchObject({
      previousIndex: 4,
      entries: [{ index: 5 }],
    });
  });

  it('rewinds to the peer’s offset on the first duplicate ack, and again on a stall (R18, RI31)', () => {
    const { leader, reply } = startSending();
    expect(requestedChunks(reply(2))).toEqual([[4, 6]]);
    expect(requestedChunks(reply(2))).toEqual([
      [4, 2],
      [4, 4],
      [4, 6],
    ]);
    expect(requestedChunks(reply(2))).toEqual([]);
    expect(requestedChunks(leader.advanceClock(STALL_TIMEOUT_US - 1))).toEqual([]);
    expect(requestedChunks(leader.advanceClock(HEARTBEAT_US))).toEqual([
      [4, 2],
      [4, 4],
      [4, 6],
    ]);
  });

  it('skips what the peer already has, and starts again if the peer has lost everything (R18, RI31)', () => {
    const { reply } = startSending();
    expect(requestedChunks(reply(8))).toEqual([[4, 8]]);
    expect(requestedChunks(reply(4))).toEqual([]);
    expect(requestedChunks(reply(0))).toEqual([
      [4, 0],
      [4, 2],
      [4, 4],
    ]);
  });

  it('rewinds to a restarted peer’s offset when the transfer stalls (seed 77952) (R18, RI31)', () => {
    const { leader, reply } = startSending();
    reply(6);
    // The peer lost everything and then received a delayed copy of the first chunk, so it now expects offset 2.
    expect(requestedChunks(reply(2))).toEqual([]);
    expect(requestedChunks(leader.advanceClock(STALL_TIMEOUT_US + HEARTBEAT_US))).toEqual([
      [4, 2],
      [4, 4],
      [4, 6],
    ]);
  });

  it('sends the newer snapshot if a retried read returns one (seed 4925) (R18, RI31)', () => {
    const { leader, read, reply } = startSending();
    reply(6);
    const newerSnapshotEffects = read(0, 6);
    expect(filterSendEffects(newerSnapshotEffects, 'snapshotChunk', 3)[0]?.message).toMatchObject({
      index: 6,
      offset: 0,
    });
    expect(requestedChunks(newerSnapshotEffects)).toEqual([
      [6, 2],
      [6, 4],
    ]);
    expect(requestedChunks(reply(8))).toEqual([]);
    expect(filterSendEffects(read(2, 4), 'snapshotChunk', 3)).toEqual([]);
    expect(requestedChunks(leader.advanceClock(0))).toEqual([]);
  });

  it('ignores replies about another snapshot, or beyond the end of this one (R18, RI31)', () => {
    const { reply } = startSending();
    expect(requestedChunks(reply(6, false, 3))).toEqual([]);
    expect(requestedChunks(reply(11))).toEqual([]);
    expect(requestedChunks(reply(2))).toEqual([[4, 6]]);
  });

  it('sends the last chunk again if everything is acknowledged but not installed (R18, RI31)', () => {
    const { leader, reply } = startSending();
    reply(10);
    expect(requestedChunks(leader.advanceClock(STALL_TIMEOUT_US))).toEqual([[4, 8]]);
  });

  it('finishes sending an outdated snapshot, and retains the entries after it (R18, RI32)', () => {
    const { leader, reply } = startSending();
    for (let id = 1; id <= 5; id++) leader.propose(id);
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.step({ type: 'compacted', index: 9, term: leader.term, through: 9 });
    expect(leader.status().firstIndex).toBe(5);
    expect(requestedChunks(reply(2))).toEqual([[4, 6]]);
    const effects = reply(0, true);
    expect(filterSendEffects(effects, 'append', 3)[0]?.message).toMatchObject({ previousIndex: 4 });
    leader.step({ type: 'compacted', index: 9, term: leader.term, through: 9 });
    expect(leader.status().firstIndex).toBe(5);
    leader.receiveAck(3);
    leader.step({ type: 'compacted', index: 9, term: leader.term, through: 9 });
    expect(leader.status().firstIndex).toBe(10);
  });

  it('drops the retained entries beyond a size limit (R18, RI32)', () => {
    const { leader } = startSending({ heldBytes: 400 });
    for (let id = 1; id <= 5; id++) leader.propose(id);
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.step({ type: 'compacted', index: 9, term: leader.term, through: 9 });
    expect(leader.status().firstIndex).toBeGreaterThan(6);
  });

  it('closes the snapshot when it stops leading (RI32)', () => {
    const { leader } = startSending();
    const effects = leader.receiveAppend(2, { term: leader.term + 1 });
    expect(effectsOfType(effects, 'closeSnapshot')).toEqual([{ type: 'closeSnapshot', to: 3 }]);
  });
});

describe('a member that is saved and reloaded', () => {
  /**
   * Runs three members on a network that loses and reorders messages, with random proposals, reads, compactions and
   * clock advances.
   */
  function run(seed: number, reloadEvery: number): Uint8Array[] {
    let randomCount = 0;
    const randomBelow = (bound: number): number => scaleRandom(randomAt(seed, 1, 0, randomCount++), bound);
    const harnesses = [1, 2, 3].map((member) => new RaftHarness({ member }));
    const handledEffectCounts = [0, 0, 0];
    const inFlight: { to: number; from: number; message: Parameters<RaftHarness['receive']>[1] }[] = [];
    for (let step = 1; step <= 600; step++) {
      const memberIndex = randomBelow(3);
      const harness = harnesses[memberIndex] as RaftHarness;
      takeRandomAction(harness, randomBelow, step);
      harness.confirmPersisted(Math.max(0, harness.lastWriteSeq - (randomBelow(4) === 0 ? 1 : 0)));
      for (const send of effectsOfType(harness.effects.slice(handledEffectCounts[memberIndex]), 'send')) {
        if (randomBelow(10) > 0) inFlight.push({ to: send.to, from: memberIndex + 1, message: send.message });
      }
      handledEffectCounts[memberIndex] = harness.effects.length;
      for (let remaining = randomBelow(6); remaining > 0 && inFlight.length > 0; remaining--) {
        const [frame] = inFlight.splice(randomBelow(Math.min(3, inFlight.length)), 1);
        if (frame === undefined) continue;
        harnesses[frame.to - 1]?.step({ type: 'receive', directory: directoryIdOf(frame.from), ...frame });
      }
      if (step % reloadEvery === 0) harnesses[step % 3]?.reload();
    }
    expect(Math.max(...harnesses.map((harness) => harness.commitIndex))).toBeGreaterThan(3);
    return harnesses.map((harness) => harness.saveState());
  }

  function takeRandomAction(harness: RaftHarness, randomBelow: (bound: number) => number, step: number): void {
    const action = randomBelow(8);
    if (action === 0) harness.propose(step);
    else if (action === 1) harness.read(step);
    else if (action === 2 && harness.commitIndex >= harness.status().firstIndex && randomBelow(4) === 0) {
      const through = harness.status().firstIndex;
      harness.step({ type: 'compacted', index: through, term: harness.term, through });
    } else harness.advanceClock(1 + randomBelow(150_000));
  }

  it.each([1, 2, 3, 4, 5])('behaves the same after each save and load (seed %i) (RI21)', (seed) => {
    const withoutReloads = run(seed, Number.POSITIVE_INFINITY);
    for (const reloadInterval of [1, 7]) {
      const reloaded = run(seed, reloadInterval);
      withoutReloads.forEach((bytes, i) => {
        expect(equalBytes(bytes, reloaded[i] as Uint8Array), `member ${i + 1}, reloaded every ${reloadInterval}`).toBe(
          true,
        );
      });
    }
  });
});

it('a member stops if an append conflicts with its snapshot, e.g. after a partial cluster restore', () => {
  const receive = (firstTerm: number): RaftEffect[] =>
    new RaftHarness({ snapshotIndex: 1, entries: [], term: 7 }).receiveAppend(2, {
      entries: [entry(1, firstTerm), entry(2, 7)],
    });
  // In the test harness, the last entry of a recovered snapshot has term 0.
  expect(effectsOfType(receive(0), 'persist')).not.toEqual([]);
  expect(() => receive(7)).toThrow(expect.objectContaining({ code: 'DataDiffers' }));
});
