import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RecorderWorld } from '../../../../test/verification/simulation/participants/recorder.ts';
import { type NetworkConditions, NORMAL_NETWORK } from '../world/network.ts';
import { applyFault, describeFault, FAULTS, type Fault, type FaultType } from './fault.ts';
import { planRecovery } from './nemesis.ts';

const MS = 1_000;
const MEMBERS = 3;

const member = fc.integer({ min: 1, max: MEMBERS });
const perMillion = fc.nat(1_000_000);
/** Random network conditions, for the fault type 'weather'. */
const networkConditions: fc.Arbitrary<NetworkConditions> = fc.record({
  latency: fc.oneof(
    fc.constant(null),
    fc.record({ type: fc.constant('exponential' as const), minUs: fc.nat(1_000), meanUs: fc.nat(50_000) }),
    fc.record({
      type: fc.constant('pareto' as const),
      minUs: fc.integer({ min: 1, max: 1_000 }),
      alphaThousandths: fc.integer({ min: 500, max: 4_000 }),
    }),
  ),
  lossPerMillion: perMillion,
  duplicatePerMillion: perMillion,
  corruptPerMillion: perMillion,
  spikePerMillion: perMillion,
  spikeUs: fc.nat(500_000),
  bytesPerSecond: fc.oneof(fc.constant(0), fc.integer({ min: 1_000, max: 100_000 })),
});
const link = fc.tuple(member, member).filter(([from, to]) => from !== to);
const location = { member, file: fc.constantFrom('values', 'nothing'), offset: fc.nat(2_000) };

/**
 * A generator for each fault type. The generators ignore member state, so a fault may pause a crashed member or restart
 * a running member.
 */
const ARBITRARY_BY_TYPE: { readonly [type in FaultType]: fc.Arbitrary<Fault> } = {
  partition: fc.record({
    type: fc.constant('partition' as const),
    shape: fc.constantFrom('split' as const, 'ring' as const),
    links: fc.array(link, { maxLength: 6 }),
  }),
  heal: fc.constant({ type: 'heal' }),
  weather: fc.record({ type: fc.constant('weather' as const), weather: networkConditions }),
  crash: fc.record({ type: fc.constant('crash' as const), member, power: fc.boolean() }),
  crashInCall: fc.record({
    type: fc.constant('crashInCall' as const),
    member,
    step: fc.integer({ min: 1, max: 9 }),
    power: fc.boolean(),
  }),
  crashAtPoint: fc.record({
    type: fc.constant('crashAtPoint' as const),
    members: fc.array(member),
    point: fc.constantFrom('', 'step "charge" in "orders"'),
    power: fc.boolean(),
  }),
  restart: fc.record({ type: fc.constant('restart' as const), member }),
  terminate: fc.record({ type: fc.constant('terminate' as const), member, graceMs: fc.nat(1_000) }),
  restartAll: fc.record({
    type: fc.constant('restartAll' as const),
    how: fc.constantFrom('stop' as const, 'kill' as const, 'power' as const),
  }),
  join: fc.constant({ type: 'join' }),
  wipe: fc.record({ type: fc.constant('wipe' as const), member }),
  pause: fc.record({ type: fc.constant('pause' as const), member }),
  resume: fc.record({ type: fc.constant('resume' as const), member }),
  clock: fc.record({
    type: fc.constant('clock' as const),
    member,
    driftPpm: fc.integer({ min: -100_000, max: 100_000 }),
    stepMs: fc.integer({ min: -100_000, max: 100_000 }),
  }),
  diskError: fc.record({
    type: fc.constant('diskError' as const),
    member,
    operation: fc.constantFrom('append' as const, 'sync' as const, 'read' as const, 'list' as const, 'rename' as const),
    code: fc.constantFrom('EIO', 'ENOSPC'),
  }),
  diskFull: fc.record({ type: fc.constant('diskFull' as const), member, full: fc.boolean() }),
  diskSlow: fc.record({ type: fc.constant('diskSlow' as const), member, times: fc.integer({ min: 1, max: 10_000 }) }),
  diskStall: fc.record({
    type: fc.constant('diskStall' as const),
    member,
    stalled: fc.boolean(),
    prefix: fc.constantFrom('', 'store-'),
  }),
  storeRot: fc.record({ type: fc.constant('storeRot' as const), member, pick: fc.nat() }),
  rot: fc.record({ type: fc.constant('rot' as const), ...location, bit: fc.nat(7) }),
  misdirect: fc.record({ type: fc.constant('misdirect' as const), ...location }),
  truncate: fc.record({
    type: fc.constant('truncate' as const),
    member,
    file: location.file,
    bytes: fc.integer({ min: 1, max: 2_000 }),
  }),
  control: fc.record({
    type: fc.constant('control' as const),
    member,
    command: fc.constant({ type: 'unheard of', to: 1 }),
  }),
};
const fault: fc.Arbitrary<Fault> = fc.oneof(...Object.values(ARBITRARY_BY_TYPE));

