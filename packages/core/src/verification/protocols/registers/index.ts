export { causalSessions, strongLinearizable } from './checks.ts';
export { REGISTER_BUGS } from './mistakes/mistakes.ts';
export { generalRegisters, registersRaces } from './searches.ts';
export { lostWith, registers } from './study.ts';
export {
  type AskedOfRegisters,
  QUICK_REGISTERS,
  type RegistersSimulationOptions,
  type RegistersTypes,
} from './types.ts';
export { type LevelsOptions, levels } from './workload.ts';
