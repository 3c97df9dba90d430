/** One short end-to-end test for each promise of the README. The long tier tests each of them in depth. */
import { connect, inProcess } from '@polder/client';
import { LocalNetwork, text } from '@polder/server';
import { replicatedSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  closeMembers,
  FAST_TIMING,
  STABLE_TIMING,
  startCluster,
  startClusterOf,
  startTrackedMember,
} from '@polder/test-support/in-process-cluster';
import { polderProgram } from '@polder/test-support/polder-process';
import { loopbackMembers } from '@polder/test-support/ports';
import { ProcessCluster } from '@polder/test-support/process-cluster';
import { retryOn, waitFor } from '@polder/test-support/waiting';
import { check, crash, directWorkload, nodes, run, scenario } from '@polder/testing';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';

const PATIENT = { timeoutMs: 60_000 };
/** For requests that can never succeed, so that the machine's speed does not matter. */
const IMPATIENT = { timeoutMs: 50 };

afterEach(closeMembers);

/** Repeats an idempotent request that an election has interrupted. */
const acrossElections = (request) => retryOn(request, ({ code }) => code === 'Unknown' || code === 'NoLeader');

async function connectTo(address: string, options = {}) {
  const store = await connect([address], { timeout: '60s', ...options });
  onTestFinished(() => store.close());
  return store;
}

test.each([
  ['raft', 3],
  ['paxos', 3],
  ['pbft', 4],
])('%s keeps an acknowledged write, and accepts new ones, after losing its leader', async (consensus, size) => {
  const network = new LocalNetwork();
  const addresses = Array.from({ length: size }, (_, i) => ({ name: `m${i + 1}`, id: i + 1 }));
  const options = { consensus, members: addresses, network, timing: FAST_TIMING };
  const members = await Promise.all(addresses.map(({ name }) => startTrackedMember({ ...options, name })));
  await Promise.all(members.map((member) => acrossElections(() => member.put('before', 'kept', PATIENT))));
  const leader = await waitFor('a leader', () => members.find((member) => member.status().role === 'leader') ?? null);
  await leader.close({ graceful: false });
  const [writer, reader] = members.filter((member) => member !== leader);
  await acrossElections(() => writer.put('after', 'new', PATIENT));
  const read = async (key) => text((await acrossElections(() => reader.get(key, PATIENT))).value);
  expect([await read('before'), await read('after')]).toEqual(['kept', 'new']);
});

describe('under a partition', () => {
  async function partitionRegisters() {
    const warmUp = ({ registers }) => registers.write('key', 'old', { level: 'strong', ...PATIENT });
    const { members, network } = await startCluster({}, warmUp);
    const [minority, majority, other] = members.map(({ registers }) => registers);
    for (const each of [minority, majority, other]) await each.read('key', { level: 'strong', ...PATIENT });
    network.cut('a');
    return { minority, majority, other, network };
  }
  const read = async (registers, options = {}) => text((await registers.read('key', { ...PATIENT, ...options })).value);

  test('strong requests succeed only on the side of the majority', async () => {
    const { minority, majority, other } = await partitionRegisters();
    await majority.write('key', 'new', { level: 'strong', ...PATIENT });
    expect(await read(other, { level: 'strong' })).toBe('new');
    await expect(read(minority, { level: 'strong', ...IMPATIENT })).rejects.toMatchObject({ code: 'NoMajority' });
  });

  test('a causal session never reads a value older than its own write', async () => {
    const { minority, majority, network } = await partitionRegisters();
    const { token } = await minority.write('key', 'new', { level: 'causal', token: new Uint8Array(0), ...PATIENT });
    await expect(read(majority, { level: 'causal', token, ...IMPATIENT })).rejects.toMatchObject({
      code: 'BehindToken',
    });
    network.heal();
    expect(await read(majority, { level: 'causal', token })).toBe('new');
  });

  test('eventual writes succeed on both sides, and converge afterwards', async () => {
    const { minority, majority, network } = await partitionRegisters();
    const options = { level: 'eventual', ...PATIENT } as const;
    await Promise.all([minority.write('key', 'left', options), majority.write('key', 'right', options)]);
    expect([await read(minority), await read(majority)]).toEqual(['left', 'right']);
    network.heal();
    await expect.poll(async () => `${await read(minority)} ${await read(majority)}`).toMatch(/^(left|right) \1$/);
  });

  test('a write or deletion that names no level succeeds only on the side of the majority', async () => {
    const { minority, majority } = await partitionRegisters();
    await majority.write('key', 'right', PATIENT);
    for (const change of [() => minority.write('key', 'left', IMPATIENT), () => minority.delete('other', IMPATIENT)])
      await expect(change()).rejects.toMatchObject({
        outcome: 'unknown',
        message: expect.stringContaining('name the level'),
      });
  });

  test('weak writes succeed on both sides, and reach the members of their side', async () => {
    const { minority, majority, other } = await partitionRegisters();
    await minority.write('key', 'left', { level: 'weak' });
    await majority.write('key', 'right', { level: 'weak' });
    await expect.poll(() => read(other, { level: 'weak' })).toBe('right');
    expect(await read(minority, { level: 'weak' })).toBe('left');
  });
});

