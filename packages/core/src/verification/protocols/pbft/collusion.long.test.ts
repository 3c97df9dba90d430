import { describe, expect, it } from 'vitest';
import { Colluders, type RandomBelow } from '../../../../test/verification/protocols/pbft/collusion.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import type { PbftRules } from '../../../consensus/pbft/index.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';

/** A schedule is one random sequence of faults and requests. Set POLDER_SCHEDULES=1000 to run more of them. */
const SCHEDULE_COUNT = Number(process.env['POLDER_SCHEDULES'] ?? 6);
const STEPS = 40;

/** Performs a random fault, repair or client request. */
function performRandomAction(
  cluster: PbftCluster,
  correctMembers: readonly number[],
  randomSubset: () => number[],
  randomBelow: RandomBelow,
): void {
  const id = correctMembers[randomBelow(correctMembers.length)] as number;
  switch (randomBelow(7)) {
    case 0: {
      const lossInFifths = 1 + randomBelow(4);
      cluster.shouldDrop = () => randomBelow(5) < lossInFifths;
      return;
    }
    case 1:
      cluster.shouldDrop = () => false;
      return;
    case 2: {
      const side = randomSubset();
      cluster.shouldDrop = (from, to) => side.includes(from) !== side.includes(to);
      return;
    }
    case 3:
      cluster.crash(id);
      return cluster.start(id);
    case 4:
      if (cluster.stalledDisks.has(id)) cluster.resumeDisk(id);
      else cluster.stalledDisks.add(id);
      return;
    default: {
      const timestamp = 1 + Math.floor(cluster.nowUs);
      return cluster.broadcast(
        cluster.request(FIRST_CLIENT_ID + 2 + randomBelow(3), timestamp, 'x', timestamp),
        randomSubset(),
      );
    }
  }
}

/** Runs one random schedule. Returns a description of a disagreement or a liveness failure, or null. */
function runSchedule(seed: number, size: number, rules: Partial<PbftRules> = {}): string | null {
  let drawCount = 0;
  const randomBelow: RandomBelow = (bound) => scaleRandom(randomAt(seed, 1, 0, drawCount++), bound);
  const byzantineOffset = randomBelow(size);
  const byzantineIds = Array.from(
    { length: Math.floor((size - 1) / 3) },
    (_, i) => 1 + ((byzantineOffset + 2 * i) % size),
  );
  const cluster = new PbftCluster(size, { rules, byzantine: byzantineIds });
  const correctMembers = cluster.ids.filter((id) => !byzantineIds.includes(id));
  const colluders = new Colluders(cluster, byzantineIds, randomBelow);
  const digestBySequence = new Map<number, string>();
  const findDisagreement = (): string | null => {
    for (const id of correctMembers) {
      for (const [sequence, digest] of cluster.members.get(id)?.executedDigests ?? []) {
        if ((digestBySequence.get(sequence) ?? digest) !== digest)
          return `schedule ${seed}: two batches at ${sequence}`;
        digestBySequence.set(sequence, digest);
      }
    }
    return null;
  };
  for (let step = 0; step < STEPS; step++) {
    performRandomAction(cluster, correctMembers, () => colluders.pickCorrectMembers(), randomBelow);
    colluders.act();
    cluster.run(([1, 20, 100, 500][randomBelow(4)] as number) * MS);
    const disagreement = findDisagreement();
    if (disagreement !== null) return disagreement;
  }
  cluster.shouldDrop = () => false;
  for (const id of [...cluster.stalledDisks]) cluster.resumeDisk(id);
  cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'last', 1));
  cluster.run(120_000 * MS);
  const executedCounts = new Set(correctMembers.map((id) => cluster.status(id).executed));
  const hasConverged =
    cluster.countRepliesByResult(FIRST_CLIENT_ID, 1).get('1') === correctMembers.length && executedCounts.size === 1;
  return findDisagreement() ?? (hasConverged ? null : `schedule ${seed}: the members do not converge`);
}

describe('PBFT with colluding Byzantine members that vote for every proposal', () => {
  it('correct members never disagree, and all serve again once the network heals (B1, B4, PB2, PB9, PB16)', () => {
    for (let seed = 1; seed <= SCHEDULE_COUNT; seed++) expect(runSchedule(seed, seed % 4 === 0 ? 7 : 4)).toBeNull();
  });

  it('if two quorums share only Byzantine members, some schedule leads to a disagreement (B4, PB2)', () => {
    const quorum = (_: number, faults: number): number => 2 * faults;
    const seeds = Array.from({ length: 40 }, (_, i) => i + 1);
    expect(seeds.some((seed) => runSchedule(seed, 4, { quorum })?.includes('two batches'))).toBe(true);
  });
});
