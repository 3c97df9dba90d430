import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '@polder/test-support/ports';
import { FaultyProxy } from '@polder/test-support/proxy';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { type OpenWatch, ScriptedServer } from '../../../test/scripted-server.ts';
import { connectBasicStore } from '../../connect/connect.ts';
import { Event_EventType as EventType } from '../../generated/mvccpb/kv.ts';
import { GrpcClient } from '../../grpc/client.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import type { BasicStore, Change } from '../../store/types.ts';
import { type Clock, systemClock, yieldToEventLoop } from '../../support/clock.ts';
import type { ConnectionEvent } from '../remote/connect-options.ts';
import { MemberConnection } from './member-connection.ts';

const LONG_TIMEOUT = { timeout: '60s' };

let server: ScriptedServer;
let store: BasicStore;

beforeEach(async () => {
  // The server allows three concurrent streams per connection.
  server = await ScriptedServer.start(3);
  store = await connectBasicStore([server.address], LONG_TIMEOUT, systemClock);
});
afterEach(async () => {
  await store.close();
  await server.close();
});

/** Waits until the server has received `count` watches, and returns the last one. */
async function waitForWatch(count: number): Promise<OpenWatch> {
  await expect.poll(() => server.watches.length).toBe(count);
  return server.watches[count - 1] as OpenWatch;
}

function createPutEvent(revision: number) {
  const key = Buffer.from('a');
  const kv = { key, value: key, createRevision: 2n, modRevision: BigInt(revision), version: 1n, lease: 0n };
  return { type: EventType.PUT, kv, prevKv: undefined };
}

function nextRevision(changes: AsyncIterator<Change>): Promise<number> {
  return changes.next().then(({ value }: IteratorResult<Change, unknown>) => (value as Change).revision);
}

const noLeaderError = (): GrpcError => new GrpcError(GrpcCode.unavailable, 'etcdserver: no leader');

it('an idle watch resumes from the last progress notification, so an earlier compaction is harmless', async () => {
  const changes = store.watch('a', { from: 11 })[Symbol.asyncIterator]();
  const change = nextRevision(changes);
  const firstWatch = await waitForWatch(1);
  server.revision = 500;
  firstWatch.send({});
  firstWatch.fail(noLeaderError());
  const secondWatch = await waitForWatch(2);
  // The next revision needed is 501. The watch starts one earlier, so that it detects a compaction at exactly 501.
  expect(secondWatch.startRevision).toBe(500n);
  secondWatch.send({ events: [createPutEvent(501)] });
  expect(await change).toBe(501);
});

it('drops changes that were already reported, in case the new member is behind', async () => {
  const changes = store.watch('a', { from: 11 })[Symbol.asyncIterator]();
  const change = nextRevision(changes);
  const firstWatch = await waitForWatch(1);
  server.revision = 12;
  firstWatch.send({ events: [createPutEvent(11), createPutEvent(12)] });
  expect([await change, await nextRevision(changes)]).toEqual([11, 12]);
  const thirdChange = nextRevision(changes);
  firstWatch.fail(noLeaderError());
  (await waitForWatch(2)).send({ events: [createPutEvent(11), createPutEvent(12), createPutEvent(13)] });
  expect(await thirdChange).toBe(13);
});

it('a progress notification from a lagging member does not rewind the watch', async () => {
  server.revision = 12;
  const changes = store.watch('a', { from: 13 })[Symbol.asyncIterator]();
  const change = nextRevision(changes);
  const watch = await waitForWatch(1);
  server.revision = 10;
  watch.send({});
  server.revision = 13;
  watch.send({ events: [createPutEvent(12), createPutEvent(13)] });
  expect(await change).toBe(13);
});

it('accepts a timeout beyond the maximum timer delay', async () => {
  const monthTimeout = { timeout: '30d' };
  const client = await connectBasicStore([server.address], monthTimeout, systemClock);
  await client.get('a', monthTimeout);
  await client.close();
});

