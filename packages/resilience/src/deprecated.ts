/** Aliases for the names that earlier releases exported. */
export type {
  /** @deprecated Use `ReleaseHandle`. */
  ReleaseHandle as Hold,
} from './base/listeners.ts';
export type {
  /** @deprecated Use `RejectedSlot`. */
  RejectedSlot as RefusedSlot,
} from './pipeline/pipeline.ts';
export type {
  /** @deprecated Use `BackoffGrowth`. */
  BackoffGrowth as Growth,
} from './retry/retry-core.ts';
export type {
  /** @deprecated Use `TimerHandle`. */
  TimerHandle as Alarm,
} from './runtime/runtime.ts';
