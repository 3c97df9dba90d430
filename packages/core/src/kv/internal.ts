/** What the server needs from the store. These names are not public, and may change in any release. */
export { readTransaction, writeTransaction } from './engine.ts';
export { HandOver, leaseTimesCodec } from './lease/hand-over.ts';
export { MemoryEngine } from './memory-engine.ts';
export { decodeStoreCommand, type StoreCommand } from './readable-command.ts';
export { ASSUMED_KV_RULES_VERSION } from './rules.ts';
export { WATCH_LIMITS } from './watch/watches.ts';
