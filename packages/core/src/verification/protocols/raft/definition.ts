/**
 * The definition of Raft for the simulated key-value store. This module does not import the explorer (the model
 * checker), so that the browser lab's bundle can leave the explorer out.
 */
import type { RaftMessage, RaftRules } from '../../../consensus/raft/index.ts';
import { RAFT } from '../../../consensus/raft/protocol.ts';
import type { Protocol } from '../../simulation/protocol.ts';
import { type StoreProtocolDefinition, storeProtocol } from '../store/protocol.ts';
import type { StoreOptions, StoreTypes } from '../store/types.ts';
import { Invariants } from './invariants.ts';

export const RAFT_DEFINITION: StoreProtocolDefinition<RaftMessage, RaftRules, Invariants> = {
  name: 'raft',
  protocol: RAFT,
  // The message fields to show in reports.
  fields: [
    'term',
    'preVote',
    'granted',
    'lastLogIndex',
    'lastLogTerm',
    'previousIndex',
    'commitIndex',
    'matchIndex',
    'hintIndex',
    'index',
    'offset',
    'nextOffset',
  ],
  newInvariants: (members, onViolation) => new Invariants(members, onViolation),
};

/** Like `raft`, but without support for `Scenario.explore` and `checksGuarantees`, so that bundlers can drop both. */
export function raftWithoutExplorer(
  members: number,
  options: StoreOptions<RaftMessage, RaftRules> = {},
): Protocol<StoreTypes> {
  return storeProtocol(RAFT_DEFINITION, members, options);
}
