/**
 * IDs in titles refer to invariants in SPEC.md (RI…) and rules in zoo/README.md. The harness option `log` lists the
 * term of each entry, and `rules` overrides protocol decisions to inject a bug. A persist effect's `mark` is its write
 * sequence number. An effect's `after` is the write that must be durable before that effect takes place.
 */
import { describe, expect, it } from 'vitest';
import { RaftHarness, type RaftHarnessOptions } from '../../../test/consensus/raft/raft-harness.ts';
import {
  ELECTION_US,
  effectsOfType,
  filterPersistEffects,
  filterSendEffects,
} from '../../../test/consensus/replica-harness.ts';
import type { RaftRules } from './index.ts';
import type { MessageOf } from './message.ts';

function voteRequest(fields: Partial<MessageOf<'requestVote'>> = {}): MessageOf<'requestVote'> {
  return { type: 'requestVote', term: 5, preVote: false, transfer: false, lastLogIndex: 9, lastLogTerm: 4, ...fields };
}

describe('a vote', () => {
  it('is sent only once it is durable (R2, RI1)', () => {
    const member = new RaftHarness({ term: 4 });
    const effects = member.receive(2, voteRequest());
    const [reply] = filterSendEffects(effects, 'voteReply', 2);
    const vote = filterPersistEffects(effects, 'vote').at(-1);
    expect(vote?.record).toEqual({ type: 'vote', term: 5, votedFor: 2 });
    expect(reply?.message.granted).toBe(true);
    expect(reply?.after).toBe(vote?.mark);
  });

  it('that a candidate casts for itself is durable before it counts or RequestVote is sent (R2, RI1)', () => {
    const member = new RaftHarness();
    const requests = filterSendEffects(member.campaign([2]), 'requestVote').filter((send) => !send.message.preVote);
    expect(requests.map((send) => send.after)).toEqual([member.lastWriteSeq, member.lastWriteSeq]);
    member.receiveVote(2);
    expect(member.role).toBe('candidate');
    member.confirmPersisted(member.lastWriteSeq - 1);
    expect(member.role).toBe('candidate');
    member.confirmPersisted();
    expect(member.role).toBe('leader');
  });

  it('is given to one candidate per term, even after a restart (R2, RI1)', () => {
    const isGrantedToMember3 = (rules: Partial<RaftRules>): boolean | undefined => {
      const restarted = new RaftHarness({ term: 5, votedFor: 2, rules });
      return filterSendEffects(restarted.receive(3, voteRequest()), 'voteReply')[0]?.message.granted;
    };
    expect(isGrantedToMember3({})).toBe(false);
    expect(isGrantedToMember3({ mayGrantVote: () => true })).toBe(true);
    const sameVoter = new RaftHarness({ term: 5, votedFor: 2 });
    expect(filterSendEffects(sameVoter.receive(2, voteRequest()), 'voteReply')[0]?.message.granted).toBe(true);
  });

  it.each([
    { lastLogTerm: 3, lastLogIndex: 1, granted: true, why: 'a higher last term wins over a longer log' },
    { lastLogTerm: 1, lastLogIndex: 9, granted: false, why: 'a longer log with a lower last term loses' },
    { lastLogTerm: 2, lastLogIndex: 2, granted: false, why: 'a shorter log with the same last term loses' },
    { lastLogTerm: 2, lastLogIndex: 3, granted: true, why: 'an equal log is enough' },
  ])('is decided by last term, then last index: $why (R3, RI2)', ({ lastLogTerm, lastLogIndex, granted }) => {
    const isGranted = (preVote: boolean, rules: Partial<RaftRules> = {}): boolean | undefined => {
      const voter = new RaftHarness({ log: [1, 2, 2], rules });
      return filterSendEffects(voter.receive(2, voteRequest({ preVote, lastLogTerm, lastLogIndex })), 'voteReply')[0]
        ?.message.granted;
    };
    expect([isGranted(false), isGranted(true)]).toEqual([granted, granted]);
    // Voters that compared only the term or only the index would get one of the unequal logs wrong.
    const isGrantedByIndex = isGranted(false, { isUpToDate: (candidate, voter) => candidate.index >= voter.index });
    const isGrantedByTerm = isGranted(false, { isUpToDate: (candidate, voter) => candidate.term >= voter.term });
    expect(isGrantedByIndex === granted && isGrantedByTerm === granted).toBe(lastLogIndex === 3);
  });

  it('is counted once per voter (R4, RI3)', () => {
    const candidate = new RaftHarness({ members: 5 });
    candidate.campaign([2, 2]);
    expect(candidate.role).toBe('precandidate');
    candidate.receiveVote(3, true);
    expect(candidate.role).toBe('candidate');
    candidate.confirmPersisted();
    for (let i = 0; i < 3; i++) candidate.receiveVote(2);
    expect(candidate.role).toBe('candidate');
    candidate.receiveVote(3);
    expect(candidate.role).toBe('leader');
  });

  it('is not confused with a late pre-vote reply (R4, RI3)', () => {
    const candidate = new RaftHarness({ members: 5 });
    candidate.campaign([2, 3]);
    candidate.confirmPersisted();
    for (const from of [2, 3, 4, 5]) {
      candidate.receive(from, { type: 'voteReply', term: candidate.term, preVote: true, granted: true });
      candidate.receive(from, { type: 'voteReply', term: candidate.term + 1, preVote: true, granted: true });
    }
    expect(candidate.status()).toMatchObject({ role: 'candidate', term: 1 });
    for (const from of [2, 3]) candidate.receiveVote(from);
    expect(candidate.role).toBe('leader');
  });

  it('is not counted if it is from an earlier term (R4, RI3)', () => {
    const candidate = new RaftHarness();
    candidate.campaign([2]);
    candidate.campaign([2]);
    candidate.confirmPersisted();
    expect(candidate.term).toBe(2);
    candidate.receive(3, { type: 'voteReply', term: 1, preVote: false, granted: true });
    expect(candidate.role).toBe('candidate');
    candidate.receiveVote(3);
    expect(candidate.role).toBe('leader');
  });
});

