/** Tests sharing the lab: static hosting under a subpath, links, link previews and the responsive header. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeSite } from '../../../scripts/site.ts';
import { DESKTOP, expectAccessible, lacksChromium, PHONE, serveLab } from './lab-page.ts';

const MIME_TYPES: Record<string, string> = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' };
const BASE_PATH = '/some/where/';
const TOUCH = { viewport: PHONE, isMobile: true, hasTouch: true };
const CLIPBOARD = { permissions: ['clipboard-read', 'clipboard-write'] };

describe.skipIf(lacksChromium)('sharing the lab', () => {
  const lab = serveLab();
  let folder = '';
  let siteUrl = '';
  const notFoundUrls: string[] = [];
  const staticServer = createServer(({ url = '' }, response) => {
    const path = url.replace(/\?.*/, '').replace(/\/$/, '/index.html');
    readFile(join(folder, path)).then(
      (content) => response.writeHead(200, { 'content-type': MIME_TYPES[extname(path)] ?? 'image/png' }).end(content),
      () => response.writeHead(404).end(void notFoundUrls.push(url)),
    );
  });

  beforeAll(async () => {
    folder = temporaryDirectory();
    await once(staticServer.listen(0, '127.0.0.1'), 'listening');
    siteUrl = `http://127.0.0.1:${(staticServer.address() as AddressInfo).port}${BASE_PATH}`;
    await makeSite(lab.browser, lab.url, join(folder, BASE_PATH), ['lessons/elections.html']);
  });

  afterAll(() => {
    staticServer.close();
  });

  async function visit(url: string, options: BrowserContextOptions = {}): Promise<Page> {
    const page = await lab.browser.newPage({ viewport: DESKTOP, ...options });
    page.setDefaultTimeout(120_000);
    page.on('pageerror', (error) => expect.fail(error.stack ?? error.message));
    await page.goto(url);
    return page;
  }

  /** Sets the canonical URL as a public build would. Tests pass a local URL, so links never leave this machine. */
  async function setCanonicalUrl(page: Page, address: string | null): Promise<void> {
    await page.locator('.replica').first().waitFor();
    const link = address === null ? '' : `<link rel="canonical" href="${address}">`;
    await page.evaluate(`document.querySelector('[rel=canonical]')?.remove();
      document.head.insertAdjacentHTML('beforeend', '${link}')`);
  }

  async function copyLink(page: Page): Promise<string> {
    await page.getByRole('button', { name: 'Copy link' }).click();
    await page.getByRole('button', { name: 'Copied' }).waitFor();
    return page.evaluate<string>('navigator.clipboard.readText()');
  }

  test('each view opens on a static host under a subpath, and the Live view is not offered', async () => {
    const page = await visit(siteUrl);
    await page.locator('.replica').first().waitFor();
    // A public build also links to the manual, so select only the links to views.
    const names = await page.locator('nav a[href^="#"]').allTextContents();
    expect(names).toContain('Lessons');
    expect(names).not.toContain('Live');
    for (const name of names) {
      await page.locator('nav').getByRole('link', { name }).click();
      await page.getByRole('region', { name, exact: true }).locator('.words h1').waitFor();
    }
    expect(notFoundUrls).toEqual([]);
    await page.close();
  });

  test('a link copied from a local lab uses the public URL, omits the secret, and opens the run', async () => {
    const page = await visit(`${new URL(lab.url).origin}/?secret=hidden#cluster?paxos=3&seed=9`, CLIPBOARD);
    await setCanonicalUrl(page, siteUrl);
    const link = await copyLink(page);
    await page.close();
    expect(link).toMatch(`${siteUrl}#cluster?paxos=3&seed=9&`);
    const otherPage = await visit(link);
    await otherPage.getByRole('button', { name: 'Paxos, 3 replicas, seed 9' }).waitFor();
    await otherPage.close();
  });

  test('without a public address, the page warns that the link works only on this computer', async () => {
    const page = await visit(lab.url, CLIPBOARD);
    await setCanonicalUrl(page, null);
    expect(await copyLink(page)).toMatch(`${new URL(lab.url).origin}/#`);
    await page.getByText('This link opens only on this computer').waitFor();
    await page.close();
  });

  test('a shared lesson link points to the lesson’s static page, which opens the same step', async () => {
    const page = await visit(`${siteUrl}#lessons/elections/2`, CLIPBOARD);
    await setCanonicalUrl(page, siteUrl);
    const link = await copyLink(page);
    await page.close();
    expect(link).toBe(`${siteUrl}lessons/elections.html#2`);
    const otherPage = await visit(link);
    await otherPage.getByText('step 2 of').waitFor();
    await otherPage.close();
  });

  test('a lesson’s page shows its text and picture with JavaScript disabled', async () => {
    const page = await visit(`${siteUrl}lessons/elections.html`, { javaScriptEnabled: false });
    expect(await page.title()).toMatch(/^Elections: leader election in Raft – /);
    await page.getByRole('heading', { name: 'What to remember' }).waitFor();
    expect(await page.locator('[property="og:image"]').getAttribute('content')).toMatch(/elections\.png$/);
    await page.close();
    const png = readFileSync(join(folder, BASE_PATH, 'lessons/elections.png'));
    expect(png.readUInt32BE(16) / png.readUInt32BE(20)).toBeCloseTo(1200 / 630, 1);
    const phone = await visit(`${siteUrl}lessons/elections.html`, { ...TOUCH, colorScheme: 'dark' });
    expect(await phone.evaluate('document.querySelector("img").naturalWidth')).toBe(2400);
    await expectAccessible(phone);
    await phone.getByRole('link', { name: 'Guess, then watch' }).click();
    await phone.getByText('Guess first').waitFor();
    await phone.close();
  });

  test('on a phone, Share opens the share sheet, and the view and protocol can be chosen', async () => {
    const page = await visit('about:blank', TOUCH);
    await page.addInitScript('navigator.share = async (data) => { globalThis.shared = data; }');
    await page.goto(`${siteUrl}#cluster`);
    await setCanonicalUrl(page, siteUrl);
    await page.getByRole('button', { name: 'Share' }).tap();
    await expect.poll(() => page.evaluate('globalThis.shared?.url')).toMatch(`${siteUrl}#cluster?raft=5`);
    await page.getByRole('button', { name: 'Cluster' }).tap();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Lessons' }).tap();
    await page.getByRole('link', { name: /Majorities/ }).waitFor();
    expect(await page.getByRole('link', { name: 'Bug zoo' }).count()).toBe(0);
    await page.goBack();
    await page.getByRole('button', { name: 'Raft', exact: true }).tap();
    await page.getByRole('dialog').waitFor();
    await page.close();
  });

  test('the header fits at every width, even with the Live link and a long run name', async () => {
    const page = await visit(`${siteUrl}?secret=any#levels?raft=5&seed=4000000000&bug=r1-commits-by-counting`);
    await page.getByRole('link', { name: 'Live' }).waitFor();
    for (const width of [1440, 1361, 1101, 1024, 1000, 999, 761, 390, 320]) {
      await page.setViewportSize({ width, height: 768 });
      const right = await page.evaluate("document.querySelector('header > :last-child').getBoundingClientRect().right");
      expect(right, `${width} px`).toBeLessThanOrEqual(width);
      expect(await page.getByRole('button', { name: 'Copy link' }).isVisible()).toBe(true);
    }
    await page.close();
  });

  test('the partition overlay covers neither the page header nor the title of an exported image', async () => {
    const page = await visit(`${siteUrl}#cluster`);
    await page.getByRole('heading', { name: /Its messages keep/ }).waitFor();
    await page.keyboard.press('p');
    await page.locator('.partition').waitFor({ state: 'attached' });
    const hasOverlayAt = (y: number) =>
      page.evaluate(`Array.from({ length: innerWidth / 8 }, (_, i) => document.elementsFromPoint(8 * i, ${y}))
        .flat().some((element) => element.closest('.partition'))`);
    expect([await hasOverlayAt(32), await hasOverlayAt(70)]).toEqual([false, true]);
    await page.keyboard.press('e');
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('as SVG').click()]);
    await download.saveAs(join(folder, 'cut.svg'));
    await page.goto(pathToFileURL(join(folder, 'cut.svg')).href);
    const topElementsScript = 'Array.from({ length: 120 }, (_, i) => document.elementFromPoint(8 * i, 44).localName)';
    expect(new Set(await page.evaluate<string[]>(topElementsScript))).toEqual(new Set(['rect', 'text']));
    await page.close();
  });
});
