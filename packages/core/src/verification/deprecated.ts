/** Aliases for the names that earlier releases exported. */
export {
  /** @deprecated Use `measureProtocol`. */
  measureProtocol as comparing,
  /** @deprecated Use `ProtocolMeasurements`. */
  type ProtocolMeasurements as Compared,
} from './protocols/comparison/comparison.ts';
export {
  /** @deprecated Use `OUTAGE_FAULTS`. */
  OUTAGE_FAULTS as TROUBLES,
  /** @deprecated Use `OutageFault`. */
  type OutageFault as Trouble,
} from './protocols/comparison/measure.ts';
export {
  /** @deprecated Use `getMemberRegions`. */
  getMemberRegions as placesOf,
} from './protocols/plan/spec.ts';
export {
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
