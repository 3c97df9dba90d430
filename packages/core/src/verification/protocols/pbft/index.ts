export { PBFT_BUGS } from './mistakes/mistakes.ts';
export { type PbftStoreTypes, pbftStore } from './replicated-store.ts';
export { generalPbft, generalPbftStore, longPbft } from './searches.ts';
export { pbft } from './study.ts';
export type { PbftSimulationOptions, PbftTypes } from './types.ts';
