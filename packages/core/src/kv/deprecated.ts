/** Aliases for the names that earlier releases exported. */
export {
  /** @deprecated Use `AUTHENTICATED_PROBE`. */
  AUTHENTICATED_PROBE as FOR_USERS,
  /** @deprecated Use `ROOT_PROBE`. */
  ROOT_PROBE as FOR_ROOT,
} from './auth/rights.ts';
export {
  /** @deprecated Use `KvSnapshotRestorer`. */
  KvSnapshotRestorer as KvSnapshotFounder,
} from './snapshot-files.ts';
export type {
  /** @deprecated Use `WatchBatch`. */
  WatchBatch as WatchNews,
} from './watch/watch.ts';
