/** What the server's search and the CLI need from this package. These names are not public, and may change in any release. */
export { logFromJsonValues } from '../clocks/event-log/json-events.ts';
export { PAXOS } from '../consensus/paxos/protocol.ts';
export { RAFT } from '../consensus/raft/protocol.ts';
export { parseJsonValues } from './checkers/formats/json-values.ts';
export { GuaranteeChecker } from './protocols/store/guarantees.ts';
