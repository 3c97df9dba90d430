/** What the server needs from the registers. These names are not public, and may change in any release. */

export { minBlockingSetSize } from '../consensus/epochs.ts';
export type { RegistersBackup } from './backup.ts';
export { type RegisterMessage, readRegisterMessage } from './message.ts';
export { majoritySize } from './options.ts';
export { findWriteOptionsProblem, type TimeLeft } from './request.ts';
export { VECTOR_CLOCK } from './version.ts';
