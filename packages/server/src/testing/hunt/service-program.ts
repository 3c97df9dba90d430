/** A user's service. It performs the workload's operations with Polder's client, and tells the oracle what it sees. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, key, put } from '@polder/client';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT, HOSTS } from './hosts.ts';
import { request, toCredentials } from './member-requests.ts';
import { notAppliedError, oneAtATime, serveOperations } from './operation-server.ts';
import { completeKeyedJob, createKeyedJob, createWebSession } from './ordered-recipes.ts';

const LIMIT = { timeout: 3_000 };
const STRONG = { level: 'strong', ...LIMIT };
const MAJORITY = { copies: 'majority', ...LIMIT };
const LEASE_TTL_MS = 2_000;

const machine = Number(process.env.MEMBER);
const isRunning = oracle.trackProcess(machine);
const { acknowledged, notApplied, config } = oracle;
const endpoints = HOSTS.map((host) => `${host}:${CLIENT_PORT}`);
const options = { requireLeader: false, ...(config.hasAuth && { user: toCredentials('app') }) };
while (config.hasAuth && !oracle.isFormed) await sleep(50);
let store = null;
while (store === null) store = await connect(endpoints, options).catch(() => sleep(200, null));

const toNumber = ({ entry }) => (entry ? Number(entry.text) : null);
const pickHost = (number) => oracle.placedHosts[number % oracle.placedHosts.length];

/** Keys that begin with `s` are strong registers, and the others belong to the store. */
const linearizableOperations = {
  async read({ key: name }) {
    if (name.startsWith('s')) return toNumber(await store.registers.read(name, STRONG));
    const floor = oracle.revision;
    const result = await store.get(name, LIMIT);
    oracle.onRevision(floor, result.revision, 'get');
    return toNumber(result);
  },
  async write({ key: name, value }) {
    if (name.startsWith('s')) await store.registers.write(name, String(value), STRONG);
    else await putChecked(name, String(value));
    return value;
  },
  async cas({ key: name, value }) {
    const [expected, next] = value.map(String);
    const floor = oracle.revision;
    const { succeeded, revision } = await store.txn([key(name).is(expected)], [put(name, next)], [], LIMIT);
    oracle.onRevision(floor, revision, 'txn');
    if (!succeeded) throw notAppliedError('Mismatch');
    oracle.onChange(revision, name, next);
    return value;
  },
};

async function putChecked(name, text) {
  const floor = oracle.revision + 1;
  const { revision } = await store.put(name, text, LIMIT);
  oracle.onRevision(floor, revision, 'put');
  oracle.onChange(revision, name, text);
}

const storeRecipes = {
  async unique({ value }) {
    const name = `unique/${value}`;
    await oracle.trackWrite(name, putChecked(name, String(value).padEnd(value % 5 === 0 ? config.largeValueBytes : 0)));
  },
  async once({ value }) {
    const append = async (t) => t.put('list', JSON.stringify([...((await t.get('list'))?.json() ?? []), value]));
    try {
      await store.transact(append, { once: true, ...LIMIT });
      acknowledged.listItems.push(value);
    } catch (error) {
      if (error.outcome === 'notApplied') notApplied.listItems.push(value);
      throw error;
    }
  },
  async lock({ value }) {
    const lock = await store.lock('lock', { ttl: LEASE_TTL_MS, timeout: 2_000 });
    oracle.onLocked(lock, isRunning);
    try {
      await sleep(value % 7 === 0 ? 1_500 : 50);
      await store.txn([lock.held], [put('fenced', String(lock.token))], [], { timeout: 1_500 });
    } finally {
      oracle.onUnlocked(lock);
      await lock.release();
    }
  },
  async expiringLease({ value }) {
    const name = `leased/${value}`;
    oracle.onLeasePromised(name, oracle.nowUs + 1_000 * LEASE_TTL_MS);
    const lease = await store.lease({ ttl: LEASE_TTL_MS, keepAlive: false });
    await store.put(name, '', { lease, ...LIMIT });
  },
  async heldLease({ value }) {
    const name = `leased/${value}`;
    const lease = await store.lease({ ttl: 3_000 });
    oracle.heldLeases.set(name, { lease, isRunning });
    setTimeout(() => {
      oracle.heldLeases.delete(name);
      lease.close().catch(() => {});
    }, 6_000);
    await store.put(name, '', { lease, ...LIMIT });
  },
  keyedJob: createKeyedJob(store),
  async job({ value }) {
    await store.queue('jobs').add(value, LIMIT);
    acknowledged.jobs.add(value);
  },
};

