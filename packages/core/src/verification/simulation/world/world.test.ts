import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../../base/bytes.ts';
import { EventQueue, type WorldEvent } from './event-queue.ts';
import { MemberWorld, type SharedWorld } from './member-world.ts';
import { LOCAL_LATENCY, NORMAL_NETWORK, SimulatedNetwork } from './network.ts';
import { RandomStreams, STREAM_IDS } from './random-streams.ts';

const FRAME = utf8('frame');

function createNetwork(members: number, queue: EventQueue, random: RandomStreams): SimulatedNetwork {
  const damage = (frame: Uint8Array): Uint8Array => frame;
  return new SimulatedNetwork({ members, queue, random, kindOf: () => 0, damage, calm: LOCAL_LATENCY });
}

function createNetworkHarness(seed = 1): { network: SimulatedNetwork; drainRecipients: () => number[] } {
  const queue = new EventQueue();
  const network = createNetwork(3, queue, new RandomStreams(seed));
  const drainRecipients = (): number[] => {
    const members: number[] = [];
    for (let queued = queue.pop(); queued !== null; queued = queue.pop()) members.push(queued.event.member);
    return members;
  };
  return { network, drainRecipients };
}

describe('the simulated network', () => {
  it('can cut a link in one direction and repair it (S2)', () => {
    const { network, drainRecipients } = createNetworkHarness();
    network.block(1, 2);
    network.send(0, 1, 2, FRAME);
    network.send(0, 2, 1, FRAME);
    network.send(0, 1, 3, FRAME);
    expect(drainRecipients().sort()).toEqual([1, 3]);
    network.unblockAll();
    network.send(0, 1, 2, FRAME);
    expect(drainRecipients()).toEqual([2]);
  });

  it('loses and duplicates about as many frames as the conditions specify', () => {
    const { network, drainRecipients } = createNetworkHarness();
    network.setConditions({ ...NORMAL_NETWORK, lossPerMillion: 200_000, duplicatePerMillion: 100_000 });
    for (let i = 0; i < 5_000; i++) network.send(0, 1, 2, FRAME);
    const { lost, duplicated } = network.counts;
    expect(lost).toBeGreaterThan(850);
    expect(lost).toBeLessThan(1_150);
    expect(duplicated).toBeGreaterThan(320);
    expect(duplicated).toBeLessThan(480);
    expect(drainRecipients().length).toBe(5_000 - lost + duplicated);
  });

  it('a filter can hold frames, and releasing them delivers the requested number of copies', () => {
    const { network, drainRecipients } = createNetworkHarness();
    network.filter = (_, to) => (to === 2 ? 'hold' : to === 3 ? 'drop' : 'deliver');
    network.send(0, 1, 2, FRAME);
    network.send(0, 1, 3, FRAME);
    network.send(0, 2, 1, FRAME);
    expect(drainRecipients()).toEqual([1]);
    expect(network.releaseHeld(0, 2)).toBe(1);
    expect(drainRecipients()).toEqual([2, 2]);
  });
});

interface MemberHarness {
  readonly world: MemberWorld;
  readonly queue: EventQueue;
  readonly completeAll: () => unknown[];
  readonly advanceTo: (untilUs: number) => void;
}

function makeMember(): MemberHarness {
  const queue = new EventQueue();
  const random = new RandomStreams(3);
  let nowUs = 0;
  const shared: SharedWorld = { queue, random, network: createNetwork(1, queue, random), nowUs: () => nowUs };
  const world = new MemberWorld(shared, 1, { minLatencyUs: 10, maxLatencyUs: 90 });
  const completeAll = (): unknown[] => {
    const completed: unknown[] = [];
    for (let queued = queue.pop(); queued !== null; queued = queue.pop()) {
      nowUs = queued.timeUs;
      const event: WorldEvent = queued.event;
      if (event.type === 'disk' && event.epoch === world.epoch) completed.push(world.completeDisk());
    }
    return completed;
  };
  const advanceTo = (untilUs: number): void => {
    nowUs = untilUs;
  };
  return { world, queue, completeAll, advanceTo };
}

describe("a member's simulated world", () => {
  it('completes disk operations in order, and applies them when they complete', () => {
    const { world, completeAll } = makeMember();
    world.disk.submit(1, { type: 'append', file: 'log', bytes: utf8('abc') });
    world.disk.submit(2, { type: 'size', file: 'log' });
    expect(world.files.contents('log')).toBeNull();
    expect(completeAll()).toEqual([
      { token: 1, result: { type: 'done' } },
      { token: 2, result: { type: 'size', sizeBytes: 3 } },
    ]);
  });

  it('drops operations that were pending at a crash, and keeps synced data', () => {
    const { world, completeAll } = makeMember();
    world.disk.submit(1, { type: 'append', file: 'log', bytes: utf8('abc') });
    world.disk.submit(2, { type: 'sync', file: 'log' });
    world.disk.submit(3, { type: 'syncDirectory' });
    completeAll();
    world.disk.submit(4, { type: 'append', file: 'log', bytes: utf8('def') });
    world.crash();
    expect(completeAll()).toEqual([]);
    expect(world.files.contents('log')?.slice(0, 3)).toEqual(utf8('abc'));
  });

  it('wakes the member once, at the most recently requested time', () => {
    const { world, queue, advanceTo } = makeMember();
    world.clock.wakeAt(500);
    world.clock.wakeAt(200);
    const wakeTimesUs: number[] = [];
    for (let queued = queue.pop(); queued !== null; queued = queue.pop()) {
      advanceTo(queued.timeUs);
      if (queued.event.type === 'wake' && world.consumeWakeUp(queued.event.atUs)) wakeTimesUs.push(queued.timeUs);
    }
    expect(wakeTimesUs).toEqual([200]);
  });

  it('preserves in-flight disk operations across save and load', () => {
    const { world, completeAll } = makeMember();
    world.disk.submit(1, { type: 'append', file: 'log', bytes: utf8('abc') });
    const writer = new ByteWriter();
    world.save(writer);
    const restoredWorld = makeMember().world;
    restoredWorld.load(new ByteReader(writer.finish()));
    expect(restoredWorld.completeDisk()).toEqual(completeAll()[0]);
    expect(restoredWorld.files.contents('log')).toEqual(utf8('abc'));
  });
});

describe('random streams', () => {
  it('consuming extra values from one stream does not affect other streams (D1)', () => {
    const sampleAfter = (extraSamples: number): number[] => {
      const random = new RandomStreams(9);
      for (let i = 0; i < extraSamples; i++) random.nextInt(STREAM_IDS.client, 1, 100);
      return [random.nextInt(STREAM_IDS.client, 2, 1 << 20), random.nextInt(STREAM_IDS.nemesis, 1, 1 << 20)];
    };
    expect(sampleAfter(5)).toEqual(sampleAfter(0));
  });
});
