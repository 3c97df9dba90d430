export { PBFT_BUGS } from './bugs/bugs.ts';
export { pbft } from './protocol.ts';

export { generalPbft, longPbft } from './searches.ts';
export type { PbftSimulationOptions, PbftTypes } from './types.ts';