/** A causal session of this process, which writes increasing numbers to a key of its own. */
const causal = { session: store.registers.session(), key: `own/${machine}/${oracle.nowUs}`, floor: 0 };

const registerRecipes = {
  webSession: createWebSession(store),
  async copies({ value }) {
    await store.registers.write(`copies/${value}`, '', { level: value % 2 ? 'eventual' : 'causal', ...MAJORITY });
    acknowledged.registers.add(`copies/${value}`);
  },
  async eventual({ value }) {
    const name = `eventual/${value % 3}`;
    if (value % 5 === 0) await store.registers.delete(name, LIMIT);
    else await store.registers.write(name, String(value), { ...LIMIT, ...(value % 7 === 0 && { ttl: 1_000 }) });
  },
  async weak({ value }) {
    await store.registers.write(`weak/${value % 2}`, String(value), { level: 'weak', ...LIMIT });
    await store.registers.read(`weak/${value % 2}`, { level: 'weak', ...LIMIT });
  },
  causal: oneAtATime(async ({ value }) => {
    const found = toNumber(await causal.session.read(causal.key, LIMIT)) ?? 0;
    if (found < causal.floor)
      oracle.fail('Read your writes', `a session wrote ${causal.floor}, and then read ${found}`);
    await causal.session.write(causal.key, String(value), MAJORITY).catch((error) => {
      // This write may still arrive after later ones, so the session moves on to another key.
      Object.assign(causal, { key: `${causal.key}+`, floor: 0 });
      throw error;
    });
    causal.floor = value;
  }),
  async sibling({ value }) {
    const merge = (siblings) => JSON.stringify([...new Set([...siblings.flatMap((each) => each.json()), value])]);
    await store.registers.update('siblings/set', merge, MAJORITY);
    acknowledged.siblings.add(value);
  },
};

const administration = {
  idle: ({ value }) => sleep(value),
  async transfer({ value }) {
    await request(pickHost(value), '/polder/members', { request: { type: 'transfer', to: 0 }, timeoutMs: 3_000 });
  },
  async compact({ value }) {
    const body = { revision: oracle.revision - 20, physical: value % 2 === 0 };
    if (body.revision > 10) await request(pickHost(value), '/v3/kv/compaction', body);
  },
  async changeMembers() {
    oracle.isChangeWanted ||= oracle.isFormed && !oracle.isHealed;
  },
};

/** Watches all keys from `from` on, and checks that no revision is skipped or repeated. */
async function watchAll(from) {
  let expected = from;
  oracle.watchPositions[machine] = from;
  for await (const change of store.watch({ prefix: '' }, { from })) {
    if (change.revision !== expected)
      oracle.fail('Gapless watch', `revision ${change.revision} came instead of ${expected}`);
    if (change.isLast) expected = change.revision + 1;
    oracle.watchPositions[machine] = expected;
    oracle.onChange(change.revision, change.key, change.type === 'put' ? change.entry.bytes : null);
  }
}

async function keepWatching() {
  for (let revision = 1; ; ) {
    await watchAll(revision + 1).catch((error) => {
      if (error.code !== 'Compacted' && !(error.code === 'Reset' && oracle.isRestoring))
        oracle.fail('Gapless watch', `a watch ended with ${error.code}: ${error.message}`);
    });
    for (revision = null; revision === null; )
      ({ revision } = await store.get('k0').catch(() => sleep(100, { revision: null })));
  }
}

async function completeJob(job) {
  await store.transact(async (t) => {
    t.include(job.held, job.done);
    t.put(`done/${job.value}`, String(Number((await t.get(`done/${job.value}`))?.text ?? 0) + 1));
  });
}

serveOperations({ ...linearizableOperations, ...storeRecipes, ...registerRecipes, ...administration });
if (oracle.divergedHost === null) void keepWatching();
const WORKER = { ttl: 3_000, concurrency: 2, attempts: 1_000, retry: () => 200 };
await Promise.all([
  config.recipes.includes('job') && store.queue('jobs').work(completeJob, WORKER),
  config.recipes.includes('keyedJob') && store.queue('keyed').work((job) => completeKeyedJob(store, job), WORKER),
]);
