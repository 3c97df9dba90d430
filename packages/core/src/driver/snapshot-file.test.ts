import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { BytesSource, SnapshotDecoder, SnapshotEncoder } from './snapshot-file.ts';

const SNAPSHOT_ID = { index: 2 ** 40 + 7, term: 3 };
const BODY = utf8('some arbitrary bytes that stand in for the state machine state');
const malformedError = expect.objectContaining({ code: 'MalformedBytes' });

function encodeSnapshot(maxBytes: number): Uint8Array {
  const encoder = new SnapshotEncoder(SNAPSHOT_ID, new BytesSource(SNAPSHOT_ID.index, BODY));
  const writer = new ByteWriter();
  for (let chunk = encoder.read(maxBytes); chunk.length > 0; chunk = encoder.read(maxBytes)) writer.raw(chunk);
  return writer.finish();
}

/** A sink that accepts any bytes. */
class RecordingSink {
  readonly received = new ByteWriter();
  get whole(): boolean {
    return this.received.length === BODY.length;
  }
  write(bytes: Uint8Array): void {
    this.received.raw(bytes);
  }
}

function decodeSnapshot(bytes: Uint8Array, maxBytes = bytes.length): RecordingSink {
  const sink = new RecordingSink();
  const decoder = new SnapshotDecoder(sink);
  for (let offset = 0; offset < bytes.length; offset += maxBytes)
    decoder.write(bytes.subarray(offset, offset + maxBytes));
  decoder.end();
  expect(decoder.name).toEqual(SNAPSHOT_ID);
  return sink;
}

describe('a snapshot file', () => {
  it('is encoded and decoded identically with any chunk size (DS5)', () => {
    const bytes = encodeSnapshot(1_000);
    for (let size = 1; size <= bytes.length + 1; size++) {
      expect(encodeSnapshot(size)).toEqual(bytes);
      expect(decodeSnapshot(bytes, size).received.finish()).toEqual(BODY);
    }
  });

  it('is rejected if it is truncated anywhere, or if one bit is wrong (R20, DS5)', () => {
    const bytes = encodeSnapshot(1_000);
    for (let offset = 0; offset < bytes.length; offset++) {
      expect(() => decodeSnapshot(bytes.subarray(0, offset))).toThrow(malformedError);
      const damaged = bytes.slice();
      damaged[offset] = (damaged[offset] as number) ^ 4;
      expect(() => decodeSnapshot(damaged)).toThrow(malformedError);
    }
    expect(() => decodeSnapshot(new Uint8Array([...bytes, 0]))).toThrow(malformedError);
  });

  it('has an encoder that can be saved and restored between two chunks', () => {
    const bytes = encodeSnapshot(1_000);
    for (let offset = 1; offset < bytes.length; offset += 7) {
      const encoder = new SnapshotEncoder(SNAPSHOT_ID, new BytesSource(SNAPSHOT_ID.index, BODY));
      encoder.read(offset);
      const writer = new ByteWriter();
      encoder.save(writer);
      const restored = SnapshotEncoder.load(new ByteReader(writer.finish()));
      expect(restored.read(1_000)).toEqual(bytes.subarray(offset));
      expect(restored.read(1_000).length).toBe(0);
    }
  });
});
