/** Checks that the server limits the size of a header block (CONTINUATION flood, RFC 9113 §10.5.1). */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { EMPTY, frame, headers, PREFACE, RawClient, settings } from '../../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './connection.ts';
import { ErrorCode, Flag, FRAME_HEADER_BYTES, FrameType, MAX_FRAME_BYTES } from './frames.ts';
import { encodeHeaders } from './hpack.ts';

const MAX_BLOCK_BYTES = 1024 * 1024;

/**
 * Sends a request, and returns the server's reply. The header block is padded to `blockBytes` with CONTINUATION frames.
 * Each of these frames contains `field`.
 */
async function sendHeaderBlock(field: Uint8Array, blockBytes: number): Promise<{ type: number; code?: number }> {
  const server = createServer((socket) => {
    const connection = new ServerConnection(socket, {
      serve: (stream) => stream.respond(encodeHeaders({ ':status': 200 })),
    });
    onTestFinished(() => connection.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new RawClient((server.address() as AddressInfo).port);
  onTestFinished(() => {
    client.socket.destroy();
    server.close();
  });
  const continuation = frame(FrameType.continuation, 0, 1, field);
  const count = Math.ceil(blockBytes / (FRAME_HEADER_BYTES + field.length));
  const continuations = Buffer.alloc(count * continuation.length, continuation);
  client.send(PREFACE, settings(), headers(1, 0), continuations, frame(FrameType.continuation, Flag.endHeaders, 1));
  const { type, payload } = await client.waitForFrame((each) => each.type === FrameType.goAway || each.stream === 1);
  if (type === FrameType.headers) return { type };
  return { type, code: Buffer.from(payload).readUInt32BE(type === FrameType.goAway ? 4 : 0) };
}

const LARGE_FIELD = encodeHeaders({ large: 'x'.repeat(MAX_FRAME_BYTES - 100) });

test.each([
  ['large', LARGE_FIELD],
  ['empty', EMPTY],
])('a header block over 1 MiB, sent in %s frames, ends the connection', async (_, field) => {
  expect(await sendHeaderBlock(field, MAX_BLOCK_BYTES)).toEqual({
    type: FrameType.goAway,
    code: ErrorCode.enhanceYourCalm,
  });
});

test('a header block under 1 MiB that exceeds the header list limit ends only its stream', async () => {
  const reply = await sendHeaderBlock(LARGE_FIELD, MAX_BLOCK_BYTES / 2);
  expect(reply).toEqual({ type: FrameType.resetStream, code: ErrorCode.enhanceYourCalm });
});

test('a request with a few empty CONTINUATION frames is served', async () => {
  expect(await sendHeaderBlock(EMPTY, 100)).toEqual({ type: FrameType.headers });
});
