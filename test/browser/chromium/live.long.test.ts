/** Tests the lab's Live view of a real cluster, in the page that `polder up` serves. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { symlinkSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import axe from 'axe-core';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { chromiumPath, launch } from './chromium.ts';
import { createPointer, findCentre } from './pointer.ts';

const POLDER_BIN = fileURLToPath(new URL('../../../packages/cli/bin/polder.js', import.meta.url));
const VIEWPORTS = [
  { width: 1440, height: 900 },
  { width: 390, height: 844 },
];

const executablePath = chromiumPath();
if (executablePath === null) console.warn('skipped: chromium is not installed (apt-get install chromium)');

describe.skipIf(executablePath === null)('a real cluster in the lab', () => {
  let browser: Browser;
  let directory: string;
  let cluster: ChildProcess;
  let labUrl = '';
  let memberUrl = '';

  beforeAll(async () => {
    directory = temporaryDirectory();
    cluster = spawn(
      process.execPath,
      [POLDER_BIN, 'up', '--base-port=0', '--members', '3', '--breakable', '--data', join(directory, 'data')],
      {
        env: { ...process.env, XDG_STATE_HOME: join(directory, 'state'), NO_COLOR: '1' },
        stdio: ['pipe', 'pipe', 'pipe'],
      },
    );
    cluster.stdout?.on('data', (text: Buffer) => {
      memberUrl ||= /http:\S+/.exec(text.toString())?.[0] ?? '';
    });
    for await (const line of createInterface({ input: cluster.stderr as NodeJS.ReadableStream })) {
      labUrl ||= /simulated one: (\S+)#live/.exec(line)?.[1] ?? '';
      if (line.startsWith('The cluster stays up')) break;
    }
    cluster.stderr?.resume();
    browser = await launch(executablePath as string);
  });

  afterAll(async () => {
    await browser?.close();
    if (cluster?.exitCode === null) {
      const exited = once(cluster, 'exit');
      cluster.kill('SIGTERM');
      await exited;
    }
  });

  /** Calls a member's etcd JSON API. */
  async function callEtcdApi(method: string, body: object): Promise<void> {
    const response = await fetch(`${memberUrl}/v3/${method}`, { method: 'POST', body: JSON.stringify(body) });
    expect(response.ok, await response.text()).toBe(true);
  }
  const base64 = (text: string): string => Buffer.from(text).toString('base64');

  async function openLiveView(url = labUrl): Promise<Page> {
    const page = await browser.newPage({ viewport: VIEWPORTS[0] ?? null });
    page.setDefaultTimeout(120_000);
    page.on('pageerror', (error) => expect.fail(error.stack ?? error.message));
    const { origin } = new URL(url);
    page.on('request', (request) => expect(new URL(request.url()).origin).toBe(origin));
    await page.goto(`${url}#live`);
    return page;
  }

  async function expectAccessible(page: Page): Promise<void> {
    await page.evaluate(axe.source);
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      for (const size of VIEWPORTS) {
        await page.setViewportSize(size);
        const { violations } = await page.evaluate(() => (globalThis as unknown as { axe: typeof axe }).axe.run());
        const problems = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
        expect(problems, `${colorScheme}, ${size.width} pixels wide`).toEqual([]);
        expect(await page.evaluate<number>('document.documentElement.scrollWidth')).toBeLessThanOrEqual(size.width);
      }
    }
    await page.setViewportSize(VIEWPORTS[0] ?? { width: 0, height: 0 });
  }

  /** Starts `polder lab` for the test. */
  async function startLab(...flags: readonly string[]): Promise<{ lab: ChildProcess; url: string }> {
    const env = { ...process.env, XDG_STATE_HOME: join(directory, 'state') };
    const lab = spawn(process.execPath, [POLDER_BIN, 'lab', ...flags], { env, stdio: ['ignore', 'pipe', 'ignore'] });
    onTestFinished(() => void lab.kill('SIGKILL'));
    const [line] = (await once(lab.stdout, 'data')) as [Buffer];
    return { lab, url: line.toString().trim().replace(/#.*/, '') };
  }

  async function openForTest(url = labUrl): Promise<Page> {
    const page = await openLiveView(url);
    onTestFinished(() => page.close());
    await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
    return page;
  }

  test('finds all members from one address, and says so while its server is silent', async () => {
    const { lab, url } = await startLab('--endpoints', memberUrl);
    const page = await openForTest(url);
    lab.kill('SIGSTOP');
    await page.getByRole('heading', { name: 'The server of this page has gone silent.' }).waitFor();
    expect(await page.locator('.badge-live').count()).toBe(0);
    lab.kill('SIGCONT');
    await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
  });

  test('waits for a cluster that cannot be located when the page connects', async () => {
    // The lab's server refuses a stopped cluster on the default ports in the same way, but tests must not use those.
    const link = join(directory, 'link');
    symlinkSync(join(directory, 'data'), link, 'junction');
    const { url } = await startLab('--data', link);
    unlinkSync(link);
    const page = await openLiveView(url);
    onTestFinished(() => page.close());
    await page.getByRole('heading', { name: 'Waiting for the cluster.' }).waitFor();
    symlinkSync(join(directory, 'data'), link, 'junction');
    await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
  });

  test('opens a folder whose name is not UTF-8, and follows its keys and their values', async () => {
    const put = (name: string, value: string): Promise<void> =>
      callEtcdApi('kv/put', { key: Buffer.from(`\xff/${name}`, 'latin1').toString('base64'), value: base64(value) });
    await put('first', '');
    const page = await openForTest();
    await page.getByRole('button', { name: 'Keys' }).click();
    await page.getByRole('button', { name: '\\xff/' }).click();
    await page.getByRole('button', { name: /^first/ }).waitFor();
    await put('second', 'old value');
    await page.getByRole('button', { name: /^second/ }).click();
    await page.getByText('old value').waitFor();
    await put('second', 'new value');
    await page.getByText('new value').waitFor();
  });

  test('offers only to start members while all are stopped, and marks the keys as old until they are back', async () => {
    const page = await openForTest();
    await page.getByRole('button', { name: 'Keys' }).click();
    await page.locator('.keys').waitFor({ state: 'attached' });
    const names = ['m1', 'm2', 'm3'];
    for (const name of names) {
      await page.getByRole('button', { name: `Replica ${name}` }).press('Enter');
      await page.getByRole('button', { name: `Replica ${name}, stopped` }).waitFor();
    }
    await page.getByText('This list is out of date.').waitFor();
    expect(await page.getByRole('button', { name: /^(Stop|Cut the network)/ }).count()).toBe(0);
    for (const name of names) await page.getByRole('button', { name: `Bring back ${name}` }).press('Enter');
    await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
    await page.getByText('This list is out of date.').waitFor({ state: 'hidden' });
  });

  test('the notice of a failed action goes when a member comes back', async () => {
    const [page, otherPage] = await Promise.all([openForTest(), openForTest()]);
    await page.getByRole('button', { name: 'Replica m1' }).press('Enter');
    await page.getByRole('button', { name: 'Replica m1, stopped' }).waitFor();
    await page.route('**/live/act', (route) =>
      route.fulfill({ status: 409, json: { error: 'The cluster is not running.' } }),
    );
    await page.getByRole('button', { name: 'Bring back m1' }).press('Enter');
    await page.getByText('The cluster is not running.').waitFor();
    await otherPage.getByRole('button', { name: 'Bring back m1' }).press('Enter');
    await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
    await expect.poll(() => page.locator('.notice').textContent()).toBe('');
  });

  test('a double click on a button, a replica or a link has one effect', async () => {
    const page = await openForTest();
    const actions: string[] = [];
    page.on('request', (request) => {
      if (request.method() === 'POST') actions.push(request.postDataJSON().type);
    });
    const button = (name: string | RegExp) => page.getByRole('button', { name });
    const press = await createPointer(page, 'mouse');
    const restart = async (): Promise<void> => {
      await button(/^Bring back/).press('Enter');
      await page.getByRole('heading', { name: 'All three members are up' }).waitFor();
    };

    const stopPoint = await findCentre(button(/^Stop m/));
    await press(stopPoint, 0);
    await press(stopPoint, 300);
    await button(/^Bring back/).waitFor();
    await button(/^Replica m\d, leader/).waitFor();
    await press(await findCentre(button(/^Stop m/)), 600, 2);
    await press(stopPoint, 600);
    await restart();
    expect(actions.splice(0)).toEqual(['stop', 'start']);

    const replicaPoint = await findCentre(button('Replica m1'));
    await press(replicaPoint, 2_000);
    await button('Replica m1, stopped').waitFor();
    await press(replicaPoint, 2_600);
    await restart();
    expect(actions.splice(0)).toEqual(['stop', 'start']);

    const linkPoint = await findCentre(page.locator('.chord .reach').last());
    await press(linkPoint, 4_000);
    await button('Heal the network').waitFor();
    await press(linkPoint, 4_600);
    await page.keyboard.press('h');
    await button('Cut the network').waitFor();
    expect(actions).toEqual(['cut', 'cut']);
  });

  test('can stop a member and browse keys, and requires a login once auth is enabled', async () => {
    await callEtcdApi('kv/put', { key: base64('shop/greeting'), value: base64('<b>hello</b>') });
    const page = await openLiveView();
    const leader = page.getByRole('button', { name: /^Replica m\d, leader/ });
    await leader.waitFor();
    await expectAccessible(page);
    // Read the leader's name only now, because the leader may change during the slow accessibility check.
    const firstLeader = (await leader.getAttribute('aria-label'))?.match(/m\d/)?.[0] ?? '';
    await page.getByRole('button', { name: `Stop ${firstLeader}` }).click();
    await page.getByRole('button', { name: `Replica ${firstLeader}, stopped` }).waitFor();
    await leader.waitFor();
    await page.getByRole('heading', { name: `${firstLeader} does not answer` }).waitFor();
    await page.keyboard.press('r');
    await page.getByRole('button', { name: `Replica ${firstLeader}, follower` }).waitFor();

    await page.getByRole('button', { name: 'Keys' }).click();
    await page.getByRole('button', { name: 'shop/' }).click();
    await page.getByRole('button', { name: 'greeting' }).click();
    // The value must be shown as text, not rendered as HTML.
    await page.getByText('<b>hello</b>').waitFor();
    await expectAccessible(page);

    await callEtcdApi('auth/user/add', { name: 'root', password: 'secret' });
    await callEtcdApi('auth/user/grant', { user: 'root', role: 'root' });
    await callEtcdApi('auth/enable', {});
    await page.getByRole('heading', { name: 'This cluster requires a login.' }).waitFor();
    expect(await page.getByText('hello').count()).toBe(0);
    expect(await page.getByRole('button', { name: /^Replica/ }).count()).toBe(0);
    await expectAccessible(page);
    await page.getByLabel('User').fill('root');
    await page.getByLabel('Password').fill('wrong');
    await page.keyboard.press('Enter');
    await page.getByText('The user or the password is wrong.').waitFor();
    await page.getByLabel('Password').fill('secret');
    await page.keyboard.press('Enter');
    await leader.waitFor();
    await page.close();
  });

  test('`polder lab` offers the Live view only while the cluster runs', async () => {
    const getLabUrl = async (): Promise<string> => {
      const env = { ...process.env, XDG_STATE_HOME: join(directory, 'state') };
      const lab = spawn(process.execPath, [POLDER_BIN, 'lab'], { env, stdio: ['ignore', 'pipe', 'ignore'] });
      const [line] = (await once(lab.stdout, 'data')) as [Buffer];
      lab.kill('SIGTERM');
      return line.toString();
    };
    // The page offers the Live view only if its URL has a `secret` parameter, so checking the URL is enough.
    expect(await getLabUrl()).toContain('?secret=');
    const exited = once(cluster, 'exit');
    cluster.kill('SIGTERM');
    await exited;
    expect(await getLabUrl()).not.toContain('?secret=');
  });
});
