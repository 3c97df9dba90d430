import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Tried without gain: `--single-threaded-gc`, a larger young generation or first heap, no Maglev, fewer compiler threads. */
export function tuneV8(): void {
  // V8 counts the bytes of requests and log entries as part of its heap. The heap of a member is small, so larger values would
  // make V8 search all of it after every 16 MB, which takes half of the member's CPU. Now it waits for three times the heap's size.
  setFlagsFromString('--heap-growing-percent=300');
  // After a burst of calls V8 would create some objects of every later call among the old ones. They would keep the rest of
  // the call alive, and each collection of young garbage would take three times as long.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // Such a collection copies the newest log entries and changes, and every call waits for it. V8 would begin one when the young
  // generation is 80 % full. A smaller share than this one shortens the pauses only a little, and costs processor time.
  setFlagsFromString('--minor-gc-task-trigger=25');
  // Most functions of a member run once for a batch, and use only a few of their branches. With V8's default of 3,000, a member
  // with few callers would run half-optimized code for tens of thousands of requests, and need a fifth more processor time.
  setFlagsFromString('--invocation-count-for-turbofan=500');
}

/** By then the member has joined its cluster. */
const AFTER_MS = 5_000;

/**
 * Frees what loading and starting left behind, 6 MB. V8 collects only when a process creates new objects, so an idle member
 * would keep it.
 */
export function collectGarbageOnceStarted(): void {
  setTimeout(() => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    // V8 reads compiled code again only with the flags that it was written with.
    setFlagsFromString('--no-expose-gc');
    collect();
  }, AFTER_MS).unref();
}
