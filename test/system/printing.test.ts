import { inspect } from 'node:util';
import { connect } from '@polder/client';
import {
  DottedVersionVectorSet,
  EventLog,
  EventRecorder,
  HybridClock,
  LamportClock,
  VectorClock,
} from '@polder/core/clocks';
import { startMember } from '@polder/server';
import { afterAll, expect, test } from 'vitest';

const member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] });
const store = await connect(`${member.clientUrl}`, { timeout: '1m' });
afterAll(() => store.close().then(() => member.close()));

const throughJson = (value: unknown) => JSON.parse(JSON.stringify(value));

async function first<Item>(items: AsyncIterable<Item>): Promise<Item> {
  for await (const item of items) return item;
  return expect.fail('The loop has ended.');
}

function expectShown(value: unknown, text: string): void {
  for (const shown of [JSON.stringify(value), inspect(value)]) {
    expect(shown).toContain(text);
    expect(shown).not.toMatch(/Uint8Array|Buffer|"0":/);
  }
}

test('every result that has an entry shows its text', async () => {
  const { revision } = await store.put('services/a/1', '"hello"');
  await store.registers.write('r', 'hello');
  const results = await Promise.all([
    store.get('services/a/1'),
    store.range({ prefix: 's' }),
    first(store.watch('services/a/1', { from: revision })),
    first(store.follow({ prefix: 's' })),
    first(store.follow({ prefix: 'services/' })),
    store.value('services/a/1', { parse: String, initial: '' }),
    store.registers.read('r'),
    first(store.registers.follow({ prefix: 'r' })),
  ]);
  for (const result of results) expectShown(result, 'hello');
});

test('binary keys, binary values and ids lose nothing in JSON', async () => {
  const lease = await store.lease({ ttl: '1m' });
  await member.put(Uint8Array.of(98, 255), Uint8Array.of(0, 254), { lease: lease.id });
  expect(throughJson(await store.range({ prefix: 'b' })).entries[0]).toMatchObject({
    keyBase64: 'Yv8=',
    base64: 'AP4=',
    lease: `${lease.id}`,
  });
  expectShown(lease, `${lease.id}`);
  for (const list of [await store.members(), await store.status({ timeout: '1m' })])
    expect(throughJson(list)[0].id).toMatch(/^\d+$/);
});

test('a lock shows its token, and a job its value', async () => {
  const lock = await store.lock('l');
  expect(throughJson(lock)).toEqual({ token: lock.token });
  await lock.release();
  const stop = new AbortController();
  await store.queue('q').add('hello');
  await store.queue('q').work((job) => stop.abort(job), { signal: stop.signal });
  expectShown(stop.signal.reason, 'hello');
});

test('clocks and event logs show their state, and a log survives JSON', () => {
  const hybrid = new HybridClock({ maxDriftMs: 5 });
  hybrid.send(42);
  const recorder = new EventRecorder({ process: 'p42', sink() {} });
  const log = EventLog.from([recorder.local('starts'), recorder.send('greets', { key: 'k', data: [1] })]);
  const set = DottedVersionVectorSet.new(VectorClock.empty, 'a', 42);
  for (const value of [new LamportClock(42), hybrid, set, recorder, recorder.clock, log, log.past(1)])
    expectShown(value, '42');
  expect(EventLog.from(throughJson(log)).event(1)).toEqual(log.event(1));
});
