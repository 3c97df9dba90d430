/** Time slicing, so that one busy client cannot starve the others. */
import { performance } from 'node:perf_hooks';

/** Time budget of one client per event loop iteration. */
export const TIME_SLICE_MS = 5;

/**
 * Calls `act` for each item, and yields to the event loop after each time slice. Stops early if `act` returns false.
 */
export function forEachTimeSliced<Each>(all: Iterator<Each>, act: (each: Each) => boolean | void): void {
  const endMs = performance.now() + TIME_SLICE_MS;
  do {
    const { value, done } = all.next();
    if (done === true || act(value) === false) return;
  } while (performance.now() < endMs);
  setImmediate(() => forEachTimeSliced(all, act));
}
