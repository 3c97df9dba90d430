/** Aliases for the names that earlier releases exported. */

export type {
  /** @deprecated Use `ClockReadings`. */
  ClockReadings as Moment,
} from './effects.ts';
export {
  /** @deprecated Use `getRetryTag`. */
  getRetryTag as repeatedTag,
  /** @deprecated Use `RegisterRequestOptions`. */
  type RegisterRequestOptions as Terms,
  /** @deprecated Use `RegisterResponseMetadata`. */
  type RegisterResponseMetadata as Service,
  /** @deprecated Use `rejectionOutcome`. */
  rejectionOutcome as refused,
  /** @deprecated Use `SiblingRequestOptions`. */
  type SiblingRequestOptions as SiblingTerms,
} from './request.ts';
export type {
  /** @deprecated Use `DurableSummary`. */
  DurableSummary as Memory,
} from './store.ts';
