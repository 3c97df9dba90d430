/** Tests the lab's Consistency and Load views with the mouse and with the keyboard. */
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessible, LAYOUTS, lacksChromium, serveLab } from './lab-page.ts';

describe.skipIf(lacksChromium)("the lab's Consistency and Load views", () => {
  const lab = serveLab();
  const open = lab.open;

  const waitForCaption = (page: Page, text: string | RegExp) =>
    page.locator('.caption h1').filter({ hasText: text }).waitFor();
  /** Returns each replica's response to a read at this consistency level. */
  const readResults = async (page: Page, level: string): Promise<string[]> => {
    const row = page.getByRole('row').filter({ has: page.getByRole('rowheader', { name: level }) });
    return (await row.locator('td').allInnerTexts()).map((text) => text.replace(/\s+/g, ' '));
  };

  test('consistency, by mouse: shows read results per level after a partition and an eventual write', async () => {
    const page = await open('#cluster');
    await page.getByRole('link', { name: 'Consistency' }).click();
    await waitForCaption(page, 'A and B lack x = 2.');
    expect(await readResults(page, 'weak')).toEqual(['1 old', '1 old', '2 at once', '2 at once', '2 at once']);
    expect((await readResults(page, 'strong')).slice(0, 2)).toEqual(['✕ refused', '✕ refused']);
    await page.getByRole('button', { name: 'Heal the network' }).first().click();
    await waitForCaption(page, 'All replicas have x = 2');
    await page.getByRole('button', { name: 'Cut the network between A and B' }).click();
    await waitForCaption(page, 'The network is cut');
    await page.getByRole('button', { name: 'A: write here' }).click();
    await page.getByText('eventual', { exact: true }).first().click();
    await page.getByRole('button', { name: 'Write x = 3 at A' }).click();
    await waitForCaption(page, 'B, C, D and E lack x = 3.');
    expect(await readResults(page, 'causal')).toEqual(['3 at once', ...Array(4).fill('✕ refused')]);
    await page.close();
  });

  test('consistency, by keyboard: a minority rejects a strong write, and R + W > N avoids stale reads', async () => {
    const page = await open('#levels');
    await waitForCaption(page, 'lack x = 2');
    await page.getByRole('button', { name: 'B: write here' }).focus();
    await page.keyboard.press('Enter');
    await page.keyboard.press('w');
    await waitForCaption(page, 'B refuses the strong write.');
    await page.keyboard.press('h');
    await waitForCaption(page, 'All replicas have x = 2');
    await page.getByText('40 of 100 reads can miss the newest write.').waitFor();
    await page.getByRole('slider', { name: 'R for a read' }).focus();
    await page.keyboard.press('ArrowRight');
    await page.keyboard.press('ArrowRight');
    await page.getByText('Every read finds the newest write.').waitFor();
    // Keyboard shortcuts still work while the slider has the focus.
    await page.keyboard.press('p');
    await waitForCaption(page, 'The network is cut');
    await page.close();
  });

  test('load: retries keep a service down until a retry budget or a circuit breaker is enabled', async () => {
    const page = await open('#load');
    await waitForCaption(page, 'The service is still down');
    await page.getByRole('switch', { name: 'Budget' }).click();
    await waitForCaption(page, 'The service is back 10 seconds later.');
    await page.keyboard.press('b');
    await waitForCaption(page, 'The service is still down');
    await page.keyboard.press('c');
    await waitForCaption(page, 'The service is back 4 seconds later.');
    await page.keyboard.press('e');
    const download = page.waitForEvent('download');
    await page.getByRole('button', { name: 'The picture, as SVG' }).click();
    const svg = readFileSync(await (await download).path(), 'utf8');
    // The legend keeps its stripes and dots.
    expect(svg).toMatch(/fill="url\(#stripes-.*stroke-dasharray="2 2"/s);
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await page.getByRole('slider', { name: 'Time' }).focus();
    await page.keyboard.press('Home');
    await page.getByText('0 retries').waitFor();
    await expect.poll(() => new URL(page.url()).hash).toContain('view=retries.breaker.800.5');
    const otherPage = await open(new URL(page.url()).hash);
    await waitForCaption(otherPage, 'The service is back 4 seconds later.');
    await otherPage.close();
    await page.close();
  });

  test('load: an outdated chart is marked, and each experiment keeps its settings', async () => {
    const page = await open('#load?view=retries.budget.800.5');
    await waitForCaption(page, 'The service is back 10 seconds later.');
    await page.getByRole('button', { name: 'Jitter' }).click();
    await page.getByRole('switch', { name: 'Back-off' }).click();
    await page.getByRole('button', { name: 'Retry storm' }).click();
    await waitForCaption(page, 'The service is back 10 seconds later.');
    expect(await page.locator('.curves').getAttribute('aria-busy')).toBe('false');
    // The worker never gets the next request, so its result stays pending.
    await page.evaluate('Worker.prototype.postMessage = () => {}');
    await page.getByRole('switch', { name: 'Budget' }).click();
    await waitForCaption(page, 'Simulating these settings');
    await page.locator('.curves[aria-busy="true"] svg').waitFor();
    await page.getByRole('button', { name: 'Jitter' }).click();
    await page.getByRole('switch', { name: 'Back-off', checked: true }).waitFor();
    await page.close();
  });

  test.each(LAYOUTS)('are accessible: $colorScheme, $viewport.width pixels wide', async (options) => {
    for (const [hash, text] of [
      ['#levels', 'lack x = 2'],
      ['#load', 'is still down'],
    ] as const) {
      const page = await open(hash, options);
      await waitForCaption(page, text);
      await expectAccessible(page);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(options.viewport.width);
      await page.close();
    }
  });
});
