/** Time slicing, so that one busy client cannot starve the others. */
import { performance } from 'node:perf_hooks';

/** Time budget of one client per event loop iteration. */
export const TIME_SLICE_MS = 5;

/**
 * Calls `action` for each item, and yields to the event loop after each time slice. Stops early if `action` returns
 * false.
 */
export function forEachTimeSliced<Item>(items: Iterator<Item>, action: (each: Item) => boolean | void): void {
  const endMs = performance.now() + TIME_SLICE_MS;
  do {
    const { value, done } = items.next();
    if (done === true || action(value) === false) return;
  } while (performance.now() < endMs);
  setImmediate(() => forEachTimeSliced(items, action));
}
