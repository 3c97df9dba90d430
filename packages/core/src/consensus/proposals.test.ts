/** Tests how a member tracks its pending proposals. A *boot* is one incarnation of the member. */
import { expect, it } from 'vitest';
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

it('limits the total size of pending commands, but admits a single oversized command', () => {
  const rejectedIds: number[] = [];
  const put = (effect: Effect<SharedMessage>): void => void (effect.type === 'rejected' && rejectedIds.push(effect.id));
  const proposals = new Proposals(new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, { put }));
  proposals.add(1, new Uint8Array(80 * 2 ** 20));
  proposals.add(2, new Uint8Array(1));
  expect(rejectedIds).toEqual([2]);
});

it('a follower limits forwarded proposals in flight, and forwards more as they commit', () => {
  const forwardedSequences: number[] = [];
  const context = new ReplicaContext<SharedMessage>(1, DEFAULT_TIMING, {
    put: (effect) => {
      if (effect.type !== 'send' || effect.message.type !== 'forward') return;
      forwardedSequences.push(...effect.message.proposals.map(({ origin }) => origin.sequence));
    },
  });
  const proposals = new Proposals(context);
  const command = new Uint8Array(2 ** 20);
  for (let sequence = 1; sequence <= 20; sequence++) proposals.add(sequence, command);
  proposals.send(2, null);
  expect(forwardedSequences).toHaveLength(8);
  // The throttled proposals must not cause an immediate wake-up.
  expect(proposals.deadlineUs(true)).toBeGreaterThan(context.nowUs);
  const origin = { member: 1, boot: 0, sequence: 1, acknowledgedThrough: 0 };
  proposals.onCommitted({ term: 1, index: 1, origin, command });
  proposals.send(2, null);
  expect(forwardedSequences).toHaveLength(9);
});
