/** Browser tests of the queue page: its forms, its script, and its protection against cross-site requests. */
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError, inProcess, type Job, type Queue, type Store } from '@polder/client';
import { queuePage } from '@polder/client/queue-page';
import { type Member, startMember } from '@polder/server';
import axe from 'axe-core';
import fastify from 'fastify';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { chromiumPath, launch } from './chromium.ts';

const executablePath = chromiumPath();
if (executablePath === null) console.warn('skipped: chromium is not installed (apt-get install chromium)');

const servers: Server[] = [];
let member: Member;
let store: Store;
let browser: Browser;
let page: Page;
let url = '';
let isAllowed = true;

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/admin/jobs`;
}

/** Runs a worker until the job is suspended. */
async function suspend(queue: Queue<unknown>, id: string, handler: (job: Job<unknown>) => unknown): Promise<void> {
  const stop = new AbortController();
  const worker = queue.work(handler, { signal: stop.signal });
  await expect.poll(async () => (await queue.get(id))?.state).toBe('delayed');
  stop.abort();
  await worker;
}

describe.skipIf(executablePath === null)('the queue page in a browser', () => {
  beforeAll(async () => {
    member = await startMember();
    store = inProcess(member);
    url = await serve(queuePage(store, { allow: () => isAllowed }));
    browser = await launch(executablePath ?? '');
    page = await browser.newPage();
    page.setDefaultTimeout(120_000);
  });
  afterAll(async () => {
    await browser.close();
    for (const server of servers) server.close();
    await store.close();
    await member.close();
  });

  test('cancels a job after confirmation, and holds the list only while it is in use', async () => {
    const queue = store.queue('mail');
    await queue.addAll([{ value: 1 }, { value: 2 }]);
    await page.goto(url);
    await page.getByRole('link', { name: 'mail' }).click();
    await page.getByText('Cancel …').first().click();
    await page.getByRole('button', { name: 'Cancel this job' }).click();
    await page.getByText('The job is cancelled.').waitFor();
    expect(await queue.waiting()).toMatchObject([{ value: 2 }]);
    await page.getByRole('listitem').hover();
    await queue.add(3);
    await page.getByRole('link', { name: '2 Waiting' }).waitFor();
    expect(await page.getByRole('listitem').count()).toBe(1);
    await page.getByText('The jobs have changed.').waitFor();
    await page.mouse.move(0, 0);
    await page.getByRole('listitem').nth(1).waitFor();
    isAllowed = false;
    await page.getByText('These figures are out of date. You may not see this page.').waitFor();
    isAllowed = true;
    await page.getByText('These figures are out of date.').waitFor({ state: 'hidden' });
  });

  test("a row's button spares the other jobs with its id", async () => {
    const queue = store.queue('twins');
    for (const value of [1, 2, 3]) await store.put(`queues/twins/failed/doc#${value}`, JSON.stringify({ value }));
    const firstRow = page.getByRole('listitem').first();
    await page.goto(`${url}?queue=twins&list=failed`);
    await firstRow.getByText('Discard …').click();
    await firstRow.getByRole('button', { name: 'Discard this job' }).click();
    await page.getByText('The job is discarded.').waitFor();
    await firstRow.getByRole('button', { name: 'Retry' }).click();
    await page.getByText('The job was requeued').waitFor();
    expect(await queue.failed()).toMatchObject([{ value: 3 }]);
    await queue.retry('doc');
    await page.goto(`${url}?queue=twins`);
    await firstRow.getByText('Cancel …').click();
    await firstRow.getByRole('button', { name: 'Cancel this job' }).click();
    await page.getByText('The job is cancelled.').waitFor();
    expect(await queue.waiting()).toMatchObject([{ value: 3 }]);
  });

  test.each([
    ['at once', false],
    ['after the answer has moved another row under the pointer', true],
  ])('ignores a second click that comes %s, and names the job', async (name, awaitsAnswer) => {
    const queue = store.queue(name);
    for (const id of ['a', 'b', 'c', 'd']) await store.put(`queues/${name}/failed/${id}`, '{"value":1,"error":"no"}');
    const page = await browser.newPage();
    onTestFinished(() => page.close());
    // The page measures the gesture with this clock, which only the test advances.
    await page.addInitScript('globalThis.nowMs = 0; performance.now = () => nowMs;');
    await page.goto(`${url}?${new URLSearchParams({ queue: name, list: 'failed' })}`);
    const waitForNote = (id: string) =>
      page
        .getByRole('status')
        .filter({ hasText: `Its id: ${id}` })
        .waitFor();
    const retryButtons = page.getByRole('button', { name: 'Retry', exact: true });
    await retryButtons.last().click();
    await waitForNote('d');
    await page.evaluate('nowMs = 2000');
    const { x, y } = (await retryButtons.first().boundingBox()) ?? expect.fail('no button');
    await page.mouse.click(x + 5, y + 5, { clickCount: awaitsAnswer ? 1 : 2 });
    await waitForNote('a');
    expect(await page.getByRole('status').textContent()).toContain('was requeued');
    if (awaitsAnswer) await page.mouse.click(x + 5, y + 5);
    await queue.add(1);
    await page.getByRole('link', { name: '3 Waiting' }).waitFor();
    expect((await queue.failed()).map(({ id }) => id)).toEqual(['b', 'c']);
    await page.evaluate('nowMs = 2000');
    await page.mouse.click(x + 5, y + 5);
    await waitForNote('b');
  });

  test('writes nothing for a visitor who may only look, and keeps the jobs of a nested name apart', async () => {
    for (const id of ['value', 'a', 'b']) await store.put(`queues/old/jobs/failed/${id}`, '{"value":1,"error":"no"}');
    await store.put('queues/old/failed/own', '{"value":1,"error":"no"}');
    await store.put('queues/old/failed/failed/foreign', '{"value":1,"error":"no"}');
    const { revision } = await store.put('queues/old/jobs/first/value', '1');
    const lookOnlyUrl = await serve(queuePage(store, { allow: (_, access) => access === 'look' }));
    for (const query of ['', '&list=running', '&job=first']) {
      await page.goto(`${lookOnlyUrl}?queue=old${query}`);
      await page.getByText('Not listed: 1 job in the layout of an earlier release.').waitFor();
    }
    await page.getByRole('link', { name: '1 Failed' }).click();
    await page.getByRole('heading', { name: 'own' }).waitFor();
    await page.goto(lookOnlyUrl);
    expect((await store.get('any')).revision).toBe(revision);
    await page.goto(`${url}?queue=old`);
    await page.getByRole('heading', { name: 'first' }).waitFor();
    expect(await store.queue('old/jobs').failed()).toHaveLength(3);
  });

  test('an empty list shows the jobs that fail later, with their bulk buttons', async () => {
    await page.goto(`${url}?queue=later&list=failed`);
    await page.getByText('No job has failed').waitFor();
    await store.put('queues/later/failed/late', '{"value":1,"error":"no"}');
    await page.getByRole('heading', { name: 'late', exact: true }).waitFor();
    await page.getByText('Retry all …').waitFor();
    expect(await page.getByText('No job has failed').count()).toBe(0);
  });

  test("leaves its error page when the store is back, and keeps an action's warning", async () => {
    let isDown = true;
    const fail = () => Promise.reject(new ClientError('Timeout', 'unknown', 'No member answered.'));
    const txn: Store['txn'] = (...input) => (isDown ? fail() : store.txn(...input));
    await page.goto(`${await serve(queuePage({ ...store, txn, put: fail }, { allow: () => true }))}?queue=outage`);
    await page.getByText('No member answered.').waitFor();
    isDown = false;
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('alert').waitFor();
    await page.getByText('No jobs are waiting.').waitFor();
    expect(await page.getByRole('alert').textContent()).toMatch(
      /^Pausing the queue ended with an error: .*The change may have been applied/,
    );
  });

  test('says that it is out of date while its server hangs', async () => {
    const handler = queuePage(store, { allow: () => true });
    let gate: Promise<unknown> = Promise.resolve();
    await page.goto(await serve((request, response) => void gate.then(() => handler(request, response))));
    const release = new AbortController();
    gate = once(release.signal, 'abort');
    await page.getByText('The server has not answered yet.').waitFor();
    release.abort();
    await page.getByText('out of date').first().waitFor({ state: 'hidden' });
  });

  test('has a next page of waiting jobs, and cancels those of all pages', async () => {
    await store.queue('many').addAll(Array.from({ length: 69 }, (_, value) => ({ value })));
    await page.goto(`${url}?queue=many`);
    await page.getByRole('link', { name: 'Next page' }).click();
    await page.getByRole('link', { name: 'First page' }).waitFor();
    expect(await page.getByRole('listitem').count()).toBe(19);
    await page.getByText('Cancel all …').click();
    await page.getByRole('button', { name: 'Cancel all waiting jobs' }).click();
    await page.getByText('Cancelled 69 waiting jobs.').waitFor();
  });

  test.each(['a\nb', '\r\nc\r\nd'])('finds the job %j in a queue whose name has a line break', async (id) => {
    await store.queue('two\nlines').add('found', { id });
    await page.goto(`${url}?queue=two%0Alines&list=running`);
    await page.getByLabel('Job id').fill(id);
    await page.keyboard.press('Enter');
    await page.getByRole('listitem').waitFor();
    expect(await page.getByLabel('Job id').inputValue()).toBe(id.replaceAll('\r', ''));
  });

  test.each(['a\rb', 'a\r\nb', 'a\0b'])('Find stays in the queue %j', async (name) => {
    await store.queue(name).add('found', { id: 'x' });
    await page.goto(`${url}?${new URLSearchParams({ queue: name, list: 'running' })}`);
    await page.getByLabel('Job id').fill('x');
    await page.keyboard.press('Enter');
    await page.waitForURL(/job=x/);
    expect(new URL(page.url()).searchParams.get('queue')).toBe(name);
    expect(await page.getByRole('listitem').count()).toBe(1);
  });

  test('keeps a message that was not sent, and sends it once despite a lost answer and a double click', async () => {
    const queue = store.queue('plans');
    await queue.add('first', { id: 'ann' });
    await suspend(queue, 'ann', (job) => (job.value === 'first' ? job.continue('second') : job.receive('change')));
    const page = await browser.newPage();
    onTestFinished(() => page.close());
    await page.goto(`${url}?queue=plans`);
    await page.getByText('Send change …').click();
    const field = page.getByLabel('The message as JSON');
    const button = page.getByRole('button', { name: 'Send' });
    for (const [json, problem] of [
      ['pro', 'The message is not JSON'],
      [JSON.stringify('x'.repeat(20_000)), 'The message is too long'],
    ] as const) {
      await field.fill(json);
      await button.click();
      await page.getByText(problem).waitFor();
      expect(await field.inputValue()).toBe(json);
    }
    await field.fill('{\n"plan": "プロ + 100%"}');
    await page.route(
      /do=send/,
      (route) =>
        route
          .fetch({ headers: { ...route.request().headers(), 'sec-fetch-site': 'same-origin' } })
          .then(() => route.abort()),
      { times: 1 },
    );
    await button.click();
    await page.getByText('It is safe to press Send again.').waitFor();
    expect((await queue.get('ann'))?.messages).toHaveLength(1);
    await button.dblclick();
    await page.getByText('The message is stored.').waitFor();
    expect((await queue.get('ann'))?.messages).toMatchObject([{ name: 'change', value: { plan: 'プロ + 100%' } }]);
  });

  test('works in Fastify: finding a job, and retrying, expiring and discarding failed jobs', async () => {
    const handler = queuePage(store, { allow: () => true });
    const app = fastify({ forceCloseConnections: true });
    app.all('/jobs', (request, reply) => handler(request.raw, reply.hijack().raw));
    onTestFinished(() => app.close());
    const queue = store.queue('bills');
    const confirmAction = async (actionLabel: string, buttonName: string, expectedText: string): Promise<void> => {
      await page.getByText(actionLabel).click();
      await page.getByRole('button', { name: buttonName }).click();
      await page.getByText(expectedText).waitFor();
    };
    const failAll = async (): Promise<void> => {
      const stop = new AbortController();
      const workerDone = queue.work(() => Promise.reject(new Error('declined')), { attempts: 1, signal: stop.signal });
      await page.getByRole('link', { name: '2 Failed' }).waitFor();
      stop.abort();
      await workerDone;
      await page.getByRole('link', { name: '2 Failed' }).click();
    };
    await queue.addAll(['a&b', 'c d'].map((id) => ({ id, value: id })));
    await page.goto(`${await app.listen({ host: '127.0.0.1', port: 0 })}/jobs?queue=bills`);
    await page.getByLabel('Job id').fill('c d');
    await page.getByRole('button', { name: 'Find' }).click();
    await page.waitForURL(/job=c/);
    expect(await page.getByRole('heading', { level: 2 }).allTextContents()).toEqual(['c d']);
    await failAll();
    await confirmAction('Retry all …', 'Retry all failed jobs', 'Requeued 2 failed jobs.');
    await failAll();
    await confirmAction('Expire …', 'Older than 7 days', 'Nothing changed');
    await confirmAction('Discard all …', 'Discard all failed jobs', 'Discarded 2 failed jobs.');
    expect(await queue.failed()).toEqual([]);
  });

  test("another site can neither submit the page's forms nor embed the page in a frame", async () => {
    const markup = `<iframe src="${url}"></iframe><form method="post" action="${url}?queue=mail&do=pause"><button>Win</button></form>`;
    await page.goto(await serve((_, response) => response.setHeader('content-type', 'text/html').end(markup)));
    expect(await page.frameLocator('iframe').getByRole('heading', { name: 'Queues' }).count()).toBe(0);
    await page.getByRole('button').click();
    await page.getByText('nothing was changed').waitFor();
    expect((await store.queue('mail').status()).isPaused).toBe(false);
  });

  test.each([
    [1440, 'light'],
    [390, 'dark'],
  ] as const)('is accessible at %i px, %s, even with long names', async (width, colorScheme) => {
    const longName = 'x'.repeat(300);
    await store.queue(longName).add(longName, { id: longName });
    await store.put(`queues/${longName}/failed/${longName}`, JSON.stringify({ value: longName, error: longName }));
    const tree = store.queue(`tree-${width}`);
    await tree.add(1, { id: longName });
    const children = [{ queue: tree, value: 2, after: '1h' }] as const;
    await suspend(tree, longName, (job) => Promise.all([job.fanOut('pay', children), job.receive('x'.repeat(100))]));
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    for (const query of [
      '',
      `?queue=${longName}`,
      `?queue=${longName}&list=failed&from=x`,
      `?queue=${longName}&job=${longName}`,
      `?queue=tree-${width}`,
      `?queue=tree-${width}&job=${longName}`,
    ]) {
      await page.goto(url + query);
      await page.evaluate(axe.source);
      expect(await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))')).toEqual([]);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
    }
  });
});
