import { expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { cluster } from './protocol.ts';

const SECOND_US = 1_000_000;

/**
 * Leader 1 removes two of five members, and only member 2 receives that entry before both are cut off. The others
 * continue without the change until member 2 needs a snapshot. The snapshot has no configuration, because no change was
 * committed.
 */
it('a snapshot that replaces the log also reverts an uncommitted membership change (R14, R17)', () => {
  const five = cluster(5, { seed: 1, initial: 5, snapshotEntries: 10, trailingEntries: 2 });
  const leads = (id: number) => () => five.member(id).status()?.role === 'leader';
  const elect = (id: number) => {
    five.filter = (from, _, message) => (message.type === 'requestVote' && from !== id ? 'drop' : 'deliver');
    expect(five.runUntil(leads(id), 10 * SECOND_US)).toBe(true);
  };
  const put = (at: number, value: string): string => {
    const id = five.propose(at, { type: 'put', key: utf8('k'), value: utf8(value) });
    five.runUntil(() => five.outcome(id).type !== 'pending', SECOND_US);
    return five.outcome(id).type;
  };
  elect(1);
  five.run(SECOND_US);
  five.partition([1, 2], [3, 4, 5]);
  five.changeMembership(1, 'remove 4', 'remove 5');
  five.run(20_000);
  expect(five.member(2).status()?.configuration.joint).toBe(true);
  five.crash(1);
  elect(3);
  for (let i = 0; i < 30; i++) expect(put(3, `${i}`)).toBe('applied');
  five.heal();
  expect(five.runUntil(() => five.invariants.snapshotsInstalled > 0, 5 * SECOND_US)).toBe(true);
  expect(put(3, 'all')).toBe('applied');
  five.restart(1);
  five.run(SECOND_US);
  five.transferLeadership(3, 2);
  elect(2);
  five.partition([1, 2], [3, 4, 5]);
  expect(put(2, 'by two of five')).not.toBe('applied');
});
