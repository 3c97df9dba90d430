import { openStoreWithClockBehind } from '@polder/test-support/contracts/management-contract';
import { findUrlByLabel, pressButton, useServers, visibleText } from '@polder/test-support/contracts/page-contract';
import { runWorkerUntil } from '@polder/test-support/contracts/queue-contract';
import { type ContractContext, createTestFunction } from '@polder/test-support/contracts/world';
import { expect } from 'vitest';
import { createMemberWorld } from '../../test/worlds.ts';
import type { Job, Store } from '../store/types.ts';
import { queuePage } from './index.ts';

const HOUR_MS = 3_600_000;
const serve = useServers();
const test = createTestFunction(createMemberWorld);
const allowAll = { allow: () => true };

/** Adds jobs to the queue `mail` and dead-letters them. Their failure time is backdated by `agoMs`. */
async function addFailedJobs(context: ContractContext, ids: readonly string[], agoMs = 0): Promise<Store> {
  const store = await openStoreWithClockBehind(context, agoMs);
  const queue = store.queue('mail');
  const total = (await queue.failed()).length + ids.length;
  await queue.addAll(ids.map((id) => ({ id, value: 1 })));
  const failJob = () => Promise.reject(new Error('bounced', { cause: new Error('no such user') }));
  await runWorkerUntil(context, store, failJob, async () => (await queue.failed()).length === total, { attempts: 1 });
  return store;
}

test('retries the failed jobs of all pages, and returns to the first page', async (context) => {
  const store = await addFailedJobs(
    context,
    Array.from({ length: 120 }, (_, index) => `job ${index}`),
  );
  const send = await serve(queuePage(store, allowAll));
  const secondPage = await send(findUrlByLabel(await send('?queue=mail&list=failed'), 'Next page'));
  const resultText = visibleText(await pressButton(send, secondPage, 'Retry all failed jobs'));
  expect(resultText).toMatch(/120 Waiting 0 Running 0 Failed Requeued 120 failed jobs\. .* No job has failed/);
  expect(resultText).not.toContain('Retry all');
  expect(visibleText(await pressButton(send, secondPage, 'Retry all failed jobs'))).toContain('Nothing changed');
});

test('shows when jobs failed, expires the old ones, and discards the rest', async (context) => {
  await addFailedJobs(context, ['old'], 8.5 * 24 * HOUR_MS);
  await addFailedJobs(context, ['recent'], 3.5 * HOUR_MS);
  const store = await addFailedJobs(context, ['ahead'], -HOUR_MS);
  await store.put('queues/mail/failed/legacy', '{"value":1,"error":"no"}');
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=mail&list=failed');
  expect(visibleText(page)).toMatch(
    /ahead failed 0 s ago.* legacy failed Error.* old failed 8 days ago, at [\d-]{10} [\d:]{8} UTC.* recent failed 3 h ago/,
  );
  expect(visibleText(await pressButton(send, page, 'Older than 30 days'))).toContain('Nothing changed');
  expect(visibleText(await pressButton(send, page, 'Older than 1 day'))).toContain('Discarded 1 failed job.');
  expect((await store.queue('mail').failed()).map(({ id }) => id)).toEqual(['ahead', 'legacy', 'recent']);
  expect(visibleText(await pressButton(send, page, 'Discard all failed jobs'))).toContain(
    '0 Failed Discarded 3 failed jobs.',
  );
});

test('discards nothing if the age is invalid, or if the visitor is read-only', async (context) => {
  const store = await addFailedJobs(context, ['a'], HOUR_MS);
  const send = await serve(queuePage(store, allowAll));
  for (const age of ['', '&age=', '&age=7', '&age=-1d', '&age=soon']) {
    expect((await send(`?queue=mail&do=expire${age}`, 'POST')).status).toBe(400);
  }
  const sendReadOnly = await serve(queuePage(store, { allow: (_, access) => access === 'look' }));
  for (const query of ['list=failed', 'job=a'])
    expect((await sendReadOnly(`?queue=mail&${query}`)).body).not.toContain('"post"');
  expect((await sendReadOnly('?queue=mail&do=discard-all', 'POST')).status).toBe(403);
  expect(await store.queue('mail').failed()).toHaveLength(1);
});

