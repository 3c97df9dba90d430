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
const { acknowledged, config } = oracle;
const endpoints = HOSTS.map((host) => `${host}:${CLIENT_PORT}`);
const options = { requireLeader: false, ...(config.hasAuth && { user: toCredentials('app') }) };
const operations = Promise.withResolvers();
serveOperations(operations.promise);
while (config.hasAuth && !oracle.isFormed) await sleep(50);
const connectPatiently = () => connect(endpoints, options).catch(() => sleep(200).then(connectPatiently));
let store = await connectPatiently();

const toNumber = ({ entry }) => (entry ? Number(entry.text) : null);
const writeRegister = (name, value, terms, registers = store.registers) =>
  oracle.trackWrite(name, value, registers.write(name, String(value), terms));

async function readRegister(name, terms, registers = store.registers) {
  const value = toNumber(await registers.read(name, terms));
  oracle.onSeen(name, value);
  return value;
}

const pickHost = (number) => oracle.placedHosts[number % oracle.placedHosts.length];

/** Keys that begin with `s` are strong registers, and the others belong to the store. */
const linearizableOperations = {
  async read({ key: name }) {
    if (name.startsWith('s')) return readRegister(name, STRONG);
    const floor = oracle.revision;
    const result = await store.get(name, LIMIT);
    oracle.onRevision(floor, result.revision, 'get');
    if (result.entry) oracle.onChange(result.entry.revision, name, result.entry.bytes);
    return toNumber(result);
  },
  async write({ key: name, value }) {
    if (name.startsWith('s')) await writeRegister(name, value, STRONG);
    else await putChecked(name, String(value));
    return value;
  },
  async cas({ key: name, value }) {
    const [expected, next] = value.map(String);
    const floor = oracle.revision;
    const swap = async () => {
      const { succeeded, revision } = await store.txn([key(name).is(expected)], [put(name, next)], [], LIMIT);
      oracle.onRevision(floor, revision, 'txn');
      if (succeeded) return oracle.onChange(revision, name, next);
      // The history's checker ignores a failed operation.
      const found = await store.get(name, { revision, ...LIMIT }).catch(() => null);
      if (found?.entry?.text === expected) oracle.fail('Comparisons', `${name} was ${expected}, but was not swapped`);
      throw notAppliedError('Mismatch');
    };
    await oracle.trackWrite(name, next, swap());
    return value;
  },
};

async function putChecked(name, text, terms = {}) {
  const floor = oracle.revision + 1;
  const { revision } = await oracle.trackWrite(name, text.trim(), store.put(name, text, { ...LIMIT, ...terms }));
  oracle.onRevision(floor, revision, 'put');
  oracle.onChange(revision, name, text);
}

const storeRecipes = {
  async unique({ value }) {
    const name = `unique/${value}`;
    await putChecked(name, String(value).padEnd(value % 5 === 0 ? config.largeValueBytes : 0));
    acknowledged.keys.add(name);
  },
  async once({ value }) {
    const append = async (t) => t.put('list', JSON.stringify([...((await t.get('list'))?.json() ?? []), value]));
    await oracle.trackWrite('list', value, store.transact(append, { once: true, ...LIMIT }));
    acknowledged.listItems.push(value);
  },
  async lock({ value }) {
    const lock = await store.lock('lock', { ttl: `${LEASE_TTL_MS}ms`, timeout: 2_000 });
    oracle.onLocked(lock, isRunning);
    try {
      await sleep(value % 7 === 0 ? 1_500 : 50);
      const write = store.txn([lock.held], [put('fenced', String(lock.token))], [], { timeout: 1_500 });
      const { succeeded, revision } = await oracle.trackWrite('fenced', lock.token, write);
      if (succeeded) oracle.onChange(revision, 'fenced', String(lock.token));
      else if (!lock.signal.aborted) oracle.fail('Lock', `token ${lock.token} was lost without notice`);
    } finally {
      oracle.onUnlocked(lock);
      await lock.release();
    }
  },
  async expiringLease({ value }) {
    const name = `leased/${value}`;
    oracle.onLeasePromised(name, oracle.nowUs + 1_000 * LEASE_TTL_MS);
    const lease = await store.lease({ ttl: `${LEASE_TTL_MS}ms`, keepAlive: false });
    await putChecked(name, '', { lease });
  },
  async heldLease({ value }) {
    const name = `leased/${value}`;
    const lease = await store.lease({ ttl: '3s' });
    oracle.heldLeases.set(name, { lease, isRunning });
    setTimeout(
      () => {
        oracle.heldLeases.delete(name);
        lease.close().catch(() => {});
      },
      value % 2 === 0 ? 3_000 : Math.max(1, (oracle.faultPhaseUs - oracle.nowUs) / 1_000),
    );
    await putChecked(name, '', { lease });
  },
  keyedJob: createKeyedJob(store),
  async job({ value }) {
    await oracle.trackWrite(`done/${value}`, 1, store.queue('jobs').add(value, LIMIT));
    acknowledged.jobs.add(value);
  },
};

