import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import type { SnapshotSource } from '../consensus/state-machine.ts';
import { encodeKvRequest } from './codec.ts';
import { KvStateMachine } from './state-machine.ts';

function put(machine: KvStateMachine, key: string, value: string): void {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  const command = encodeKvRequest({ type: 'put', key: utf8(key), value: utf8(value) });
  machine.apply({ term: 1, index, origin, command });
}

/** Creates a state that spans several snapshot blocks: keys with past versions, and one value larger than a block. */
function createFilledMachine(): KvStateMachine {
  const machine = new KvStateMachine();
  for (let i = 0; i < 60; i++) put(machine, `key ${i % 40}`, `${i}`.padEnd(1_000, '.'));
  put(machine, 'large', 'v'.repeat(70_000));
  return machine;
}

function serialize(machine: KvStateMachine): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

function* readChunks(source: SnapshotSource, maxBytes: number): Generator<Uint8Array> {
  for (let chunk = source.read(maxBytes); chunk.length > 0; chunk = source.read(maxBytes)) yield chunk;
}

function readSnapshot(machine: KvStateMachine, maxBytes: number): Uint8Array {
  const writer = new ByteWriter();
  for (const chunk of readChunks(machine.openSnapshot(), maxBytes)) writer.raw(chunk);
  return writer.finish();
}

describe('a snapshot of the key-value state', () => {
  it('has the same bytes for equal states, whatever the size of the transferred chunks (R17, K15)', () => {
    const machine = createFilledMachine();
    const bytes = readSnapshot(machine, 1_000_000);
    for (const maxBytes of [7, 1_000, 32_768, 40_000]) expect(readSnapshot(machine, maxBytes)).toEqual(bytes);
    const receiver = new KvStateMachine();
    const stage = receiver.stageSnapshot();
    for (const chunk of readChunks(machine.openSnapshot(), 997)) stage.write(chunk);
    expect(stage.whole).toBe(true);
    stage.install();
    expect(serialize(receiver)).toEqual(serialize(machine));
    expect(readSnapshot(receiver, 5_000)).toEqual(bytes);
  });

  it('is read in chunks of the requested size, except for the last (K15)', () => {
    const sizes = [...readChunks(createFilledMachine().openSnapshot(), 10_000)].map((chunk) => chunk.length);
    expect(sizes.slice(0, -1).every((size) => size === 10_000)).toBe(true);
    expect(sizes.length).toBeGreaterThan(5);
  });

  it('captures the state at the time it was opened, even if the state changes later (R17, K15)', () => {
    const machine = createFilledMachine();
    const originalSnapshot = readSnapshot(machine, 50_000);
    const source = machine.openSnapshot();
    const writer = new ByteWriter();
    for (let i = 0; ; i++) {
      const chunk = source.read(3_000);
      if (chunk.length === 0) break;
      writer.raw(chunk);
      put(machine, `key ${i % 50}`, 'changed');
      if (i % 3 === 0) put(machine, `a new key ${i}`, 'x');
    }
    expect(writer.finish()).toEqual(originalSnapshot);
    expect(source.index).toBe(61);
  });

  it('changes nothing before it is installed (R17, K15)', () => {
    const machine = new KvStateMachine();
    put(machine, 'own', 'state');
    const originalState = serialize(machine);
    const stage = machine.stageSnapshot();
    stage.write(readSnapshot(createFilledMachine(), 1_000_000));
    expect(serialize(machine)).toEqual(originalState);
    stage.discard();
    expect(serialize(machine)).toEqual(originalState);
  });

  it('is incomplete if it is truncated anywhere, and rejected if it is damaged (R17, K15)', async () => {
    const machine = new KvStateMachine();
    for (let i = 0; i < 8; i++) put(machine, `key ${i % 5}`, `${i}`);
    const bytes = readSnapshot(machine, 1_000);
    for (let length = 0; length < bytes.length; length++) {
      const stage = new KvStateMachine().stageSnapshot();
      stage.write(bytes.subarray(0, length));
      expect(stage.whole).toBe(false);
    }
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), fc.integer({ min: 1, max: 255 }), (offset, flip) => {
        const damaged = bytes.slice();
        damaged[offset] = (damaged[offset] as number) ^ flip;
        const stage = new KvStateMachine().stageSnapshot();
        let isRejected = false;
        try {
          stage.write(damaged);
        } catch (error) {
          expect(error).toMatchObject({ code: 'MalformedBytes' });
          isRejected = true;
        }
        expect(isRejected || !stage.whole).toBe(true);
      }),
    );
  });

  it('can be saved and loaded mid-transfer, by sender and receiver (K15)', () => {
    const machine = createFilledMachine();
    const bytes = readSnapshot(machine, 1_000_000);
    for (const offset of [0, 5, 20_000, 90_000, bytes.length]) {
      const source = machine.openSnapshot();
      const stage = new KvStateMachine().stageSnapshot();
      if (offset > 0) stage.write(source.read(offset));
      const writer = new ByteWriter();
      stage.save(writer);
      const target = new KvStateMachine();
      const restoredStage = target.stageSnapshot();
      restoredStage.load(new ByteReader(writer.finish()));
      expect(source.rest()).toEqual(bytes.subarray(offset));
      expect(source.rest()).toEqual(source.read(bytes.length));
      restoredStage.write(bytes.subarray(offset));
      restoredStage.install();
      expect(serialize(target)).toEqual(serialize(machine));
    }
  });
});
