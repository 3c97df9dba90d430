/** Tests how a member tracks its pending proposals. A *boot* is one incarnation of the member. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { Proposals } from './proposals.ts';
import type { Effect } from './replica.ts';
import { ReplicaContext } from './replica-context.ts';
import type { SharedMessage } from './shared-message.ts';
import { DEFAULT_TIMING } from './timing.ts';

/** Proposes the commands. Returns a function that commits one entry and lists the resulting effects. */
function setUpProposals(...commands: string[]) {
  const effects: Effect<SharedMessage>[] = [];
  const context = new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, { put: (effect) => effects.push(effect) });
  context.boot = 2;
  const proposals = new Proposals(context);
  commands.forEach((command, position) => proposals.add(position + 1, utf8(command)));
  const commit = (sequence: number, command: string, boot = 2) => {
    const origin = { member: 1, boot, sequence, acknowledgedThrough: 0 };
    proposals.onCommitted({ term: 1, index: 7, origin, command: utf8(command) });
    return effects.map((effect) => (effect.type === 'stop' ? effect.code : effect.type));
  };
  return commit;
}

it('committing a pending proposal neither rejects it nor stops the member', () => {
  expect(setUpProposals('a', 'b')(2, 'b')).toEqual([]);
});

it('an entry from an earlier boot does not resolve a pending proposal', () => {
  expect(setUpProposals('a')(1, 'from an earlier boot', 1)).toEqual([]);
});

it('stops with ReusedBoot if an entry has this member’s boot number but was not proposed in this boot', () => {
  expect(setUpProposals('a')(1, 'from an earlier boot')).toEqual(['ReusedBoot']);
  expect(setUpProposals('a')(9, 'from an earlier boot')).toEqual(['ReusedBoot']);
});

it('expiry rejects an unsent proposal with NoLeader, and a sent one with Unknown', () => {
  const effects: Effect<SharedMessage>[] = [];
  const context = new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, { put: (effect) => effects.push(effect) });
  const proposals = new Proposals(context);
  proposals.add(1, utf8('sent'));
  proposals.send(2, null);
  proposals.add(2, utf8('not sent'));
  proposals.expire(Number.POSITIVE_INFINITY);
  expect(effects.filter(({ type }) => type === 'rejected')).toEqual([
    { type: 'rejected', id: 1, reason: 'Unknown' },
    { type: 'rejected', id: 2, reason: 'NoLeader' },
  ]);
});

it('leaves the host no room while committed proposals wait long to be applied', () => {
  const context = new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, { put: () => {} });
  const proposals = new Proposals(context);
  proposals.add(1, utf8('a'));
  proposals.send(2, null);
  const origin = { member: 1, boot: context.boot, sequence: 1, acknowledgedThrough: 0 };
  proposals.onCommitted({ term: 1, index: 7, origin, command: utf8('a') });
  expect(proposals.freeBytes).toBeGreaterThan(0);
  context.nowUs += 300_000;
  expect(proposals.freeBytes).toBe(0);
  proposals.onApplied(7);
  expect(proposals.freeBytes).toBeGreaterThan(0);
});

it('limits the total size of pending commands, but admits a single oversized command', () => {
  const rejectedIds: number[] = [];
  const put = (effect: Effect<SharedMessage>): void => void (effect.type === 'rejected' && rejectedIds.push(effect.id));
  const proposals = new Proposals(new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, { put }));
  proposals.add(1, new Uint8Array(80 * 2 ** 20));
  proposals.add(2, new Uint8Array(1));
  expect(rejectedIds).toEqual([2]);
});

describe('a follower with more proposals than its window holds', () => {
  const command = new Uint8Array(2 ** 20);

  function setUp() {
    const forwarded: number[] = [];
    const rejected: string[] = [];
    const context = new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, {
      put: (effect) => {
        if (effect.type === 'rejected') rejected.push(`${effect.id} ${effect.reason}`);
        if (effect.type === 'send' && effect.message.type === 'forward')
          forwarded.push(...effect.message.proposals.map(({ origin }) => origin.sequence));
      },
    });
    const proposals = new Proposals(context);
    const sendAt = (nowUs: number): number[] => {
      context.nowUs = nowUs;
      proposals.send(2, null);
      return forwarded.splice(0);
    };
    const commit = (sequence: number) => {
      const origin = { member: 1, boot: 0, sequence, acknowledgedThrough: 0 };
      proposals.onCommitted({ term: 1, index: sequence, origin, command });
    };
    for (let sequence = 1; sequence <= 20; sequence++) proposals.add(sequence, command);
    expect(sendAt(0)).toEqual([1]);
    return { context, proposals, sendAt, commit, rejected };
  }

  it('forwards them in order, and more after each quick commit, up to 8 MiB', () => {
    const { proposals, sendAt, commit } = setUp();
    expect(proposals.deadlineUs(true), 'waiting proposals need no immediate wake-up').toBeGreaterThan(0);
    commit(1);
    expect(sendAt(0)).toEqual([2, 3, 4, 5]);
    [2, 3, 4, 5].forEach(commit);
    expect(sendAt(0)).toHaveLength(8);
  });

  it('retransmits a large proposal late, but at once to a new leader', () => {
    const { proposals, sendAt } = setUp();
    expect(sendAt(1_500_000)).toEqual([]);
    proposals.retransmitAll();
    expect(sendAt(1_500_000)).toEqual([1]);
    expect(sendAt(3_000_000)).toEqual([1]);
  });

  it('lets each proposal wait until two target delays before its deadline', () => {
    const { proposals, sendAt, rejected } = setUp();
    sendAt(3_000_000);
    proposals.add(21, command);
    expect(rejected).toEqual([]);
    sendAt(3_100_000);
    expect(rejected.splice(0)).toHaveLength(19);
    sendAt(6_000_000);
    expect(rejected).toEqual([]);
    sendAt(6_100_000);
    expect(rejected).toEqual(['21 Overloaded']);
  });

  it('does not blame a missing leader for a proposal that expires in the queue', () => {
    const { proposals, context, rejected } = setUp();
    context.nowUs = 5_000_000;
    proposals.expire();
    expect(rejected.slice(0, 2)).toEqual(['1 Unknown', '2 Overloaded']);
  });

  it('withdraws only a proposal that it has not sent', () => {
    const { proposals, sendAt, commit, rejected } = setUp();
    for (const sequence of [1, 3]) proposals.withdraw(sequence);
    expect(rejected).toEqual(['3 NotApplied']);
    commit(1);
    expect(sendAt(0)).toEqual([2, 4, 5, 6]);
  });

  it('sends an urgent proposal although both the window and the queue are full', () => {
    const { proposals, sendAt, rejected } = setUp();
    for (let sequence = 21; sequence <= 65; sequence++) proposals.add(sequence, command);
    proposals.add(66, utf8('expiry'), true);
    expect(rejected).toEqual(['65 Overloaded']);
    expect(sendAt(0)).toEqual([66]);
  });
});