/** Makes every member broadcast a message (`tell`), write to its disk and set a timer. */
function submitWork(world: RecorderWorld, round: number): void {
  for (const id of world.simulation.ids) {
    world.sendOperation(id, 'tell', round);
    world.sendOperation(id, 'store', [`value ${round}`, 'x'.repeat(200)]);
    world.sendOperation(id, 'timer', ['t', 5 * MS]);
  }
}

/** Repairs all faults, as a run does at the end of its fault phase. */
function repairAll({ simulation }: RecorderWorld): void {
  simulation.setNetworkConditions(NORMAL_NETWORK);
  simulation.heal();
  for (const id of simulation.ids) {
    simulation.member(id).world.files.clearFaults();
    simulation.member(id).world.setDiskSlowness(1);
    simulation.member(id).world.setDiskStall(null);
  }
  for (const repair of planRecovery(simulation)) applyFault(simulation, repair);
}

/** Regression case: a member restarts on a disk so slow that listing an empty directory takes over two seconds. */
const SLOW_RESTART_FAULTS: { fault: Fault; afterUs: number }[] = [
  { fault: { type: 'wipe', member: 3 }, afterUs: 0 },
  { fault: { type: 'diskSlow', member: 3, times: 5_284 }, afterUs: 0 },
  { fault: { type: 'restart', member: 3 }, afterUs: 0 },
];

