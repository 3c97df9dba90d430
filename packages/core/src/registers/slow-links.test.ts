import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

describe.each([
  ['round trips', 1_200],
  ['round trips', 3_000],
  ['syncs', 3_000],
])('with %s of %i ms', (slowPart, durationMs) => {
  function startCluster() {
    const cluster = new RegistersCluster(3);
    cluster.shouldHold = () => slowPart === 'round trips';
    function run(): void {
      for (let elapsedMs = 0; elapsedMs < 30_000; elapsedMs += 100) {
        if (slowPart === 'syncs' && elapsedMs % durationMs !== 0)
          for (const id of cluster.ids) cluster.stalledDisks.add(id);
        else cluster.stalledDisks.clear();
        cluster.run(100 * MS);
        const firstEarly = cluster.heldMessages.findIndex(
          ({ sentUs }) => sentUs + (durationMs / 2) * MS > cluster.nowUs,
        );
        const inFlight = firstEarly < 0 ? [] : cluster.heldMessages.splice(firstEarly);
        cluster.releaseHeld();
        cluster.heldMessages.unshift(...inFlight);
      }
    }
    return { cluster, run };
  }

  it('a member finds out that its clock is wrong (REG10)', () => {
    const { cluster, run } = startCluster();
    cluster.member(1).wallMs += 60_000;
    cluster.start(1);
    run();
    expect(cluster.ids.map((id) => cluster.replica(id).status().clock)).toEqual(['ahead', 'trusted', 'trusted']);
  });

  it('a strong deletion completes, and its tombstone is collected', () => {
    const { cluster, run } = startCluster();
    const deletion = cluster.write(1, 'k', null, 'strong', { timeoutUs: 30_000 * MS });
    run();
    expect(cluster.describeOutcome(deletion)).toBe('written at strong');
    expect(cluster.replica(2).status()).toMatchObject({ collected: 1, away: [] });
  });

  it('a new member and one with a damaged log join, and the audit copies a weak write', () => {
    const { cluster, run } = startCluster();
    cluster.write(1, 'k', 'v', 'weak');
    cluster.damageTail(2, cluster.member(2).log.length);
    cluster.start(2);
    cluster.changeMembership([1, 2, 3, 4]);
    run();
    expect(cluster.replica(1).status().voting).toEqual([1, 2, 3, 4]);
    expect(cluster.describeOutcome(cluster.read(4, 'k', 'weak'))).toBe('v');
  });
});
