import { expect, it } from 'vitest';
import { type RaftMessage, raftCodec } from '../consensus/raft/index.ts';
import { decodeFrame, FrameReader, FrameWriter, type ReadResult, toFrameBuffers, wrapFrame } from './frame.ts';

const MESSAGE: RaftMessage = { type: 'readIndex', boot: 3, batch: 4 };

it('a frame carries the sender’s cluster ID', () => {
  const writer = new FrameWriter(raftCodec, 9);
  const frames = [2 ** 48, 0].map((cluster) => writer.encode(MESSAGE, cluster));
  expect(frames.map((frame) => decodeFrame(raftCodec, frame))).toEqual(
    [2 ** 48, 0].map((cluster) => ({ directory: 9, message: MESSAGE, cluster })),
  );
});

it('a message to several peers is encoded once, unless the cluster ID changes', () => {
  const writer = new FrameWriter(raftCodec, 9);
  const frame = writer.encode(MESSAGE, 7);
  expect(writer.encode(MESSAGE, 7)).toBe(frame);
  expect(writer.encode(MESSAGE, 8)).not.toEqual(frame);
});

function concat(pieces: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(pieces.flatMap((piece) => [...piece]));
}

it.each([0, 100, 4_096, 70_000])(
  'toFrameBuffers produces the same bytes as wrapFrame for a payload of %i bytes',
  (length) => {
    const payload = Uint8Array.from({ length }, (_, i) => (i * 31) & 0xff);
    expect(concat(toFrameBuffers(3, payload))).toEqual(wrapFrame(3, payload));
  },
);

it('toFrameBuffers caches the frame for the same payload and channel', () => {
  const payload = new Uint8Array(5_000).fill(7);
  const pieces = toFrameBuffers(1, payload);
  expect(toFrameBuffers(1, payload)).toBe(pieces);
  expect(concat(toFrameBuffers(2, payload))).toEqual(wrapFrame(2, payload));
});

it('FrameReader reassembles a large frame that arrives in chunks', () => {
  const payload = Uint8Array.from({ length: 70_000 }, (_, i) => (i * 31) & 0xff);
  const wire = concat(toFrameBuffers(3, payload));
  const results: ReadResult[] = [];
  const reader = new FrameReader(100_000);
  for (let offset = 0; offset < wire.length; offset += 16_384) {
    reader.push(wire.subarray(offset, offset + 16_384), (result) => results.push(result));
  }
  expect(results).toEqual([{ type: 'frame', channel: 3, payload }]);
});

it('small frames share buffers, and later frames leave earlier ones intact', () => {
  const payloads = Array.from({ length: 400 }, (_, i) => new Uint8Array(i % 200).fill(i));
  const frames = payloads.flatMap((payload) => toFrameBuffers(1, payload));
  expect(new Set(frames.map(({ buffer }) => buffer)).size).toBeLessThan(10);
  expect(frames.map(String)).toEqual(payloads.map((payload) => String(wrapFrame(1, payload))));
});
