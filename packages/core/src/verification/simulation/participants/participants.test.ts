/** Tests participants: simulated members that are written as a set of callbacks. */
import { describe, expect, it } from 'vitest';
import {
  createRecorderProtocol,
  RecorderWorld,
} from '../../../../test/verification/simulation/participants/recorder.ts';
import { applyFault } from '../faults/index.ts';
import type { Json } from '../protocol.ts';
import { Simulation } from '../simulation.ts';
import { participants } from './protocol.ts';

const MS = 1_000;

/** Returns a world whose members have started and read their disks. */
function startWorld(seed = 1, members = 1): RecorderWorld {
  const world = new RecorderWorld(members, seed);
  world.simulation.run(10 * MS);
  return world;
}

describe('participants that answer each message with a broadcast', () => {
  it('an endless message storm aborts the run with an error', () => {
    const protocol = participants<{ readonly type: 'echo' }>({
      name: 'echoes',
      members: 31,
      messages: ['echo'],
      create: ({ broadcast }) => ({
        state: null,
        onStart: () => broadcast({ type: 'echo' }),
        onMessage: () => broadcast({ type: 'echo' }),
        onOperation() {},
      }),
    });
    const simulation = new Simulation({ protocol, seed: 7 });
    expect(() => simulation.run(1_000_000)).toThrow(/^seed 7 does not end: .* events are waiting, such as "echo"; /);
  });
});

describe("a participant's timers", () => {
  it('timers expire once, in deadline order', () => {
    const world = startWorld();
    for (const [name, afterMs] of [
      ['late', 9],
      ['early', 3],
      ['middle', 6],
    ] as const) {
      world.sendOperation(1, 'timer', [name, afterMs * MS]);
    }
    world.simulation.run(50 * MS);
    expect(world.callbackLog(1)).toEqual(['timer early', 'timer middle', 'timer late']);
  });

  it('a timer replaces an earlier timer of the same name', () => {
    const world = startWorld();
    world.sendOperation(1, 'timer', ['a', 5 * MS]);
    world.simulation.run(MS);
    world.sendOperation(1, 'timer', ['a', 20 * MS]);
    world.simulation.run(19 * MS);
    expect(world.callbackLog(1)).toEqual([]);
    world.simulation.run(50 * MS);
    expect(world.callbackLog(1)).toEqual(['timer a']);
  });

  it('a cancelled timer never expires', () => {
    const world = startWorld();
    world.sendOperation(1, 'timer', ['a', 5 * MS]);
    world.sendOperation(1, 'cancel', 'a');
    world.simulation.run(50 * MS);
    expect(world.callbackLog(1)).toEqual([]);
  });

  it('overdue timers expire in order, and each may cancel later timers', () => {
    const world = startWorld();
    world.sendOperation(1, 'timer', ['second', 5 * MS + 1]);
    world.sendOperation(1, 'timer', ['first', 5 * MS]);
    // Pauses the member, so that both timers are overdue when it resumes. The callback of `first` cancels `second`.
    world.simulation.run(MS);
    world.simulation.pause(1);
    world.simulation.run(20 * MS);
    world.simulation.resume(1);
    world.simulation.run(MS);
    expect(world.callbackLog(1)).toEqual(['timer first']);
  });

  it('timers are discarded when the member restarts', () => {
    const world = startWorld();
    world.sendOperation(1, 'timer', ['a', 5 * MS]);
    world.simulation.run(MS);
    world.simulation.crash(1, false);
    world.simulation.restart(1);
    world.simulation.run(50 * MS);
    expect(world.callbackLog(1)).toEqual([]);
  });

  it("timers follow the member's local clock", () => {
    const world = startWorld(1, 2);
    applyFault(world.simulation, { type: 'clock', member: 1, driftPpm: -100_000, stepMs: 0 });
    for (const member of [1, 2]) world.sendOperation(member, 'timer', ['a', 100 * MS]);
    world.simulation.run(105 * MS);
    expect([world.callbackLog(1), world.callbackLog(2)]).toEqual([[], ['timer a']]);
    world.simulation.run(10 * MS);
    expect(world.callbackLog(1)).toEqual(['timer a']);
  });
});

