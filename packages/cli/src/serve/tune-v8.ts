import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Sets V8 flags for a member. Other settings were tried and did not help: `--single-threaded-gc`, a larger young
 * generation or initial heap, disabling Maglev, and fewer compiler threads. Compiling with Maglev first only moves
 * TurboFan's cost to later requests.
 */
export function tuneV8(): void {
  controlHeapGrowth();
  // Disable pretenuring. After a burst of requests, V8 would allocate some objects of every later request in the old
  // generation. Those objects would keep the rest of the request alive, and each minor GC would take three times as
  // long.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // Run minor GCs earlier, to shorten them. Each minor GC pauses all requests while it copies the newest log entries
  // and key changes. By default V8 waits until the young generation is 80% full. Going below 25% barely shortens the
  // pauses further, and costs CPU.
  setFlagsFromString('--minor-gc-task-trigger=25');
  // Optimize functions sooner. Most of a member's functions run once per batch and execute only a small part of their
  // code, so V8 is slow to consider them hot. With the default threshold of 10,000 (3,000 in Node 22), a member with few
  // clients would run partly optimized code for tens of thousands of requests, and use 20% more CPU.
  setFlagsFromString('--invocation-count-for-turbofan=500');
}

/**
 * V8 counts the buffers of requests and log entries towards its heap limit. With a small heap, large values would
 * therefore trigger a full GC every 16 MB, which costs half of the member's CPU.
 */
const SMALL_HEAP_GROWTH_PERCENT = 300;
/** A large heap holds data, such as registers, so its growth decides the member's peak memory. */
const LARGE_HEAP_GROWTH_PERCENT = 50;
const LARGE_HEAP_BYTES = 200_000_000;
const HEAP_CHECK_INTERVAL_MS = 2_000;

/** Sets how much the heap may grow between two full GCs. */
function controlHeapGrowth(): void {
  let currentPercent = 0;
  const setGrowth = (percent: number): void => {
    if (percent !== currentPercent) setFlagsFromString(`--heap-growing-percent=${percent}`);
    currentPercent = percent;
  };
  setGrowth(SMALL_HEAP_GROWTH_PERCENT);
  setInterval(() => {
    const isLarge = getHeapStatistics().used_heap_size >= LARGE_HEAP_BYTES;
    setGrowth(isLarge ? LARGE_HEAP_GROWTH_PERCENT : SMALL_HEAP_GROWTH_PERCENT);
  }, HEAP_CHECK_INTERVAL_MS).unref();
  // Node writes its code cache at the exit, and the next start accepts it only under the same flags.
  process.once('exit', () => setGrowth(SMALL_HEAP_GROWTH_PERCENT));
}

/** The delay of the startup GC. By this time the member has joined its cluster. */
const STARTUP_GC_DELAY_MS = 5_000;

/**
 * Frees about 6 MB of startup garbage. V8 collects only when a process allocates, so an idle member would never free
 * that memory.
 */
export function scheduleStartupGc(): void {
  setTimeout(() => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    // Reset the flag, because V8 accepts its code cache only under the flags with which the cache was written.
    setFlagsFromString('--no-expose-gc');
    collect();
  }, STARTUP_GC_DELAY_MS).unref();
}
