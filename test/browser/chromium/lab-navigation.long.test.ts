/** Checks that the lab keeps what the user has done, and says so if it cannot. */
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { lacksChromium, serveLab } from './lab-page.ts';

const getHash = (page: Page): Promise<string> => page.evaluate<string>('location.hash');
const waitForNotice = (page: Page, text: string) => page.locator('.notice').filter({ hasText: text }).waitFor();

async function goToView(page: Page, name: string): Promise<void> {
  await page.getByRole('navigation').getByRole('link', { name }).click();
  await page.getByRole('region', { name, exact: true }).locator('.words h1').waitFor();
}

describe.skipIf(lacksChromium)('moving through the lab', () => {
  const lab = serveLab();

  async function open(hash: string): Promise<Page> {
    const page = await lab.openFastForwarded(hash);
    onTestFinished(() => page.close());
    return page;
  }

  test('each view is as the user has left it, also after a reload', async () => {
    const states = {
      Cluster: '#cluster?paxos=3&seed=7&do=400000:stop2&at=500000',
      Consistency: '#levels?view=3.1.2~0c1',
      Load: '#load?view=shop.bulkhead.5',
      Traces: '#runs?view=log',
      Lessons: '#lessons/quorums/2',
    };
    const page = await open(states.Cluster);
    for (const [name, hash] of Object.entries(states)) {
      await page.goto(lab.url + hash);
      await page.getByRole('region', { name, exact: true }).locator('.words h1').waitFor();
    }
    await page.keyboard.press('1');
    await goToView(page, 'Break it');
    await page.reload();
    for (const [name, hash] of Object.entries(states)) {
      await goToView(page, name);
      expect(await getHash(page)).toContain(name === 'Traces' ? 'view=log' : hash);
    }
    expect(await page.locator('.option').first().getAttribute('aria-pressed')).toBe('true');
    expect(await page.locator('.notice').textContent()).toBe('');
  });

  test('a guess counts at once, and the run picker starts its run from a lesson', async () => {
    const page = await lab.openWithManualClock('#lessons/paxos/1');
    onTestFinished(() => page.close());
    await page.locator('.option').first().click();
    await page.getByRole('link', { name: /^Lesson \d/ }).click();
    await page.getByRole('link', { name: 'Continue with step 2' }).click();
    await page.locator('.option').first().waitFor();
    await page.keyboard.press('s');
    await page.getByLabel('Protocol').selectOption('pbft');
    await page.getByRole('button', { name: 'Start' }).click();
    await page.getByRole('heading', { name: /leads view 0/ }).waitFor();
    expect(await page.locator('header .setup').textContent()).toMatch(/^PBFT/);
  });

  test('Traces opens a run with faults that it has not shown yet', async () => {
    const page = await open('#runs?view=log');
    await page.getByRole('region', { name: 'Traces' }).locator('.words h1').waitFor();
    for (const seed of [3, 4]) {
      await page.goto(`${lab.url}#cluster?raft=5&seed=${seed}&course=hunt&at=100000`);
      await page.getByRole('button', { name: /^Stop/ }).waitFor();
      await goToView(page, 'Traces');
      await page.locator('.words').getByText(`seed ${seed}`).first().waitFor();
    }
  });

  test('a link opens although a site has added a field or a slash', async () => {
    const page = await open('#cluster?paxos=3&seed=7&at=600000&utm_source=mail');
    await page.getByRole('button', { name: /^Stop/ }).waitFor();
    expect(await page.locator('header .setup').textContent()).toMatch(/Paxos/);
    await page.goto(`${lab.url}#lessons/quorums/2/`);
    await page.locator('.option').first().waitFor();
    expect(await page.locator('.notice').textContent()).toBe('');
  });

  test('a damaged link says so in every view, until the user moves on', async () => {
    const page = await open('');
    for (const [hash, reason] of [
      ['#levels?view=3.1.2~0c1~50000w1eventual~60000w3stro', 'Consistency cannot read'],
      ['#load?view=retries.budg.800.5', 'Load cannot read'],
      ['#lessons/quoru', 'Lessons cannot read'],
      ['#zoo?view=<b>raft', 'Bug zoo cannot read "<b>raft"'],
      ['#runs?view=hist', 'Traces cannot read'],
      ['#cluster?raft=5&do=4000', '"4000" is not a change'],
      ['#dare?raft=5&variant=dare&do=4000:stop1', 'its end is missing'],
      ['#clus', 'there is no view "clus"'],
    ]) {
      await page.goto(lab.url + hash);
      await waitForNotice(page, `This link is damaged: ${reason}`);
    }
    await goToView(page, 'Load');
    expect(await page.locator('.notice').textContent()).toBe('');
  });

  test('a picture that cannot be loaded says so, and appears when the server is back', async () => {
    const page = await open('#lessons');
    await page.locator('.contents').waitFor();
    await page.context().route('**', (route) => route.abort());
    await page.goto(`${lab.url}#lessons/breaker/1`);
    await page.locator('.option').first().click();
    await waitForNotice(page, 'could not be loaded');
    await page.context().unroute('**');
    await page.locator('.answer.because').waitFor();
    expect(await page.locator('.stage svg').count()).toBeGreaterThan(0);
    expect(await page.locator('.notice').textContent()).toBe('');
  });

  test('a held key acts once', async () => {
    const page = await open('#cluster?raft=5&seed=14&at=600000');
    const hold = async (key: string): Promise<void> => {
      for (let i = 0; i < 3; i++) await page.keyboard.down(key);
      await page.keyboard.up(key);
    };
    await page.getByRole('button', { name: /^Write/ }).focus();
    await hold('w');
    await hold('Enter');
    await page.getByRole('button', { name: 'Replica A' }).focus();
    await hold('Enter');
    await page.keyboard.press('p');
    await expect.poll(() => getHash(page)).toContain(':cut');
    expect((await getHash(page)).match(/(?<=\d:)[a-z]+/g)).toEqual(['write', 'write', 'stop', 'cut']);
  });
});
