/** Tests loading a custom scenario into the lab, and exporting runs and pictures. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { REAL_TIME_CLOCK } from './animation-clock.ts';
import { chromiumPath, launch } from './chromium.ts';
import { DESKTOP, expectAccessibleInAllLayouts, lacksChromium } from './lab-page.ts';

const resolvePath = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const COMMAND = resolvePath('../../../packages/cli/bin/polder.js');
const SCENARIO = resolvePath('./tickets.fixture.ts');
/** Markup in the scenario's strings, which the page must display as plain text. */
const MARKUP = '</script><img src=x onerror=';

describe.skipIf(lacksChromium)('the lab', () => {
  let browser: Browser;
  let server: ChildProcess;
  let url: string;
  const directory = temporaryDirectory();

  beforeAll(async () => {
    const args = [COMMAND, 'lab', '--scenario', SCENARIO, '--export', 'tickets'];
    // A separate state directory keeps the page from discovering clusters that other tests started.
    const env = { ...process.env, XDG_STATE_HOME: directory, POLDER_ENDPOINTS: '', POLDER_DATA: '' };
    server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], env });
    const [line] = (await once(server.stdout as NodeJS.ReadableStream, 'data')) as [Buffer];
    url = line.toString().trim();
    browser = await launch(chromiumPath() as string);
  });

  afterAll(async () => {
    await browser?.close();
    server?.kill('SIGTERM');
  });

  /** Opens a page. The test fails if the page throws, shows a dialog or makes a cross-origin request. */
  async function open(address: string, colorScheme: 'light' | 'dark' = 'light'): Promise<Page> {
    const context = await browser.newContext({ viewport: DESKTOP, colorScheme, acceptDownloads: true });
    await context.addInitScript(REAL_TIME_CLOCK);
    const page = await context.newPage();
    page.setDefaultTimeout(120_000);
    page.on('pageerror', (error) => expect.fail(error.stack ?? error.message));
    page.on('dialog', (dialog) => expect.fail(`a dialog says ${dialog.message()}`));
    const { origin } = new URL(address);
    const allowedOrigin = origin === 'null' ? 'file:' : origin;
    page.on('request', (request) =>
      expect(request.url(), request.url()).toMatch(new RegExp(`^(blob:)?${allowedOrigin}`)),
    );
    await page.goto(address);
    return page;
  }

  /**
   * Adds a `secret` parameter, which the lab's URL has when a real cluster is running. Saved files must not contain the
   * secret.
   */
  const withSecret = (address: string): string => address.replace('#', '?secret=hidden#');
  const waitForCaption = (page: Page, text: RegExp) => page.locator('.words h1').filter({ hasText: text }).waitFor();

  async function save(page: Page, buttonName: string): Promise<string> {
    await page.keyboard.press('e');
    const downloadStarted = page.waitForEvent('download');
    await page.getByRole('button', { name: buttonName }).click();
    const download = await downloadStarted;
    const file = join(directory, download.suggestedFilename());
    await download.saveAs(file);
    return file;
  }

  test('shows a custom protocol, finds a failing run and explains it', async () => {
    const page = await open(url);
    await waitForCaption(page, /^Client \d (asks|has its answer)/);
    await page.getByRole('button', { name: 'tickets <b>, 3 replicas, seed 1' }).waitFor();
    await page.locator('.states tr').first().filter({ hasText: MARKUP }).waitFor();
    await page.getByRole('button', { name: 'Cut the power of A' }).click();
    await page.getByRole('button', { name: 'Replica A, stopped' }).waitFor();
    await page.keyboard.press('Space');
    await expectAccessibleInAllLayouts(page);
    await page.keyboard.press('g');
    await waitForCaption(page, /^Unique is broken/);
    await page.keyboard.press('Enter');
    await waitForCaption(page, /^Ticket 1 was given out twice/);
    await page.context().close();
  });

  test('a link to a custom scenario works only in a browser that has loaded the scenario', async () => {
    const page = await open(url);
    await waitForCaption(page, /^Client/);
    await page.keyboard.press('Space');
    await expect.poll(() => new URL(page.url()).hash).toMatch(/^#cluster\?own=3&seed=1&scenario=[^&]+&at=\d+/);
    const link = page.url();
    const otherPage = await page.context().newPage();
    await otherPage.goto(link);
    await waitForCaption(otherPage, /^Client/);
    await page.context().close();
    const freshPage = await open(link);
    await freshPage
      .getByRole('status')
      .filter({ hasText: 'This page does not have the scenario "tickets <b>"' })
      .waitFor();
    await freshPage.context().close();
  });

  test('offers to save the run as a page when a link would not work for anyone else', async () => {
    const page = await open(url);
    await waitForCaption(page, /^Client/);
    await page.getByRole('button', { name: 'Copy link' }).click();
    await page.getByRole('dialog').getByText('Only your computer has this scenario').waitFor();
    await page.getByRole('button', { name: 'The run, as a page' }).waitFor();
    await page.context().close();
  });

  test('saves a run as a standalone page with a working timeline', async () => {
    const page = await open(withSecret(url));
    await waitForCaption(page, /^Client/);
    await page.keyboard.press('g');
    await waitForCaption(page, /^Unique is broken/);
    const file = await save(page, 'The run, as a page');
    await page.context().close();
    expect(readFileSync(file, 'utf8')).not.toContain('alert(1)');
    const savedPage = await open(pathToFileURL(file).href);
    await waitForCaption(savedPage, /^Ticket 1 was given out twice <\/script>/);
    expect(await savedPage.title()).toContain('Ticket 1 was given out twice </script>');
    const link = savedPage.getByRole('link', { name: 'Open this run in the lab' });
    expect(await link.getAttribute('href')).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#cluster\?own=3/);
    await savedPage.getByRole('img', { name: /^Replica A, running/ }).waitFor();
    await savedPage.getByRole('button', { name: /^A loses power/ }).click();
    await savedPage.getByRole('img', { name: /^Replica A, stopped/ }).waitFor();
    await expectAccessibleInAllLayouts(savedPage);
    await savedPage.context().close();
  });

  test('saves the current view as SVG and PNG, with its title and link', async () => {
    const page = await open(withSecret(url), 'dark');
    await waitForCaption(page, /^Client/);
    await page.keyboard.press('Space');
    const svg = await save(page, 'The picture, as SVG');
    const png = readFileSync(await save(page, 'The picture, as PNG'));
    await page.context().close();
    const svgPage = await open(pathToFileURL(svg).href);
    const tagNames = await svgPage.evaluate(
      "[...new Set([...document.querySelectorAll('*')].map((e) => e.localName))].sort()",
    );
    expect(tagNames).toEqual(['a', 'circle', 'g', 'path', 'rect', 'svg', 'text', 'title']);
    expect(await svgPage.evaluate('document.documentElement.textContent')).toContain(MARKUP);
    expect(await svgPage.locator('a').getAttribute('href')).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#cluster\?own=3/);
    await svgPage.context().close();
    // The background color of the dark theme.
    expect(readFileSync(svg, 'utf8')).toContain('fill="#0f171d"');
    expect(png.subarray(1, 4).toString()).toBe('PNG');
    expect(png.readUInt32BE(16)).toBeGreaterThan(1_500);
  });
});