test('finds a job by its id, and follows it through retry and cancellation', async (context) => {
  const store = await addFailedJobs(context, ['a/1', 'a/2']);
  await store.queue('mail').add(1, { id: 'later', after: '210m', key: 'ann' });
  const send = await serve(queuePage(store, allowAll));
  expect(visibleText(await send('?queue=mail&job=later'))).toContain('later due in 3 h · key ann');
  const failedJobPage = await send('?queue=mail&job=a%2F2');
  expect(visibleText(failedJobPage)).toMatch(/Find a\/2 failed .* 1 attempt .* Caused by: Error: no such user/);
  const waitingJobPage = await pressButton(send, failedJobPage, 'Retry');
  expect(visibleText(waitingJobPage)).toContain('a/2 has waited');
  expect(visibleText(await pressButton(send, waitingJobPage, 'Cancel this job'))).toMatch(
    /is cancelled.* No waiting, running or failed job/,
  );
});

test('retries and discards exactly the chosen job, although ids are long and start alike', async (context) => {
  const ids = ['a', 'b', 'c'].map((end) => `${'語'.repeat(1_000)}${end}`);
  const store = await addFailedJobs(context, ids);
  const send = await serve(queuePage(store, allowAll));
  await pressButton(send, await send(`?queue=mail&job=${encodeURIComponent(ids[1] ?? '')}`), 'Retry');
  await pressButton(send, await send('?queue=mail&list=failed'), 'Discard this job');
  expect(await store.queue('mail').waiting()).toMatchObject([{ id: ids[1] }]);
  const failed = await store.queue('mail').failed();
  expect(failed).toMatchObject([{ id: ids[2] }]);
  expect(await store.queue('mail').cancel(failed[0] ?? '', { unwind: true })).toBe(true);
});

test('shows how long a job has been running, both in the list and on the job’s own page', async (context) => {
  const store = await openStoreWithClockBehind(context, 3.5 * HOUR_MS);
  await store.queue('mail').add(1, { id: 'slow' });
  const send = await serve(queuePage(store, allowAll));
  const viewTexts: string[] = [];
  const captureViews = async (): Promise<void> => {
    for (const query of ['list=running', 'job=slow']) viewTexts.push(visibleText(await send(`?queue=mail&${query}`)));
  };
  await runWorkerUntil(context, store, captureViews, () => viewTexts.length === 2);
  expect(viewTexts).toEqual(Array(2).fill(expect.stringContaining('slow running for 3 h · attempt 1')));
});

test('shows the finished steps of a job as text, and warns before it cancels that job (Q15)', async (context) => {
  const store = await context.open();
  const queue = store.queue('mail');
  await queue.add(1, { id: 'A' });
  const handler = (job: Job<unknown>) => job.step('<b>charge', () => 'receipt 17').then(() => job.postpone('1h'));
  await runWorkerUntil(context, store, handler, async () => (await queue.get('A'))?.state === 'delayed');
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=mail');
  expect(visibleText(page)).toMatch(
    /1 finished step .*b.*charge: .*receipt 17.* removed halfway, and nothing is undone/,
  );
  expect(JSON.stringify(page)).not.toContain('<b>charge');
  await pressButton(send, page, 'Cancel this job');
  expect(await queue.get('A')).toBeNull();
});

/** Follows the links to the next pages, and returns each page's matches. */
async function collectPages(store: Store, list: string, pattern: RegExp): Promise<string[][]> {
  const send = await serve(queuePage(store, allowAll));
  const pages: string[][] = [];
  for (let page = await send(`?queue=mail&list=${list}`); ; page = await send(findUrlByLabel(page, 'Next page'))) {
    pages.push([...new Set(visibleText(page).match(pattern))]);
    if (!page.body.includes('Next page')) return pages;
  }
}

