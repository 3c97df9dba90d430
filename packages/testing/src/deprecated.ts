/** Aliases for the names that earlier releases exported. */
export type {
  /** @deprecated Use `ComparedProtocol`. */
  ComparedProtocol as Contestant,
} from '@polder/core/simulation';
export {
  accountText,
  /** @deprecated Use `ClientOperation`. */
  type ClientOperation as Intent,
  /** @deprecated Use `directWorkload`. */
  directWorkload as direct,
  doubts,
  /** @deprecated Use `findUnfiredFaultSources`. */
  findUnfiredFaultSources as idleFaults,
  /** @deprecated Use `hasOccurred`. */
  hasOccurred as counted,
  type Judge,
  type Judgement,
  /** @deprecated Use `measureCoverageGrowth`. */
  measureCoverageGrowth as noveltyOf,
  newcomer,
  rumour,
  tell,
  unseen,
  /** @deprecated Use `WorkloadContext`. */
  type WorkloadContext as Choice,
} from '@polder/core/simulator';
export {
  /** @deprecated Use `narrateRun`. */
  narrateRun as tellRun,
} from './runner/story.ts';
