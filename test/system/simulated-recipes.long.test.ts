/** The client's locks, queues and other recipes in the simulator: how faults hit them, and what stories say of them. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatStory } from '@polder/core/simulation/internal';
import { simulatedCluster } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { root } from '@polder/test-support/tree';
import {
  aimAt,
  check,
  directWorkload,
  narrateRun,
  pause,
  program,
  redis,
  scenario,
  seconds,
  simulate,
} from '@polder/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';

const { hosts, endpoints } = simulatedCluster({ members: 1 });

function writeProgram(source: string): string {
  const folder = temporaryDirectory();
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  const prologue = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { connect, put } from '@polder/client';
    const open = (options) => connect(${JSON.stringify(endpoints)}, { timeout: '2m', ...options });`;
  writeFileSync(join(folder, 'main.mjs'), prologue + source);
  return join(folder, 'main.mjs');
}

describe('a pause in a test body', () => {
  const READ = "const next = String(Number((await store.get('count')).entry?.text ?? 0) + 1);";

  /** Two workers run `increment` under a lock. It returns the number that it has written. */
  async function search(stores: string, increment: string, seeds: number): Promise<string> {
    const filePath = writeProgram(`
      import assert from 'node:assert/strict';
      import test from 'node:test';
      import { simulate } from '@polder/testing';
      import Redis from 'ioredis';
      test('it', simulate(async () => {
        const [a, b] = await Promise.all(${stores}.map(async (store) => {
          const lock = await store.lock('counter');
          try { ${increment} } finally { await lock[Symbol.asyncDispose](); }
        }).map((result) => result.catch((error) => error)));
        assert.ok(a !== b, 'both wrote the same number');
      }));`);
    const errorSpy = vi.spyOn(console, 'error').mockImplementation(() => {});
    onTestFinished(() => errorSpy.mockRestore());
    const options = { hosts: { ...hosts, cache: redis() }, out: temporaryDirectory(), seeds, shrinkForMs: 0 };
    const run = simulate(() => {}, { ...options, faults: ['pause'] });
    return run({ name: 'it', fullName: 'it', filePath }).then(
      () => 'passed',
      ({ message }) => message.replace(/\s+/g, ' '),
    );
  }

  test.each([
    [
      'the store, with two clients',
      '[await open(), await open()]',
      `${READ} await store.put('count', next); return next;`,
    ],
    [
      'Redis, with one client',
      'Array(2).fill(await open())',
      `const cache = new Redis('cache'); const next = Number(await cache.get('count')) + 1;
      await cache.set('count', next); return next;`,
    ],
  ])('expires a lock that does not fence %s', async (_, stores, increment) => {
    expect(await search(stores, increment, 100)).toMatch(
      /both wrote the same.*pauses for.*the lease is lost.*loses the lock "counter".*acquires the lock "counter"/,
    );
  });

  test('does not blame a lock with fencing', async () => {
    const increment = `${READ} return (await store.txn([lock.held], [put('count', next)])).succeeded ? next : {};`;
    expect(await search('[await open(), await open()]', increment, 15)).toBe('passed');
  });
});

