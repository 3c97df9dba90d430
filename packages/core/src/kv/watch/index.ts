export { sizeOfEvent, type WatchEvent } from './event.ts';
export type { Watch, WatchBatch, WatchOptions } from './watch.ts';
export { WATCH_RULES, type Watchable, Watches, type WatchLimits, type WatchRules } from './watches.ts';
