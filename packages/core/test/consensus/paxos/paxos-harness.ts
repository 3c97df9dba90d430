import { PAXOS_RULES, Paxos, type PaxosMessage, type PaxosRules } from '../../../src/consensus/paxos/index.ts';
import type { AcceptedProposal, Effect, Entry, RecoveredState } from '../../../src/consensus/replica.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  entry,
  ReplicaHarness,
  type ReplicaHarnessOptions,
} from '../replica-harness.ts';

export type PaxosEffect = Effect<PaxosMessage>;

export interface PaxosHarnessOptions extends ReplicaHarnessOptions {
  readonly rules?: Partial<PaxosRules>;
  readonly leaseReads?: boolean;
  /** The log contents that the replica recovers at start. */
  readonly recovered?: Partial<RecoveredState>;
  /** The encoded configuration that the state machine holds at start. */
  readonly configuration?: Uint8Array;
}

export function acceptedEntry(index: number, ballot: number, command: string, term = ballot): AcceptedProposal {
  return { ballot, entry: entry(index, term, command) };
}

export class PaxosHarness extends ReplicaHarness<PaxosMessage> {
  constructor(options: PaxosHarnessOptions = {}) {
    const { leaseReads = false } = options;
    const rules = { ...PAXOS_RULES, ...options.rules };
    super(options, (member, members, outbox) => {
      const baseOptions = { member, members, directory: directoryIdOf(member), random: { below: () => 0 } };
      return new Paxos({ ...baseOptions, leaseReads, rules }, outbox);
    });
    this.start(options.recovered ?? {}, options.configuration);
  }

  prepare(from: number, ballot: number, fromIndex = 1, handover = 0): PaxosEffect[] {
    return this.receive(from, { type: 'prepare', ballot, fromIndex, handover });
  }

  accept(from: number, ballot: number, entries: readonly Entry[], chosenIndex = 0, round = 1): PaxosEffect[] {
    return this.receive(from, { type: 'accept', ballot, entries, chosenIndex, round });
  }

  /** Delivers the peer's promise for this candidate's newest prepare. */
  promise(from: number, acceptedProposals: readonly AcceptedProposal[] = [], nextIndex = 0): PaxosEffect[] {
    const lastPrepare = this.sentMessages('prepare', from).at(-1);
    if (lastPrepare === undefined) throw new Error(`member ${from} was not sent a prepare`);
    const { ballot, fromIndex } = lastPrepare;
    return this.receive(from, { type: 'promise', ballot, fromIndex, accepted: acceptedProposals, nextIndex });
  }

  /** Delivers a reply in which the peer acknowledges the whole log and the latest heartbeat round sent to it. */
  receiveAck(from: number, throughIndex = this.lastIndex): PaxosEffect[] {
    const round = Math.max(0, ...this.sentMessages('accept', from).map((accept) => accept.round));
    const range = { firstIndex: 1, lastIndex: 0, throughIndex };
    return this.receive(from, { type: 'accepted', ballot: this.ballot, round, ...range });
  }

  /** Becomes leader by receiving promises from a majority. Each promise reports the given proposals. */
  becomeLeader(acceptedProposals: readonly AcceptedProposal[] = []): this {
    this.advanceClock(ELECTION_US);
    for (const peer of this.peers.slice(0, this.members.length >> 1)) this.promise(peer, acceptedProposals);
    this.confirmPersisted();
    this.expectLeader();
    return this;
  }

  /** Becomes leader, and commits the whole log. */
  leadAndCommit(): this {
    this.becomeLeader().confirmPersisted();
    for (const peer of this.peers) this.receiveAck(peer);
    return this;
  }

  get ballot(): number {
    return this.term;
  }
}

/**
 * Returns the index and command of each applied entry. The command of a no-op or a configuration is an empty string.
 */
export function appliedCommands(effects: readonly PaxosEffect[]): [index: number, command: string][] {
  return effectsOfType(effects, 'apply').map(({ entry: { index, origin, command } }) => [
    index,
    origin === null ? '' : new TextDecoder().decode(command),
  ]);
}