/** A causal session of this process, which writes numbers to a key of its own. */
const causal = { session: store.registers.session(), key: `own/${machine}/${oracle.nowUs}`, floor: 0 };

const registerRecipes = {
  webSession: createWebSession(store),
  async copies({ value }) {
    await writeRegister(`copies/${value}`, value, { level: value % 2 ? 'eventual' : 'causal', ...MAJORITY });
    acknowledged.registers.add(`copies/${value}`);
  },
  async eventual({ value }) {
    const name = `eventual/${value % 3}`;
    await readRegister(name, LIMIT);
    if (value % 5 === 0) await store.registers.delete(name, LIMIT);
    else await writeRegister(name, value, { ...LIMIT, ...(value % 7 === 0 && { ttl: '1s' }) });
  },
  async weak({ value }) {
    await readRegister(`weak/${value % 2}`, { level: 'weak', ...LIMIT });
    await writeRegister(`weak/${value % 2}`, value, { level: 'weak', ...LIMIT });
  },
  causal: oneAtATime(async ({ value }) => {
    const found = (await readRegister(causal.key, LIMIT, causal.session)) ?? 0;
    if (found !== causal.floor)
      oracle.fail('Read your writes', `a session wrote ${causal.floor}, and then read ${found}`);
    await writeRegister(causal.key, value, MAJORITY, causal.session).catch((error) => {
      // This write may still arrive after later ones, so the session moves on to another key.
      Object.assign(causal, { key: `${causal.key}+`, floor: 0 });
      throw error;
    });
    causal.floor = value;
  }),
  async sibling({ value }) {
    const merge = (siblings) => JSON.stringify([...new Set([...siblings.flatMap((each) => each.json()), value])]);
    await oracle.trackWrite('siblings/set', value, store.registers.update('siblings/set', merge, MAJORITY));
    acknowledged.siblings.add(value);
  },
};

const administration = {
  async idle({ value }) {
    await sleep(value);
    while (!oracle.isFormed && !oracle.isHealed) await sleep(50);
  },
  async transfer({ value }) {
    await request(pickHost(value), '/polder/members', { request: { type: 'transfer', to: 0 }, timeoutMs: 3_000 });
  },
  async compact({ value }) {
    const revision = Math.max(oracle.revision >> 1, oracle.revision - 20);
    await request(pickHost(value), '/v3/kv/compaction', { revision, physical: value % 2 === 0 });
    if (revision > 1 && (await store.get('k0', { revision: revision - 1, ...LIMIT }).catch(() => null)) !== null)
      oracle.fail('Compaction', `revision ${revision - 1} is readable after a compaction`);
  },
  async changeMembers() {
    oracle.isChangeWanted ||= oracle.isFormed && !oracle.isHealed;
  },
};

/** Watches all keys from `from` on, and checks that no revision is skipped or repeated. */
async function watchAll(from, signal) {
  let expected = from;
  oracle.watchPositions[machine] = from;
  for await (const change of store.watch({ prefix: '' }, { from, signal })) {
    if (change.revision !== expected)
      oracle.fail('Gapless watch', `revision ${change.revision} came instead of ${expected}`);
    if (change.isLast) expected = change.revision + 1;
    oracle.watchPositions[machine] = expected;
    oracle.onChange(change.revision, change.key, change.type === 'put' ? change.entry.bytes : null);
    if (config.hasSlowReaders && !oracle.isHealed && oracle.draw(16) === 0) await sleep(oracle.draw(1_000));
  }
}

async function keepWatching(signal) {
  for (let revision = 1; !signal.aborted;) {
    await watchAll(revision + 1, signal).catch((error) => {
      if (error.code !== 'Compacted' && !signal.aborted)
        oracle.fail('Gapless watch', `a watch ended with ${error.code}: ${error.message}`);
    });
    for (revision = null; revision === null && !signal.aborted;)
      ({ revision } = await store.get('k0').catch(() => sleep(100, { revision: null })));
  }
}

async function completeJob(job) {
  await store.transact(async (t) => {
    t.include(job.held, job.done);
    t.put(`done/${job.value}`, String(Number((await t.get(`done/${job.value}`))?.text ?? 0) + 1));
  });
}

function startLoops(signal) {
  if (oracle.divergedHost === null) void keepWatching(signal);
  const worker = { ttl: '3s', concurrency: 2, attempts: 1_000, retry: () => 200, signal };
  if (config.recipes.includes('job')) void store.queue('jobs').work(completeJob, worker);
  if (config.recipes.includes('keyedJob'))
    void store.queue('keyed').work((job) => completeKeyedJob(store, job), worker);
}

operations.resolve({ ...linearizableOperations, ...storeRecipes, ...registerRecipes, ...administration });
const firstLoops = new AbortController();
startLoops(firstLoops.signal);
if (config.restoresBackup) {
  // A client never changes its cluster, so a program connects again after a restore.
  while (!oracle.isRestored) await sleep(200);
  firstLoops.abort();
  store = await connectPatiently();
  startLoops(new AbortController().signal);
}
