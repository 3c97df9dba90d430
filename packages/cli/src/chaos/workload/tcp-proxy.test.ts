import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { TcpProxy } from './chaos-process.ts';

/** A member that says what it hears. */
async function open() {
  const heard: string[] = [];
  const member = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => socket.write(bytes, () => heard.push(String(bytes))));
  });
  await once(member.listen(0, '127.0.0.1'), 'listening');
  const { port } = member.address() as AddressInfo;
  const [wire, other] = await Promise.all([new TcpProxy(port).listen(), new TcpProxy(port).listen()]);
  onTestFinished(() => [wire, other, member].forEach((each) => void each.close()));
  const dial = ({ endpoint }: TcpProxy): Socket =>
    connect(Number(endpoint.split(':')[1]), '127.0.0.1').on('error', () => undefined);
  /** Bytes that were sent before have arrived by then, unless they are held back. */
  const roundTrips = async (): Promise<void> => {
    const socket = dial(other).resume();
    for (let i = 0; i < 3; i++) await Promise.all([once(socket, 'data'), socket.write('.')]);
  };
  return { wire, heard, dial: () => dial(wire), roundTrips };
}

test.each([
  ['silent', false],
  ['answers', true],
] as const)('the cut "%s" holds back answers until it ends; the request arrives: %s', async (cut, arrives) => {
  const { wire, heard, dial, roundTrips } = await open();
  const socket = dial();
  await Promise.all([once(socket, 'data'), socket.write('before')]);
  const answers: string[] = [];
  socket.on('data', (bytes) => answers.push(String(bytes)));
  wire.set(cut);
  socket.write('during');
  await roundTrips();
  expect([heard.includes('during'), answers]).toEqual([arrives, []]);
  wire.set(null);
  await expect.poll(() => answers).toEqual(['during']);
});

test('the cut "reset" ends open connections and new ones', async () => {
  const { wire, dial } = await open();
  const socket = dial();
  await Promise.all([once(socket, 'data'), socket.write('before')]);
  wire.set('reset');
  const sockets = [socket, dial()].map((each) => each.resume());
  await expect.poll(() => sockets.map(({ closed }) => closed)).toEqual([true, true]);
});
