/** Tests the layout of the manual that the lab serves. */

import { describe, expect, test } from 'vitest';
import { lacksChromium, PHONE, serveLab } from './lab-page.ts';

// A lab that is built for a website links to the manual there.
describe.skipIf(lacksChromium || process.env['GITHUB_REPOSITORY'])('the manual', () => {
  const lab = serveLab();

  test('shows the fundamentals’ programs in full at 1,280 pixels, and fits a phone', async () => {
    const page = await lab.open('docs/start-fundamentals.html', { viewport: { width: 1280, height: 800 } });
    const overflows = await page
      .locator('pre')
      .evaluateAll((blocks) => blocks.map((block) => block.scrollWidth - block.clientWidth));
    expect(new Set(overflows)).toEqual(new Set([0]));
    await page.setViewportSize(PHONE);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
    await page.close();
  });
});
