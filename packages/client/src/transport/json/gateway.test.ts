/** Tests the JSON gateway client against scripted responses, including responses that a reverse proxy may send. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { GrpcCode } from '../../grpc/status.ts';
import type { User } from '../remote/connect-options.ts';
import { OwnCluster } from '../remote/own-cluster.ts';
import { Gateway } from './gateway.ts';

const USER = { name: 'ann', password: 'secret' };
const LOGIN = '/v3/auth/authenticate';
const EMPTY = Buffer.from('{}');

async function startGateway(respond: (request: IncomingMessage, response: ServerResponse) => unknown, user?: User) {
  const server = createServer((request, response) => void respond(request.resume(), response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return new Gateway(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, user, new OwnCluster());
}

const write = (gateway: Gateway, timeoutMs = 60_000) =>
  gateway.call('/etcdserverpb.KV/Txn', EMPTY, { timeoutMs }, false);

test("a proxy's error page marks the member as unreachable, and leaves the outcome unknown", async () => {
  const gateway = await startGateway((_, response) => response.writeHead(502).end('<h1>Bad Gateway</h1>'));
  await expect(write(gateway)).rejects.toMatchObject({ code: GrpcCode.unavailable, neverSent: false });
  expect(gateway.isUnreachable).toBe(true);
});

test('a write without a response times out, and marks the member as unreachable', async () => {
  const gateway = await startGateway(() => undefined);
  await expect(write(gateway, 1)).rejects.toMatchObject({ code: GrpcCode.deadlineExceeded, neverSent: false });
  expect(gateway.isUnreachable).toBe(true);
});

test('a write whose login fails is never sent, and the next write logs in again', async () => {
  const requests: unknown[] = [];
  const gateway = await startGateway(({ url, headers }, response) => {
    const isFirst = requests.push([url, headers.authorization]) === 1;
    response.writeHead(isFirst ? 502 : 200).end(url === LOGIN ? '{"token":"t"}' : '{}');
  }, USER);
  await expect(write(gateway)).rejects.toMatchObject({ neverSent: true });
  await write(gateway);
  expect(requests).toEqual([
    [LOGIN, undefined],
    [LOGIN, undefined],
    ['/v3/kv/txn', 't'],
  ]);
});

test('a client with credentials still works while authentication is disabled', async () => {
  const authDisabledBody = JSON.stringify({ code: 9, message: 'etcdserver: authentication is not enabled' });
  const gateway = await startGateway(({ url, headers }, response) => {
    if (url === LOGIN) response.writeHead(412).end(authDisabledBody);
    else response.end(headers.authorization ?? 'anonymous');
  }, USER);
  expect(Buffer.from(await write(gateway)).toString()).toBe('anonymous');
});

test('a stream joins lines across chunks, and drops a last line that is incomplete', async () => {
  let endResponse = (): unknown => undefined;
  const gateway = await startGateway((_, response) => {
    response.write('one\ntw');
    endResponse = () => response.end('o\nthr');
  });
  const lines: string[] = [];
  for await (const line of gateway.stream('/etcdserverpb.Watch/Watch', EMPTY, new AbortController().signal)) {
    if (lines.push(Buffer.from(line).toString()) === 1) endResponse();
  }
  expect(lines).toEqual(['one', 'two']);
});

const answerAs = (clusterId: number) => `{"header":{"cluster_id":"${clusterId}"},"token":"t"}`;

test('a response of another cluster fails its call, and its stream', async () => {
  let clusterId = 1;
  const gateway = await startGateway((_, response) => response.end(`${answerAs(clusterId)}\n`));
  await write(gateway);
  clusterId = 2;
  await expect(write(gateway)).rejects.toMatchObject({ message: expect.stringContaining('(id 2)'), neverSent: false });
  const stream = gateway.stream('/etcdserverpb.Watch/Watch', EMPTY, new AbortController().signal);
  await expect(stream.next()).rejects.toThrow('leads to another cluster');
});

test.each([
  ['tells its status', 200],
  ['answers only a watch without a login', 403],
])('another cluster that %s gets no token in a probe, and no password', async (_, statusCode) => {
  let clusterId = 1;
  const secrets: unknown[] = [];
  const gateway = await startGateway(({ url = '', headers }, response) => {
    if (clusterId === 2 && (url.startsWith(LOGIN) || headers.authorization)) secrets.push(url);
    response.writeHead(url.includes('/status') ? statusCode : 200).end(`${answerAs(clusterId)}\n`);
  }, USER);
  await gateway.checkHealth(60_000);
  await gateway.checkHealth(60_000);
  clusterId = 2;
  await expect(gateway.checkHealth(60_000)).rejects.toThrow('leads to another cluster');
  gateway.invalidateToken();
  await expect(write(gateway)).rejects.toMatchObject({ neverSent: true });
  expect(secrets).toEqual([]);
});

test('a client without a user needs only the paths of the keys', async () => {
  const gateway = await startGateway(({ url = '' }, response) =>
    response.writeHead(url.startsWith('/v3/kv/') ? 200 : 403).end(answerAs(1)),
  );
  await write(gateway);
  await expect(gateway.checkHealth(60_000)).resolves.toBeUndefined();
});
