export { REGISTER_BUGS } from './bugs/bugs.ts';

export { registerOutcomeAfterCrash, registers } from './protocol.ts';
export { generalRegisters } from './searches.ts';
export {
  type RegistersClientRequest,
  type RegistersSimulationOptions,
  type RegistersTypes,
} from './types.ts';
