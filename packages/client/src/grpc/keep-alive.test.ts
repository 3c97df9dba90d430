import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  constants,
  createServer,
  type Http2Server,
  type ServerHttp2Session,
} from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { GrpcClient } from './client.ts';
import { clientTiming, KeepAlive } from './keep-alive.ts';

const TIMING = { everyMs: 20, withinMs: 10 };

let server: Http2Server;
let client: ClientHttp2Session;
let serverSocket: Socket;
let pingCount: number;
let onPing: () => void;

beforeEach(async () => {
  pingCount = 0;
  onPing = () => undefined;
  server = createServer();
  server.on('connection', (socket: Socket) => {
    serverSocket = socket;
  });
  server.on('session', (session) =>
    session.on('ping', () => {
      pingCount++;
      onPing();
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await once(client, 'remoteSettings');
});

afterEach(() => {
  client.destroy();
  serverSocket.destroy();
  server.close();
});

function waitForPings(count: number): Promise<void> {
  return new Promise((resolve) => {
    onPing = () => {
      if (pingCount >= count) resolve();
    };
  });
}

test('a connection stays open while the peer responds, and is pinged only while calls are in flight', async () => {
  const keepAlive = new KeepAlive(client, TIMING);
  const [releaseFirst, releaseSecond] = [keepAlive.hold(), keepAlive.hold()];
  releaseFirst();
  releaseFirst();
  await waitForPings(5);
  expect(client.destroyed).toBe(false);
  releaseSecond();
  // Wait for one ping from another KeepAlive with five times the interval. The released one must stay silent.
  const ping = vi.spyOn(client, 'ping');
  await new Promise((resolve) => {
    const otherSession = { destroyed: false, ping: resolve, destroy() {}, once() {} };
    new KeepAlive(otherSession, { ...TIMING, everyMs: 5 * TIMING.everyMs }).hold();
  });
  expect(ping).not.toHaveBeenCalled();
});

test('a connection is closed if the peer stops responding, and calls in flight fail with the reason', async () => {
  const call = client.request({ ':path': '/' });
  const callClosed = new Promise((resolve) => call.once('close', resolve));
  const errors: unknown[] = [];
  call.on('error', (error) => errors.push(error));
  client.on('error', () => undefined);
  new KeepAlive(client, TIMING).hold();
  await waitForPings(1);
  // A paused process reads nothing, but its kernel keeps the connection open.
  (serverSocket as unknown as { _handle: { readStop(): void } })._handle.readStop();
  await callClosed;
  expect(errors).toMatchObject([{ code: 14, message: expect.stringContaining('has been unresponsive') }]);
});

test('a client doubles its ping interval whenever the server disconnects it for too many pings', async () => {
  const { port } = server.address() as AddressInfo;
  const sessions: ServerHttp2Session[] = [];
  server.on('session', (session) => sessions.push(session));
  const reasons: (string | undefined)[] = [];
  // The second and third connections are open at the same time, so together they double the interval only once.
  for (const count of [1, 2]) {
    const clients = Array.from({ length: count }, () => GrpcClient.connect('127.0.0.1', port, 60_000));
    const closePromises = (await Promise.all(clients)).map(
      (each) => new Promise<void>((resolve) => each.onClosed((reason) => resolve(void reasons.push(reason?.message)))),
    );
    for (const session of sessions.splice(0)) {
      session.goaway(constants.NGHTTP2_ENHANCE_YOUR_CALM, 0, Buffer.from('too_many_pings'));
    }
    await Promise.all(closePromises);
  }
  const secondReason = 'now pinging every 24 s';
  expect(reasons).toEqual([
    expect.stringContaining('every 12 s'),
    ...[0, 1].map(() => expect.stringContaining(secondReason)),
  ]);
  expect(clientTiming(`127.0.0.1:${port}`).everyMs).toBe(24_000);
  expect(clientTiming('127.0.0.1:1').everyMs, 'other servers').toBe(6_000);
});
