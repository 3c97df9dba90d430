/** Contract tests of the queue page (the job queue's web dashboard) and the queue metrics, on any store. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type BasicStore, put, type RangeResult, type Store } from '@polder/client';
import { queueMetrics, queuePage } from '@polder/client/queue-page';
import { afterAll, describe, expect } from 'vitest';
import { type ContractContext, createTestFunction, SkippingClock, type StartFixture } from './world.ts';

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/**
 * Sends an HTTP request. `url` is a path or a query string. Unlike `fetch`, this function can set headers that are
 * reserved for browsers.
 */
type SendRequest = (url: string, method?: string, headers?: Readonly<Record<string, string>>) => Promise<Reply>;

export const SAME_ORIGIN_HEADERS = { 'sec-fetch-site': 'same-origin' } as const;

/** Returns a function that starts HTTP servers on loopback. They are closed after the tests. */
export function useServers(): (listener: RequestListener, path?: string) => Promise<SendRequest> {
  const servers: Server[] = [];
  afterAll(() => {
    for (const server of servers) server.close();
  });
  return async (listener, base = '/') => {
    const server = createServer(listener).listen(0, '127.0.0.1');
    servers.push(server);
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    return (url, method = 'GET', headers = method === 'POST' ? SAME_ORIGIN_HEADERS : {}) =>
      new Promise((resolve, reject) => {
        const path = url.startsWith('/') ? url : base + url;
        const outgoing = request({ host: '127.0.0.1', port, path, method, headers, agent: false }, (response) => {
          const { statusCode: status = 0, headers } = response;
          response.toArray().then((chunks) => resolve({ status, headers, body: chunks.join('') }), reject);
          response.setEncoding('utf8');
        });
        outgoing.on('error', reject).end();
      });
  };
}

