import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

const SECOND = 1_000 * MS;

it('a reply from before a restart answers no new request, even if the log has lost its boot number', () => {
  const cluster = new RegistersCluster(3);
  cluster.runAndGetOutcome(cluster.write(2, 'k', 'old', 'strong'));
  cluster.shouldHold = (_, to, { type }) => to === 1 && type === 'queried';
  cluster.runAndGetOutcome(cluster.read(1, 'k', 'strong'));
  cluster.shouldHold = () => false;
  cluster.damageTail(1, cluster.member(1).log.length);
  cluster.member(1).boot--;
  cluster.start(1);
  cluster.run(2 * SECOND);
  cluster.partition([1], [2, 3]);
  expect(cluster.runAndGetOutcome(cluster.write(2, 'k', 'new', 'strong'))).toBe('written at strong');
  cluster.heal();
  const read = cluster.read(1, 'k', 'strong');
  cluster.releaseHeld();
  expect(cluster.runAndGetOutcome(read)).toBe('new');
});

it('a late page of an abandoned comparison deletes no key (REG29)', () => {
  const cluster = new RegistersCluster(3, { limits: { pageKeys: 2 } });
  for (const key of 'abcde') cluster.runAndGetOutcome(cluster.write(1, key, 'kept', 'strong'));
  cluster.shouldHold = (_, __, message) => message.type === 'listed' && message.page.versions[0]?.key === 'c';
  cluster.damageTail(2, cluster.member(2).log.length);
  cluster.start(2);
  cluster.run(MS);
  expect(cluster.heldMessages).not.toEqual([]);
  cluster.shouldHold = (_, __, { type }) => type === 'listed';
  cluster.start(2);
  cluster.run(MS);
  cluster.shouldHold = () => false;
  cluster.releaseHeld();
  cluster.run(2 * SECOND);
  expect(cluster.runAndGetOutcome(cluster.read(2, 'a', 'strong'))).toBe('kept');
});
