/** Checks what clicks, taps and keys do in the lessons and the zoo, and what a phone's screen shows afterwards. */
import type { Locator, Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { lacksChromium, serveLab } from './lab-page.ts';
import { createPointer, findCentre, type Point } from './pointer.ts';

const SMALL_PHONE = { viewport: { width: 390, height: 720 }, hasTouch: true, isMobile: true };

/** Moves a control under the pointer, where it lies in some layouts only. */
async function moveUnder(target: Locator, { x, y }: Point): Promise<void> {
  await target.evaluate((element, css) => Object.assign(element.style, css), {
    position: 'fixed',
    zIndex: '9',
    left: `${x - 100}px`,
    top: `${y - 20}px`,
    width: '200px',
  });
}

/** Returns a function that waits until the page has received this many clicks, ignored or not. */
async function countClicks(page: Page): Promise<(count: number) => Promise<unknown>> {
  await page.evaluate("window.clickCount = 0; addEventListener('click', () => clickCount++, { capture: true })");
  return (count) => expect.poll(() => page.evaluate('clickCount')).toBe(count);
}

async function expectBothRunsInView(page: Page): Promise<void> {
  const areRunsInView = () =>
    page.evaluate(`[...document.querySelectorAll('.compared-run')].map((run) => {
      const { top, bottom } = run.getBoundingClientRect();
      return top >= -1 && bottom <= innerHeight + 1;
    })`);
  await expect.poll(areRunsInView).toEqual([true, true]);
}

describe.skipIf(lacksChromium)('the controls of the lessons and the zoo', () => {
  const lab = serveLab();
  const open = lab.openFastForwarded;

  async function answerByKey(page: Page): Promise<void> {
    await page.getByText('Guess first').waitFor();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('1');
    await page.locator('.option.right').waitFor();
  }

  test.each([
    { gesture: 'a slow double click', type: 'mouse', afterMs: 900, clickCount: 2 },
    { gesture: 'a quick second click', type: 'mouse', afterMs: 200, clickCount: 1 },
    { gesture: 'a quick second tap', type: 'touch', afterMs: 450, clickCount: 1 },
  ] as const)('$gesture on Next leaves the next question to a later click', async ({ type, afterMs, clickCount }) => {
    const page = await open('#lessons/quorums/1', type === 'touch' ? SMALL_PHONE : {});
    await answerByKey(page);
    const waitForClicks = await countClicks(page);
    const point = await findCentre(page.locator('.act.main'));
    const press = await createPointer(page, type);
    await press(point, 0);
    await page.getByText('Guess first').waitFor();
    const option = page.locator('.option').first();
    await moveUnder(option, point);
    await press(point, afterMs, clickCount);
    await waitForClicks(2);
    expect(await option.getAttribute('aria-pressed')).toBe('false');
    await press(point, 2_000);
    await page.locator('.option[aria-pressed=true]').waitFor();
    await page.close();
  });

  test('in the zoo, a double tap does not answer but a key does at once, and a phone shows how both runs end', async () => {
    const page = await open('#zoo', { ...SMALL_PHONE, reducedMotion: 'reduce' });
    await page.getByText('Votes twice in one election').click();
    await page.getByRole('button', { name: 'Find it' }).click();
    await page.getByRole('button', { name: 'D leads' }).click();
    const waitForClicks = await countClicks(page);
    const point = await findCentre(page.getByRole('button', { name: 'What happens next' }));
    const press = await createPointer(page, 'touch');
    await press(point, 0);
    await moveUnder(page.locator('.question button').first(), point);
    await press(point, 450);
    await waitForClicks(2);
    expect(await page.locator('.verdict').count()).toBe(0);
    await page.keyboard.press('1');
    await page.getByText('The first difference that matters', { exact: true }).waitFor();
    await page.getByRole('button', { name: 'See how both worlds end' }).click();
    await page.getByText('In the end').waitFor();
    await expectBothRunsInView(page);
    await page.close();
  });

  test('a phone shows both runs of a lesson after the answer', async () => {
    const page = await open('#lessons/quorums/6', SMALL_PHONE);
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.locator('.option').first().click();
    await page.locator('.option.right').waitFor();
    await expect.poll(() => page.evaluate('document.activeElement.className')).toBe('act main');
    await expectBothRunsInView(page);
    await page.close();
  });

  test('"Break this cluster yourself" opens the lesson’s run, even before that has loaded', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).waitFor();
    await page.evaluate(`{
      const { postMessage } = Worker.prototype;
      const held = [];
      Worker.prototype.postMessage = function (message) {
        held.push(() => postMessage.call(this, message));
      };
      window.releaseEngine = () => {
        Worker.prototype.postMessage = postMessage;
        for (const send of held) send();
      };
      location.hash = '#lessons/replication/5';
    } undefined`);
    const link = page.getByRole('link', { name: 'Break this cluster yourself' });
    await link.waitFor();
    const lessonSetup = await page.locator('header .setup').textContent();
    await link.click();
    await page.locator('.view-cluster').waitFor();
    await page.evaluate('releaseEngine()');
    await page.getByRole('button', { name: /Write x = \d/ }).waitFor();
    expect(await page.locator('header .setup').textContent()).toBe(lessonSetup);
    expect(await page.locator('.ring .cell').count()).toBeGreaterThan(0);
    await page.close();
  });

  test('Tab goes on in a lesson that the keyboard has opened, and the list resumes a half-finished one', async () => {
    const page = await open('#lessons');
    await page.getByRole('link', { name: /Majorities/ }).press('Enter');
    await page.locator('.lesson:focus').waitFor();
    await page.keyboard.press('Tab');
    expect(await page.locator(':focus').innerText()).toBe('Lesson 1');
    await page.locator('.lesson').focus();
    await answerByKey(page);
    await page.getByRole('link', { name: 'Lesson 1' }).click();
    expect(await page.getByRole('link', { name: 'Continue with lesson 1' }).getAttribute('href')).toMatch(
      /quorums\/2$/,
    );
    await page.getByRole('link', { name: /Majorities.*Continue with step 2/ }).press('Enter');
    await page.getByText('step 2 of').waitFor();
    await page.close();
  });
});
