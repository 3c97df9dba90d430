import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, test, vi } from 'vitest';
import { UnaryResponseReader } from './answer-reader.ts';
import { GrpcClient } from './client.ts';
import { frameMessage } from './frame.ts';

const ANSWER_BYTES = 8 * 1024 * 1024;
/** The client reads 128 KiB at a time, and may do so twice in one event-loop iteration. */
const MAX_TURN_BYTES = 300 * 1024;

test('a large response is read in parts, between which the event loop runs other tasks', async () => {
  const server = createServer();
  server.on('stream', (stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(frameMessage(new Uint8Array(ANSWER_BYTES)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 10_000);
  /** Bytes that were read in each iteration of the event loop. */
  const turns = [0];
  const read = UnaryResponseReader.prototype.push;
  const push = vi.spyOn(UnaryResponseReader.prototype, 'push').mockImplementation(function (this: UnaryResponseReader, chunk) {
    turns.push((turns.pop() ?? 0) + chunk.length);
    read.call(this, chunk);
  });
  let isOver = false;
  const nextTurn = (): void => {
    turns.push(0);
    if (!isOver) setImmediate(nextTurn);
  };
  nextTurn();
  try {
    const answer = await client.call('/a.B/C', new Uint8Array(0), { timeoutMs: 60_000 });
    expect(answer.length).toBe(ANSWER_BYTES);
    expect(Math.max(...turns)).toBeLessThan(MAX_TURN_BYTES);
  } finally {
    isOver = true;
    push.mockRestore();
    await client.close();
    server.close();
  }
});
