import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { TcpProxy } from './chaos-process.ts';

/** Starts an echo server that stands in for a member, the proxy under test, and a control proxy that is never cut. */
async function startProxies() {
  const received: string[] = [];
  const member = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => socket.write(bytes, () => received.push(String(bytes))));
  });
  await once(member.listen(0, '127.0.0.1'), 'listening');
  const { port } = member.address() as AddressInfo;
  const [proxy, controlProxy] = await Promise.all([new TcpProxy(port).listen(), new TcpProxy(port).listen()]);
  onTestFinished(() => [proxy, controlProxy, member].forEach((each) => void each.close()));
  const dial = ({ endpoint }: TcpProxy): Socket =>
    connect(Number(endpoint.split(':')[1]), '127.0.0.1').on('error', () => undefined);
  /**
   * Completes a few round trips through the control proxy. By then, any bytes sent earlier have arrived, unless the
   * proxy under test is holding them back.
   */
  const completeRoundTrips = async (): Promise<void> => {
    const socket = dial(controlProxy).resume();
    for (let i = 0; i < 3; i++) await Promise.all([once(socket, 'data'), socket.write('.')]);
  };
  return { proxy, received, dial: () => dial(proxy), completeRoundTrips };
}

test.each([
  ['silent', false],
  ['answers', true],
] as const)('cut mode "%s" delays responses until reconnection (request delivered: %s)', async (cut, isDelivered) => {
  const { proxy, received, dial, completeRoundTrips } = await startProxies();
  const socket = dial();
  await Promise.all([once(socket, 'data'), socket.write('before')]);
  const responses: string[] = [];
  socket.on('data', (bytes) => responses.push(String(bytes)));
  proxy.setCut(cut);
  socket.write('during');
  await completeRoundTrips();
  expect([received.includes('during'), responses]).toEqual([isDelivered, []]);
  proxy.setCut(null);
  await expect.poll(() => responses).toEqual(['during']);
});

test('cut mode "reset" closes both open and new connections', async () => {
  const { proxy, dial } = await startProxies();
  const socket = dial();
  await Promise.all([once(socket, 'data'), socket.write('before')]);
  proxy.setCut('reset');
  const sockets = [socket, dial()].map((each) => each.resume());
  await expect.poll(() => sockets.map(({ closed }) => closed)).toEqual([true, true]);
});
