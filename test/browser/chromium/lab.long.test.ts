/** Tests the page that `polder lab` serves, with the mouse and with the keyboard. */
import { gzipSync } from 'node:zlib';
import type { BrowserContextOptions, Locator, Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { playUntil } from './animation-clock.ts';
import {
  DESKTOP,
  expectAccessible,
  expectAccessibleInAllLayouts,
  LAYOUTS,
  lacksChromium,
  serveLab,
} from './lab-page.ts';

/** A caption that names a leader. */
const LEADER_CAPTION = /^[A-E] leads/;

describe.skipIf(lacksChromium)('the lab', () => {
  const lab = serveLab();

  async function open(options: BrowserContextOptions = {}, hash = '#cluster'): Promise<Page> {
    const page = await lab.openWithManualClock(hash, options);
    await page.getByRole('button', { name: /^Replica A/ }).waitFor();
    return page;
  }

  /** Returns the state of each replica, as listed in the screen-reader-only table. */
  const readReplicaRows = (page: Page): Promise<string[]> => page.locator('table.unseen tbody tr').allInnerTexts();
  const caption = (page: Page, text: RegExp) => page.locator('.caption h1').filter({ hasText: text });
  const waitForCaption = (page: Page, text: RegExp) => caption(page, text).waitFor();
  const playUntilCaption = (page: Page, text: RegExp) => playUntil(caption(page, text));
  const currentLeader = async (page: Page): Promise<string> => {
    const row = page.locator('table.unseen tbody tr').filter({ has: page.locator('td', { hasText: /^leader$/ }) });
    return (await row.first().innerText()).charAt(0);
  };

  /** Steps through events until a message that matches `name` is in flight. */
  async function stepUntilInFlight(page: Page, name: RegExp): Promise<Locator> {
    const message = page.getByRole('button', { name }).first();
    for (let steps = 0; (await message.count()) === 0; steps++) {
      if (steps === 1_000) expect.fail(`No message matches ${name}. Replicas: ${await readReplicaRows(page)}`);
      await page.keyboard.press('ArrowRight');
    }
    return message;
  }

  test('loads at most 184 kB, compressed, for its first run', async () => {
    const page = await lab.browser.newPage({ viewport: DESKTOP });
    const bodies: Promise<Buffer>[] = [];
    page.on('response', (response) => void bodies.push(response.body()));
    await page.goto(lab.url);
    await page.getByRole('button', { name: /^Replica A/ }).waitFor({ timeout: 120_000 });
    const sizes = (await Promise.all(bodies)).map((body) => gzipSync(body).length);
    expect(sizes.length).toBeGreaterThan(3);
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThan(184_000);
    await page.close();
  });

  test('shows an election on load, and another one when the leader is stopped', async () => {
    const page = await open();
    await playUntilCaption(page, /^Nobody leads/);
    await playUntilCaption(page, LEADER_CAPTION);
    const firstLeader = await currentLeader(page);
    await page.getByRole('button', { name: `Stop ${firstLeader}` }).click();
    await playUntilCaption(page, /has stopped/);
    await playUntilCaption(page, LEADER_CAPTION);
    expect(await currentLeader(page)).not.toBe(firstLeader);
    await page.getByRole('button', { name: `Replica ${firstLeader}, stopped` }).click();
    await playUntil(page.getByRole('button', { name: `Replica ${firstLeader}, follower` }));
    await page.close();
  });

  test('lets the user partition and heal the network with the mouse', async () => {
    const page = await open();
    await playUntilCaption(page, LEADER_CAPTION);
    // The replicas are drawn in a circle (`.ring`). Dragging a line across it partitions the network.
    const ring = await page.locator('.ring').boundingBox();
    if (ring === null) expect.fail('the ring of replicas is not visible');
    const [x, y] = [ring.x + ring.width / 2, ring.y + ring.height * 0.52];
    await page.mouse.move(x - 60, ring.y + 10);
    await page.mouse.down();
    await page.mouse.move(x, y, { steps: 5 });
    await page.mouse.move(x + 250, ring.y + ring.height - 10, { steps: 5 });
    await page.mouse.up();
    await playUntilCaption(page, /^The network is cut/);
    await page.getByRole('button', { name: 'Heal the network' }).click();
    await playUntilCaption(page, LEADER_CAPTION);
    await page.close();
  });

  test('lets the user cut a link and drop a message with the mouse', async () => {
    const page = await open();
    await playUntilCaption(page, LEADER_CAPTION);
    // Only the leader's links carry messages.
    const leader = await currentLeader(page);
    const link = page.getByRole('button', { name: new RegExp(`^Link from ${leader} to`) }).first();
    // Dispatch the click directly to the link, because a passing message may cover it.
    await link.locator('.reach').dispatchEvent('click');
    const cutLink = page.getByRole('button', { name: new RegExp(`^The link from ${leader} to . is cut`) });
    const [direction = ''] = /from . to ./.exec((await cutLink.getAttribute('aria-label')) ?? '') ?? [];
    // Pause so that the message is not delivered before it is clicked.
    await page.getByRole('button', { name: 'Pause' }).click();
    await (await stepUntilInFlight(page, new RegExp(`^Message ${direction}`))).click();
    await page.getByText('It never arrives.').waitFor();
    await page.getByRole('button', { name: 'Back' }).click();
    await page.getByRole('button', { name: 'Heal the network' }).click();
    await page.getByRole('button', { name: 'Write x = 1' }).click();
    await (await stepUntilInFlight(page, /^Message from . to .: x=1$/)).click();
    await page.getByText('when it sent this').waitFor();
    await page.getByRole('button', { name: 'Drop it' }).click();
    await playUntilCaption(page, /^x = 1 is saved/);
    await page.close();
  });

  test('can be used with the keyboard alone', async () => {
    const page = await open();
    await playUntilCaption(page, LEADER_CAPTION);
    await page.keyboard.press('w');
    await playUntilCaption(page, /^x = 1 is saved/);
    await page.keyboard.press('p');
    await playUntilCaption(page, /^The network is cut/);
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Play' }).waitFor();
    const rowsBefore = await readReplicaRows(page);
    await page.keyboard.press('Shift+ArrowLeft');
    await page.keyboard.press('Shift+ArrowLeft');
    expect(await readReplicaRows(page)).not.toEqual(rowsBefore);
    await page.keyboard.press('Shift+ArrowRight');
    await page.keyboard.press('Shift+ArrowRight');
    await page.keyboard.press('f');
    await page.getByText('your fork').waitFor();
    await page.keyboard.press('h');
    await page.keyboard.press('Space');
    await playUntilCaption(page, /leads\.$/);
    await page.getByRole('button', { name: /^Replica C/ }).focus();
    await page.keyboard.press('Enter');
    await playUntil(page.getByRole('button', { name: /^Replica C, stopped/ }));
    await page.close();
  });

  test('a shared link opens the run at the same point in time', async () => {
    const page = await open();
    await playUntilCaption(page, LEADER_CAPTION);
    await page.keyboard.press('k');
    await playUntilCaption(page, /has stopped/);
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('l');
    const hash = await page.evaluate<string>('location.hash');
    expect(hash).toMatch(/at=\d+/);
    const otherPage = await open({}, hash);
    expect(await readReplicaRows(otherPage)).toEqual(await readReplicaRows(page));
    await expect(otherPage.getByRole('status').innerText()).resolves.toBe('');
    await otherPage.close();
    await page.close();
  });

  test('follows a link even if playback pauses before the browser reports the new address', async () => {
    const page = await open();
    await page.getByRole('button', { name: 'Pause' }).evaluate((button) => {
      button.ownerDocument.location.hash = '#lessons';
      button.click();
    });
    expect(await page.evaluate('location.hash')).toMatch(/^#lessons/);
    await page.getByRole('link', { name: /Majorities/ }).waitFor();
    await page.close();
  });

  test.each(LAYOUTS)('is accessible: $colorScheme, $viewport.width pixels wide', async (options) => {
    const page = await open(options);
    await page.keyboard.press('Space');
    await expectAccessible(page);
    await page.keyboard.press('Space');
    await playUntilCaption(page, LEADER_CAPTION);
    await page.keyboard.press('p');
    await page.keyboard.press('w');
    await playUntilCaption(page, /^The network is cut/);
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Play' }).waitFor();
    await (await stepUntilInFlight(page, /^Message from/)).focus();
    await page.keyboard.press('Enter');
    await page.getByText('when it sent this').waitFor();
    await expectAccessible(page);
    await page.close();
  });

  describe('the bug zoo', () => {
    /** Opens the list of injected bugs. */
    async function openZoo(): Promise<Page> {
      const page = await lab.browser.newPage({ viewport: DESKTOP, reducedMotion: 'reduce' });
      page.setDefaultTimeout(120_000);
      page.on('pageerror', (error) => expect.fail(error.stack ?? error.message));
      await page.goto(`${lab.url}#zoo`);
      await page.getByRole('radio', { name: 'Surprise me' }).waitFor();
      return page;
    }

    test('reports a search whose worker fails, instead of waiting forever', async () => {
      const page = await openZoo();
      page.removeAllListeners('pageerror');
      await page.evaluate(`{
        const { postMessage } = Worker.prototype;
        Worker.prototype.postMessage = function (request) {
          postMessage.call(this, { ...request, target: 'missing' });
        };
      } undefined`);
      await page.getByRole('button', { name: 'Find it' }).click();
      expect(await page.getByText('The search has failed').first().innerText()).toContain('There is no bug "missing"');
      await page.close();
    });

    test('lets the user pick a bug, watch its effect and guess the violated rule', async () => {
      const page = await openZoo();
      await expectAccessibleInAllLayouts(page);
      await page.getByText('Answers reads from its own copy').click();
      await page.getByRole('button', { name: 'Find it' }).click();
      await page.getByRole('button', { name: 'An old answer' }).click();
      await waitForCaption(page, /Now a client asks [A-E] for x/);
      await page.getByText('Which rule did they break?').waitFor();
      await expectAccessibleInAllLayouts(page);
      const { hash } = new URL(page.url());
      // The bug-free run stays hidden, because it would reveal the answer.
      expect(await page.getByRole('region', { name: 'With the rule' }).count()).toBe(0);
      await page.getByRole('button', { name: 'A write is saved only when' }).click();
      await page.getByText(/Without the rule, a client (reads|hears) .*; with the rule, it /).waitFor();
      for (const name of ['With the rule', 'Without the rule']) {
        await page
          .getByRole('region', { name })
          .getByRole('img', { name: /^Replica A/ })
          .waitFor();
      }
      await page.getByText('That rule held.').waitFor();
      await waitForCaption(page, /^A replica that does not lead asks the leader/);
      await expectAccessibleInAllLayouts(page);
      await page.close();
      const otherPage = await lab.browser.newPage({ viewport: DESKTOP });
      await otherPage.goto(lab.url + hash);
      await waitForCaption(otherPage, /Now a client asks [A-E] for x/);
      await otherPage.close();
    });

    test('finds bugs in other protocols, and links the violated rule to its paper', async () => {
      const page = await openZoo();
      for (const [protocol, bug, symptom] of [
        ['Registers', 'Takes a majority of the reachable replicas only', 'An old answer'],
        ['PBFT', 'Believes the first answer', 'A lie'],
      ] as const) {
        await page.getByRole('radio', { name: protocol }).check({ force: true });
        await page.getByText(bug).click();
        await page.getByRole('button', { name: 'Find it' }).click();
        await page.getByRole('button', { name: symptom }).click();
        await page.getByText('Which rule did they break?').waitFor();
        await page.keyboard.press('1');
        await page.getByRole('link', { name: /^Read it in the (ABD|PBFT) paper/ }).waitFor();
        await page.keyboard.press('b');
      }
      await page.close();
    });

    test('works with the keyboard alone', async () => {
      const page = await openZoo();
      const focusedBugOption = page.locator('input[name=mistake]:focus');
      while ((await focusedBugOption.count()) === 0) await page.keyboard.press('Tab');
      for (let i = 0; i < 3; i++) await page.keyboard.press('ArrowDown');
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: 'What happens next' }).waitFor();
      const question = page.getByText('Which rule did they break?');
      while (!(await question.isVisible())) await page.keyboard.press('Enter');
      const correctOption = page.getByRole('button', { name: 'A leader needs the votes of more than half' });
      await page.keyboard.press((await correctOption.getAttribute('aria-keyshortcuts')) ?? '');
      await page.getByText('Yes, they broke this rule').waitFor();
      const { hash } = new URL(page.url());
      await page.keyboard.press('n');
      await page.getByRole('button', { name: 'What happens next' }).waitFor();
      expect(new URL(page.url()).hash).not.toBe(hash);
      await page.close();
    });
  });
});
