/** Checks the layout of the playback controls around the clock, in the page that `polder lab` serves. */
import { describe, expect, test } from 'vitest';
import { lacksChromium, serveLab } from './lab-page.ts';

const WIDTHS = [320, 360, 390, 600, 760, 761, 900, 1100, 1101, 1280, 1440, 1920];
const TIMES = ['0.282 s', '282.073 ms', '9999.999 ms', '3600.000 s', '123456.789 ms'];

/**
 * A script that runs in the page. It sets the clock to each of `TIMES`, and lists the elements that overlap each other
 * or overflow the window.
 */
const FIND_OVERLAPS_SCRIPT = `${JSON.stringify(TIMES)}.flatMap((time) => {
  const clock = document.querySelector('.clock');
  clock.firstChild.data = time;
  const text = document.createRange();
  text.selectNodeContents(clock);
  const parts = [text, ...document.querySelectorAll('.transport > button:not(.unseen), .strip svg')];
  const boxes = parts.map((part) => [part.ariaLabel ?? part.textContent ?? 'clock', part.getBoundingClientRect()]);
  return boxes.flatMap(([name, a], i) => [
    ...(a.right > innerWidth ? [time + ': ' + name + ' leaves the window'] : []),
    ...boxes
      .slice(0, i)
      .filter(([, b]) => Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top) > 0.5)
      .map(([other]) => time + ': ' + name + ' overlaps ' + other),
  ]);
})`;

describe.skipIf(lacksChromium)('the clock', () => {
  const lab = serveLab();

  test.each(['playing', 'paused'])(
    'overlaps nothing while %s, for any window width and displayed time',
    async (state) => {
      const page = await lab.open('#cluster');
      await page.getByRole('button', { name: 'Pause' }).waitFor();
      if (state === 'paused') await page.getByRole('button', { name: 'Pause' }).click();
      for (const width of WIDTHS) {
        await page.setViewportSize({ width, height: 900 });
        await expect
          .poll(() => page.evaluate(FIND_OVERLAPS_SCRIPT), { message: `${width} pixels`, timeout: 20_000 })
          .toEqual([]);
      }
      await page.close();
    },
  );
});
