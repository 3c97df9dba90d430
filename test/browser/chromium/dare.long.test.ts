/**
 * Tests the Dare, the lab's opening challenge, in which the user tries to make a cluster lose a write. Uses the page
 * served by `polder lab`.
 */
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { playUntil } from './animation-clock.ts';
import { expectAccessible, lacksChromium, PHONE, pauseUntilAddressed, serveLab } from './lab-page.ts';

describe.skipIf(lacksChromium)('the dare', () => {
  const lab = serveLab();
  const stopLeaderButton = (page: Page) => page.getByRole('button', { name: /^Stop ., which leads/ });
  const readCounters = (page: Page) => page.locator('.score strong').allInnerTexts();

  async function stopLeader(page: Page): Promise<void> {
    await playUntil(stopLeaderButton(page));
    await stopLeaderButton(page).click();
  }

  test('loses a write only once the bug is injected, fits a phone screen, and can be shared by link', async () => {
    const page = await lab.openWithManualClock('', { viewport: PHONE, colorScheme: 'dark' });
    await page.getByRole('heading', { name: 'Five computers keep one number. Make them lose it.' }).waitFor();
    await playUntil(page.getByRole('img', { name: /^Client (Ann|Ben): \d+ is saved/ }).first());
    const bugButton = page.getByRole('button', { name: 'Add a bug: they say “saved” too early' });
    await stopLeader(page);
    await playUntil(page.getByText('You stopped 1 leader. They lost 0 of'));
    expect(await bugButton.count()).toBe(0);
    await stopLeader(page);
    await playUntil(page.getByText('You stopped 2 leaders. They lost 0 of'));
    const boundingBoxes = ['h1', '.score', '.ring', '.acts'].map((part) => page.locator(part).boundingBox());
    const bottoms = (await Promise.all(boundingBoxes)).map((box) => (box?.y ?? 0) + (box?.height ?? 0));
    expect(bottoms).toEqual(bottoms.toSorted((a, b) => a - b));
    expect(bottoms.at(-1)).toBeLessThanOrEqual(PHONE.height);
    await bugButton.click();
    await playUntil(page.getByText('With the bug,'));
    await playUntil(page.getByText('1 write confirmed'));
    await stopLeader(page);
    await playUntil(page.getByRole('img', { name: /You said \d+ was saved!$/ }));
    await pauseUntilAddressed(page);
    await expect.poll(() => new URL(page.url()).hash).toMatch(/^#dare\?.*at=\d+/);
    await expectAccessible(page);
    const [confirmedCount, lostCount] = await readCounters(page);
    expect(lostCount).toBe('1');
    const { hash } = new URL(page.url());
    await page.close();

    const otherPage = await lab.open(hash);
    await otherPage.getByText(`stopped 1 leader and lost 1 of ${confirmedCount} writes. Can you?`).waitFor();
    await expectAccessible(otherPage);
    await otherPage.getByRole('button', { name: 'Try it in a new run' }).click();
    await otherPage.getByText('Ann and Ben write the next number').waitFor();
    expect((await readCounters(otherPage))[1]).toBe('0');
    await otherPage.close();
  });

  test('offers to inject the bug after a crash and a partition, and resumes writes after healing', async () => {
    const page = await lab.openWithManualClock();
    // The time of the crash decides who is elected, and thus whether the cut leaves a majority.
    await stopLeaderButton(page).waitFor();
    await stopLeader(page);
    await playUntil(page.getByRole('button', { name: 'Bring back A' }));
    await playUntil(stopLeaderButton(page));
    await page.getByRole('button', { name: 'Cut the network' }).click();
    await playUntil(page.getByText('No side of the cut has a majority'));
    await page.getByRole('button', { name: /^Add a bug/ }).waitFor();
    const [confirmedBefore] = await readCounters(page);
    await page.locator('.act.main', { hasText: 'Heal the network' }).click();
    await playUntil(page.locator('.score .kept strong', { hasText: new RegExp(`^(?!${confirmedBefore}$)`) }));
    await page.close();
  });

  // A lab that was built for a website links to the manual there.
  test('the header leads to the manual, whose links reach their headings', async () => {
    const page = await lab.open();
    const link = page.getByRole('link', { name: 'Manual' });
    if (process.env['GITHUB_REPOSITORY']) {
      expect(await link.getAttribute('href')).toMatch(/^https:.*\/manual\/$/);
    } else {
      await link.click();
      await page.getByRole('link', { name: 'Job queues' }).click();
      await page.getByRole('link', { name: 'start out of order' }).click();
      expect(await page.locator(':target').innerText()).toBe('Queues');
    }
    await page.close();
  });

  test('switching protocol opens the cluster view, and returning restarts the Dare', async () => {
    const page = await lab.open();
    await page.getByRole('button', { name: /^Raft/ }).click();
    await page.getByLabel('Protocol').selectOption('paxos');
    await page.getByRole('button', { name: 'Start', exact: true }).click();
    await page.getByRole('button', { name: 'Write x = 1' }).waitFor();
    await page.getByRole('button', { name: /^Paxos/ }).waitFor();
    await page.getByRole('link', { name: 'Break it' }).click();
    await page.getByRole('img', { name: /^Client Ann/ }).waitFor();
    await page.close();
  });
});
