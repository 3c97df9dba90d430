/** What the server's search needs from this package. These names are not public, and may change in any release. */
export { PAXOS } from '../consensus/paxos/protocol.ts';
export { RAFT } from '../consensus/raft/protocol.ts';
export { GuaranteeChecker } from './protocols/store/guarantees.ts';
