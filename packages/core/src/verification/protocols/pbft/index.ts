export { PBFT_BUGS } from './bugs/bugs.ts';
export { pbft } from './protocol.ts';
export { type PbftStoreTypes, pbftStore } from './replicated-store.ts';
export { generalPbft, generalPbftStore, longPbft } from './searches.ts';
export type { PbftSimulationOptions, PbftTypes } from './types.ts';
