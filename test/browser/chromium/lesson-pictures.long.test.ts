/**
 * Plays lessons from start to finish: the PBFT lesson, and those that have custom illustrations. Uses the page served
 * by `polder lab`.
 */

import { sampleCases } from '@polder/test-support/seeds';
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessibleInAllLayouts, lacksChromium, serveLab } from './lab-page.ts';

describe.skipIf(lacksChromium)('the PBFT lesson and lessons with custom illustrations', () => {
  const lab = serveLab();
  const open = lab.openFastForwarded;

  /** Plays a lesson by always picking the first option, and returns the correct answer of each step. */
  async function collectCorrectAnswers(page: Page): Promise<string[]> {
    const answers: string[] = [];
    for (let step = 1; (await page.getByText('What to remember').count()) === 0; step++) {
      await page.getByText(`step ${step} of`).waitFor();
      await page.locator('.option').first().click();
      await page.locator('.option.right').waitFor();
      answers.push(await page.locator('.option.right span').innerText());
      const next = page.locator('.act.main');
      if ((await next.innerText()).includes('What to remember')) return answers;
      await next.click();
    }
    return answers;
  }

  test('PBFT tolerates one Byzantine replica, but not two', async () => {
    const page = await open('#lessons/pbft');
    expect(await collectCorrectAnswers(page)).toEqual([
      'Whatever each was told',
      'Nothing',
      'They follow another leader',
      'One that two replicas give',
      'Different values',
    ]);
    await page.locator('.act.main').click();
    await page.getByRole('link', { name: 'Break a PBFT cluster yourself' }).click();
    await page.getByRole('button', { name: 'Write x = 1' }).click();
    await page
      .locator('.caption h1')
      .filter({ hasText: /x = 1 is saved/ })
      .waitFor();
    await page.close();
  });

  test.each(
    sampleCases(
      [
        [
          'clocks',
          [
            '“Yes”',
            '3, one more than the message',
            '1, because C has heard of nothing',
            'Nothing',
            'Neither knew of the other',
          ],
        ],
        ['levels', ['1, the old value', 'No answer', '3, after a short wait', 'Strong', '3']],
        ['retries', ['After some seconds', 'Never', 'Yes, after some seconds', 'Less']],
        ['causality', ['Yes', 'B gets the customer', 'Still the order', 'No, the order never heard of it']],
        ['breaker', ['They fail at once', 'One', 'They are still refused', 'It closes, and all calls pass']],
        ['chaos', ['None', 'Some', 'It fails at the same moment', 'It passes', 'No']],
      ],
      2,
    ),
  )('the lesson "%s" can be played to the end', async (lesson, answers) => {
    const page = await open(`#lessons/${lesson}`);
    expect(await collectCorrectAnswers(page)).toEqual(answers);
    await page.locator('.act.main').click();
    await page.getByRole('link', { name: /yourself|real log/ }).click();
    await page.locator('.lesson').waitFor({ state: 'detached' });
    await page.close();
  });

  test('an illustrated step has its own URL, works with the keyboard alone, and can be replayed', async () => {
    const page = await lab.open('#lessons/clocks/3');
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('3');
    await page.getByText('Right', { exact: true }).waitFor();
    await page.keyboard.press('r');
    await page.getByRole('button', { name: 'Watch again' }).first().waitFor();
    await page.keyboard.press('ArrowLeft');
    await page.getByText('step 2 of').waitFor();
    await page.getByText('Guess first').waitFor();
    expect(new URL(page.url()).hash).toBe('#lessons/clocks/2');
    await page.close();
  });

  test('on a phone, a wrong guess is marked, and its correction comes into view', async () => {
    const page = await lab.open('#lessons/clocks/3', { viewport: { width: 390, height: 664 } });
    await page.locator('.option').first().click();
    await page.getByText('Wrong', { exact: true }).waitFor();
    const isInView = "document.querySelector('.why-not')?.getBoundingClientRect().bottom <= innerHeight";
    await expect.poll(() => page.evaluate(isInView), { timeout: 20_000 }).toBe(true);
    expect((await page.locator('.option.wrong').boundingBox())?.y).toBeGreaterThan(0);
    await page.close();
  });

  test('log lines that precede their causes are highlighted until the log is sorted', async () => {
    const page = await open('#lessons/causality/3');
    const outOfOrderLines = () => page.locator('.joined tr:has(em) td:first-child').allInnerTexts();
    await page.getByRole('button', { name: 'Sort by Lamport' }).waitFor();
    await expect
      .poll(outOfOrderLines)
      .toEqual([expect.stringMatching(/^B gets customer/), expect.stringMatching(/^B sends order/)]);
    await page.getByRole('button', { name: 'Sort by Lamport' }).click();
    await expect.poll(outOfOrderLines).toEqual([]);
    await page.close();
  });

  test('the chaos lesson marks the failing seeds, the lost write, and the leader that lacks it', async () => {
    const page = await open('#lessons/chaos/2', { reducedMotion: 'reduce' });
    await page.locator('.option').first().click();
    await page.locator('.option.right').waitFor();
    const failingSeeds = await page.locator('.seed-grid .lost').allInnerTexts();
    expect(failingSeeds).toContain('11');
    await page.getByText(`${failingSeeds.length} of 20 runs fail`).waitFor();
    await page.locator('.timeline svg').getByText('new leader').waitFor();
    await page
      .locator('.timeline svg')
      .getByText(/← .*lost$/)
      .waitFor();
    await page.close();
  });

  test('an illustration stays empty until its own frames arrive, however long that takes', async () => {
    const page = await lab.open('#lessons/levels/5');
    await page.locator('.registers').waitFor();
    // From now on the worker never responds, so the page still holds the previous lesson's frames.
    await page.evaluate('Worker.prototype.postMessage = () => {}');
    const stageResponse = page.waitForResponse(/stage-.*\.js/);
    await page.evaluate("location.hash = '#lessons/retries/1'");
    await page.evaluate(`import(${JSON.stringify((await stageResponse).url())}).then(() => {})`);
    await page.evaluate('new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))');
    expect(await page.locator('.stage').innerHTML()).toBe('');
    await page.close();
  });

  test.each([
    { width: 720, height: 450 },
    { width: 360, height: 450 },
  ])('the illustration stays visible during the answer’s animation at $width × $height', async (viewport) => {
    const page = await lab.open('#lessons/quorums/1', { viewport });
    await page.locator('.replica').first().waitFor();
    // The focus moves to the explanation when the animation ends, so measure in the last frame before that.
    await page.evaluate(`(function look() {
      const isWatching = document.querySelector('.answer').textContent === 'Watch what happens.';
      const { top, bottom } = document.querySelector('.stage').getBoundingClientRect();
      if (isWatching) window.hiddenPx = Math.max(0, -top) + Math.max(0, bottom - innerHeight);
      requestAnimationFrame(look);
    })()`);
    await page.locator('.option').last().click();
    await page.locator('.option.right').waitFor();
    expect(await page.evaluate('hiddenPx')).toBeLessThan(1);
    await page.close();
  });

  test('an illustration is loaded only when its lesson is opened', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Clocks/ }).waitFor();
    const requestedPaths: string[] = [];
    page.on('request', (request) => requestedPaths.push(new URL(request.url()).pathname));
    await page.getByRole('link', { name: /Clocks/ }).click();
    await page.locator('.clocks svg').waitFor();
    expect(requestedPaths.filter((file) => file.endsWith('.js')).length).toBeGreaterThan(1);
    expect(requestedPaths.filter((file) => file.endsWith('.css'))).toHaveLength(1);
    await page.close();
  });

  test.each(
    sampleCases(
      ['pbft/2', 'clocks/5', 'levels/3', 'retries/2', 'causality/4', 'backoff/3', 'bulkheads/3', 'chaos/2'],
      2,
    ),
  )('%s is accessible in light and dark mode, on a desktop and on a phone', async (step) => {
    const page = await open(`#lessons/${step}`, { reducedMotion: 'reduce' });
    await page.locator('.option').first().click();
    await page.locator('.option.right').waitFor();
    await expectAccessibleInAllLayouts(page);
    await page.close();
  });
});