test('pages through ready, delayed and grouped jobs, and lists each once', async (context) => {
  const store = await context.open();
  const kinds = [{ priority: 'high' }, {}, { priority: 'low' }, { after: '1h' }, { key: 'ann' }] as const;
  const jobs = kinds.flatMap((options, kind) =>
    Array.from({ length: 33 }, (_, index) => ({ ...options, id: `job-${kind}-${index}`, value: 1 })),
  );
  await store.queue('mail').addAll(jobs);
  const pages = await collectPages(store, 'waiting', /job-\d-\d+/g);
  expect(pages.map(({ length }) => length)).toEqual([50, 50, 50, 15]);
  expect(pages.flat().toSorted()).toEqual(jobs.map(({ id }) => id).toSorted());
});

test('pages through more failed jobs with one id than fit on a page', async (context) => {
  const store = await context.open();
  const values = Array.from({ length: 60 }, (_, index) => `value-${index + 10}`);
  for (const value of values) await store.put(`queues/mail/failed/a%23b#${value}`, JSON.stringify({ value }));
  expect((await collectPages(store, 'failed', /value-\d+/g)).flat()).toEqual(values);
});

test('a search shows every job with that id', async (context) => {
  const store = await addFailedJobs(context, ['a']);
  await store.put('queues/mail/failed/a#2', JSON.stringify({ value: 'second', failedMs: Date.now() + 1 }));
  await store.queue('mail').add('third', { id: 'a', replace: true });
  const send = await serve(queuePage(store, allowAll));
  expect(visibleText(await send('?queue=mail&job=a'))).toMatch(/third.*second.*bounced/);
});

test('pages through the running jobs', async (context) => {
  const store = await context.open();
  const ids = Array.from({ length: 55 }, (_, index) => `job-${index}`);
  await store.queue('mail').addAll(ids.map((id) => ({ id, value: 1 })));
  const listed = Promise.withResolvers<string[][]>();
  let startedCount = 0;
  const handler = async (): Promise<void> => {
    if (++startedCount === ids.length) listed.resolve(collectPages(store, 'running', /job-\d+/g));
    await listed.promise;
  };
  await runWorkerUntil(context, store, handler, () => listed.promise.then(() => true), { concurrency: ids.length });
  expect((await listed.promise).flat()).toEqual(ids);
});

test('says what a job waits for, links to its failed child, and shows its result', async (context) => {
  const store = await context.open();
  const queue = store.queue('mail');
  await queue.add('parent', { id: 'A', keepResult: '1h' });
  let isBroken = true;
  const handler = (job: Job<unknown>) => {
    if (job.id !== 'A') return isBroken ? Promise.reject(new Error('closed')) : 'paid';
    return Promise.all([job.receive('<approval>'), job.fanOut('pay', [{ queue, value: 'child' }])]);
  };
  await runWorkerUntil(context, store, handler, async () => (await queue.failed()).length === 1, { attempts: 1 });
  const childId = (await queue.failed())[0]?.id ?? '';
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=mail&list=waiting');
  expect(visibleText(page)).toContain('Suspended jobs: 1 in receive, 1 in fanOut.');
  expect(visibleText(page)).toMatch(
    /A suspended Waits for the message (<|&lt;|&#60;)approval.*pay ?: 0 of 1 have ended/,
  );
  expect(visibleText(await send(findUrlByLabel(page, `<bdi>${childId}</bdi>`)))).toContain('Error: closed');
  isBroken = false;
  await Promise.all([queue.retryAll(), queue.send('A', '<approval>', 'yes')]);
  await runWorkerUntil(context, store, handler, async () => (await queue.get('A'))?.state === 'done');
  expect(visibleText(await send('?queue=mail&list=waiting&job=A'))).toMatch(/A completed .* Result: .*yes.*paid/);
});
