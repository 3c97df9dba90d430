export { measureProtocol, type ProtocolMeasurements } from './comparison.ts';
export { CONTESTANTS, type Contestant, type Theory } from './contestant.ts';
export { OBSERVED_US, OUTAGE_FAULTS, type OutageFault } from './measure.ts';
