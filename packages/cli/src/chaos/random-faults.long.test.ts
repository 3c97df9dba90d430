import type { Fault } from '@polder/core/simulation';
import { getAffectedMembers } from '@polder/core/simulation/internal';
import { expect, test } from 'vitest';
import { countFaults, type TimedFault } from './fault-script.ts';
import { generateFaults } from './random-faults.ts';
import { PROCESS_FAULTS } from './workload/process-faults.ts';

test('generates the requested number of faults, of every kind, deterministically for a seed', () => {
  const script = generateFaults(5, 3, { faults: 200 });
  expect(countFaults(script)).toBe(200);
  expect(generateFaults(5, 3, { faults: 200 })).toEqual(script);
  expect(generateFaults(6, 3, { faults: 200 })).not.toEqual(script);
  const types = new Set(
    script.faults.map(({ fault }) => (fault.type === 'crash' && fault.power ? 'power' : fault.type)),
  );
  expect([...types].sort()).toEqual([
    'clock',
    'crash',
    'diskFull',
    'diskSlow',
    'diskStall',
    'heal',
    'join',
    'partition',
    'pause',
    'power',
    'restart',
    'restartAll',
    'resume',
    'storeRot',
    'weather',
    'wipe',
  ]);
  expect(script.faults.filter(({ fault }) => fault.type === 'join')).toHaveLength(1);
  expect(script.faults.every(({ fault }) => getAffectedMembers(fault as Fault).every((member) => member <= 3))).toBe(
    true,
  );
});

test('heals everything after every ten faults, so that clients make progress', () => {
  const { faults } = generateFaults(7, 5, { faults: 40 });
  const downMembers = new Set<number>();
  let [faultsSinceHeal, fullHeals] = [0, 0];
  for (const { fault } of faults) {
    if (fault.type === 'crash') downMembers.add(fault.member);
    if (fault.type === 'restart') downMembers.delete(fault.member);
    if (fault.type === 'restartAll') downMembers.clear();
    if (fault.type === 'heal' && fault.all === true) {
      expect([...downMembers]).toEqual([]);
      expect(faultsSinceHeal).toBeLessThanOrEqual(10);
      [faultsSinceHeal, fullHeals] = [0, fullHeals + 1];
    }
    faultsSinceHeal += countFaults({ faults: [{ atUs: 0, fault }] });
  }
  expect(fullHeals).toBe(3);
});

test('damages one member’s data between full heals, unless the cluster is too small to recover', () => {
  const isDamage = ({ fault }: TimedFault) => fault.type === 'wipe' || fault.type === 'storeRot';
  const damageCounts = [0];
  for (const step of generateFaults(7, 3, { faults: 100 }).faults) {
    if (step.fault.type === 'heal' && step.fault.all === true) damageCounts.push(0);
    if (isDamage(step)) damageCounts.push((damageCounts.pop() ?? 0) + 1);
  }
  expect(damageCounts).toEqual(Array(10).fill(1));
  expect(generateFaults(7, 2, { faults: 100 }).faults.filter(isDamage)).toEqual([]);
});

test('generates no partitions for a single member', () => {
  const types = generateFaults(1, 1, { faults: 50 }).faults.map(({ fault }) => fault.type);
  expect(types).not.toContain('partition');
});

test('with a workload, fills the duration with member faults and every type of process fault', () => {
  const { faults } = generateFaults(3, 3, { forMs: 300_000 }, 2);
  expect(faults.at(-1)?.atUs).toBeGreaterThanOrEqual(300_000_000);
  const processFaults = faults.flatMap(({ fault }) => ('process' in fault ? [fault] : []));
  expect(new Set(processFaults.map(({ type }) => type))).toEqual(new Set(Object.keys(PROCESS_FAULTS)));
  expect(new Set(processFaults.map(({ process }) => process))).toEqual(new Set([1, 2]));
  expect(faults.map(({ fault }) => fault.type)).toContain('crash');
  expect(countFaults(generateFaults(3, 3, { faults: 25 }, 2))).toBe(25);
});

test('with a workload, 30 fault-free seconds follow each full heal', () => {
  const { faults } = generateFaults(3, 3, { forMs: 300_000 }, 2);
  const gapsUs = faults.flatMap(({ atUs, fault }, i) =>
    fault.type === 'heal' && fault.all === true ? (faults[i + 1]?.atUs ?? 0) - atUs : [],
  );
  expect(gapsUs).toHaveLength(3);
  expect(Math.min(...gapsUs)).toBeGreaterThanOrEqual(30_000_000);
});
