import { toFrameBuffers } from '@polder/core/internal';
import { expect, it } from 'vitest';
import { Pacer } from './pacer.ts';

/** A pacer before a link with an unlimited buffer. Frames are known by their numbers. */
function createLink(bytesPerMs: number, roundTripMs = 1) {
  const link = { nowMs: 0, freeAtMs: 0, written: [] as number[], dropped: 0, receipts: 0, worstQueueMs: 0 };
  const receiptTimesMs: number[] = [];
  const pacer = new Pacer({
    electionTimeoutMs: 1_000,
    roundTripMs,
    maxBytes: 16 * 2 ** 20,
    nowMs: () => link.nowMs,
    write: (buffers) => {
      const frame = Buffer.concat(buffers);
      link.written.push(frame.readUInt32LE(9));
      link.freeAtMs = Math.max(link.freeAtMs, link.nowMs) + frame.length / bytesPerMs;
      link.worstQueueMs = Math.max(link.worstQueueMs, link.freeAtMs - link.nowMs);
    },
    requestReceipt: () => receiptTimesMs.push(Math.max(link.freeAtMs, link.nowMs) + roundTripMs),
    onDropped: () => link.dropped++,
  });
  const send = (id: number, bytes: number): void => {
    const payload = Buffer.alloc(bytes);
    payload.writeUInt32LE(id);
    pacer.send(toFrameBuffers(1, payload));
  };
  const run = (ms: number): void => {
    for (const endMs = link.nowMs + ms; link.nowMs < endMs; link.nowMs++)
      for (; (receiptTimesMs[link.receipts] ?? Infinity) <= link.nowMs; link.receipts++) pacer.onReceipt();
  };
  return { link, pacer, send, run };
}

const countTo = (length: number) => Array.from({ length }, (_, id) => id);

it.each([500, 8_000])('fills a narrow link with frames of %i bytes, but keeps its queue short', (bytes) => {
  const { link, pacer, send, run } = createLink(100);
  for (let id = 0; link.nowMs < 10_000; id++, run(bytes / 500)) send(id, bytes);
  expect(pacer.freeBytes).toBe(0);
  expect(link.written.length * bytes).toBeGreaterThan(900_000);
  expect(link.dropped).toBeGreaterThan(0);
  run(10_000);
  expect(link.worstQueueMs).toBeLessThan(750);
  expect(link.freeAtMs).toBeLessThan(13_000);
});

it.each([1, 100, 300])('delivers a burst of 4 MB whole on a wide link with a round trip of %i ms', (roundTripMs) => {
  const { link, send, run } = createLink(100_000, roundTripMs);
  for (const id of countTo(64)) send(id, 65_536);
  run(5_000);
  expect(link).toMatchObject({ written: countTo(64), dropped: 0 });
});

it('does not take a round trip of 600 ms for congestion', () => {
  const { link, send, run } = createLink(100_000, 600);
  for (let id = 0; id < 100; id++, run(100)) send(id, 50_000);
  expect(link).toMatchObject({ written: countTo(100), dropped: 0 });
});

it('keeps the order of small and large frames, until the link is congested', () => {
  const [wide, narrow] = [100_000, 100].map((bytesPerMs) => {
    const { link, send, run } = createLink(bytesPerMs);
    for (const id of countTo(4)) send(id, id % 2 === 0 ? 50_000 : 10);
    run(2_000);
    return link.written;
  });
  expect(wide).toEqual([0, 1, 2, 3]);
  expect(narrow).toEqual([0, 1, 3, 2]);
});

it.each([
  ['narrow', 100, 2],
  ['wide', 100_000, 20],
])('lets the retransmissions of a frame pass only as often as a %s link can afford', (_, bytesPerMs, copies) => {
  const { link, send, run } = createLink(bytesPerMs);
  for (; link.nowMs < 5_000; run(250)) send(7, 50_000);
  expect(link.written).toHaveLength(copies);
});

it('needs no receipt for a trickle', () => {
  const { link, send, run } = createLink(100);
  for (let id = 0; id < 500; id++, run(100)) send(id, 200);
  expect(link).toMatchObject({ written: countTo(500), receipts: 0 });
});

it('holds a limited amount for a peer that reads nothing, and writes it before the connection closes', () => {
  const { link, pacer, send } = createLink(0);
  for (const id of countTo(20)) send(id, 1_000_000);
  expect(link).toMatchObject({ written: [0], dropped: 3 });
  pacer.drain();
  expect(link.written).toEqual(countTo(17));
});
