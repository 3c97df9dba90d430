import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import type * as client from '@polder/client/browser';
import type { WebStore } from '@polder/client/browser';
import { startMember } from '@polder/server';
import { chromium } from 'playwright-core';
import { expect, test } from 'vitest';
import { bundle, findChromium, serve } from './browser.ts';

/** Launch timeout. It is generous because Chromium starts slowly on a busy machine. */
const LAUNCH_TIMEOUT_MS = 120_000;
const ROOT = { name: 'root', password: 'secret' };

/** The global that holds the bundle's exports inside the browser page. */
declare const bundleExports: typeof client;

const executablePath = findChromium();

/** Runs in the page. */
async function exerciseStore([url, noCorsUrl, user]: readonly [string, string, typeof ROOT]) {
  const store: WebStore = await bundleExports.connect([url], { user, prefix: 'page/' });
  const changes = store.watch({ prefix: 'a' })[Symbol.asyncIterator]();
  const firstChange = changes.next();
  await store.put('a', 'größer');
  const newCount = await store.transact(async (t) => {
    const count = Number((await t.get('count'))?.text ?? 0) + 1;
    t.put('count', String(count));
    return count;
  });
  const change = (await firstChange).value;
  const getResult = await store.get('a');
  const corsError = await bundleExports.connect([noCorsUrl], { timeout: '2s' }).catch((error: Error) => error.message);
  await changes.return?.();
  await store.close();
  return {
    newCount,
    watchedText: change?.type === 'put' && change.entry.text,
    storedText: getResult.entry?.text,
    corsError,
  };
}

async function enableAuth(url: string): Promise<void> {
  const post = async (path: string, body: object): Promise<void> => {
    const response = await fetch(`${url}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body) });
    expect(response.status, path).toBe(200);
  };
  await post('user/add', ROOT);
  await post('role/add', { name: 'root' });
  await post('user/grant', { user: 'root', role: 'root' });
  await post('enable', {});
}

test.skipIf(executablePath === null)(
  '@polder/client/browser connects to a member from a page on an allowed origin',
  async () => {
    const script = await bundle(createRequire(import.meta.url).resolve('@polder/client/browser'));
    const { url, server } = await serve(script, () => 404);
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const memberOptions = { name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] };
    const members = [
      await startMember({ ...memberOptions, cors: [origin] }),
      await startMember(memberOptions),
    ] as const;
    const [corsUrl = '', noCorsUrl = ''] = members.map((member) => member.clientUrl ?? '');
    const browser = await chromium.launch({
      executablePath: executablePath ?? '',
      args: ['--no-sandbox'],
      timeout: LAUNCH_TIMEOUT_MS,
    });
    try {
      await enableAuth(corsUrl);
      const tab = await browser.newPage();
      await tab.goto(url, { timeout: LAUNCH_TIMEOUT_MS });
      const report = await tab.evaluate(exerciseStore, [corsUrl, noCorsUrl, ROOT] as const);
      expect(report).toEqual({
        newCount: 1,
        watchedText: 'größer',
        storedText: 'größer',
        corsError: expect.stringContaining('does not allow this page (--cors)'),
      });
    } finally {
      await browser.close();
      server.closeAllConnections();
      server.close();
      await Promise.all(members.map((member) => member.close()));
    }
  },
);
