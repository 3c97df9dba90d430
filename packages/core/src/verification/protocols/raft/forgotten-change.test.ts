import { expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { cluster } from './protocol.ts';

const SECOND_US = 1_000_000;

/**
 * Leader 1 removes two of five, and only member 2 hears of it before both are cut off. The others go on, without that
 * change, until member 2 needs a snapshot. In that there is no configuration, for none was ever changed.
 */
it('a membership change that only a replaced log contained leaves no member with a majority of its own (R14, R17)', () => {
  const made = cluster(5, { seed: 1, initial: 5, snapshotEntries: 10, trailingEntries: 2 });
  const leads = (id: number) => () => made.member(id).status()?.role === 'leader';
  const elect = (id: number) => {
    made.filter = (from, _, message) => (message.type === 'requestVote' && from !== id ? 'drop' : 'deliver');
    expect(made.runUntil(leads(id), 10 * SECOND_US)).toBe(true);
  };
  const put = (at: number, value: string): string => {
    const id = made.propose(at, { type: 'put', key: utf8('k'), value: utf8(value) });
    made.runUntil(() => made.outcome(id).type !== 'pending', SECOND_US);
    return made.outcome(id).type;
  };
  elect(1);
  made.run(SECOND_US);
  made.partition([1, 2], [3, 4, 5]);
  made.changeMembership(1, 'remove 4', 'remove 5');
  made.run(20_000);
  expect(made.member(2).status()?.configuration.joint).toBe(true);
  made.crash(1);
  elect(3);
  for (let i = 0; i < 30; i++) expect(put(3, `${i}`)).toBe('applied');
  made.heal();
  expect(made.runUntil(() => made.invariants.snapshotsInstalled > 0, 5 * SECOND_US)).toBe(true);
  expect(put(3, 'all')).toBe('applied');
  made.restart(1);
  made.run(SECOND_US);
  made.transferLeadership(3, 2);
  elect(2);
  made.partition([1, 2], [3, 4, 5]);
  expect(put(2, 'by two of five')).not.toBe('applied');
});
