/** What the server needs to restore a PBFT cluster. These names are not public, and may change in any release. */
export { PBFT_RULES } from '../../consensus/pbft/index.ts';
export { encodeRestoredPbftRecord } from './executor.ts';
