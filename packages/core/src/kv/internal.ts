/** What Polder's other packages need. These names are not public, and may change in any release. */

export { ANONYMOUS, type Caller, type Permission, ROOT } from './auth/auth.ts';
export type { AuthCommand, AuthResult } from './auth/command.ts';
export { KnownUsers } from './auth/known-users.ts';
export { AUTHENTICATED_PROBE, ROOT_PROBE } from './auth/rights.ts';
export { type KeyRange, upperBound } from './bounds.ts';
export {
  checkKvRequest,
  DEFAULT_LIMITS,
  HIGHEST_LIMITS,
  MAX_REQUEST_BYTES,
  MAX_TXN_OPS,
  type RequestLimits,
} from './check.ts';
export { decodeKvRequest, encodeKvRequest } from './codec.ts';
export { DurableKvStateMachine } from './durable-state-machine.ts';
export {
  type Change,
  type Engine,
  type LazyTransaction,
  readTransaction,
  type Tree,
  writeTransaction,
} from './engine.ts';
export { KV_ERRORS, type KvErrorCode } from './errors.ts';
export { corruptStoreError, isCorruptStore } from './integrity/damage.ts';
export { compareHashes, type HashVerdict } from './integrity/hash-verdict.ts';
export { HandOver, leaseTimesCodec } from './lease/hand-over.ts';
export { type Lease, type LeaseId, NO_LEASE, readLeaseId, writeLeaseId } from './lease/lease.ts';
export { LEASE_BYTES } from './lease/lease-table.ts';
export { type LeaseCounts, Lessor } from './lease/lessor.ts';
export { EMPTY_TREE, MemoryEngine } from './memory-engine.ts';
export { KV_TREES, LARGE_VALUES_TREE, OpenStore } from './open-store.ts';
export type { OrderedStore, ScanVisitor } from './ordered-store.ts';
export { OverlayStore, type ValueCodec } from './overlay-store.ts';
export type { LongQuery, LongRange, PairStream } from './query.ts';
export { decodeStoreCommand, type StoreCommand } from './readable-command.ts';
export {
  type Compare,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type InternalRequest,
  isReadOnly,
  isSerializable,
  type KeyValue,
  type KvRequest,
  type KvResponse,
  type KvResult,
  type LeaseGrantRequest,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  type SortOrder,
  type SortTarget,
  type TxnRequest,
  type TxnResponse,
} from './request.ts';
export { ASSUMED_KV_RULES_VERSION, CHECKSUM_RULES } from './rules.ts';
export { KvSnapshotInspector, KvSnapshotRestorer, type KvSnapshotSummary } from './snapshot-files.ts';
export { KvStateMachine } from './state-machine.ts';
export type { Storage } from './storage.ts';
export type { Version } from './version.ts';
export type { OperationCounts, VersionsView } from './versioned-store.ts';
export { canHashAt, VersionsHash } from './versions-hash.ts';
export {
  sizeOfEvent,
  type Watch,
  type Watchable,
  type WatchBatch,
  type WatchEvent,
  Watches,
  type WatchOptions,
} from './watch/index.ts';
export { WATCH_LIMITS } from './watch/watches.ts';
