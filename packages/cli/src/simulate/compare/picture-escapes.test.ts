import { expect, test } from 'vitest';
import { growthPicture } from './picture.ts';

test('escapes the name of a protocol in the SVG', () => {
  const compared = { name: '<script>&', growth: [{ members: 3, messages: 4 }] };
  const svg = growthPicture([compared as unknown as Parameters<typeof growthPicture>[0][number]]);
  expect(svg).toContain('&lt;script&gt;&amp;');
  expect(svg).not.toContain('<script');
});
