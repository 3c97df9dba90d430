/** Plays the lab's first lesson to the end, with the mouse and with the keyboard. */
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessible, LAYOUTS, lacksChromium, serveLab } from './lab-page.ts';

const STEP_COUNT = 6;

describe.skipIf(lacksChromium)('the lessons', () => {
  const lab = serveLab();
  const open = lab.openFastForwarded;

  const waitForSolution = (page: Page) => page.locator('.option.right').waitFor();

  test('the first lesson can be completed with the mouse, and Back returns to its last step', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).click();
    for (let step = 1; step <= STEP_COUNT; step++) {
      await page.getByText(`step ${step} of`).waitFor();
      await page.locator('.option').first().click();
      await waitForSolution(page);
      await page.locator('.act.main').click();
    }
    await page.getByRole('link', { name: 'Next lesson: Elections' }).waitFor();
    await page.goBack();
    await page.getByText(`step ${STEP_COUNT} of`).waitFor();
    await page.getByText('Guess first').waitFor();
    await page.goto(`${lab.url}#lessons`);
    await page.reload();
    await page.getByText('You have finished 1 of').waitFor();
    expect(await page.getByRole('link', { name: /finished/ }).allInnerTexts()).toEqual([
      expect.stringContaining('Majorities'),
    ]);
    await page.close();
  });

  test('shows the "why not" explanation after a wrong guess, but not after a correct guess', async () => {
    const page = await open('#lessons/quorums/2');
    await page.getByRole('button', { name: 'Only after B and E return' }).click();
    await waitForSolution(page);
    expect(await page.locator('.why-not').innerText()).toContain('B and E may never return');
    await page.locator('.act.main').click();
    await page.getByRole('button', { name: 'It waits for a third copy' }).click();
    await waitForSolution(page);
    expect(await page.locator('.why-not').count()).toBe(0);
    await page.close();
  });

  test('the first lesson can be completed with the keyboard', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).focus();
    await page.keyboard.press('Enter');
    for (let step = 1; step <= STEP_COUNT; step++) {
      await page.getByText(`step ${step} of`).waitFor();
      await page.getByText('Guess first').waitFor();
      // On a slow machine the step may still be loading and ask the question again, so retry the key press.
      const submitGuess = async (): Promise<number> => {
        await page.keyboard.press('2');
        return page.getByText('Guess first').count();
      };
      await expect.poll(submitGuess, { interval: 1_000 }).toBe(0);
      await waitForSolution(page);
      await page.keyboard.press('Enter');
    }
    await page.getByRole('link', { name: 'Next lesson: Elections' }).waitFor();
    await page.close();
  });

  test('a link opens a step that has an injected bug, and the previous step runs without the bug', async () => {
    const page = await lab.open('#lessons/reads/3');
    const clientBubble = (answer: string) => page.getByRole('img', { name: `Client Ben: I get ${answer}` });
    await page.getByText('Guess first').waitFor();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('2');
    await waitForSolution(page);
    await clientBubble('x = 1').waitFor();
    await page.getByText('with a bug').waitFor();
    await page.getByRole('link', { name: 'Previous step' }).click();
    await page.getByText('Guess first').waitFor();
    await page.getByText('with a bug').waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('1');
    await waitForSolution(page);
    await page.getByRole('img', { name: 'Client Ben: What is x?' }).waitFor();
    await page.close();
  });

  test.each(LAYOUTS)('are accessible: $colorScheme, $viewport.width pixels wide', async (options) => {
    const page = await open('#lessons/quorums/2', options);
    await page.getByText('Guess first').waitFor();
    await expectAccessible(page);
    await page.keyboard.press('2');
    await waitForSolution(page);
    await expectAccessible(page);
    const scrollWidth = await page.locator('html').evaluate((html) => html.scrollWidth);
    expect(scrollWidth, 'nothing is cut off').toBeLessThanOrEqual(options.viewport.width);
    await page.goto(`${lab.url}#lessons`);
    await page.getByRole('link', { name: /Majorities/ }).waitFor();
    await expectAccessible(page);
    await page.close();
  });
});