test('an acknowledged write survives kill -9', async () => {
  const cluster = await ProcessCluster.launch(polderProgram({}), 1);
  onTestFinished(() => cluster.close());
  const store = await connectTo(cluster.addresses[0]);
  await store.put('key', 'kept', { timeout: '60s' });
  await cluster.kill(cluster.members[0], 'SIGKILL');
  await cluster.repair();
  expect((await store.get('key', { timeout: '60s' })).entry?.text).toBe('kept');
});

test('with authentication, a client needs a password, and a role for the key', async () => {
  const { clientUrl } = await startTrackedMember({ name: 'm1', members: await loopbackMembers(1) });
  for (const [path, body] of [
    ['user/add', { name: 'root', password: 'admin' }],
    ['user/add', { name: 'ann', password: 'secret' }],
    ['role/add', { name: 'writer' }],
    ['role/grant', { name: 'writer', perm: { permType: 'READWRITE', key: btoa('mine') } }],
    ['user/grant', { user: 'root', role: 'root' }],
    ['user/grant', { user: 'ann', role: 'writer' }],
    ['enable', {}],
  ] as const) {
    const response = await fetch(`${clientUrl}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body) });
    expect(response.status, await response.text()).toBe(200);
  }
  await expect(connectTo(clientUrl)).rejects.toMatchObject({ code: 'Unauthenticated' });
  const store = await connectTo(clientUrl, { user: { name: 'ann', password: 'secret' } });
  await store.put('mine', 'allowed');
  await expect(store.put('theirs', 'denied')).rejects.toMatchObject({ code: 'PermissionDenied' });
});

test('a key disappears when its lease is not kept alive', async () => {
  const store = inProcess(await startTrackedMember({ timing: FAST_TIMING }));
  const putWithLease = async () =>
    store.put('key', 'leased', { lease: await store.lease({ ttl: '1s', keepAlive: false }) });
  const { revision } = await retryOn(putWithLease, ({ code }) => code === 'LeaseLost');
  await expect.poll(async () => (await store.get('key')).entry).toBeNull();
  expect((await store.get('key', { revision })).entry?.text).toBe('leased');
  await store.close();
});

test('a worker runs a job, which ends together with its write', async () => {
  const store = inProcess(await startTrackedMember());
  const payments = store.queue('payments');
  await payments.add({ order: 'A-17' });
  const stop = new AbortController();
  const pay = async (job) => {
    await store.transact(async (transaction) => {
      transaction.include(job.held, job.done);
      transaction.put(job.value.order, 'paid');
    });
    stop.abort();
  };
  await payments.work(pay, { signal: stop.signal });
  expect((await store.get('A-17')).entry?.text).toBe('paid');
  expect(await payments.status()).toMatchObject({ waiting: 0, running: 0 });
  await store.close();
});

test('a SQLite transaction reaches every member, and one that throws changes nothing', async () => {
  const { members } = await startClusterOf(
    (placement) => replicatedSqlite({ ...placement, timing: STABLE_TIMING }),
    (db) => db.migrate('create table seats (customer text)', PATIENT),
    { directory: temporaryDirectory() },
  );
  const [book] = members.map((db) =>
    db.transaction('book', (sql, customer) => {
      sql.prepare('insert into seats values (?)').run(customer);
      if (sql.prepare('select * from seats').all().length > 1) throw new Error('sold out');
    }),
  );
  await book('ann');
  await expect(book('ben')).rejects.toThrow('sold out');
  for (const db of members)
    expect(await db.read((sql) => sql.prepare('select * from seats').all(), PATIENT)).toEqual([{ customer: 'ann' }]);
});

test('the simulator finds that a counter in memory repeats itself after a crash', async () => {
  const program = (node) => {
    let last = 0;
    node.on('next', async () => ({ value: ++last }));
  };
  const unique = check('Unique', (history) => {
    const tickets = history.filter(({ type }) => type === 'ok').map(({ value }) => value);
    return { result: new Set(tickets).size === tickets.length ? 'valid' : 'invalid', sentence: 'a ticket is repeated' };
  });
  const tickets = scenario({ replicas: nodes({ name: 'tickets', members: 1, program }) })
    .workload(directWorkload('next', 'none', () => ({ f: 'next', key: 'ticket', value: null })))
    .check(unique);
  expect((await run(tickets, { seeds: 1 })).violations).toEqual([]);
  expect((await run(tickets.faults(crash()), { seeds: 3 })).violations[0]).toMatchObject({ rule: 'Unique' });
});
