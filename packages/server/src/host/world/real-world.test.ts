import type { DiskOperation, DiskResult } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { type EventSink, RealClock, RealRandom, RealWorld } from './real-world.ts';

class StubDisk {
  deliver: (token: number, result: DiskResult) => void = () => {};
  onComplete(deliver: (token: number, result: DiskResult) => void): void {
    this.deliver = deliver;
  }
  submit(_token: number, _operation: DiskOperation): void {}
}

class RecordingSink implements EventSink {
  readonly events: string[] = [];
  onTick: () => void = () => {};
  onFrame(from: number, frame: Uint8Array, directoryId: number): void {
    this.events.push(`frame ${from} ${frame.length} ${directoryId}`);
  }
  onDisk(token: number, result: DiskResult): void {
    this.events.push(`disk ${token} ${result.type}`);
  }
  onUnreachable(): void {}

  onWake(): void {
    this.events.push('wake');
  }
  tick(): void {
    this.events.push('turn');
    this.onTick();
  }
}

function createWorld() {
  const disk = new StubDisk();
  const sink = new RecordingSink();
  const failures: unknown[] = [];
  const world = new RealWorld({ network: { send: () => {} }, disk, onFailure: (error) => failures.push(error) });
  world.attach(sink);
  return { disk, sink, failures, world };
}

const waitForTick = (sink: RecordingSink): Promise<void> =>
  new Promise((resolve) => {
    sink.onTick = resolve;
  });

test('simultaneous events are handled in one tick, later ones in another', async () => {
  const { disk, sink, world } = createWorld();
  world.onFrame(2, 200, new Uint8Array(3));
  disk.deliver(7, { type: 'done' });
  world.dispatch(() => sink.events.push('proposal'));
  expect(sink.events).not.toContain('turn');
  await waitForTick(sink);
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  disk.deliver(8, { type: 'done' });
  await waitForTick(sink);
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve))); // no tick without an event
  expect(sink.events).toEqual(['frame 2 3 200', 'disk 7 done', 'proposal', 'turn', 'disk 8 done', 'turn']);
});

test('no events reach the driver after a tick has thrown', async () => {
  const { disk, sink, failures, world } = createWorld();
  sink.onTick = () => {
    throw new Error('a bug');
  };
  world.scheduleTick();
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  disk.deliver(1, { type: 'done' });
  world.scheduleTick();
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  expect(failures).toEqual([new Error('a bug')]);
  expect(sink.events).toEqual(['turn']);
});

test('the clock wakes once, and not before the most recently requested time', async () => {
  let wakeCount = 0;
  let onWake = (): void => {};
  const clock = new RealClock(() => {
    wakeCount++;
    onWake();
  });
  const start = clock.monotonicUs();
  clock.wakeAt(start + 1_000);
  clock.wakeAt(start + 20_000);
  await new Promise<void>((resolve) => {
    onWake = resolve;
  });
  expect(clock.monotonicUs()).toBeGreaterThanOrEqual(start + 20_000);
  clock.wakeAt(start + 1e15); // exceeds the maximum timer delay, and must not fire immediately
  clock.wakeAt(clock.monotonicUs() + 1_000);
  await new Promise<void>((resolve) => {
    onWake = resolve;
  });
  expect(wakeCount).toBe(2);
  clock.wakeAt(clock.monotonicUs());
  clock.wakeAt(Number.POSITIVE_INFINITY);
  await new Promise((resolve) => setTimeout(resolve, 2));
  expect(wakeCount).toBe(2);
});

test('random numbers stay below their bound, and streams do not affect each other', () => {
  const first = new RealRandom(42);
  const second = new RealRandom(42);
  for (let i = 0; i < 100; i++) second.below(1, 10);
  for (let i = 0; i < 100; i++) {
    const value = first.below(2, 7);
    expect(value).toBe(second.below(2, 7));
    expect(value >= 0 && value < 7).toBe(true);
  }
});
