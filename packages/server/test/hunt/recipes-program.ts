/** A user's service that runs every recipe without pause and with default settings, and tells the oracle what it sees. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@polder/client';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT, HOSTS } from './hosts.ts';

const service = oracle.onStarted(Number(process.env.MEMBER));
const endpoints = HOSTS.slice(0, 3).map((host) => `${host}:${CLIENT_PORT}`);
let store = null;
while (store === null) store = await connect(endpoints).catch(() => null);
service.isConnected = true;

/** Runs a recipe. The members are healthy, so any error breaks its promise. */
function start(rule, recipe) {
  recipe().catch((error) => oracle.fail(rule, `${service.id} got ${error.code}: ${error.message}`));
}

start('Lock', async () => {
  for (; ; service.lockCount++) {
    const lock = await store.lock('lock');
    oracle.onLocked(lock, service.isRunning);
    await sleep(500);
    lock.signal.throwIfAborted();
    oracle.onUnlocked(lock);
    await lock.release();
  }
});

start('Election', () => {
  const serve = async ({ signal }) => {
    oracle.onElected(service);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    oracle.fail('Election', `${service.id} lost its term: ${signal.reason.message}`);
  };
  return store.lead('leader', serve, { value: service.id });
});
start('Election', async () => {
  for await (const leader of store.leader('leader')) service.seenLeader = leader?.value;
});

start('Discovery', () => store.register('api', service.id, service.id));
start('Discovery', async () => {
  for await (const instances of store.follow({ prefix: 'services/api/' }))
    oracle.onInstances(
      service,
      [...instances.values()].map((entry) => entry.json()),
    );
});

for (const [name, options] of Object.entries(oracle.rateLimits)) {
  start('Rate limit', async () => {
    for (const limit = store.rateLimit(name, options); ; oracle.onPermit(name)) await limit.take();
  });
}

const queue = store.queue('jobs');
start('Queue', () => queue.work(({ value }) => oracle.onJob(service, value)));
start('Queue', async () => {
  for (; ; await sleep(8_000)) {
    const job = `${service.id}/${service.addCount + 1}`;
    const isDelayed = service.addCount % 2 === 1;
    await queue.add(job, isDelayed ? { after: '2s' } : {});
    oracle.onJobAdded(service, job, isDelayed);
  }
});

for (const [name, times] of Object.entries(oracle.schedules))
  start('Schedule', () => store.schedule(name, ({ dueMs }) => oracle.onScheduledRun(service, name, dueMs), times));
