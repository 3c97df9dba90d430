export { measureProtocol, type ProtocolMeasurements } from './comparison.ts';
export { COMPARED_PROTOCOLS, type ComparedProtocol, type TheoreticalCosts } from './contestant.ts';
export { OBSERVATION_WINDOW_US, OUTAGE_FAULTS, type OutageFault } from './measure.ts';
