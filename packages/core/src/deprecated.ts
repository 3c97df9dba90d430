/** Aliases for the names that earlier releases exported. */

export {
  /** @deprecated Use `randomAt`. */
  randomAt as draw,
  /** @deprecated Use `scaleRandom`. */
  scaleRandom as scaled,
} from './base/random.ts';
export {
  /** @deprecated Use `areDifferentClusters`. */
  areDifferentClusters as areApart,
  /** @deprecated Use `describeOtherCluster`. */
  describeOtherCluster as otherCluster,
  /** @deprecated Use `fixedClusterId`. */
  fixedClusterId as clusterOf,
  /** @deprecated Use `UNKNOWN_CLUSTER_ID`. */
  UNKNOWN_CLUSTER_ID as UNREAD,
} from './consensus/cluster-identity.ts';
export {
  /** @deprecated Use `applyChanges`. */
  applyChanges as changed,
  /** @deprecated Use `findConfiguredMember`. */
  findConfiguredMember as memberOf,
  /** @deprecated Use `RESERVED_FOR_LEARNER`. */
  RESERVED_FOR_LEARNER as KEPT_FOR_LEARNER,
  /** @deprecated Use `RESERVED_FOR_VOTER`. */
  RESERVED_FOR_VOTER as KEPT_FOR_VOTER,
} from './consensus/configuration.ts';
export {
  /** @deprecated Use `encodeEpochChange`. */
  encodeEpochChange as encodeMove,
  /** @deprecated Use `mayAdvanceEpoch`. */
  mayAdvanceEpoch as mayMove,
  /** @deprecated Use `nextMembership`. */
  nextMembership as following,
} from './consensus/epochs.ts';
export {
  /** @deprecated Use `Signer`. */
  type Signer as Seals,
} from './consensus/pbft/index.ts';
export type {
  /** @deprecated Use `PbftSizes`. */
  PbftSizes as PbftShape,
} from './consensus/pbft/options.ts';
export type {
  /** @deprecated Use `AcceptedProposal`. */
  AcceptedProposal as Accepted,
  /** @deprecated Use `RecoveredState`. */
  RecoveredState as Recovered,
  /** @deprecated Use `WriteSequenceNumber`. */
  WriteSequenceNumber as Mark,
} from './consensus/replica.ts';
export {
  /** @deprecated Use `encodeVersionUpgrade`. */
  encodeVersionUpgrade as encodeRaise,
} from './consensus/rules-version.ts';
export {
  /** @deprecated Use `toFrameBuffers`. */
  toFrameBuffers as framePieces,
} from './driver/frame.ts';
export {
  /** @deprecated Use `BYZANTINE_FAULTS`. */
  BYZANTINE_FAULTS as PBFT_LIES,
  /** @deprecated Use `ByzantineFault`. */
  type ByzantineFault as PbftLie,
  /** @deprecated Use `CRASH_TOLERANT_PROTOCOLS`. */
  CRASH_TOLERANT_PROTOCOLS as TRUSTING,
  /** @deprecated Use `SnapshotDecoder`. */
  SnapshotDecoder as SnapshotOpener,
  /** @deprecated Use `SnapshotEncoder`. */
  SnapshotEncoder as SnapshotSealer,
} from './driver/index.ts';
export {
  /** @deprecated Use `injectByzantineFault`. */
  injectByzantineFault as corrupt,
} from './driver/protocols.ts';
export type {
  /** @deprecated Use `SnapshotId`. */
  SnapshotId as SnapshotName,
} from './driver/snapshot-file.ts';
