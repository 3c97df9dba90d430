import { concatBytes } from '@polder/core/internal';
import { describe, expect, test } from 'vitest';
import { DiskSnapshotReceiver, DiskSnapshotSource } from './disk-copy.ts';

const CHUNKS = [Uint8Array.of(1, 1, 1), Uint8Array.of(2, 2, 2), Uint8Array.of(3, 3, 3)];
const malformedError = (text: string) =>
  expect.objectContaining({ code: 'MalformedBytes', message: expect.stringContaining(text) });

function encode(stateChunks: Iterable<Uint8Array>, readBytes = 1_000): Uint8Array {
  const source = new DiskSnapshotSource(1, () => stateChunks);
  const chunks: Uint8Array[] = [];
  for (let chunk = source.read(readBytes); chunk.length > 0; chunk = source.read(readBytes)) chunks.push(chunk);
  return concatBytes(chunks);
}

async function decode(bytes: Uint8Array): Promise<Uint8Array[]> {
  const receiver = new DiskSnapshotReceiver();
  receiver.write(bytes);
  receiver.end();
  const chunks: Uint8Array[] = [];
  for await (const chunk of receiver) chunks.push(chunk);
  return chunks;
}

describe('the snapshot sender', () => {
  test.each([1, 5, 1_000])(
    'lets the state machine reuse one buffer for all chunks (read size: %i bytes)',
    async (size) => {
      function* reuseOneBuffer(): Generator<Uint8Array> {
        const buffer = Buffer.alloc(3);
        for (const value of [1, 2, 3]) yield buffer.fill(value);
      }
      expect(await decode(encode(reuseOneBuffer(), size))).toEqual(CHUNKS);
    },
  );

  test("reports a state machine's error as SnapshotFailed", () => {
    const cause = new Error('file is gone');
    function* failAfterChunks(): Generator<Uint8Array> {
      yield* CHUNKS;
      throw cause;
    }
    expect(() => encode(failAfterChunks())).toThrow(expect.objectContaining({ code: 'SnapshotFailed', cause }));
  });

  test('lets the state machine release an abandoned snapshot', () => {
    let isReleased = false;
    function* trackRelease(): Generator<Uint8Array> {
      try {
        yield* CHUNKS;
      } finally {
        isReleased = true;
      }
    }
    const source = new DiskSnapshotSource(1, () => trackRelease());
    expect(isReleased).toBe(false);
    source.close();
    expect(isReleased).toBe(true);
  });
});

describe('the snapshot receiver', () => {
  test('rejects the start of one snapshot followed by the end of another', () => {
    const other = encode(CHUNKS.toReversed());
    const mixed = concatBytes([encode(CHUNKS).subarray(0, 7), other.subarray(7)]);
    expect(() => new DiskSnapshotReceiver().write(mixed)).toThrow(malformedError('different copies'));
  });

  test('rejects bytes after the digest', () => {
    const bytes = encode(CHUNKS);
    expect(() => new DiskSnapshotReceiver().write(concatBytes([bytes, Uint8Array.of(0)]))).toThrow(
      malformedError('trailing bytes'),
    );
    const receiver = new DiskSnapshotReceiver();
    receiver.write(bytes);
    expect(() => receiver.write(Uint8Array.of(0))).toThrow(malformedError('trailing bytes'));
  });

  test('makes the state machine’s iteration throw if the transfer is aborted', async () => {
    const receiver = new DiskSnapshotReceiver();
    receiver.write(encode(CHUNKS).subarray(0, 7));
    const chunks = receiver[Symbol.asyncIterator]();
    expect((await chunks.next()).value).toEqual(CHUNKS[0]);
    const pendingChunk = chunks.next();
    await receiver.whenDrained();
    receiver.abort();
    await expect(pendingChunk).rejects.toEqual(malformedError('been truncated'));
  });
});
