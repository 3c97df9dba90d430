import { expect, test } from 'vitest';
import { arcPath } from './svg-pen.ts';

test('a half-expired election timer is saved as a half circle, clockwise from the top', () => {
  expect(arcPath(50, 50, 10, -Math.PI / 2, Math.PI / 2)).toBe('M50 40A10 10 0 0 1 60 50A10 10 0 0 1 50 60');
});

test.each([2 * Math.PI, 7])('an arc of %d radians is saved as a closed circle', (endAngle) => {
  expect(arcPath(50, 50, 10, 0, endAngle)).toBe('M60 50A10 10 0 0 1 40 50A10 10 0 0 1 60 50Z');
});
