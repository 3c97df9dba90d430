export { CHECKPOINT_RULES, type CheckpointOptions, type CheckpointRules } from './checkpoints.ts';
export { Driver } from './driver.ts';
export {
  decodeFrame,
  type FrameFault,
  FrameReader,
  MAX_FRAME_BYTES,
  type ReadResult,
  toFrameBuffers,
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
export { BYZANTINE_FAULTS, type ByzantineFault } from './pbft/byzantine-faults.ts';
export { PbftDriver, type PbftDriverOptions } from './pbft/driver.ts';
export {
  type AnyDriver,
  CRASH_TOLERANT_PROTOCOLS,
  injectByzantineFault,
  type MemberProtocol,
  PROTOCOLS,
  type ProtocolName,
  protocolOf,
} from './protocols.ts';
export {
  BytesSource,
  SnapshotDecoder,
  SnapshotEncoder,
  type SnapshotId,
  snapshotFile,
} from './snapshot-file.ts';
export { SNAPSHOT_RULES, type SnapshotRules } from './snapshot-install.ts';
export type { OpenSnapshot } from './snapshots.ts';
export { STALL_RULES, type StallRules } from './stall-detector.ts';
export { REPAIR_RULES, type RepairRules } from './store-repair.ts';
