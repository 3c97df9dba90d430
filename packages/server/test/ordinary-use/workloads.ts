/** The kinds of work in README.md. Each gets a function that connects a new client. */
import { setTimeout as sleep } from 'node:timers/promises';
import { oracle as meter } from '../hunt/current-oracle.ts';

const concurrently = (length, run) => Promise.all(Array.from({ length }, (_, index) => run(index)));
const countFailure = () => void meter.failedCount++;
const recordSince = (startUs) => meter.latenciesMs.push((meter.nowUs - startUs) / 1_000);

async function time(operation) {
  const startUs = meter.nowUs;
  await operation().catch(countFailure);
  recordSince(startUs);
}

/** Returns the number of seconds, which stand for the operations. */
async function idle(connect) {
  const seconds = 20;
  await connect();
  meter.begin();
  await sleep(seconds * 1_000);
  return seconds;
}

const oneCaller = (operation) => async (connect) => {
  const store = await connect();
  for (let count = -50; count < 50; count++) {
    if (count === 0) meter.begin();
    await time(() => operation(store));
    await sleep(107);
  }
};

const bursts = (write) => async (connect) => {
  const store = await connect();
  for (let count = -2; count < 3; count++) {
    await sleep(3_000);
    if (count === 0) meter.begin();
    await concurrently(200, (index) => time(() => write(store, `key/${index}`, new Uint8Array(1_000))));
  }
};

const importValues = (total, valueBytes) => async (connect) => {
  const store = await connect();
  let next = 0;
  meter.begin();
  await concurrently(64, async () => {
    while (next < total) await time(() => store.put(`key/${next++}`, new Uint8Array(valueBytes)));
  });
};

async function contendForLock(connect) {
  const stores = await concurrently(8, connect);
  const takeTurn = async (store) => {
    const lock = await store.lock('lock');
    await sleep(10);
    lock.signal.throwIfAborted();
    await lock.release();
  };
  meter.begin();
  await concurrently(stores.length, async (index) => {
    for (let count = 0; count < 8; count++) await time(() => takeTurn(stores[index]));
  });
}

const increment = (store, workMs = 0, options = {}) =>
  store.transact(async (t) => {
    const count = Number((await t.get('count'))?.text ?? 0);
    if (workMs > 0) await sleep(workMs);
    t.put('count', String(count + 1));
  }, options);

async function incrementInBurst(connect) {
  const stores = await concurrently(2, connect);
  meter.begin();
  await concurrently(200, (index) => time(() => increment(stores[index % 10 === 0 ? 1 : 0])));
}

async function incrementBesideSlow(connect) {
  const store = await connect();
  const slow = concurrently(40, (index) => increment(store, 20 + 10 * index, { timeout: '10m' }));
  await sleep(500);
  meter.begin();
  for (let count = 0; count < 10; count++) {
    await concurrently(5, () => time(() => increment(store)));
    await sleep(430);
  }
  await slow;
}

const jobs = (concurrency) => async (connect) => {
  const total = 120;
  await concurrently(16, async (worker) => {
    let processor = Promise.resolve();
    const runJob = async ({ value: addedUs }) => {
      meter.workers.add(worker);
      processor = processor.then(() => sleep(1_000));
      await processor;
      recordSince(addedUs);
    };
    void (await connect()).queue('jobs').work(runJob, { concurrency });
  });
  const queue = (await connect()).queue('jobs');
  await sleep(20_000);
  meter.begin();
  for (let count = 0; count < total; count++)
    await Promise.all([queue.add(meter.nowUs).catch(countFailure), sleep(160)]);
  while (meter.latenciesMs.length + meter.failedCount < total) await sleep(100);
};

const put = (store) => store.put('key', new Uint8Array(100));

export const WORKLOADS = {
  nothing: idle,
  puts: oneCaller(put),
  'put, then read': oneCaller((store) => put(store).then(() => store.get('key'))),
  'bursts of puts': bursts((store, key, value) => store.put(key, value)),
  'bursts of strong writes': bursts((store, key, value) => store.registers.write(key, value, { level: 'strong' })),
  'small import': importValues(1_500, 1_000),
  'large import': importValues(400, 50_000),
  lock: contendForLock,
  'burst of transactions': incrementInBurst,
  'transactions beside slow ones': incrementBesideSlow,
  'jobs, concurrency 1': jobs(1),
  'jobs, concurrency 10': jobs(10),
};
