/** Reads the books once a second, and exposes them to the invariants. */
import { setTimeout as sleep } from 'node:timers/promises';

let books: unknown = null;
globalThis.polder?.expose(() => ({ books }));
for (let round = 0; ; round++) {
  try {
    const response = await fetch(`http://member-${(round % 3) + 1}:8080/books`, { signal: AbortSignal.timeout(6_000) });
    books = await response.json();
  } catch {
    // The member is down or cut off, so the last reading stays.
  }
  await sleep(1_000);
}
