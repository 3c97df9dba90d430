/** Names that earlier releases exported. */
import type { ProgramAction } from './program-action.ts';
import type { ProtocolTypes } from './protocol.ts';
import { causalSlice } from './story/causal-slice.ts';
import { type FormatStoryOptions, formatStory } from './story/drawing.ts';
import type { StoryMoment } from './story/format.ts';
import { hasProgramActions } from './story/program-slice.ts';
import { StoryRecorder } from './story/recorder.ts';
import type { StoryEvent, StoryMessage, StoryStep } from './story/step.ts';
import { type NetworkConditions, NORMAL_NETWORK } from './world/network.ts';

/** @deprecated Use `StoryRecorder`. */
export const Account = StoryRecorder;
/** @deprecated Use `StoryRecorder`. */
export type Account<Types extends ProtocolTypes> = StoryRecorder<Types>;
/** @deprecated Use `StoryEvent`. */
export type AccountEvent = StoryEvent;
/** @deprecated Use `StoryMessage`. */
export type AccountMessage = StoryMessage;
/** @deprecated Use `StoryStep`. */
export type AccountStep = StoryStep;
/** @deprecated Use `FormatStoryOptions`. */
export type AccountTextOptions = FormatStoryOptions;
/** @deprecated Use `formatStory`. */
export const accountText = formatStory;
/** @deprecated Use `NORMAL_NETWORK`. */
export const CALM = NORMAL_NETWORK;
/** @deprecated Use `ProgramAction`. */
export type Deed<Data = string> = ProgramAction<Data>;
/** @deprecated Use `causalSlice`. */
export const essenceOf = causalSlice;
/** @deprecated Use `hasProgramActions`. */
export const hasDeeds = hasProgramActions;
/** @deprecated Use `StoryMoment`. */
export type ToldMoment = StoryMoment;
/** @deprecated Use `NetworkConditions`. */
export type Weather = NetworkConditions;
export {
  /** @deprecated Use `findDivergentRange`. */
  findDivergentRange as divergentStretch,
  /** @deprecated Use `SeekableRun`. */
  type SeekableRun as Strand,
} from './divergence.ts';
export {
  /** @deprecated Use `defaultFaultBudget`. */
  defaultFaultBudget as budgetFor,
} from './faults/budget.ts';
export type {
  /** @deprecated Use `ShutdownMode`. */
  ShutdownMode as Ending,
} from './faults/fault.ts';
export {
  /** @deprecated Use `getAffectedMembers`. */
  getAffectedMembers as membersOf,
  /** @deprecated Use `PartitionShape`. */
  type PartitionShape as Shape,
} from './faults/fault.ts';
export {
  /** @deprecated Use `falseSuspicion`. */
  falseSuspicion as rumour,
  /** @deprecated Use `memberJoin`. */
  memberJoin as newcomer,
} from './faults/processes.ts';
export type {
  /** @deprecated Use `FaultAction`. */
  FaultAction as Act,
  /** @deprecated Use `FaultContext`. */
  FaultContext as Scene,
  /** @deprecated Use `RandomInt`. */
  RandomInt as Draw,
} from './faults/source.ts';
export type {
  /** @deprecated Use `MemberOutput`. */
  MemberOutput as Told,
} from './participants/participant.ts';
export type {
  /** @deprecated Use `ClientResponse`. */
  ClientResponse as Answer,
  /** @deprecated Use `ProtocolFormatter`. */
  ProtocolFormatter as Readable,
} from './protocol.ts';
export type {
  /** @deprecated Use `CheckResult`. */
  CheckResult as Judgement,
  /** @deprecated Use `HistoryChecker`. */
  HistoryChecker as Judge,
} from './search/check.ts';
export {
  /** @deprecated Use `CoverageGrowth`. */
  type CoverageGrowth as Novelty,
  /** @deprecated Use `measureCoverageGrowth`. */
  measureCoverageGrowth as noveltyOf,
  /** @deprecated Use `vacuityWarnings`. */
  vacuityWarnings as doubts,
} from './search/evidence.ts';
export {
  /** @deprecated Use `EVENTS_PER_HASH`. */
  EVENTS_PER_HASH as HASH_EVERY,
} from './search/run.ts';
export {
  /** @deprecated Use `findUnfiredFaultSources`. */
  findUnfiredFaultSources as idleFaults,
  /** @deprecated Use `reproducibleViolations`. */
  reproducibleViolations as traceable,
  /** @deprecated Use `toCampaignReport`. */
  toCampaignReport as reportOf,
  /** @deprecated Use `unreachedConditions`. */
  unreachedConditions as unseen,
} from './search/search.ts';
export {
  /** @deprecated Use `createShrinkSearch`. */
  createShrinkSearch as shrinking,
  /** @deprecated Use `ShrinkResult`. */
  type ShrinkResult as Shrunk,
} from './search/shrink.ts';
export {
  /** @deprecated Use `hasOccurred`. */
  hasOccurred as counted,
} from './search/spec.ts';
export {
  /** @deprecated Use `createDrawing`. */
  createDrawing as drawingOf,
} from './story/drawing.ts';
export {
  /** @deprecated Use `narrateStory`. */
  narrateStory as tell,
} from './story/format-program.ts';
export {
  /** @deprecated Use `ClientOperation`. */
  type ClientOperation as Intent,
  /** @deprecated Use `directWorkload`. */
  directWorkload as direct,
  /** @deprecated Use `WorkloadContext`. */
  type WorkloadContext as Choice,
} from './workloads/workload.ts';
export {
  /** @deprecated Use `STREAM_IDS`. */
  STREAM_IDS as CONCERN,
} from './world/random-streams.ts';
