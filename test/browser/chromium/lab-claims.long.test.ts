/** What the lab's pictures, captions, links and saved pages claim is what happened in the run. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { playUntil } from './animation-clock.ts';
import { lacksChromium, PHONE, pauseUntilAddressed, serveLab } from './lab-page.ts';

const LAPTOP = { viewport: { width: 1280, height: 800 } };
const TOUCH = { viewport: PHONE, isMobile: true, hasTouch: true };

const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name });
const readHash = (page: Page) => new URL(page.url()).hash;
const readCaption = (page: Page) => page.locator('.caption').innerText();

async function openSavedPage(page: Page): Promise<void> {
  await button(page, 'Save the run or the picture').click();
  const download = page.waitForEvent('download');
  await button(page, 'The run, as a page').click();
  const file = join(temporaryDirectory(), 'run.html');
  await (await download).saveAs(file);
  page.removeAllListeners('request');
  await page.goto(pathToFileURL(file).href);
}

async function isInViewport(page: Page, selector: string): Promise<boolean> {
  const box = await page.locator(selector).last().boundingBox();
  return box !== null && box.y >= -1 && box.y + box.height <= (page.viewportSize()?.height ?? 0) + 1;
}

describe.skipIf(lacksChromium)('the claims of the lab', () => {
  const lab = serveLab();

  test.each([
    ['pbft=4&seed=14&do=316008:cut1-2.2-1.1-3.3-1.1-4.4-1~316008:write1.1~316008:write2.2~1216008:cut&at=4201530', 4],
    [
      'paxos=5&seed=14&do=132562:stop3~132562:start3~600000:cut2-3.3-2.2-4.4-2.2-5.5-2.1-3.3-1.1-4.4-1.1-5.5-1~600000:write2.1~600000:write3.2~1500000:cut&at=5000000',
      5,
    ],
  ])('after a partition heals, all replicas are drawn with the same saved writes: %s', async (query, count) => {
    const page = await lab.open(`#cluster?${query}`);
    await expect
      .poll(() => page.locator('.cell.saved').allTextContents())
      .toEqual(Array(count).fill(['x=2', 'x=1']).flat());
    await page.close();
  });

  test('PBFT’s captions speak of views, and of the write that a change of view needs', async () => {
    const page = await lab.open('#cluster?pbft=4&seed=14&do=300000:stop1&at=2000000');
    await expect.poll(() => readCaption(page)).toMatch(/view 0.*has stopped.*only when a write waits/s);
    await page.close();
  });

  test('a cluster whose replicas have all stopped offers to stop none', async () => {
    const page = await lab.open('#cluster?raft=3&seed=14&do=300000:stop1~300000:stop2~300000:stop3&at=300000');
    await button(page, 'Bring back A').waitFor();
    expect(await button(page, /^Stop|^Write/).count()).toBe(0);
    expect(await readCaption(page)).not.toContain('None of');
    await page.close();
  });

  test('a stop that is made while Break it is paused loses a write, and a reload and a saved page keep that', async () => {
    const page = await lab.openWithManualClock(
      '#dare?raft=5&seed=15&bug=s1-confirms-before-copying&variant=dare&at=350000',
    );
    await button(page, /^Stop ., which leads/).click();
    await button(page, /^Skip to the stop/).click();
    await playUntil(page.locator('.score .broken'));
    await pauseUntilAddressed(page);
    expect(readHash(page)).toMatch(/do=\d+:stop.*engine=/);
    const link = page.url();
    await page.reload();
    await page.getByText(/^You injected a bug/).waitFor();
    await button(page, 'Cut the network').waitFor();
    await openSavedPage(page);
    await page.getByRole('heading', { name: /writes confirmed, 1 of them lost/ }).waitFor();
    expect(await page.locator('.file-name').innerText()).toContain('with a bug: they say “saved” too early');
    await page.locator('.report-ring .cell.lost').first().waitFor();
    await page.close();

    const visitor = await lab.openWithManualClock(new URL(link).hash);
    await button(visitor, 'Watch what they did').click();
    await visitor.getByText('The computers must elect a leader').waitFor();
    await visitor.close();
  });

  test('a reload during playback keeps what the user has done', async () => {
    const page = await lab.open('#dare');
    await button(page, /^Stop ., which leads/).click();
    await expect.poll(() => readHash(page)).toMatch(/\d+:stop/);
    await page.reload();
    await expect.poll(() => readHash(page)).toMatch(/\d+:stop/);
    await button(page, 'Cut the network').waitFor();
    await page.close();
  });

  test('a lesson without a cluster does not offer to save an earlier run, and one with a cluster saves its own text', async () => {
    const page = await lab.openFastForwarded('#lessons/quorums/2');
    await page.locator('.replica').first().waitFor();
    await page.evaluate("location.hash = '#lessons/breaker/1'");
    await page.locator('.timeline').first().waitFor();
    await button(page, 'Save the run or the picture').click();
    await button(page, 'The picture, as SVG').waitFor();
    expect(await button(page, 'The run, as a page').count()).toBe(0);
    await button(page, 'Cancel').click();
    await page.evaluate("location.hash = '#lessons/figure8/5'");
    await page.locator('.option').first().click();
    await page.locator('.because').waitFor();
    await openSavedPage(page);
    await page.getByRole('heading', { name: /a saved write is lost/ }).waitFor();
    await page.close();
  });

  test('the counter of a breaker’s timeouts rises by what the lesson says', async () => {
    const page = await lab.openFastForwarded('#lessons/breaker/2');
    const heading = page.locator('.timeline .heading').first();
    const count = async () => Number(/(\d+) timed out/.exec(await heading.innerText())?.[1]);
    const before = await count();
    await page.locator('.option').first().click();
    expect(await page.locator('.because').innerText()).toContain('risen from six to ten');
    expect((await count()) - before).toBe(4);
    expect(await heading.innerText()).toContain('2 waiting');
    await page.close();
  });

  test('a link to Consistency opens at its moment, and writes at a replica that exists', async () => {
    const page = await lab.open('#levels?view=3.1.2~0c1~50000w3strong@0');
    await button(page, 'Write x = 3 at C').waitFor();
    await expect.poll(async () => (await button(page, 'Next moment').click(), readHash(page))).toMatch(/%40[1-9]$/);
    const shown = [await page.locator('.steps .clock').innerText(), await readCaption(page)];
    await page.reload();
    await expect
      .poll(async () => [await page.locator('.steps .clock').innerText(), await readCaption(page)])
      .toEqual(shown);
    await button(page, 'Write x = 3 at C').click();
    await expect.poll(() => readHash(page)).toMatch(/3\.1\.2~0c1~50000w3strong~\d+w3strong/);
    await page.close();
  });

  test('a link to Load keeps the cursor, and its caption says only what the chart shows', async () => {
    const page = await lab.open('#load?view=retries.budget.900.10');
    await page.getByLabel('Time').fill('13000');
    await expect.poll(() => readHash(page)).toContain('t13000');
    await page.reload();
    expect(await page.getByLabel('Time').inputValue()).toBe('13000');
    await expect.poll(() => readCaption(page)).toMatch(/still down 40 seconds later/);
    await page.close();
  });

  test('the zoo keeps a surprise out of the address, and Back leads to its list', async () => {
    const page = await lab.open('#zoo');
    const bugIds = (
      await Promise.all(
        (await page.locator('.mistakes').waitFor(), await page.locator('.mistakes input').all()).map((each) =>
          each.inputValue(),
        ),
      )
    ).slice(1);
    await button(page, 'Find it').click();
    await page.locator('.run-step').first().waitFor();
    await expect.poll(() => readHash(page)).toContain('course=trace-');
    expect(bugIds.filter((id) => readHash(page).includes(id))).toEqual([]);
    await page.reload();
    await page.locator('.run-step').first().waitFor();
    await page.goBack();
    await page.locator('.mistakes').waitFor();
    await page.close();
  });

  test('a finger that scrolls over the ring does not cut the network', async () => {
    const page = await lab.open('#cluster?raft=5&seed=14&at=400000', {
      ...TOUCH,
      viewport: { width: 390, height: 560 },
    });
    await button(page, 'Cut the network').waitFor();
    const session = await page.context().newCDPSession(page);
    const touch = (type: 'touchStart' | 'touchMove', y: number) =>
      session.send('Input.dispatchTouchEvent', { type, touchPoints: [{ x: 150, y }] });
    await touch('touchStart', 330);
    for (let y = 317; y > 100; y -= 13) await touch('touchMove', y);
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    await expect.poll(() => page.evaluate('scrollY')).toBeGreaterThan(0);
    expect(readHash(page)).not.toContain('cut');
    await page.close();
  });

  test.each(['partition/4', 'clocks/4', 'causality/4'])(
    'on a phone, the picture of %s and the explanation of a wrong guess are in view together',
    async (step) => {
      const page = await lab.openFastForwarded(`#lessons/${step}`, TOUCH);
      await page.locator('.option').last().click();
      await page.locator('.because').waitFor();
      for (const selector of ['.stage', '.because', '.act.main'])
        await expect.poll(() => isInViewport(page, selector)).toBe(true);
      await page.close();
    },
  );

  test('in a laptop’s window, five buttons and the explanation end above the playback controls', async () => {
    const page = await lab.open(
      '#cluster?raft=5&seed=14&do=400000:stop3~400000:cut1-2.2-1.1-3.3-1.1-4.4-1.1-5.5-1&at=900000',
      LAPTOP,
    );
    await button(page, 'Bring back C').waitFor();
    const [explanation, time] = await Promise.all(
      ['.explanation', '.time'].map((each) => page.locator(each).boundingBox()),
    );
    expect((explanation?.y ?? 0) + (explanation?.height ?? 0)).toBeLessThanOrEqual((time?.y ?? 0) + 1);
    await page.close();
  });
});
