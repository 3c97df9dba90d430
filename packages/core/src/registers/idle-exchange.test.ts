import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { REGISTER_TIMING } from './options.ts';

const SECOND = 1_000 * MS;

function startIdleCluster(): RegistersCluster {
  const timing = { ...REGISTER_TIMING, exchangeUs: SECOND, idleExchangeUs: 5 * SECOND };
  const cluster = new RegistersCluster(3, { timing });
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'old', 'eventual'), 30 * SECOND);
  return cluster;
}

it('idle members pull every five seconds, and suspect nobody', () => {
  const cluster = startIdleCluster();
  let pullCount = 0;
  cluster.shouldDrop = (from, to, { type }) => {
    if (from === 1 && to === 2 && type === 'pull') pullCount++;
    expect(cluster.replica(from).status().away).toEqual([]);
    return false;
  };
  cluster.run(50 * SECOND);
  expect(pullCount).toBe(10);
});

it.each([1, 2, 3, 4, 5, 30])('a write arrives within a second after a partition of %i s, without pushes', (seconds) => {
  const cluster = startIdleCluster();
  cluster.shouldDrop = () => true;
  cluster.runAndGetOutcome(cluster.write(3, 'k', 'new', 'eventual'), seconds * SECOND);
  cluster.shouldDrop = (_from, _to, { type }) => type === 'push';
  cluster.run(SECOND + MS);
  expect(cluster.describeOutcome(cluster.read(1, 'k', 'eventual'))).toBe('new');
});

it('an idle member notices that a peer is away', () => {
  const cluster = startIdleCluster();
  cluster.crash(3);
  cluster.run(7 * SECOND);
  expect(cluster.replica(1).status().away).toEqual([3]);
});

it('reads keep the staleness within a second', () => {
  const cluster = startIdleCluster();
  for (let i = 0; i < 20; i++) {
    cluster.runAndGetOutcome(cluster.read(1, 'k', 'eventual'), SECOND);
    cluster.step(1, { type: 'tick' });
    expect(cluster.replica(1).status().stalenessMs).toBeLessThanOrEqual(1_000);
  }
});
