import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { REGISTER_TIMING } from './options.ts';

const SECOND = 1_000 * MS;

function startIdleCluster(): RegistersCluster {
  const timing = { ...REGISTER_TIMING, exchangeUs: SECOND, idleExchangeUs: 2 * SECOND };
  const cluster = new RegistersCluster(3, { timing });
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'old', 'eventual'), 30 * SECOND);
  return cluster;
}

it('idle members pull every two seconds, and suspect nobody', () => {
  const cluster = startIdleCluster();
  let pullCount = 0;
  cluster.shouldDrop = (from, to, { type }) => {
    if (from === 1 && to === 2 && type === 'pull') pullCount++;
    expect(cluster.replica(from).status().away).toEqual([]);
    return false;
  };
  cluster.run(50 * SECOND);
  expect(pullCount).toBe(25);
});

it.each([1, 2, 3, 4, 5, 30])('a write arrives within a second after a partition of %i s, without pushes', (seconds) => {
  const cluster = startIdleCluster();
  cluster.shouldDrop = () => true;
  cluster.runAndGetOutcome(cluster.write(3, 'k', 'new', 'eventual'), seconds * SECOND);
  cluster.shouldDrop = (_from, _to, { type }) => type === 'push';
  cluster.run(SECOND + MS);
  expect(cluster.describeOutcome(cluster.read(1, 'k', 'eventual'))).toBe('new');
});

it.each([0, 500, 1_000, 1_999])('an idle member knows within 3 s that it has no majority (%i ms)', (offsetMs) => {
  const cluster = startIdleCluster();
  cluster.run(offsetMs * MS);
  cluster.partition([1], [2, 3]);
  cluster.run(3 * SECOND);
  expect(cluster.ids.map((id) => cluster.replica(id).isInMinority)).toEqual([true, false, false]);
  expect(cluster.replica(2).status().away).toEqual([1]);
});

it('a member whose own messages are lost has no majority, although it hears its peers', () => {
  const cluster = startIdleCluster();
  cluster.shouldDrop = (from) => from === 1;
  cluster.run(3 * SECOND);
  expect(cluster.replica(1).isInMinority).toBe(true);
});

it.each([false, true])("a member's own pause is no silence of its peers (while it awaits answers: %s)", (isAsking) => {
  const cluster = startIdleCluster();
  cluster.shouldHold = (_, to) => to === 1;
  if (isAsking) while (!cluster.heldMessages.some(({ send }) => send.message.type === 'delta')) cluster.run(10 * MS);
  cluster.member(1).isAlive = false;
  cluster.run(60 * SECOND);
  cluster.member(1).isAlive = true;
  cluster.run(500 * MS);
  expect(cluster.replica(1).status()).toMatchObject({ away: [], isInMinority: false });
  cluster.run(SECOND);
  expect(cluster.replica(1).isInMinority).toBe(true);
});

it("a member's own start is no silence of its peers, and absent learners cost no majority", () => {
  const cluster = startIdleCluster();
  cluster.changeMembership([1, 2, 3], { learners: [4, 5] });
  cluster.run(2 * SECOND);
  for (const id of [3, 4, 5]) cluster.crash(id);
  cluster.start(1);
  expect(cluster.replica(1).status()).toMatchObject({ away: [], isInMinority: false });
  cluster.run(4 * SECOND);
  expect(cluster.replica(1).status()).toMatchObject({ away: [3, 4, 5], isInMinority: false });
});

it('reads keep the staleness within a second', () => {
  const cluster = startIdleCluster();
  for (let i = 0; i < 20; i++) {
    cluster.runAndGetOutcome(cluster.read(1, 'k', 'eventual'), SECOND);
    cluster.step(1, { type: 'tick' });
    expect(cluster.replica(1).status().stalenessMs).toBeLessThanOrEqual(1_000);
  }
});
