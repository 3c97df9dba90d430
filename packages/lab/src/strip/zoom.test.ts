import { expect, test } from 'vitest';
import { scrollSpanTo, zoomSpan } from './zoom.ts';

test('zooming keeps the time under the pointer fixed, until the whole run is visible again', () => {
  const zoomed = zoomSpan({ fromUs: 0, toUs: 1_000_000 }, 400_000, 0.5, 1_000_000, 13_000);
  expect(zoomed).toEqual({ fromUs: 200_000, toUs: 700_000 });
  if (zoomed === null) return;
  expect(zoomSpan(zoomed, 400_000, 2, 1_000_000, 13_000)).toBeNull();
  expect(zoomSpan(zoomed, 400_000, 0.0001, 1_000_000, 13_000)).toEqual({ fromUs: 379_200, toUs: 431_200 });
});

test('the timeline strip scrolls when the playhead leaves the visible span', () => {
  const span = { fromUs: 200, toUs: 700 };
  expect(scrollSpanTo(span, 700)).toBe(span);
  expect(scrollSpanTo(span, 701)).toEqual({ fromUs: 651, toUs: 1_151 });
  expect(scrollSpanTo(span, 10)).toEqual({ fromUs: 0, toUs: 500 });
});
