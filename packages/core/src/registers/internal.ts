/** What Polder's other packages need. These names are not public, and may change in any release. */

export { minBlockingSetSize } from '../consensus/epochs.ts';
export type { RegistersBackup } from './backup.ts';
export { encodeToken } from './causal-context.ts';
export { type RegisterMessage, readRegisterMessage } from './message.ts';
export { majoritySize, REGISTER_LIMITS, REGISTER_TIMING } from './options.ts';
export { MAX_INITIAL_BYTES, MAX_INITIAL_KEYS } from './record.ts';
export * from './request.ts';
export { compareTags, VECTOR_CLOCK } from './version.ts';
