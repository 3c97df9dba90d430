/** Aliases for the names that earlier releases exported. */

export {
  /** @deprecated Use `ANONYMOUS`. */
  ANONYMOUS as NOBODY,
} from './auth/auth.ts';
export type {
  /** @deprecated Use `AuthResult`. */
  AuthResult as AuthAnswer,
} from './auth/command.ts';
export {
  /** @deprecated Use `AUTHENTICATED_PROBE`. */
  AUTHENTICATED_PROBE as FOR_USERS,
  /** @deprecated Use `ROOT_PROBE`. */
  ROOT_PROBE as FOR_ROOT,
} from './auth/rights.ts';
export type {
  /** @deprecated Use `LazyTransaction`. */
  LazyTransaction as NewTransaction,
} from './engine.ts';
export type {
  /** @deprecated Use `ScanVisitor`. */
  ScanVisitor as Visit,
} from './ordered-store.ts';
export type {
  /** @deprecated Use `InternalRequest`. */
  InternalRequest as OwnRequest,
} from './request.ts';
export {
  /** @deprecated Use `KvSnapshotRestorer`. */
  KvSnapshotRestorer as KvSnapshotFounder,
} from './snapshot-files.ts';
export type {
  /** @deprecated Use `WatchBatch`. */
  WatchBatch as WatchNews,
} from './watch/watch.ts';
