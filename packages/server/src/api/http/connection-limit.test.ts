import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { ConnectionLimit } from './connection-limit.ts';

test.each([undefined, 10_000])('a burst leaves descriptors for the log, with a maximum of %s connections', (max) => {
  const limit = new ConnectionLimit(() => {}, max, 256);
  const sockets = Array.from({ length: 400 }, (_, value) =>
    Object.defineProperty(new Socket(), 'remotePort', { value }),
  );
  for (const socket of sockets) limit.add(socket);
  expect(sockets.filter((socket) => !socket.destroyed)).toHaveLength(160);
});
