/** Checks that the zoo offers only controls that work, and that a lesson's legend has one name for one thing. */
import { describe, expect, test } from 'vitest';
import { lacksChromium, serveLab } from './lab-page.ts';

describe.skipIf(lacksChromium)('the zoo and the legends of the lessons', () => {
  const lab = serveLab();

  test('the zoo does not offer to fork a run, because nothing in it can be changed', async () => {
    const page = await lab.open('#zoo', { reducedMotion: 'reduce' });
    await page.getByText('Votes twice in one election').click();
    await page.getByRole('button', { name: 'Find it' }).click();
    await page.getByRole('button', { name: 'What happens next' }).waitFor();
    await page.getByRole('button', { name: 'Next event' }).waitFor();
    expect(await page.getByRole('button', { name: 'What if…' }).count()).toBe(0);
    await page.close();
  });

  test('the legend of the retries says "in time" for this run and for the previous one', async () => {
    const page = await lab.openFastForwarded('#lessons/retries/2');
    expect(await page.getByText('time, previous run').textContent()).toContain('in time, previous run');
    await page.close();
  });
});
