/** Browser tests of the queue page: its forms, its script, and its protection against cross-site requests. */
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { inProcess, type Store } from '@polder/client';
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

  test('cancels a job after confirmation, and refreshes the counts but not the list', async () => {
    const queue = store.queue('mail');
    await queue.addAll([{ value: 1 }, { value: 2 }]);
    await page.goto(url);
    await page.getByRole('link', { name: 'mail' }).click();
    await page.getByText('Cancel …').first().click();
    await page.getByRole('button', { name: 'Cancel this job' }).click();
    await page.getByText('The job is cancelled.').waitFor();
    expect(await queue.waiting()).toMatchObject([{ value: 2 }]);
    await queue.add(3);
    await page.getByRole('link', { name: '2 Waiting' }).waitFor();
    expect(await page.getByRole('listitem').count()).toBe(1);
    isAllowed = false;
    await page.getByText('These figures are out of date. You may not see this page.').waitFor();
    isAllowed = true;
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
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    for (const query of [
      '',
      `?queue=${longName}`,
      `?queue=${longName}&list=failed&from=x`,
      `?queue=${longName}&job=${longName}`,
    ]) {
      await page.goto(url + query);
      await page.evaluate(axe.source);
      expect(await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))')).toEqual([]);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
    }
  });
});
