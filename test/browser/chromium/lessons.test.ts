/** The first lesson of the lab to its end, by mouse and by keyboard alone, in the page that `polder lab` serves. */
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessible, lacksChromium, PHONE, serveLab, WIDE } from './lab-page.ts';

const STEPS = 6;

describe.skipIf(lacksChromium)('the lessons', () => {
  const lab = serveLab();
  const open = lab.openFastForwarded;

  const right = (page: Page) => page.locator('.option.right').waitFor();

  test('the first one is done by mouse, step by step, and goes back', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).click();
    for (let step = 1; step <= STEPS; step++) {
      await page.getByText(`step ${step} of`).waitFor();
      await page.locator('.option').first().click();
      await right(page);
      await page.locator('.act.main').click();
    }
    await page.getByRole('link', { name: 'Next lesson: Elections' }).waitFor();
    await page.goBack();
    await page.getByText(`step ${STEPS} of`).waitFor();
    await page.getByText('Guess first').waitFor();
    await page.goto(`${lab.url}#lessons`);
    await page.reload();
    await page.getByText('You have finished 1 of').waitFor();
    expect(await page.getByRole('link', { name: /finished/ }).allInnerTexts()).toEqual([
      expect.stringContaining('Majorities'),
    ]);
    await page.close();
  });

  test('a wrong guess gets its own reason, and a right one none', async () => {
    const page = await open('#lessons/quorums/2');
    await page.getByRole('button', { name: 'Only after B and E return' }).click();
    await right(page);
    expect(await page.locator('.why-not').innerText()).toContain('B and E may never return');
    await page.locator('.act.main').click();
    await page.getByRole('button', { name: 'It waits for a third copy' }).click();
    await right(page);
    expect(await page.locator('.why-not').count()).toBe(0);
    await page.close();
  });

  test('the first one is done by keys alone', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).focus();
    await page.keyboard.press('Enter');
    for (let step = 1; step <= STEPS; step++) {
      await page.getByText(`step ${step} of`).waitFor();
      await page.getByText('Guess first').waitFor();
      // A slow machine may still prepare the step, and then asks again.
      const answered = async (): Promise<number> => {
        await page.keyboard.press('2');
        return page.getByText('Guess first').count();
      };
      await expect.poll(answered, { interval: 1_000 }).toBe(0);
      await right(page);
      await page.keyboard.press('Enter');
    }
    await page.getByRole('link', { name: 'Next lesson: Elections' }).waitFor();
    await page.close();
  });

  test('a link leads to a step with a mistake, and from there back to the run without it', async () => {
    const page = await lab.open('#lessons/reads/3');
    const heard = (answer: string) => page.getByRole('img', { name: `Client Ben: I get ${answer}` });
    await page.getByText('Guess first').waitFor();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('2');
    await right(page);
    await heard('x = 1').waitFor();
    await page.getByText('with a bug').waitFor();
    await page.getByRole('link', { name: 'Previous step' }).click();
    await page.getByText('Guess first').waitFor();
    await page.getByText('with a bug').waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('1');
    await right(page);
    await page.getByRole('img', { name: 'Client Ben: What is x?' }).waitFor();
    await page.close();
  });

  test.each([
    { colorScheme: 'light', viewport: WIDE },
    { colorScheme: 'dark', viewport: WIDE },
    { colorScheme: 'light', viewport: PHONE },
    { colorScheme: 'dark', viewport: PHONE },
  ] as const)('everyone can use them: $colorScheme, $viewport.width pixels wide', async (options) => {
    const page = await open('#lessons/quorums/2', options);
    await page.getByText('Guess first').waitFor();
    await expectAccessible(page);
    await page.keyboard.press('2');
    await right(page);
    await expectAccessible(page);
    const scrollWidth = await page.locator('html').evaluate((html) => html.scrollWidth);
    expect(scrollWidth, 'nothing is cut off').toBeLessThanOrEqual(options.viewport.width);
    await page.goto(`${lab.url}#lessons`);
    await page.getByRole('link', { name: /Majorities/ }).waitFor();
    await expectAccessible(page);
    await page.close();
  });
});