const unescapeHtml = (markup: string): string =>
  markup.replace(/&#(\d+);/g, (_, code: string) => String.fromCharCode(Number(code)));

/** Returns the visible text of the page. */
export function visibleText({ body }: Reply): string {
  const [, main = ''] = /<main>(.*)<\/main>/s.exec(body) ?? [];
  return unescapeHtml(main.replace(/<\/?(span|bdi|time)[^>]*>/g, '').replace(/<[^>]*>/g, ' ')).replace(/\s+/g, ' ');
}

/** Returns the URL of the first button or link with this label. */
export function findUrlByLabel({ body }: Reply, label: string): string {
  const [, url] = new RegExp(`(?:action|href)="([^"]*)">(?:<button>)?${label}<`).exec(body) ?? [];
  if (url === undefined) throw new Error(`The page has no "${label}".`);
  return unescapeHtml(url);
}

/** Submits a button's form and follows the redirect. */
export async function pressButton(send: SendRequest, page: Reply, label: string): Promise<Reply> {
  const { status, headers } = await send(findUrlByLabel(page, label), 'POST');
  expect(status).toBe(303);
  return send(headers.location ?? '');
}

/** Adds a job and runs a worker that fails it permanently. */
async function addFailedJob(
  context: ContractContext,
  store: Store,
  name: string,
  id: string,
  error: Error,
): Promise<void> {
  const queue = store.queue(name);
  await queue.add({ to: id }, { id });
  const stop = new AbortController();
  const worker = queue.work(() => Promise.reject(error), { attempts: 1, signal: stop.signal });
  await context.waitUntil(async () => (await queue.failed()).some((job) => job.id === id));
  stop.abort();
  await worker;
}

/** Writes failed jobs directly, without creating any other key of their queue. */
async function writeFailedJobs(store: Store, name: string, ids: readonly string[]): Promise<void> {
  // Earlier releases of Polder store failed jobs under the same keys, so this layout is fixed.
  const keyPrefix = `queues/${name}/failed/`;
  await store.txn(
    [],
    ids.map((id) => put(keyPrefix + encodeURIComponent(id), '{"value":1,"error":"no"}')),
  );
}

/**
 * Wraps a store to measure its range reads: `entriesRead` is the number of entries returned, and `keysCounted` is the
 * number of keys matched.
 */
function createMeteredStore(store: BasicStore): { store: BasicStore; entriesRead: number; keysCounted: number } {
  const record = ({ entries, count }: RangeResult): void => {
    meter.entriesRead += entries.length;
    meter.keysCounted += count;
  };
  const range: BasicStore['range'] = async (...input) => {
    const result = await store.range(...input);
    record(result);
    return result;
  };
  const txn: BasicStore['txn'] = async (...input) => {
    const result = await store.txn(...input);
    for (const rangeResult of result.read) record(rangeResult);
    return result;
  };
  const meter = { store: { ...store, range, txn }, entriesRead: 0, keysCounted: 0 };
  return meter;
}

const allowAll = { allow: () => true };

export function pageContract(name: string, start: StartFixture): void {
  describe.concurrent(`the queue page on ${name}`, () => {
    const serve = useServers();
    buttonContract(start, serve);
    listContract(start, serve);
    sizeContract(start, serve);
    metricsContract(start);
  });
}

type Serve = ReturnType<typeof useServers>;

function buttonContract(start: StartFixture, serve: Serve): void {
  const test = createTestFunction(start);

  test('shows the whole error of a failed job, and retries or discards the job', async (context) => {
    const store = await context.open();
    const message = `${'long '.repeat(200)}end of the message`;
    await addFailedJob(context, store, 'mail', 'a/1', new Error(message, { cause: new Error('connection refused') }));
    await addFailedJob(context, store, 'mail', 'b&2', new Error('bounced'));
    const send = await serve(queuePage(store, allowAll));
    const page = await send('?queue=mail&list=failed');
    expect(visibleText(page)).toMatch(
      /a\/1 failed .* 1 attempt .* end of the message at .* Caused by: Error: connection refused/,
    );
    const pageAfterRetry = await pressButton(send, page, 'Retry');
    expect(visibleText(pageAfterRetry)).toContain('1 Waiting 0 Running 1 Failed The job was requeued');
    expect(visibleText(await pressButton(send, page, 'Retry'))).toContain('Nothing changed');
    expect(visibleText(await pressButton(send, pageAfterRetry, 'Discard this job'))).toContain('The job is discarded.');
    expect(await store.queue('mail').waiting()).toMatchObject([{ id: 'a/1', value: { to: 'a/1' } }]);
    expect(await store.queue('mail').failed()).toEqual([]);
  });

  test('cancels a waiting job, and pauses and resumes its queue', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add(1, { id: 'first', priority: 'high' });
    await queue.add(2, { id: 'second', after: '90m' });
    const send = await serve(queuePage(store, allowAll));
    const page = await send('?queue=mail');
    expect(visibleText(page)).toMatch(
      /No workers are running.* first has waited .* high priority .* second due in \d+ min/,
    );
    const pausedPage = await pressButton(send, await pressButton(send, page, 'Cancel this job'), 'Pause');
    expect(await queue.status()).toEqual({ waiting: 1, running: 0, isPaused: true });
    expect(visibleText(pausedPage)).toContain('Paused: workers take no jobs. No job is ready.');
    expect(visibleText(await pressButton(send, page, 'Cancel this job'))).toContain('The job was not cancelled');
    await pressButton(send, pausedPage, 'Resume');
    expect(await queue.status()).toEqual({ waiting: 1, running: 0, isPaused: false });
  });
}

