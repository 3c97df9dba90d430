export { REGISTER_BUGS } from './bugs/bugs.ts';
export { causalSessions, strongLinearizable } from './checks.ts';
export { lostWith, registers } from './protocol.ts';
export { generalRegisters, registersRaces } from './searches.ts';
export {
  type AskedOfRegisters,
  QUICK_REGISTERS,
  type RegistersSimulationOptions,
  type RegistersTypes,
} from './types.ts';
export { type LevelsOptions, levels } from './workload.ts';
