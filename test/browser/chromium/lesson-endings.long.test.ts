/** Tests the link at the end of each lesson, and the phone layout at the end of a step. */

import { sampleCases } from '@polder/test-support/seeds';
import { describe, expect, test } from 'vitest';
import { DESKTOP, expectAccessible, lacksChromium, PHONE, serveLab } from './lab-page.ts';

const CLUSTER_VIEW_TEXT = /Write x = \d/;
const LOG_VIEW_TEXT = /Example: orders\.shiviz/;

/** Each lesson's last step links to a view. This table has the text that must appear in that view. */
const LINKED_VIEW_TEXTS: Readonly<Record<string, RegExp>> = {
  quorums: CLUSTER_VIEW_TEXT,
  elections: CLUSTER_VIEW_TEXT,
  replication: CLUSTER_VIEW_TEXT,
  partition: CLUSTER_VIEW_TEXT,
  figure8: CLUSTER_VIEW_TEXT,
  reads: CLUSTER_VIEW_TEXT,
  membership: CLUSTER_VIEW_TEXT,
  paxos: CLUSTER_VIEW_TEXT,
  pbft: CLUSTER_VIEW_TEXT,
  clocks: LOG_VIEW_TEXT,
  causality: LOG_VIEW_TEXT,
  levels: /eventual/,
  retries: /Each call is tried up to four times/,
  backoff: /Each client waits a random fraction/,
  breaker: /Sends nothing while half of the calls fail/,
  bulkheads: /Limits how many workers can wait/,
  chaos: /bug/,
};

describe.skipIf(lacksChromium)('the end of a lesson', () => {
  const lab = serveLab();

  test('the table of linked views lists every lesson', async () => {
    const page = await lab.open('#lessons');
    await page.locator('.contents').waitFor();
    const links = await Promise.all((await page.locator('.contents a').all()).map((a) => a.getAttribute('href')));
    expect(links.map((link) => link?.split('/')[1])).toEqual(Object.keys(LINKED_VIEW_TEXTS));
    await page.close();
  });

  test.each(sampleCases(Object.entries(LINKED_VIEW_TEXTS), 3))(
    '"%s" links to a view on the same topic',
    async (lesson, expectedText) => {
      const page = await lab.open(`#lessons/${lesson}/99`);
      await page.locator('.lesson a[aria-keyshortcuts="B"]').click();
      await page.locator('.view:not(.view-lessons) .words').getByText(expectedText).first().waitFor();
      expect(await page.locator('.notice').innerText()).toBe('');
      await page.close();
    },
  );

  test.each([
    { colorScheme: 'light', viewport: DESKTOP },
    { colorScheme: 'dark', viewport: PHONE },
  ] as const)('lets the user enable jitter and a bulkhead: $colorScheme, $viewport.width pixels', async (options) => {
    const page = await lab.open('#load?view=herd', options);
    await page.getByRole('heading', { name: 'breaks down again and again' }).waitFor();
    await page.getByRole('switch', { name: 'Back-off' }).click();
    await page.getByRole('switch', { name: 'Jitter' }).click();
    await page.getByText('40 of 40 clients got a response').waitFor();
    await expectAccessible(page);
    await page.getByRole('button', { name: 'Bulkhead' }).click();
    await page.getByRole('heading', { name: 'payments fail' }).waitFor();
    await page.getByRole('switch', { name: 'Bulkhead' }).click();
    await page.getByRole('heading', { name: 'payments go on' }).waitFor();
    await expectAccessible(page);
    await page.getByRole('button', { name: 'Retry storm' }).click();
    await page.getByRole('heading', { name: 'is still down' }).waitFor();
    await page.close();
  });
});

describe.skipIf(lacksChromium)('the end of a step, on a phone', () => {
  const lab = serveLab();
  // Runs in the page. Returns how many pixels of an element are scrolled out of view although they would fit.
  const measureOffscreenPx = (selector: string) => `(() => {
    const { top, bottom, height } = document.querySelector('${selector}').getBoundingClientRect();
    return Math.min(height, innerHeight) - (Math.min(bottom, innerHeight) - Math.max(top, 0));
  })()`;

  // One step for each kind of picture.
  test.each(sampleCases(['breaker/2', 'chaos/2', 'retries/2', 'causality/3', 'levels/3', 'reads/3', 'quorums/1'], 2))(
    '%s shows its picture, or the correction of a wrong guess, and the next step starts at the top',
    async (step) => {
      const options = { viewport: PHONE, isMobile: true, hasTouch: true, reducedMotion: 'reduce' } as const;
      const page = await lab.openFastForwarded(`#lessons/${step}`, options);
      await page.locator('.stage > *').first().waitFor();
      await page.locator('.option').last().tap();
      await page.locator('.act.main:focus').waitFor();
      const isWrong = (await page.locator('.option.wrong').count()) > 0;
      expect(await page.evaluate(measureOffscreenPx(isWrong ? '.answer' : '.stage'))).toBeLessThan(1);
      await page.locator('.act.main').tap();
      await page.getByText('Guess first').waitFor();
      await expect.poll(() => page.evaluate('scrollY')).toBe(0);
      await page.close();
    },
  );
});