describe('faults', () => {
  it('any fault can be applied at any time, even twice, to running, paused and crashed members', async () => {
    for (const [type, arbitrary] of Object.entries(ARBITRARY_BY_TYPE)) {
      await fc.assert(
        fc.property(arbitrary, fc.constantFrom('up', 'paused', 'down', 'starting'), (sampledFault, memberState) => {
          const world = new RecorderWorld(MEMBERS, 1, { mayStop: true });
          if (memberState !== 'starting') world.simulation.run(10 * MS);
          submitWork(world, 1);
          for (const id of world.simulation.ids) {
            if (memberState === 'paused') world.simulation.pause(id);
            if (memberState === 'down') world.simulation.crash(id, false);
          }
          for (let i = 0; i < 2; i++) applyFault(world.simulation, sampledFault);
          world.simulation.run(5 * MS);
          applyFault(world.simulation, sampledFault);
          world.simulation.run(20 * MS);
          expect(describeFault(sampledFault), type).not.toBe('');
        }),
        { numRuns: 12 },
      );
    }
  });

  it('any sequence of faults leaves every member recoverable and the run reproducible (S14)', async () => {
    const faultSequence = fc.array(fc.record({ fault, afterUs: fc.nat(20 * MS) }), { maxLength: 25 });
    const runWithFaults = (faults: readonly { readonly fault: Fault; readonly afterUs: number }[], seed: number) => {
      const world = new RecorderWorld(MEMBERS, seed, { mayStop: true });
      world.simulation.run(5 * MS);
      for (const [round, { fault: nextFault, afterUs }] of faults.entries()) {
        submitWork(world, round);
        world.simulation.run(afterUs);
        applyFault(world.simulation, nextFault);
      }
      repairAll(world);
      // Operations submitted while a disk was 10,000 times slower take minutes, and a restart waits for them.
      world.simulation.run(600_000 * MS);
      repairAll(world);
      world.simulation.run(50 * MS);
      const requestIds = world.simulation.ids.map((id) => world.sendOperation(id, 'time'));
      world.simulation.run(10 * MS);
      const answers = requestIds.map((id) => world.responses.get(id)?.completion);
      return { answers, hash: world.simulation.hash, states: world.simulation.status() };
    };
    await fc.assert(
      fc.property(faultSequence, fc.nat(1_000), (faults, seed) => {
        const firstResult = runWithFaults(faults, seed);
        expect(firstResult.answers).toEqual(['ok', 'ok', 'ok']);
        expect(runWithFaults(faults, seed)).toEqual(firstResult);
      }),
      { numRuns: 60, examples: [[[...SLOW_RESTART_FAULTS], 464]] },
    );
  });

  it('partitions, loss, crashes and wipes change what members receive and store (S14)', () => {
    const world = new RecorderWorld(MEMBERS);
    const { simulation } = world;
    simulation.run(10 * MS);
    applyFault(simulation, { type: 'partition', shape: 'one-way', links: [[1, 2]] });
    world.sendOperation(1, 'tell', 'cut');
    world.sendOperation(1, 'store', ['a', 1]);
    simulation.run(10 * MS);
    expect([world.callbackLog(2), world.callbackLog(3)]).toEqual([[], ['heard 1: "cut"']]);
    applyFault(simulation, { type: 'heal' });
    applyFault(simulation, { type: 'weather', weather: { ...NORMAL_NETWORK, lossPerMillion: 1_000_000 } });
    world.sendOperation(1, 'tell', 'lost');
    simulation.run(10 * MS);
    applyFault(simulation, { type: 'weather', weather: NORMAL_NETWORK });
    applyFault(simulation, { type: 'pause', member: 2 });
    world.sendOperation(1, 'tell', 'late');
    simulation.run(10 * MS);
    expect(world.callbackLog(2)).toEqual([]);
    applyFault(simulation, { type: 'resume', member: 2 });
    simulation.run(10 * MS);
    expect(world.callbackLog(2)).toEqual(['heard 1: "late"']);
    const getRecoveredValues = (): unknown => world.state(1).recoveredValues;
    for (const [type, expectedValues] of [
      ['crash', { a: 1 }],
      ['wipe', {}],
    ] as const) {
      applyFault(simulation, type === 'crash' ? { type, member: 1, power: true } : { type, member: 1 });
      expect(simulation.member(1).alive).toBe(false);
      applyFault(simulation, { type: 'restart', member: 1 });
      simulation.run(10 * MS);
      expect(getRecoveredValues()).toEqual(expectedValues);
    }
  });

  it('restartAll keeps in-flight writes after a graceful stop, but not after a power loss', () => {
    const doWritesSurvive = (how: 'stop' | 'power', seed: number): boolean => {
      const world = new RecorderWorld(MEMBERS, seed);
      const { simulation } = world;
      simulation.run(10 * MS);
      for (const id of simulation.ids) world.sendOperation(id, 'store', ['a', 1]);
      // The write is still in flight.
      simulation.run(100);
      applyFault(simulation, { type: 'restartAll', how });
      simulation.run(10 * MS);
      return simulation.ids.every((id) => JSON.stringify(world.state(id).recoveredValues) === '{"a":1}');
    };
    const seeds = Array.from({ length: 20 }, (_, seed) => seed);
    expect(seeds.filter((seed) => !doWritesSurvive('stop', seed))).toEqual([]);
    expect(seeds.filter((seed) => !doWritesSurvive('power', seed))).not.toEqual([]);
  });

  it('terminate restarts the member immediately and keeps its writes', () => {
    const world = new RecorderWorld(MEMBERS, 1);
    const { simulation } = world;
    simulation.run(10 * MS);
    world.sendOperation(1, 'store', ['a', 1]);
    simulation.run(100);
    applyFault(simulation, { type: 'terminate', member: 1, graceMs: 100 });
    simulation.run(10 * MS);
    expect(world.state(1).recoveredValues).toEqual({ a: 1 });
  });

  it('every fault type has a generator, and only disk damage counts against the damage budget', () => {
    expect(Object.keys(FAULTS).sort()).toEqual(Object.keys(ARBITRARY_BY_TYPE).sort());
    const damagingFaults = Object.entries(FAULTS).filter(([, { costs }]) => costs === 'damage');
    expect(damagingFaults.map(([type]) => type).sort()).toEqual([
      'diskError',
      'diskFull',
      'misdirect',
      'rot',
      'storeRot',
      'truncate',
      'wipe',
    ]);
  });
});

it('an operator’s command is described in words, not as JSON', () => {
  const fault: Fault = { type: 'control', member: 1, command: { type: 'transferLeadership', to: 2 } };
  expect(describeFault(fault)).toBe('member 1 receives a command: transfer leadership, to 2');
});