function listContract(start: StartFixture, serve: Serve): void {
  const test = createTestFunction(start);

  test('shows running jobs with their progress', async (context) => {
    const store = await context.open();
    await store.queue('video').add(1, { id: 'film', key: 'ann' });
    const [progressReported, mayFinish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const stop = new AbortController();
    const worker = store.queue('video').work(
      (job) =>
        job
          .report({ done: 300, total: 1_200 })
          .then(progressReported.resolve)
          .then(() => mayFinish.promise),
      { signal: stop.signal },
    );
    await progressReported.promise;
    const send = await serve(queuePage(store, allowAll));
    const [overviewPage, runningPage] = [await send(''), await send('?queue=video&list=running')];
    stop.abort();
    mayFinish.resolve();
    await worker;
    expect(visibleText(overviewPage)).toContain('video 0 1 0 – 1');
    expect(visibleText(runningPage)).toMatch(/1 worker runs.* film running for .* · attempt 1 · key ann 300 of 1,200/);
  });

  test('discovers every queue, including those with unusual names or no waiting jobs', async (context) => {
    const store = await context.open();
    const renderMetrics = queueMetrics(store);
    const listQueueNames = async (): Promise<string[]> =>
      [...(await renderMetrics()).matchAll(/^polder_queue_paused\{queue="(.*)"\}/gm)].map(([, name = '']) => name);
    await store.queue('mail').add(1);
    for (const key of ['queues/note', 'queues/mail/note', 'queues/own/data/1', 'queues/%/due/1'])
      await store.put(key, '');
    expect(await listQueueNames()).toEqual(['mail']);
    const queuesWithFailedJobs = ['mail/bulk', 'mail/bulk/eu', 'mail-2', 'a b', '100%', '\uFB01', '😀'];
    for (const name of queuesWithFailedJobs) await writeFailedJobs(store, name, ['x']);
    await store.queue('ü/ö').add(1, { key: 'failed' });
    await store.queue('zzz').pause();
    await store.put('queues/old/one/jobs/7/value', '1');
    const expectedNames = [...queuesWithFailedJobs, 'mail', 'ü/ö', 'zzz', 'old/one'].toSorted();
    expect([await listQueueNames(), await listQueueNames()]).toEqual([expectedNames, expectedNames]);
    await store.queue('zzz').resume();
    await renderMetrics();
    expect(await listQueueNames()).not.toContain('zzz');
  });
}

function sizeContract(start: StartFixture, serve: Serve): void {
  const test = createTestFunction(start);
  const JOB_COUNT = 2_000;

  test('reads only the front of a long queue, and counts its jobs only once for the overview', async (context) => {
    const store = await context.open();
    // Add in batches: if all jobs were added concurrently, the last ones would time out on a busy machine.
    for (let first = 0; first < JOB_COUNT; first += 100) {
      await Promise.all(Array.from({ length: 100 }, (_, index) => store.queue('long').add(first + index)));
    }
    for (const name of ['a', 'b', 'z']) await store.queue(name).add(1);
    const meter = createMeteredStore(store);
    const send = await serve(queuePage(meter.store, allowAll));
    expect(visibleText(await send(''))).toContain('2,003 jobs waiting');
    meter.keysCounted = 0;
    await send('');
    expect(meter.keysCounted).toBe(JOB_COUNT + 3);
    const page = await send('?queue=long');
    expect(visibleText(page)).toContain('These are the first 50 of 2,000.');
    const cancelUrl = findUrlByLabel(page, 'Cancel this job');
    await send(cancelUrl, 'POST');
    expect((await send(cancelUrl, 'POST')).headers.location).toContain('no-cancel');
    expect(meter.entriesRead).toBeLessThan(JOB_COUNT / 4);
  });

  test('paginates failed jobs, and can start at a given id', async (context) => {
    const store = await context.open();
    const ids = Array.from({ length: 120 }, (_, index) => `job ${String(index).padStart(3, '0')}`);
    await writeFailedJobs(store, 'mail', ids);
    const meter = createMeteredStore(store);
    const send = await serve(queuePage(meter.store, allowAll));
    const extractIds = (page: Reply): string[] => visibleText(page).match(/job \d{3}/g) ?? [];
    const first = await send('?queue=mail&list=failed');
    expect(meter.entriesRead).toBeLessThan(60);
    const second = await send(findUrlByLabel(first, 'Next page'));
    const third = await send(findUrlByLabel(second, 'Next page'));
    expect([first, second, third].flatMap(extractIds)).toEqual(ids);
    expect(visibleText(third)).not.toContain('Next page');
    expect(extractIds(await send('?queue=mail&list=failed&from=job+118'))).toEqual(['job 118', 'job 119']);
  });
}

function metricsContract(start: StartFixture): void {
  createTestFunction(start)(
    'exports the counts in Prometheus format, and computes the oldest job’s age from ready jobs only',
    async (context) => {
      const clock = new SkippingClock(context.world.clock);
      clock.skip(-3_600_000);
      const laggingStore = await context.open({ clock });
      await laggingStore.queue('mail').add(1, { priority: 'low' });
      await laggingStore.queue('say "\\\n').add(1, { after: '2h' });
      const store = await context.open();
      await store.queue('mail').add(2);
      await store.queue('mail').pause();
      await writeFailedJobs(store, 'mail', ['x', 'y', 'z']);
      const text = await queueMetrics(store)();
      const lines = text.split('\n');
      expect(lines.filter((line) => line.includes('"mail"'))).toEqual([
        'polder_queue_waiting_jobs{queue="mail"} 2',
        'polder_queue_running_jobs{queue="mail"} 0',
        'polder_queue_retrying_jobs{queue="mail"} 0',
        'polder_queue_failed_jobs{queue="mail"} 3',
        expect.stringMatching(/^polder_queue_oldest_ready_job_age_seconds\{queue="mail"\} 3[5-9]\d\d(\.\d+)?$/),
        'polder_queue_workers{queue="mail"} 0',
        'polder_queue_paused{queue="mail"} 1',
      ]);
      expect(lines).toContain('polder_queue_oldest_ready_job_age_seconds{queue="say \\"\\\\\\n"} 0');
      expect([lines[1], lines.at(-1)]).toEqual(['# TYPE polder_queue_waiting_jobs gauge', '']);
    },
  );
}
