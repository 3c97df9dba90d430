import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createRecorderProtocol } from '../../../../test/verification/simulation/participants/recorder.ts';
import { Simulation } from '../simulation.ts';
import { defaultFaultBudget, type FaultBudget, isWithinBudget } from './budget.ts';
import { clock, disk } from './disks-and-clocks.ts';
import { FAULTS, type Fault } from './fault.ts';
import { Nemesis } from './nemesis.ts';
import { network } from './networks.ts';
import { partition } from './partitions.ts';
import { blackout, crash, leaderChurn, leaderReturns, pause } from './processes.ts';
import type { FaultSource } from './source.ts';

const MS = 1_000;
const FAULT_TIME_UNIT_US = 50 * MS;

/**
 * Bit rot and misdirected writes have no effect here, because the test members' files are too small. Those two faults
 * are tested by each protocol's default scenario.
 */
const ALL_SOURCES: readonly FaultSource[] = [
  ...[partition(), partition('flapping'), network.any(), network.slow(), network.narrow(), network.reordering()],
  ...[crash(), blackout(), pause(), leaderChurn(), leaderReturns()],
  ...[disk.error(), disk.full(), disk.slow(), disk.lost(), disk.rot(), disk.misdirect()],
  ...[clock.drift(5_000), clock.jump(60_000)],
];

interface InjectedFault {
  readonly atUs: number;
  readonly fault: Fault;
}

interface Options {
  readonly members: number;
  readonly seed: number;
  readonly sources?: readonly FaultSource[];
  readonly swarm?: boolean;
  readonly budget?: FaultBudget;
}

function createNemesis({
  members,
  seed,
  sources = ALL_SOURCES,
  swarm = true,
  budget = defaultFaultBudget(members),
}: Options) {
  const simulation = new Simulation({ protocol: createRecorderProtocol(members), seed, mayStop: true });
  const injectedFaults: InjectedFault[] = [];
  const onFault = (fault: Fault): void => void injectedFaults.push({ atUs: simulation.nowUs, fault });
  const options = { sources, swarm, budget, paceUs: FAULT_TIME_UNIT_US, untilUs: 3_000 * MS, onFault };
  const nemesis = new Nemesis(simulation, options);
  return { simulation, nemesis, injected: injectedFaults };
}

function getDamagedMembers(injectedFaults: readonly InjectedFault[]): Set<number> {
  const damaged = injectedFaults.flatMap(({ fault }) =>
    FAULTS[fault.type].costs === 'damage' && 'member' in fault ? [fault.member] : [],
  );
  return new Set(damaged);
}

describe('the fault budget', () => {
  it('allows damage to a minority of the disks, and 500 ppm of drift', () => {
    const damageLimits = [1, 2, 3, 4, 5, 7].map((members) => defaultFaultBudget(members).damagedMembers);
    expect(damageLimits).toEqual([0, 0, 1, 1, 2, 3]);
    expect(defaultFaultBudget(3).driftPpm).toBe(500);
  });

  it('is never exceeded, even in runs that damage several disks', async () => {
    let maxDamaged = 0;
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 7 }), fc.nat(100_000), (members, seed) => {
        const { simulation, injected } = createNemesis({ members, seed, swarm: false });
        simulation.run(3_000 * MS);
        const damagedCount = getDamagedMembers(injected).size;
        maxDamaged = Math.max(maxDamaged, damagedCount);
        expect(damagedCount).toBeLessThanOrEqual(Math.floor((members - 1) / 2));
        for (const { fault } of injected)
          if (fault.type === 'clock') expect(Math.abs(fault.driftPpm)).toBeLessThan(501);
      }),
      { numRuns: 50 },
    );
    expect(maxDamaged).toBeGreaterThan(1);
  });

  it('can be overridden by the scenario: to zero, or to more than is safe', () => {
    const countMaxDamaged = (budget: FaultBudget): number => {
      let max = 0;
      for (let seed = 1; seed <= 10; seed++) {
        const { simulation, injected } = createNemesis({
          members: 3,
          seed,
          sources: [disk.lost(), disk.error()],
          budget,
        });
        simulation.run(3_000 * MS);
        max = Math.max(max, getDamagedMembers(injected).size);
      }
      return max;
    };
    expect(countMaxDamaged({ damagedMembers: 0, driftPpm: 0 })).toBe(0);
    expect(countMaxDamaged({ damagedMembers: 3, driftPpm: 0 })).toBe(3);
  });
});

