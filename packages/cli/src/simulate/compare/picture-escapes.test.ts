import { expect, test } from 'vitest';
import { growthPicture } from './picture.ts';

test('the name of a protocol stays text in the picture', () => {
  const compared = { name: '<script>&', growth: [{ members: 3, messages: 4 }] };
  const svg = growthPicture([compared as unknown as Parameters<typeof growthPicture>[0][number]]);
  expect(svg).toContain('&lt;script&gt;&amp;');
  expect(svg).not.toContain('<script');
});
