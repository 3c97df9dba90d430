import {
  Client,
  credentials,
  type handleUnaryCall,
  Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { VirtualPlatform } from '@polder/resilience/testing';
import { afterEach, expect, test } from 'vitest';
import { grpcTarget } from './grpc.ts';
import { type Balancer, balancer } from './index.ts';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0).reverse()) cleanup();
});

const identity = (bytes: Buffer): Buffer => bytes;
const method = (name: string, responseStream = false): MethodDefinition<Buffer, Buffer> => ({
  path: `/test.Echo/${name}`,
  requestStream: false,
  responseStream,
  requestSerialize: identity,
  requestDeserialize: identity,
  responseSerialize: identity,
  responseDeserialize: identity,
});
const service = { say: method('Say'), follow: method('Follow', true) };

interface Backend {
  readonly address: string;
  callCount: number;
  readonly stop: () => void;
}

async function startBackend(code = status.OK, sendsHeadersFirst = false): Promise<Backend> {
  const server = new Server();
  const state = { address: '', callCount: 0, stop: () => server.forceShutdown() };
  const say: handleUnaryCall<Buffer, Buffer> = (call, callback) => {
    state.callCount++;
    if (sendsHeadersFirst) call.sendMetadata(new Metadata());
    callback(code === status.OK ? null : { code }, call.request);
  };
  server.addService(service, {
    say,
    follow: (call: { write(bytes: Buffer): void }) => call.write(Buffer.from('begin')),
  });
  const boundPort = await new Promise<number>((resolve, reject) => {
    const done = (error: Error | null, port: number) => (error === null ? resolve(port) : reject(error));
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), done);
  });
  cleanups.push(state.stop);
  return Object.assign(state, { address: `127.0.0.1:${boundPort}` });
}

function connect(backends: Balancer, idempotentMethods: readonly string[] = []): Client {
  const client = new Client(grpcTarget(backends, { idempotent: idempotentMethods }), credentials.createInsecure());
  cleanups.push(() => client.close());
  return client;
}

/** Calls the method `Say`, and resolves with the status code. */
function callSay(client: Client): Promise<number> {
  return new Promise((resolve) => {
    const callback = (error: ServiceError | null) => resolve(error?.code ?? status.OK);
    client.makeUnaryRequest('/test.Echo/Say', identity, identity, Buffer.from('hello'), callback);
  });
}

const callCounts = (backends: readonly Backend[]) => backends.map((each) => each.callCount);

test('calls go to all backends, and to new ones as they are registered', async () => {
  const backends = await Promise.all([startBackend(), startBackend(), startBackend()]);
  const addresses = backends.map(({ address }) => address);
  const api = balancer(addresses.slice(0, 2));
  const client = connect(api);
  while (callCounts(backends.slice(0, 2)).includes(0)) expect(await callSay(client)).toBe(status.OK);
  expect(backends[2]?.callCount).toBe(0);
  api.set(addresses.slice(2));
  expect(await callSay(client)).toBe(status.OK);
  expect(backends[2]?.callCount).toBe(1);
  expect(api.status()).toMatchObject([{ calls: 0 }]);
});

test('retries an idempotent call once on each remaining backend, and never retries other calls', async () => {
  const backends = await Promise.all([1, 2, 3].map(() => startBackend(status.UNAVAILABLE)));
  const api = balancer(backends.map(({ address }) => address));
  expect(await callSay(connect(api))).toBe(status.UNAVAILABLE);
  expect(callCounts(backends).reduce((sum, each) => sum + each)).toBe(1);
  for (const each of backends) each.callCount = 0;
  expect(await callSay(connect(api, ['test.Echo/Say']))).toBe(status.UNAVAILABLE);
  expect(callCounts(backends)).toEqual([1, 1, 1]);
});

test('calls avoid failing and unreachable backends', async () => {
  const [good, bad, stopped] = [await startBackend(), await startBackend(status.INTERNAL), await startBackend()];
  stopped.stop();
  const client = connect(balancer([good.address, bad.address, stopped.address]));
  for (let call = 0; call < 100; call++) await callSay(client);
  expect(bad.callCount).toBeLessThan(10);
  expect(good.callCount).toBe(100 - bad.callCount);
});

test('a call that fails after its headers is a failure of its backend', async () => {
  const { address } = await startBackend(status.INTERNAL, true);
  // The clock stands still, so only a failure can raise the latency above its initial 10 ms.
  const api = balancer([address], { runtime: new VirtualPlatform().runtime });
  expect(await callSay(connect(api))).toBe(status.INTERNAL);
  expect(api.status()[0]?.latencyMs).toBeGreaterThan(10);
});

test('an open stream does not count as a call in flight', async () => {
  const { address } = await startBackend();
  const api = balancer([address]);
  const stream = connect(api).makeServerStreamRequest('/test.Echo/Follow', identity, identity, Buffer.from(''));
  const ended = new Promise((resolve) => stream.on('error', resolve));
  await new Promise((resolve) => stream.once('data', resolve));
  expect(api.status()).toMatchObject([{ calls: 0 }]);
  stream.cancel();
  await ended;
});

test('without backends, calls fail with UNAVAILABLE', async () => {
  expect(await callSay(connect(balancer([])))).toBe(status.UNAVAILABLE);
});
