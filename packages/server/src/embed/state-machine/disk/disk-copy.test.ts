import { describe, expect, test } from 'vitest';
import { concatBytes } from '../codec/codec.ts';
import { CopyReceiver, CopySource } from './disk-copy.ts';

const PIECES = [Uint8Array.of(1, 1, 1), Uint8Array.of(2, 2, 2), Uint8Array.of(3, 3, 3)];
const malformed = (text: string) =>
  expect.objectContaining({ code: 'MalformedBytes', message: expect.stringContaining(text) });

function encode(pieces: Iterable<Uint8Array>, readBytes = 1_000): Uint8Array {
  const source = new CopySource(1, pieces);
  const chunks: Uint8Array[] = [];
  for (let chunk = source.read(readBytes); chunk.length > 0; chunk = source.read(readBytes)) chunks.push(chunk);
  return concatBytes(chunks);
}

async function decode(bytes: Uint8Array): Promise<Uint8Array[]> {
  const copy = new CopyReceiver();
  copy.write(bytes);
  copy.end();
  const pieces: Uint8Array[] = [];
  for await (const piece of copy) pieces.push(piece);
  return pieces;
}

describe('the snapshot sender', () => {
  test.each([1, 5, 1_000])(
    'lets the state machine reuse one buffer for all chunks, in reads of %i bytes',
    async (size) => {
      function* reuseOneBuffer(): Generator<Uint8Array> {
        const buffer = Buffer.alloc(3);
        for (const value of [1, 2, 3]) yield buffer.fill(value);
      }
      expect(await decode(encode(reuseOneBuffer(), size))).toEqual(PIECES);
    },
  );

  test("reports a state machine's error as SnapshotFailed", () => {
    const cause = new Error('file is gone');
    function* failAfterPieces(): Generator<Uint8Array> {
      yield* PIECES;
      throw cause;
    }
    expect(() => encode(failAfterPieces())).toThrow(expect.objectContaining({ code: 'SnapshotFailed', cause }));
  });

  test('lets the state machine release an abandoned snapshot', () => {
    let isReleased = false;
    function* trackRelease(): Generator<Uint8Array> {
      try {
        yield* PIECES;
      } finally {
        isReleased = true;
      }
    }
    const source = new CopySource(1, trackRelease());
    expect(isReleased).toBe(false);
    source.close();
    expect(isReleased).toBe(true);
  });
});

describe('the snapshot receiver', () => {
  test('rejects the start of one snapshot followed by the end of another', () => {
    const other = encode(PIECES.toReversed());
    const mixed = concatBytes([encode(PIECES).subarray(0, 7), other.subarray(7)]);
    expect(() => new CopyReceiver().write(mixed)).toThrow(malformed('different copies'));
  });

  test('rejects bytes after the digest', () => {
    const bytes = encode(PIECES);
    expect(() => new CopyReceiver().write(concatBytes([bytes, Uint8Array.of(0)]))).toThrow(malformed('trailing bytes'));
    const copy = new CopyReceiver();
    copy.write(bytes);
    expect(() => copy.write(Uint8Array.of(0))).toThrow(malformed('trailing bytes'));
  });

  test('makes the state machine’s iteration throw if the transfer is aborted', async () => {
    const copy = new CopyReceiver();
    copy.write(encode(PIECES).subarray(0, 7));
    const pieces = copy[Symbol.asyncIterator]();
    expect((await pieces.next()).value).toEqual(PIECES[0]);
    const waiting = pieces.next();
    await copy.whenDrained();
    copy.abort();
    await expect(waiting).rejects.toEqual(malformed('been truncated'));
  });
});
