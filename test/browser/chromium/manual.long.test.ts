/** Tests the layout, titles and search of the manual that the lab serves. */

import { readdirSync, readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessibleInAllLayouts, lacksChromium, PHONE, serveLab } from './lab-page.ts';

const BUILT_MANUAL = new URL('../../../packages/lab/dist/docs/', import.meta.url);
const readBuiltFile = (name: string): string => readFileSync(new URL(name, BUILT_MANUAL), 'utf8');

async function search(page: Page, query: string): Promise<void> {
  await page.getByRole('searchbox').fill(query);
  await page
    .getByRole('status')
    .filter({ hasText: `for “${query}”` })
    .waitFor();
}

// A lab that is built for a website links to the manual there.
describe.skipIf(lacksChromium || process.env['GITHUB_REPOSITORY'])('the manual', () => {
  const lab = serveLab();

  test('shows the fundamentals’ programs in full at 1,280 pixels, and fits a phone', async () => {
    const page = await lab.open('docs/start-fundamentals.html', { viewport: { width: 1280, height: 800 } });
    const overflows = await page
      .locator('pre')
      .evaluateAll((blocks) => blocks.map((block) => block.scrollWidth - block.clientWidth));
    expect(new Set(overflows)).toEqual(new Set([0]));
    await page.setViewportSize(PHONE);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
    await page.close();
  });

  test('links to the lessons of the lab that serves it, with that lab’s secret', async () => {
    const page = await lab.open('docs/start-fundamentals.html?secret=s');
    expect(await page.locator('a[href^="http://127.0.0.1:"]:not([href*="secret"])').count()).toBe(0);
    await page.getByRole('link', { name: 'partition', exact: true }).first().click();
    await page.waitForURL(`${lab.url}?secret=s#lessons/partition`);
    await page.close();
  });

  test('gives each page a title of its own', async () => {
    const names = readdirSync(BUILT_MANUAL).filter((name) => name.endsWith('.html'));
    const titles = names.map((name) => /<title>(.*)<\/title>/.exec(readBuiltFile(name))?.[1]);
    expect(new Set(titles).size).toBe(names.length);
    const page = await lab.open('docs/start-lab.html');
    expect(await page.title()).toBe('The tour and the lab · Polder manual');
    await page.close();
  });

  test('has a heading for every section that the search can find, and the library’s licence', () => {
    const links = [...readBuiltFile('search-sections.js').matchAll(/"id":"([^"#]+)#([^"]*)","pageTitle"/g)];
    expect(links.length).toBeGreaterThan(500);
    const broken = links.filter(([, file = '', anchor]) => !readBuiltFile(file).includes(` id="${anchor}">`));
    expect(broken.map(([link]) => link)).toEqual([]);
    expect(readBuiltFile('LICENSES.txt')).toMatch(/minisearch.*Permission is hereby granted/s);
  });

  test('loads the library and the text only when somebody searches', async () => {
    const page = await lab.open('docs/index.html');
    const listScripts = () =>
      page.evaluate<string[]>(
        "performance.getEntriesByType('resource').map(({ name }) => name).filter((name) => name.endsWith('.js'))",
      );
    await page.keyboard.press('/');
    expect(await listScripts()).toEqual([expect.stringMatching(/docs\/search\.js$/)]);
    await search(page, 'lease');
    expect(await listScripts()).toHaveLength(3);
    await page.close();
  });

  test('is searched with the keyboard, despite a typo, and results lead to their heading', async () => {
    const page = await lab.open('docs/index.html');
    await page.keyboard.press('/');
    await page.keyboard.type('bring your own scenaryo');
    await page.getByRole('status').filter({ hasText: 'scenaryo' }).waitFor();
    await page.keyboard.press('ArrowDown');
    expect(await page.locator(':focus').textContent()).toBe('The tour and the lab › Bring your own scenario');
    await page.keyboard.press('Enter');
    await page.waitForURL(/start-lab\.html#bring-your-own-scenario$/);
    await page.keyboard.press('/');
    await page.keyboard.type('find out what went wrong');
    await page.keyboard.press('Enter');
    await page.waitForURL(/start-lab\.html#find-out-what-went-wrong$/);
    expect(Math.abs((await page.locator(':target').boundingBox())?.y ?? Number.NaN)).toBeLessThan(2);
    await search(page, 'lease');
    await page.keyboard.press('Escape');
    expect(await page.getByRole('search').getByRole('link').count()).toBe(0);
    await page.close();
  });

  test('opens at its folder, and answers a question whose words do not all match', async () => {
    const page = await lab.open('docs');
    const listTopHits = async (query: string): Promise<string> => {
      await search(page, query);
      return (await page.getByRole('search').getByRole('link').allTextContents()).slice(0, 3).join('\n');
    };
    expect(await listTopHits('how do I restore a backup?')).toMatch(/backup.*› Restore/i);
    expect(await listTopHits('forgot root password')).toMatch(/When root.s password is lost/);
    await search(page, 'polder_nonexistent_metric');
    expect(await page.getByRole('status').textContent()).toMatch(/^No results .* some of its words/);
    await page.close();
  });

  test('shows results that are accessible and fit a phone', async () => {
    const page = await lab.open('docs/start-lab.html');
    await search(page, 'polder_');
    await expectAccessibleInAllLayouts(page);
    await page.close();
  });

  test('shows markup in the query and in the pages as text', async () => {
    const page = await lab.open('docs/index.html');
    const markup = '<img src=x> (a+';
    const section = { id: './index.html#top', pageTitle: markup, heading: markup, text: markup, isAppendix: false };
    const body = `export default ${JSON.stringify([section])}`;
    await page.route('**/search-sections.js', (route) => route.fulfill({ contentType: 'text/javascript', body }));
    await search(page, markup);
    expect(await page.getByRole('search').getByRole('listitem').textContent()).toBe(`${markup} › ${markup}${markup}`);
    expect(await page.locator('.manual-search img').count()).toBe(0);
    await page.close();
  });

  test('says so if the search cannot be loaded', async () => {
    const page = await lab.open('docs/index.html');
    await page.route('**/search-sections.js', (route) => route.abort());
    await page.getByRole('searchbox').fill('lease');
    await page.getByRole('status').filter({ hasText: 'could not be loaded' }).waitFor();
    await page.close();
  });
});