describe("a participant's stored values", () => {
  const restartAndRecover = (world: RecorderWorld): Readonly<Record<string, Json>> => {
    world.simulation.crash(1);
    world.simulation.restart(1);
    world.simulation.run(20 * MS);
    return world.state(1).recoveredValues ?? {};
  };

  it('values survive a power loss once onStored has been called; the last write to a name wins', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const world = startWorld(seed);
      for (const [name, value] of [
        ['a', 1],
        ['b', { deep: [null, 'x'] }],
        ['a', 2],
      ] as const) {
        world.sendOperation(1, 'store', [name, value]);
      }
      world.simulation.run(50 * MS);
      expect(world.callbackLog(1)).toEqual(['stored a', 'stored b', 'stored a']);
      expect(restartAndRecover(world), `seed ${seed}`).toEqual({ a: 2, b: { deep: [null, 'x'] } });
    }
  });

  it('a crash keeps a prefix of the unsynced values; recovery truncates the torn tail', () => {
    const unacknowledgedSurvivorCounts = new Set<number>();
    for (let seed = 1; seed <= 150; seed++) {
      const world = startWorld(seed);
      const value = 'x'.repeat(700);
      for (let i = 0; i < 6; i++) world.sendOperation(1, 'store', [`v${i}`, value]);
      world.simulation.run(seed * 20);
      const acknowledgedCount = world.callbackLog(1).length;
      const recoveredValues = restartAndRecover(world);
      const names = Object.keys(recoveredValues);
      expect(names, `seed ${seed}`).toEqual(['v0', 'v1', 'v2', 'v3', 'v4', 'v5'].slice(0, names.length));
      expect(Object.values(recoveredValues).every((each) => each === value)).toBe(true);
      // Every value acknowledged through `onStored` has survived.
      expect(names.length).toBeGreaterThanOrEqual(acknowledgedCount);
      unacknowledgedSurvivorCounts.add(names.length - acknowledgedCount);
      world.sendOperation(1, 'store', ['after', seed]);
      world.simulation.run(20 * MS);
      expect(restartAndRecover(world), `seed ${seed}`).toEqual({ ...recoveredValues, after: seed });
    }
    expect(unacknowledgedSurvivorCounts.size).toBeGreaterThan(2);
  });

  it('stored values are lost when the disk is wiped', () => {
    const world = startWorld();
    world.sendOperation(1, 'store', ['a', 1]);
    world.simulation.run(20 * MS);
    world.simulation.wipe(1);
    expect(restartAndRecover(world)).toEqual({});
  });
});

describe('a participant', () => {
  it('receives no messages or operations before it has read its stored values', () => {
    const world = new RecorderWorld(2);
    world.simulation.run(10 * MS);
    applyFault(world.simulation, { type: 'diskSlow', member: 1, times: 1_000 });
    world.simulation.crash(1, false);
    world.simulation.restart(1);
    world.sendOperation(2, 'tell', 'early');
    const id = world.sendOperation(1, 'time');
    world.simulation.run(5 * MS);
    expect(world.responses.get(id)).toEqual({ completion: 'fail', value: 'starting' });
    expect(world.state(1)).toEqual({ callbackLog: [], recoveredValues: null });
  });

  it('accepts requests only while alive; a crash gives pending requests an unknown outcome', () => {
    const world = startWorld();
    // The participant never responds to a `stay` operation.
    const pendingId = world.sendOperation(1, 'stay');
    world.simulation.run(MS);
    expect(world.responses.get(pendingId)).toBeUndefined();
    world.simulation.crash(1);
    expect(world.responses.get(pendingId)).toEqual({ completion: 'info', value: 'the member died' });
    expect(world.sendOperation(1, 'time')).toBe(0);
  });

  it('stops without retrying when its disk fails', () => {
    const world = new RecorderWorld(1, 1, { mayStop: true });
    world.simulation.run(10 * MS);
    applyFault(world.simulation, { type: 'diskError', member: 1, operation: 'sync', code: 'EIO' });
    world.sendOperation(1, 'store', ['a', 1]);
    world.simulation.run(20 * MS);
    expect(world.simulation.member(1).alive).toBe(false);
    expect(world.simulation.stopped.get(1)?.message).toContain('EIO');
  });

  it('may send only the message types that its protocol declares, and never to itself', () => {
    const { simulation } = new RecorderWorld(1);
    const misconfigured = new Simulation({ protocol: createRecorderProtocol(2, { messages: [] }), seed: 1 });
    misconfigured.run(10 * MS);
    misconfigured.sendRequest(1, { f: 'tell', key: '', value: 1 });
    expect(() => misconfigured.run(10 * MS)).toThrow('every type of message is listed');
    expect(() => simulation.network.send(0, 1, 1, new Uint8Array([0]))).toThrow('does not send to itself');
  });

  it('keeps its pending writes and timers when restored from a snapshot', () => {
    const world = startWorld(3, 2);
    world.sendOperation(1, 'timer', ['a', 5 * MS]);
    world.sendOperation(1, 'store', ['x', 1]);
    world.sendOperation(2, 'tell', 'hello');
    world.simulation.run(150);
    const bytes = world.simulation.save();
    const copy = new RecorderWorld(2, 3);
    copy.simulation.load(bytes);
    for (const each of [world, copy]) each.simulation.run(30 * MS);
    expect(copy.callbackLog(1)).toEqual(world.callbackLog(1));
    expect([...copy.callbackLog(1)].sort()).toEqual(['heard 2: "hello"', 'stored x', 'timer a']);
    expect(copy.simulation.hash).toBe(world.simulation.hash);
  });
});