it('returns every entry of a large response, in order', async () => {
  const revisions = Array.from({ length: 12_345 }, (_, index) => 2 + index);
  server.kvs = revisions.map((revision) => createPutEvent(revision).kv);
  const { entries } = await store.range({ prefix: 'a' });
  expect(entries.map(({ revision }) => revision)).toEqual(revisions);
});

it('opens another connection when the server accepts no more streams', async () => {
  const connectionsBefore = server.connectionCount;
  const watches = Array.from({ length: 7 }, () => store.watch('a', { from: 11 })[Symbol.asyncIterator]().next());
  await waitForWatch(7);
  expect(server.connectionCount - connectionsBefore).toBeGreaterThanOrEqual(3);
  for (const watch of server.watches) watch.send({ events: [createPutEvent(11)] });
  expect(await Promise.all(watches)).toHaveLength(7);
});

/** A clock that caps every sleep at 20 ms. */
const fastClock: Clock = { ...systemClock, sleep: (ms, ...more) => systemClock.sleep(Math.min(ms, 20), ...more) };

it('discovers the addresses of new members while connected', async () => {
  const successor = await ScriptedServer.start();
  const first = await ScriptedServer.start();
  const client = await connectBasicStore([first.address], LONG_TIMEOUT, fastClock);
  first.addresses = [`http://${successor.address}`];
  await expect.poll(() => first.memberListResponseCount).toBeGreaterThan(1);
  await first.close();
  await client.get('a', LONG_TIMEOUT);
  await client.close();
  await successor.close();
});

/** Creates a clock whose sleeps of a second or more end only when the test wakes them. */
function createManualClock() {
  const sleeps: { ms: number; wake: () => void }[] = [];
  const clock: Clock = {
    ...systemClock,
    sleep: (ms, ...more) =>
      ms < 1_000 ? systemClock.sleep(ms, ...more) : new Promise((wake) => void sleeps.push({ ms, wake })),
  };
  return { clock, sleeps };
}

it('only the connection for requests polls a small cluster, and no connection is probed after its end', async () => {
  const { clock, sleeps } = createManualClock();
  server.addresses = [`http://${server.address}`];
  const client = await connectBasicStore([server.address], LONG_TIMEOUT, clock);
  void nextRevision(client.watch('a')[Symbol.asyncIterator]()).catch(() => undefined);
  await waitForWatch(1);
  await client.close();
  expect(sleeps.map(({ ms }) => ms)).toEqual([1_000, 10_000]);
  const probeSpy = vi.spyOn(MemberConnection.prototype, 'probe');
  onTestFinished(() => probeSpy.mockRestore());
  for (const { wake } of sleeps) wake();
  await yieldToEventLoop();
  expect(probeSpy).not.toHaveBeenCalled();
});

it('a client of one member learns of a second within a second, and of later members within ten', async () => {
  const { clock, sleeps } = createManualClock();
  const [first, second] = [await ScriptedServer.start(), server];
  first.addresses = [`http://${first.address}`];
  const client = await connectBasicStore([first.address], LONG_TIMEOUT, clock);
  onTestFinished(() => client.close());
  first.addresses = [...first.addresses, `http://${second.address}`, `http://127.0.0.1:${await freePort()}`];
  sleeps[0]?.wake();
  await expect.poll(() => sleeps.map(({ ms }) => ms)).toEqual([1_000, 10_000]);
  await first.close();
  expect(await client.get('a', LONG_TIMEOUT)).toHaveProperty('revision');
});

