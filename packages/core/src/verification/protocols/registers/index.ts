export { REGISTER_BUGS } from './bugs/bugs.ts';
export { causalSessions, strongLinearizable } from './checks.ts';
export { registerOutcomeAfterCrash, registers } from './protocol.ts';
export { generalRegisters, registersRaces } from './searches.ts';
export {
  FAST_REGISTER_TIMING,
  type RegistersClientRequest,
  type RegistersSimulationOptions,
  type RegistersTypes,
} from './types.ts';
export { type LevelsOptions, levels } from './workload.ts';
