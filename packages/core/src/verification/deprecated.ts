/** Aliases for the names that earlier releases exported. */

export {
  /** @deprecated Use `getSearchScenario`. */
  getSearchScenario as searchOf,
} from './protocols/catalog.ts';
export {
  /** @deprecated Use `measureProtocol`. */
  measureProtocol as comparing,
  /** @deprecated Use `ProtocolMeasurements`. */
  type ProtocolMeasurements as Compared,
} from './protocols/comparison/comparison.ts';
export {
  /** @deprecated Use `COMPARED_PROTOCOLS`. */
  COMPARED_PROTOCOLS as CONTESTANTS,
  /** @deprecated Use `ComparedProtocol`. */
  type ComparedProtocol as Contestant,
  /** @deprecated Use `TheoreticalCosts`. */
  type TheoreticalCosts as Theory,
} from './protocols/comparison/contestant.ts';
export {
  /** @deprecated Use `OBSERVATION_WINDOW_US`. */
  OBSERVATION_WINDOW_US as OBSERVED_US,
  /** @deprecated Use `OUTAGE_FAULTS`. */
  OUTAGE_FAULTS as TROUBLES,
  /** @deprecated Use `OutageFault`. */
  type OutageFault as Trouble,
} from './protocols/comparison/measure.ts';
export {
  /** @deprecated Use `MAX_VERSIONS_BEHIND`. */
  MAX_VERSIONS_BEHIND as BEHIND_MAX,
} from './protocols/plan/measurements.ts';
export {
  /** @deprecated Use `getMemberRegions`. */
  getMemberRegions as placesOf,
} from './protocols/plan/spec.ts';
export {
  /** @deprecated Use `PROBE_DELAYS_US`. */
  PROBE_DELAYS_US as PROBED_US,
  /** @deprecated Use `STRONG_PROBE_DELAYS_US`. */
  STRONG_PROBE_DELAYS_US as LANDMARKS_US,
} from './protocols/plan/visibility.ts';
export {
  /** @deprecated Use `registerOutcomeAfterCrash`. */
  registerOutcomeAfterCrash as lostWith,
} from './protocols/registers/protocol.ts';
export type {
  /** @deprecated Use `RegistersClientRequest`. */
  RegistersClientRequest as AskedOfRegisters,
} from './protocols/registers/types.ts';
export {
  /** @deprecated Use `FAST_REGISTER_TIMING`. */
  FAST_REGISTER_TIMING as QUICK_REGISTERS,
} from './protocols/registers/types.ts';
export {
  /** @deprecated Use `BugHooks`. */
  type BugHooks as Sabotage,
  /** @deprecated Use `createEmptyBugHooks`. */
  createEmptyBugHooks as noSabotage,
} from './protocols/store/bug-hooks.ts';
export {
  /** @deprecated Use `FAST_TIMING`. */
  FAST_TIMING as QUICK,
} from './protocols/store/types.ts';
