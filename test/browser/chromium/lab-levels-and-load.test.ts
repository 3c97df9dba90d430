/** What people do in the lab's rooms for consistency levels and for load, by mouse and by keyboard alone. */
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessible, lacksChromium, PHONE, serveLab, WIDE } from './lab-page.ts';

describe.skipIf(lacksChromium)("the lab's rooms for consistency and load", () => {
  const lab = serveLab();
  const open = lab.open;

  const caption = (page: Page, text: string | RegExp) =>
    page.locator('.caption h1').filter({ hasText: text }).waitFor();
  /** What reads of a level get, replica by replica. */
  const answers = async (page: Page, level: string): Promise<string[]> => {
    const row = page.getByRole('row').filter({ has: page.getByRole('rowheader', { name: level }) });
    return (await row.locator('td').allInnerTexts()).map((text) => text.replace(/\s+/g, ' '));
  };

  test('consistency, by mouse: a cut, an eventual write, and what each level then answers', async () => {
    const page = await open('#cluster');
    await page.getByRole('link', { name: 'Consistency' }).click();
    await caption(page, 'A and B lack x = 2.');
    expect(await answers(page, 'weak')).toEqual(['1 old', '1 old', '2 at once', '2 at once', '2 at once']);
    expect((await answers(page, 'strong')).slice(0, 2)).toEqual(['✕ refused', '✕ refused']);
    await page.getByRole('button', { name: 'Heal the network' }).first().click();
    await caption(page, 'All replicas have x = 2');
    await page.getByRole('button', { name: 'Cut the network between A and B' }).click();
    await caption(page, 'The network is cut');
    await page.getByRole('button', { name: 'A: write here' }).click();
    await page.getByText('eventual', { exact: true }).first().click();
    await page.getByRole('button', { name: 'Write x = 3 at A' }).click();
    await caption(page, 'B, C, D and E lack x = 3.');
    expect(await answers(page, 'causal')).toEqual(['3 at once', ...Array(4).fill('✕ refused')]);
    await page.close();
  });

  test('consistency, by keyboard: a minority rejects a strong write, and R + W > N makes reads sure', async () => {
    const page = await open('#levels');
    await caption(page, 'lack x = 2');
    await page.getByRole('button', { name: 'B: write here' }).focus();
    await page.keyboard.press('Enter');
    await page.keyboard.press('w');
    await caption(page, 'B refuses the strong write.');
    await page.keyboard.press('h');
    await caption(page, 'All replicas have x = 2');
    await page.getByText('40 of 100 reads can miss the newest write.').waitFor();
    await page.getByRole('slider', { name: 'R for a read' }).focus();
    await page.keyboard.press('ArrowRight');
    await page.keyboard.press('ArrowRight');
    await page.getByText('Every read finds the newest write.').waitFor();
    // The slider keeps the focus, and letters still press buttons.
    await page.keyboard.press('p');
    await caption(page, 'The network is cut');
    await page.close();
  });

  test('load: retries keep a service down, and a budget or a breaker brings it back', async () => {
    const page = await open('#load');
    await caption(page, 'The service never comes back.');
    await page.getByRole('switch', { name: 'Budget' }).click();
    await caption(page, 'The service is back 10 seconds later.');
    await page.keyboard.press('b');
    await caption(page, 'never');
    await page.keyboard.press('c');
    await caption(page, 'The service is back 4 seconds later.');
    await page.getByRole('slider', { name: 'Time' }).focus();
    await page.keyboard.press('Home');
    await page.getByText('0 retries').waitFor();
    await expect.poll(() => new URL(page.url()).hash).toContain('view=retries.breaker.800.5');
    const other = await open(new URL(page.url()).hash);
    await caption(other, 'The service is back 4 seconds later.');
    await other.close();
    await page.close();
  });

  test.each([
    { colorScheme: 'light', viewport: WIDE },
    { colorScheme: 'dark', viewport: WIDE },
    { colorScheme: 'light', viewport: PHONE },
    { colorScheme: 'dark', viewport: PHONE },
  ] as const)('everyone can use them: $colorScheme, $viewport.width pixels wide', async (options) => {
    for (const [room, text] of [
      ['#levels', 'lack x = 2'],
      ['#load', 'never comes back'],
    ] as const) {
      const page = await open(room, options);
      await caption(page, text);
      await expectAccessible(page);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(options.viewport.width);
      await page.close();
    }
  });
});
