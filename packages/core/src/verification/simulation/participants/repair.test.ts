import { describe, expect, it } from 'vitest';
import { RecorderWorld } from '../../../../test/verification/simulation/participants/recorder.ts';
import { applyFault } from '../faults/index.ts';
import { NORMAL_NETWORK } from '../world/network.ts';

const MS = 1_000;

describe('when the faults end', () => {
  it('writes queued on a slow disk complete at normal speed', () => {
    const world = new RecorderWorld(1);
    world.simulation.run(10 * MS);
    applyFault(world.simulation, { type: 'diskSlow', member: 1, times: 200 });
    for (let i = 0; i < 10; i++) world.sendOperation(1, 'store', [`v${i}`, i]);
    world.simulation.run(MS);
    expect(world.callbackLog(1)).toEqual([]);
    world.simulation.repair();
    world.simulation.run(10 * MS);
    expect(world.callbackLog(1)).toEqual(Array.from({ length: 10 }, (_, i) => `stored v${i}`));
  });

  it.each([
    ['a slow network', { latency: { type: 'uniform', minUs: 900 * MS, maxUs: 900 * MS } }],
    ['low bandwidth', { bytesPerSecond: 10 }],
    ['a latency spike', { spikePerMillion: 1_000_000, spikeUs: 900 * MS }],
  ] as const)('messages delayed by %s arrive with normal latency, and so do later ones', (_, conditions) => {
    const world = new RecorderWorld(2);
    world.simulation.run(10 * MS);
    world.simulation.setNetworkConditions({ ...NORMAL_NETWORK, ...conditions });
    world.sendOperation(1, 'tell', 'old');
    world.simulation.run(10 * MS);
    expect(world.callbackLog(2)).toEqual([]);
    world.simulation.repair();
    world.simulation.run(MS);
    world.sendOperation(1, 'tell', 'new');
    world.simulation.run(MS);
    expect(world.callbackLog(2)).toEqual(['heard 1: "old"', 'heard 1: "new"']);
  });

  it('clocks show the same time and run at the same rate', () => {
    const { simulation } = new RecorderWorld(2);
    applyFault(simulation, { type: 'clock', member: 1, driftPpm: 100_000, stepMs: -5_000 });
    simulation.run(1_000 * MS);
    simulation.repair();
    simulation.run(1_000 * MS);
    const [firstWallMs, secondWallMs] = simulation.ids.map((id) => simulation.member(id).world.clock.wallMs());
    expect(Math.abs(Number(firstWallMs) - Number(secondWallMs))).toBeLessThanOrEqual(1);
  });
});
