export { measureProtocol, type ProtocolMeasurements } from './comparison.ts';
export { COMPARED_PROTOCOLS, type ComparedProtocol } from './contestant.ts';
export { OBSERVATION_WINDOW_US, OUTAGE_FAULTS } from './measure.ts';