describe('a pre-vote', () => {
  it("leaves the voter's term and vote, and the candidate's term, unchanged (RI23)", () => {
    const voter = new RaftHarness({ term: 4 });
    const effects = voter.receive(2, voteRequest({ preVote: true }));
    expect(filterSendEffects(effects, 'voteReply')[0]?.message).toMatchObject({ term: 5, granted: true });
    expect(effectsOfType(effects, 'persist')).toEqual([]);
    expect(voter.term).toBe(4);
    const isolatedMember = new RaftHarness({ term: 4 });
    for (let i = 0; i < 10; i++) isolatedMember.campaign();
    expect(isolatedMember.status()).toMatchObject({ role: 'precandidate', term: 4 });
  });
});

describe('a restarted member', () => {
  it('leads without waiting if it is the only voter, unless another leader may hold a lease', () => {
    const roleAfterRestart = (options: RaftHarnessOptions): string => {
      const member = new RaftHarness({ log: [1, 1], ...options });
      member.advanceClock(0);
      member.confirmPersisted();
      return member.role;
    };
    expect(roleAfterRestart({ members: 1 })).toBe('leader');
    expect(roleAfterRestart({ members: 1, leaseReads: true })).toBe('follower');
    expect(roleAfterRestart({ members: 2 })).toBe('follower');
  });
});

describe('disruption', () => {
  it('a member ignores a RequestVote with a higher term while it has a live leader (R12, RI4)', () => {
    const follower = new RaftHarness({ term: 4 });
    follower.receiveAppend(2);
    follower.nowUs += ELECTION_US - 1;
    expect(follower.receive(3, voteRequest({ term: 9 }))).toEqual([]);
    expect(follower.status()).toMatchObject({ term: 4, leader: 2 });
    const preVote = filterSendEffects(follower.receive(3, voteRequest({ term: 5, preVote: true })), 'voteReply')[0];
    expect(preVote?.message).toMatchObject({ term: 4, granted: false });
    follower.nowUs += 1;
    expect(filterSendEffects(follower.receive(3, voteRequest({ term: 9 })), 'voteReply')[0]?.message.granted).toBe(
      true,
    );
  });

  it('a RequestVote with a higher term deposes a leader only during a leadership transfer (R12, RI4)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.receive(3, voteRequest({ term: 9 }));
    expect(leader.role).toBe('leader');
    leader.receive(3, voteRequest({ term: 9, transfer: true }));
    expect(leader.status()).toMatchObject({ role: 'follower', term: 9 });
  });

  it('a stale leader steps down on a response with a higher term (R11, RI5)', () => {
    const higherTermMember = new RaftHarness({ term: 7 });
    const [reply] = filterSendEffects(higherTermMember.receiveAppend(2, { term: 3 }), 'conflict', 2);
    expect(reply?.message.term).toBe(7);
    const leader = new RaftHarness().leadAndCommit();
    if (reply !== undefined) leader.receive(2, reply.message);
    expect(leader.status()).toMatchObject({ role: 'follower', term: 7 });
  });

  it('a leader that does not hear from a majority for an election timeout steps down (R11, RI5)', () => {
    const leader = new RaftHarness({ members: 5 }).leadAndCommit();
    leader.advanceClock(ELECTION_US);
    leader.receiveAck(2);
    leader.receiveAck(3);
    leader.advanceClock(ELECTION_US);
    expect(leader.role).toBe('leader');
    leader.receiveAck(2);
    leader.advanceClock(ELECTION_US);
    expect(leader.role).not.toBe('leader');
  });

  it('leadership transfer waits until the target has every entry, and blocks appends (R22, RI19)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.propose(1);
    leader.confirmPersisted();
    leader.step({ type: 'control', command: { type: 'transferLeadership', to: 2 } });
    leader.receiveAck(3);
    expect(leader.commitIndex).toBe(2);
    leader.propose(2);
    expect(leader.lastIndex).toBe(2);
    expect(leader.sentMessages('timeoutNow')).toEqual([]);
    expect(filterSendEffects(leader.receiveAck(2), 'timeoutNow').map((send) => send.to)).toEqual([2]);
    // The target never campaigns, so the transfer times out and the leader resumes appending.
    for (let i = 0; i < 2; i++) {
      leader.receiveAck(2);
      leader.advanceClock(ELECTION_US);
    }
    expect(leader.status()).toMatchObject({ role: 'leader', lastIndex: 3 });
  });

  it('only the leader can tell a member to campaign (R22, RI19)', () => {
    const follower = new RaftHarness({ term: 4 });
    follower.receiveAppend(2);
    follower.receive(3, { type: 'timeoutNow', term: 4 });
    expect(follower.role).toBe('follower');
    follower.receive(2, { type: 'timeoutNow', term: 4 });
    expect(follower.status()).toMatchObject({ role: 'candidate', term: 5 });
    expect(follower.sentMessages('requestVote').every((request) => request.transfer && !request.preVote)).toBe(true);
  });
});
