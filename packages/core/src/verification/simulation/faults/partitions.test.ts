import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import type { PartitionShape } from './fault.ts';
import { partition } from './partitions.ts';
import type { FaultContext, PlannedStep } from './source.ts';

const FAULT_TIME_UNIT_US = 100_000;

function createContext(members: number, leader: number): FaultContext {
  const ids = Array.from({ length: members }, (_, i) => i + 1);
  const context = { ids, paceUs: FAULT_TIME_UNIT_US, leader: () => leader, durableSizes: () => new Map() };
  return context as unknown as FaultContext;
}

function planPartition(
  shape: PartitionShape | 'flapping',
  members: number,
  seed: number,
  leader = 0,
): readonly PlannedStep[] {
  let n = 0;
  return partition(shape).plan(createContext(members, leader), (bound) =>
    scaleRandom(randomAt(seed, 1, 0, n++), Math.floor(bound)),
  );
}

/** Returns the links that the partition cuts, as "from>to". */
function getCutLinks(shape: PartitionShape, members: number, seed: number, leader = 0): Set<string> {
  const [step] = planPartition(shape, members, seed, leader);
  if (step?.act.type !== 'partition') throw new Error('expected the first step to be a partition');
  expect(step.act.shape).toBe(shape);
  const { links } = step.act;
  expect(links.every(([from, to]) => from !== to && from >= 1 && to >= 1 && from <= members && to <= members)).toBe(
    true,
  );
  const cutLinks = new Set(links.map(([from, to]) => `${from}>${to}`));
  expect(cutLinks.size).toBe(links.length);
  return cutLinks;
}

const memberIds = (members: number): number[] => Array.from({ length: members }, (_, i) => i + 1);
const isCut = (cutLinks: Set<string>, a: number, b: number): boolean =>
  cutLinks.has(`${a}>${b}`) || cutLinks.has(`${b}>${a}`);
/** Returns the members that `from` still reaches directly in both directions. */
const getReachable = (cutLinks: Set<string>, members: number, from: number): number[] =>
  memberIds(members).filter((to) => to !== from && !isCut(cutLinks, from, to));
const isSymmetric = (cutLinks: Set<string>): boolean =>
  [...cutLinks].every((link) => cutLinks.has(link.split('>').reverse().join('>')));

/** Returns the groups if the members split into fully connected, disjoint groups, else null. */
function findGroups(cutLinks: Set<string>, ids: readonly number[]): string[] | null {
  const groups = new Set<string>();
  for (const id of ids) {
    const group = ids.filter((other) => other === id || !isCut(cutLinks, id, other));
    groups.add(group.join(' '));
  }
  const totalSize = [...groups].reduce((sum, group) => sum + group.split(' ').length, 0);
  return totalSize === ids.length ? [...groups] : null;
}

const seeds = fc.nat(1_000_000);

describe('partitions', () => {
  it('the shape "split" leaves two groups that cannot reach each other (S2)', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 9 }), seeds, (members, seed) => {
        const cutLinks = getCutLinks('split', members, seed);
        expect(isSymmetric(cutLinks)).toBe(true);
        expect(findGroups(cutLinks, memberIds(members))).toHaveLength(2);
      }),
    );
  });

  it('the shape "isolate" cuts off the leader, or a random member if there is no leader', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 9 }), fc.nat(9), seeds, (members, leaderPick, seed) => {
        const leader = leaderPick % (members + 1);
        const cutLinks = getCutLinks('isolate', members, seed, leader);
        const isolatedMembers = memberIds(members).filter((id) => getReachable(cutLinks, members, id).length === 0);
        expect(cutLinks.size).toBe(2 * (members - 1));
        expect(isSymmetric(cutLinks)).toBe(true);
        if (leader !== 0) expect(isolatedMembers).toContain(leader);
        if (members > 2) expect(isolatedMembers).toHaveLength(1);
      }),
    );
  });

  it('the shape "one-way" cuts only a member’s outgoing links, to one peer or to all', async () => {
    const cutLinkCounts = new Set<number>();
    await fc.assert(
      fc.property(seeds, (seed) => {
        const cutLinks = getCutLinks('one-way', 5, seed);
        cutLinkCounts.add(cutLinks.size);
        const senders = new Set([...cutLinks].map((link) => link.split('>')[0]));
        expect(senders.size).toBe(1);
        expect([...cutLinks].some((link) => cutLinks.has(link.split('>').reverse().join('>')))).toBe(false);
      }),
    );
    expect([...cutLinkCounts].sort()).toEqual([1, 4]);
  });

  it('the shape "bridge" leaves two groups and one member that reaches both', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 3, max: 9 }), seeds, (members, seed) => {
        const cutLinks = getCutLinks('bridge', members, seed);
        expect(isSymmetric(cutLinks)).toBe(true);
        const bridges = memberIds(members).filter((id) => getReachable(cutLinks, members, id).length === members - 1);
        expect(bridges).toHaveLength(1);
        const others = memberIds(members).filter((id) => id !== bridges[0]);
        const groups = findGroups(cutLinks, others);
        expect(groups).toHaveLength(2);
        const [a, b] = (groups ?? []).map((group) => group.split(' ').length) as [number, number];
        expect(Math.abs(a - b)).toBeLessThanOrEqual(1);
      }),
    );
  });

  it('the shape "ring" connects each member only to its two neighbours, in a single cycle', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), seeds, (members, seed) => {
        const cutLinks = getCutLinks('ring', members, seed);
        expect(isSymmetric(cutLinks)).toBe(true);
        const ring = [1];
        for (let id = 1; ring.length < members;) {
          const neighbours = getReachable(cutLinks, members, id);
          expect(neighbours).toHaveLength(2);
          id = neighbours.find((next) => !ring.includes(next)) ?? 0;
          ring.push(id);
        }
        expect(ring.toSorted((a, b) => a - b)).toEqual(memberIds(members));
      }),
    );
  });

  it('no links are cut by a ring of three members, or by a bridge of two', () => {
    expect(getCutLinks('ring', 3, 1).size).toBe(0);
    expect(getCutLinks('bridge', 2, 1).size).toBe(0);
  });

  it('a flapping partition alternates between cut and healed, and ends healed', () => {
    const steps = planPartition('flapping', 3, 4);
    expect(steps.map(({ act }) => act.type)).toEqual(['partition', 'heal', 'partition', 'heal', 'partition', 'heal']);
    const times = steps.map(({ afterUs }) => afterUs);
    expect(times.every((atUs, i) => i === 0 || atUs > (times[i - 1] ?? 0))).toBe(true);
    expect(times.at(-1)).toBeLessThanOrEqual(5 * 2 * FAULT_TIME_UNIT_US);
  });

  it('no partition is planned for a single member', () => {
    for (const shape of ['split', 'isolate', 'one-way', 'bridge', 'ring', 'flapping'] as const) {
      expect(planPartition(shape, 1, 1)).toEqual([]);
    }
  });
});