test('a shortened story of a job that pays twice has the faults, the lost lease and both attempts', async () => {
  const file = writeProgram(`
    import { createServer } from 'node:http';
    const store = await open();
    const payouts = store.queue('payouts');
    payouts.work(({ id, attempt }) => sleep(400).then(() => store.put('paid/' + id + '/' + attempt, id)), { ttl: '1s' });
    createServer((request, response) => payouts.add(100, { id: request.url.slice(1) })
      .then(() => store.range({ prefix: 'paid/' }))
      .then(({ entries }) => response.end(JSON.stringify(entries.map(({ text }) => text))), () => response.destroy()),
    ).listen(80);`);
  const replicas = await program(file, {
    members: 2,
    hosts,
    operation: async ({ value }, { fetch }) => (await fetch(`http://localhost/${JSON.stringify(value)}`)).json(),
  });
  const paidOnce = check('Paid once', (history) => {
    const lists = history.flatMap(({ value }) => (Array.isArray(value) ? [value] : []));
    const [id] = lists.flatMap((ids) => ids.filter((each, index) => ids.indexOf(each) < index));
    return id === undefined ? { result: 'valid', sentence: '' } : { result: 'invalid', sentence: String(id) };
  });
  const timing = { timeScaleUs: seconds(2), faultPhaseUs: seconds(12), thinkUs: seconds(0.4), timeoutUs: seconds(15) };
  const payouts = scenario({ replicas, clients: 2, ...timing })
    .workload(directWorkload('payouts', 'none', ({ fresh }) => ({ f: 'add', key: '', value: fresh() })))
    .faults(aimAt('members', pause()))
    .check(paidOnce);
  let story = [];
  for (let seed = 1; seed <= 10 && story.length === 0; seed++) ({ story } = await narrateRun(payouts, seed));
  const id = story.at(-1).event.sentence;
  const text = formatStory(story, { members: 3, widthColumns: 2_000, maxMoments: 30 });
  for (const attempt of [1, 2]) {
    expect(text).toContain(`job ${id} starts attempt ${attempt}`);
    expect(text).toContain(`Put \`paid/${id}/${attempt} `);
  }
  expect(text).toContain('the lease is lost');
  expect(text).toMatch(/leaves out \d+ other jobs/);
  expect(text.match(/is paused/g)).toHaveLength(story.filter(({ event }) => event.fault?.type === 'pause').length);
  expect(text).not.toMatch(/queues\/|Lease|Txn|Watch/);
});

async function narrate(source: string): Promise<string> {
  const file = writeProgram(`${source}; throw new Error('the end');`);
  const replicas = await program(file, { members: 1, hosts, operation: () => null });
  const { story } = await narrateRun(scenario({ replicas, faultPhaseUs: seconds(20) }), 1);
  return formatStory(story, { members: 2, widthColumns: 2_000, maxMoments: Number.POSITIVE_INFINITY });
}

test("a story tells what each recipe does, and shows only the program's requests", async () => {
  const text = await narrate(`
    const store = await open({ prefix: 'app/' });
    const lock = await store.lock('a', { ttl: '1s' });
    await Promise.all([store.lock('a'), sleep(500).then(() => lock.release())]);
    await store.lead('b', async () => { for await (const _ of store.leader('b')) return store.put('leading', '1'); });
    await (await store.register('c', 'one', 80)).close();
    await store.rateLimit('d', { limit: 1, per: '1s' }).take();
    await store.breakerVotes().cast('e', { observer: 'one', sequence: 1, forMs: 1000 });
    await new Promise((done) => store.schedule('f', () => store.put('scheduled', '1').then(done), { every: '1h' }));
    const queue = store.queue('g');
    await store.transact(async (transaction) => {
      transaction.put('ordered', '1');
      await queue.add(5, { id: '6', key: 'k', transaction });
    }, { once: true });
    await new Promise((done) => queue.work((job) => store.txn([job.held], [job.done, put('paid', '1')]).then(done)));
    await sleep(2000)`);
  for (const phrase of [
    'acquires the lock "a" with token',
    'waits for the lock "a"',
    'releases the lock "a"',
    'acquires the leadership of "b"',
    'learns that the leader of "b"',
    'registers "services/c/one" as 80',
    'takes a permit of "rates/d"',
    'votes to open the breaker "e"',
    'starts the run of "schedules/f"',
    'asks to add job 6 to "g" with 5',
    'job 6 starts attempt 1',
    'ends attempt 1 of job 6 as "done"',
  ])
    expect(text).toContain(phrase);
  expect(text).not.toMatch(/is lost|loses/);
  expect(text.match(/(?<=sends ).*?(?= to polder-1)/g)).toEqual([
    'Put `app/leading 1`',
    'Put `app/scheduled 1`',
    'Txn `app/ordered 1`',
    'Txn `app/paid 1`',
  ]);
});

test("a story shows a request that shares a batch with a recipe's", async () => {
  const text = await narrate(`
    const store = await open({ batch: true });
    await Promise.all([store.breakerVotes().withdraw('a', 'b'), store.put('mine', '1')])`);
  expect(text).toMatch(/sends Txn `.*mine 1`/);
});
