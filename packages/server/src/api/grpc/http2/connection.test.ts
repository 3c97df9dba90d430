import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { afterEach, expect, test, vi } from 'vitest';
import { headers, PREFACE, settings } from '../../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './connection.ts';

afterEach(() => void vi.restoreAllMocks());

test('a connection with many open calls gets a tenth of the time slice', async () => {
  const callCount = 2_000;
  const callMs = 1 / 64;
  let servedCount = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => servedCount * callMs);
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() }) as Socket;
  const pausedAtMs = [0];
  socket.on('pause', () => pausedAtMs.push(performance.now()));
  await new Promise<void>((resolve) => {
    new ServerConnection(socket, { serve: () => ++servedCount === callCount && resolve() });
    socket.push(
      Buffer.concat([PREFACE, settings(), ...Array.from({ length: callCount }, (_, i) => headers(2 * i + 1))]),
    );
  });
  socket.destroy();
  const slicesMs = pausedAtMs.slice(1).map((ms, i) => ms - (pausedAtMs[i] ?? 0));
  expect(slicesMs[0]).toBeCloseTo(5, 1);
  expect(slicesMs.at(-1)).toBeCloseTo(0.5, 1);
});

test('a connection measures its lag only once it has fallen behind with many open calls', async () => {
  let servedCount = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => servedCount / 16);
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() }) as Socket;
  const wasMeasuring: boolean[] = [];
  await new Promise<void>((resolve) => {
    new ServerConnection(socket, {
      serve: ({ connection }) => {
        wasMeasuring.push(connection.readLag.isMeasuring);
        if (++servedCount === 1_000) resolve();
      },
    });
    socket.push(Buffer.concat([PREFACE, settings(), ...Array.from({ length: 1_000 }, (_, i) => headers(2 * i + 1))]));
  });
  socket.destroy();
  expect([wasMeasuring[500], wasMeasuring.at(-1)]).toEqual([false, true]);
});