describe('the fault budget, early in a run', () => {
  it('allows no disk damage until every member has been ready once, but allows other faults', () => {
    const damageSoFar = (haveAllBeenReady: boolean) => ({ damagedMembers: new Set<number>(), haveAllBeenReady });
    const rot = { type: 'rot', member: 1, file: 'log-1.wal', offset: 0, bit: 0 } as const;
    expect(isWithinBudget(defaultFaultBudget(3), damageSoFar(false), rot)).toBe(false);
    expect(isWithinBudget(defaultFaultBudget(3), damageSoFar(true), rot)).toBe(true);
    expect(isWithinBudget(defaultFaultBudget(3), damageSoFar(false), { type: 'crash', member: 1, power: true })).toBe(
      true,
    );
  });
});

describe('the nemesis (fault injector)', () => {
  it('resumes a multi-step fault from saved state, and remembers which disks it has damaged', () => {
    let midFaultSaveCount = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const sources = [pause(), partition('flapping'), disk.slow(), disk.full(), disk.lost(), blackout()];
      const original = createNemesis({ members: 5, seed, sources, swarm: false });
      original.simulation.run(700 * MS + seed * 13 * MS);
      const bytes = original.simulation.save();
      const copy = createNemesis({ members: 5, seed, sources, swarm: false });
      copy.simulation.load(bytes);
      expect(copy.simulation.save()).toEqual(bytes);
      const countBefore = original.injected.length;
      for (const each of [original, copy]) each.simulation.run(2_300 * MS);
      expect(copy.injected).toEqual(original.injected.slice(countBefore));
      expect(copy.simulation.hash).toBe(original.simulation.hash);
      const lastPause = original.injected.slice(0, countBefore).findLast(({ fault }) => fault.type === 'pause');
      const nextResume = original.injected.slice(countBefore).find(({ fault }) => fault.type === 'resume');
      if (lastPause !== undefined && nextResume !== undefined) midFaultSaveCount++;
    }
    expect(midFaultSaveCount).toBeGreaterThan(3);
  });

  it('picks a non-empty subset of the fault sources for each seed in swarm testing', () => {
    const timesChosen = new Map<string, number>();
    for (let seed = 1; seed <= 100; seed++) {
      const { sources } = createNemesis({ members: 3, seed }).nemesis;
      expect(sources.length).toBeGreaterThan(0);
      expect(sources.length).toBeLessThan(ALL_SOURCES.length);
      for (const name of sources) timesChosen.set(name, (timesChosen.get(name) ?? 0) + 1);
    }
    expect(timesChosen.size).toBe(ALL_SOURCES.length);
    for (const [name, count] of timesChosen) expect(Math.abs(count - 50), name).toBeLessThan(20);
  });

  it('uses every fault source when swarm testing is off, and never disables a lone source', () => {
    expect(createNemesis({ members: 3, seed: 1, swarm: false }).nemesis.sources).toHaveLength(ALL_SOURCES.length);
    expect(createNemesis({ members: 3, seed: 1, sources: [pause()] }).nemesis.sources).toEqual(['pause']);
  });

  it('injects nothing once stopped, not even the remaining steps of a fault (D7)', () => {
    const { simulation, nemesis, injected } = createNemesis({ members: 3, seed: 2, swarm: false });
    simulation.run(1_000 * MS);
    const countBefore = injected.length;
    expect(countBefore).toBeGreaterThan(3);
    nemesis.stop();
    simulation.run(3_000 * MS);
    expect(injected).toHaveLength(countBefore);
  });

  it('starts no new fault after the fault phase', () => {
    const { simulation, injected } = createNemesis({ members: 3, seed: 3, sources: [crash()], swarm: false });
    simulation.run(10_000 * MS);
    expect(injected.length).toBeGreaterThan(3);
    expect(Math.max(...injected.map(({ atUs }) => atUs))).toBeLessThanOrEqual(3_000 * MS);
  });
});