it('sends no password to an advertised address that belongs to another cluster', async () => {
  const [first, foreign, successor] = [server, await ScriptedServer.start(), await ScriptedServer.start()];
  foreign.clusterId = 2n;
  first.addresses = [`http://${foreign.address}`, `http://${successor.address}`];
  const user = { name: 'ann', password: 'secret' };
  const client = await connectBasicStore([first.address], { ...LONG_TIMEOUT, user }, fastClock);
  const statuses = await client.status();
  expect(statuses.find(({ endpoint }) => endpoint === foreign.address)).toMatchObject({
    problem: expect.stringContaining('leads to another cluster (id 2)'),
  });
  await first.close();
  await client.get('a', LONG_TIMEOUT);
  await client.close();
  expect([foreign.passwords, new Set(successor.passwords)]).toEqual([[], new Set(['secret'])]);
  await foreign.close();
  await successor.close();
  server = await ScriptedServer.start();
});

it('a read that loses its member and finds no other does not claim an unknown outcome', async () => {
  server.readError = new GrpcError(GrpcCode.unavailable, 'the connection was lost');
  await expect(store.get('a', { timeout: '3s' })).rejects.toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
});

it('status reports a silent member at its timeout, and ends when its signal aborts', async () => {
  const silentServer = createServer((socket) => void socket.on('error', () => undefined).resume());
  await once(silentServer.listen(0, '127.0.0.1'), 'listening');
  const silentAddress = `127.0.0.1:${(silentServer.address() as AddressInfo).port}`;
  const client = await connectBasicStore([server.address, silentAddress], LONG_TIMEOUT, systemClock);
  onTestFinished(async () => {
    await client.close();
    silentServer.close();
  });
  expect(await client.status({ timeout: 50 })).toContainEqual({
    endpoint: silentAddress,
    problem: 'it did not answer within 50 ms',
  });
  const controller = new AbortController();
  const status = client.status({ signal: controller.signal });
  controller.abort();
  await expect(status).rejects.toMatchObject({ code: 'Aborted' });
  await expect(client.status({ signal: controller.signal })).rejects.toMatchObject({ code: 'Aborted' });
});

it('replaces an idle connection that was silently dropped, before any write uses that connection', async () => {
  const proxy = await FaultyProxy.start(Number(server.address.split(':')[1]));
  const events: string[] = [];
  const onConnection = ({ type }: ConnectionEvent): void => void events.push(type);
  const idleClient = await connectBasicStore([proxy.address], { ...LONG_TIMEOUT, onConnection }, fastClock);
  proxy.blackhole();
  await expect.poll(() => events.slice(0, 3)).toEqual(['up', 'down', 'up']);
  await idleClient.close();
  await proxy.close();
});

it('connects as soon as an election is over, without waiting for the unresponsive old leader', async () => {
  let dials = 0;
  const silentServer = createServer((socket) => {
    dials++;
    socket.on('error', () => undefined).resume();
  });
  await once(silentServer.listen(0, '127.0.0.1'), 'listening');
  server.remainingNoLeaderErrors = 3;
  // Freeze `setTimeout`, so that dialling the silent member never times out. The clock injected into the client still
  // runs.
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const clock: Clock = { ...systemClock, sleep: (ms) => sleep(ms > 1_000 ? 60_000 : 1, undefined, { ref: false }) };
  const client = await connectBasicStore(
    [`127.0.0.1:${(silentServer.address() as AddressInfo).port}`, server.address],
    LONG_TIMEOUT,
    clock,
  );
  expect(server.remainingNoLeaderErrors).toBeLessThan(0);
  expect(dials).toBeLessThanOrEqual(1);
  await client.close();
  silentServer.close();
});

it('watches started in the same tick share one read of the current revision', async () => {
  const watch = (key: string): void =>
    void nextRevision(store.watch(key)[Symbol.asyncIterator]()).catch(() => undefined);
  // The first watch opens the watch connection, and opening it sends an extra read. Do that before spying.
  watch('a');
  await waitForWatch(1);
  const callSpy = vi.spyOn(GrpcClient.prototype, 'call');
  for (const key of ['b', 'c']) watch(key);
  await waitForWatch(3);
  expect(callSpy.mock.calls.map(([method]) => method)).toEqual(['/etcdserverpb.KV/Range']);
  callSpy.mockRestore();
});
