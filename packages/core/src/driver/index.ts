export { CHECKPOINT_RULES, type CheckpointOptions, type CheckpointRules } from './checkpoints.ts';
export { Driver } from './driver.ts';
export {
  decodeFrame,
  type FrameFault,
  FrameReader,
  framePieces,
  MAX_FRAME_BYTES,
  type ReadResult,
  wrapFrame,
} from './frame.ts';
export type {
  ChangeOutcome,
  ClientPort,
  DriverEvent,
  DriverObserver,
  DriverOptions,
  DriverStatus,
  ProposalOutcome,
  ReadOutcome,
} from './options.ts';
export { PBFT_LIES, type PbftLie } from './pbft/corruption.ts';
export { PbftDriver, type PbftDriverOptions } from './pbft/driver.ts';
export {
  type AnyDriver,
  corrupt,
  type MemberProtocol,
  PROTOCOLS,
  type ProtocolName,
  protocolOf,
  TRUSTING,
} from './protocols.ts';
export { BytesSource, type SnapshotName, SnapshotOpener, SnapshotSealer, snapshotFile } from './snapshot-file.ts';
export { SNAPSHOT_RULES, type SnapshotRules } from './snapshot-install.ts';
export type { OpenSnapshot } from './snapshots.ts';
export { STALL_RULES, type StallRules } from './stall-detector.ts';
export { REPAIR_RULES, type RepairRules } from './store-repair.ts';
