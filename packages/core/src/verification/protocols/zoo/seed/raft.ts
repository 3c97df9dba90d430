/**
 * A naive Raft with switches for typical first-attempt bugs. With all switches off, it is the core of Raft (Ongaro and
 * Ousterhout, 2014, Figure 2). Reads go through the log.
 */
import type { Participant, Self, StateInvariant } from '../../../simulation/participants/index.ts';
import type { Json } from '../../../simulation/protocol.ts';
import type { ClientOperation } from '../../../simulation/workloads/index.ts';
import type { BugSwitches } from './switches.ts';

interface Entry extends ClientOperation {
  readonly term: number;
  /** ID of the client's request. */
  readonly id: number;
}

/**
 * Log positions are counts of entries. In the paper's terms, `length` is `lastLogIndex`, `after` is `prevLogIndex`,
 * `afterTerm` is `prevLogTerm`, and `committed` is `leaderCommit`. `appended` is the response to `append`.
 */
export type RaftMessage = { readonly term: number } & (
  | { readonly type: 'requestVote'; readonly lastTerm: number; readonly length: number }
  | { readonly type: 'vote'; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly after: number;
      readonly afterTerm: number;
      readonly entries: readonly Entry[];
      readonly committed: number;
    }
  | { readonly type: 'appended'; readonly success: boolean; readonly matched: number }
);

export interface RaftState {
  role: 'follower' | 'candidate' | 'leader';
  term: number;
  votedFor: number;
  log: Entry[];
  committed: number;
  applied: number;
  /** The key-value state machine. */
  machine: { [key: string]: Json };
  votes: number[];
  /** The paper's `nextIndex` and `matchIndex`, as counts of entries. */
  next: { [member: number]: number };
  matched: { [member: number]: number };
  /** IDs of the requests that wait for their entry to commit. */
  waiting: number[];
  /**
   * `writes` is the number of disk writes started, and `durable` is the number completed. A message is sent only after
   * all earlier writes are durable.
   */
  writes: number;
  durable: number;
  /** Messages that are held back until `durable` reaches their `after` count. */
  outbox: { after: number; to: number; message: RaftMessage }[];
}

const TICK_US = 10_000;
const HEARTBEAT_US = 40_000;
/** The shortest election timeout; the longest is twice as long. */
export const ELECTION_TIMEOUT_US = 150_000;

export class NaiveRaft implements Participant<RaftMessage> {
  state: RaftState;
  readonly #self: Self<RaftMessage>;
  readonly #bugs: BugSwitches;

  constructor(self: Self<RaftMessage>, bugs: BugSwitches) {
    this.#self = self;
    this.#bugs = bugs;
    const initialIndex = bugs.skipsFirstEntry ? 1 : 0;
    const logState = { term: 0, votedFor: 0, log: [], committed: initialIndex, applied: initialIndex, machine: {} };
    const volatileState = { votes: [], next: {}, matched: {}, waiting: [], writes: 0, durable: 0, outbox: [] };
    this.state = { role: 'follower', ...logState, ...volatileState };
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    if (stored['state'] !== undefined) Object.assign(this.state, stored['state']);
    this.#resetElectionTimer();
  }

  onStored(): void {
    const { state } = this;
    state.durable++;
    const ready = state.outbox.filter(({ after }) => after <= state.durable);
    state.outbox = state.outbox.filter(({ after }) => after > state.durable);
    for (const { to, message } of ready) this.#deliver(to, message);
  }

  onTimer(name: string): void {
    const { role } = this.state;
    if (name === 'election' && role !== 'leader') this.#campaign();
    if (name === 'heartbeat' && role === 'leader') this.#replicate();
  }

  onOperation(id: number, { f, key, value }: ClientOperation): void {
    const { state } = this;
    if (state.role !== 'leader') return this.#self.fail(id, 'not the leader');
    state.log.push({ term: state.term, id, f, key, value });
    state.waiting.push(id);
    // With the bug `skipsFirstEntry`, the first entry already counts as committed, so its client gets a response
    // immediately.
    if (state.log.length <= state.committed) this.#self.ok(id, value);
    this.#persist();
    this.#replicate();
  }

  onMessage(from: number, message: RaftMessage): void {
    const { state } = this;
    if (message.term > state.term) {
      if (state.role === 'leader' && this.#bugs.neverStepsDown) return;
      this.#becomeFollower(message.term);
    }
    const isCurrentTerm = message.term === state.term;
    switch (message.type) {
      case 'requestVote':
        return this.#onRequestVote(from, message, isCurrentTerm);
      case 'vote':
        if (!isCurrentTerm || !message.granted || state.role !== 'candidate' || state.votes.includes(from)) return;
        state.votes.push(from);
        if (state.votes.length > this.#self.members.length / 2) this.#becomeLeader();
        return;
      case 'append':
        return this.#onAppend(from, message, isCurrentTerm);
      case 'appended':
        if (isCurrentTerm && state.role === 'leader') this.#onAppended(from, message.success, message.matched);
    }
  }

  #onRequestVote(from: number, message: Extract<RaftMessage, { type: 'requestVote' }>, isCurrentTerm: boolean): void {
    const { state } = this;
    const lastTerm = state.log.at(-1)?.term ?? 0;
    const upToDate =
      message.lastTerm > lastTerm || (message.lastTerm === lastTerm && message.length >= state.log.length);
    const canVote = state.role === 'follower' && (state.votedFor === 0 || state.votedFor === from);
    const granted = this.#bugs.votesRandomly ? this.#self.draw(10) < 7 : canVote && upToDate;
    if (isCurrentTerm && granted) {
      state.votedFor = from;
      this.#persist();
      this.#resetElectionTimer();
    }
    this.#sendAfterSync(from, { type: 'vote', term: state.term, granted: isCurrentTerm && granted });
  }

  #onAppend(from: number, message: Extract<RaftMessage, { type: 'append' }>, isCurrentTerm: boolean): void {
    const { state } = this;
    const { after, afterTerm, entries, committed } = message;
    if (isCurrentTerm && state.role !== 'leader') {
      state.role = 'follower';
      this.#resetElectionTimer();
    }
    const logMatches = after === 0 || state.log[after - 1]?.term === afterTerm;
    if (!isCurrentTerm || state.role === 'leader' || !logMatches) {
      const matchIndex = Math.min(after - 1, state.log.length);
      return this.#sendAfterSync(from, { type: 'appended', term: state.term, success: false, matched: matchIndex });
    }
    const conflictOffset = entries.findIndex(({ term }, i) => state.log[after + i]?.term !== term);
    if (conflictOffset >= 0) {
      state.log.splice(after + conflictOffset, state.log.length, ...entries.slice(conflictOffset));
      this.#persist();
    }
    const matchIndex = after + entries.length;
    this.#commit(Math.min(committed, matchIndex));
    this.#sendAfterSync(from, { type: 'appended', term: state.term, success: true, matched: matchIndex });
  }

  #onAppended(from: number, success: boolean, matchIndex: number): void {
    const { state } = this;
    if (this.#bugs.sendsNoEntries && from !== this.#self.member) return;
    const previousMatch = state.matched[from] ?? 0;
    state.next[from] = Math.max(previousMatch, matchIndex);
    // After a rejection, the next heartbeat retries from the updated `next`.
    if (!success) return;
    state.matched[from] = Math.max(previousMatch, matchIndex);
    this.#advanceCommit();
  }

  /**
   * Advances the commit index. A leader counts replicas only for entries of its own term. Earlier entries commit with
   * them (section 5.4.2).
   */
  #advanceCommit(): void {
    const { log, matched, term } = this.state;
    const { members } = this.#self;
    const counts = members.map((member) => matched[member] ?? 0).sort((a, b) => b - a);
    const quorumMatch = counts[Math.floor(members.length / 2)] ?? 0;
    if (log[quorumMatch - 1]?.term === term) this.#commit(quorumMatch);
  }

  #commit(commitIndex: number): void {
    const { state } = this;
    state.committed = Math.max(state.committed, commitIndex);
    for (; state.applied < Math.min(state.committed, state.log.length); state.applied++) {
      const { id, f, key, value } = state.log[state.applied] as Entry;
      if (f === 'write') state.machine[key] = value;
      if (!state.waiting.includes(id)) continue;
      state.waiting = state.waiting.filter((other) => other !== id);
      this.#self.ok(id, state.machine[key] ?? null);
    }
  }

  #campaign(): void {
    const { state } = this;
    state.role = 'candidate';
    state.term++;
    state.votedFor = this.#self.member;
    state.votes = [];
    this.#persist();
    const { term, log } = state;
    this.#sendAfterSync(this.#self.member, { type: 'vote', term, granted: true });
    const request: RaftMessage = { type: 'requestVote', term, lastTerm: log.at(-1)?.term ?? 0, length: log.length };
    for (const peer of this.#getPeers()) this.#sendAfterSync(peer, request);
    this.#resetElectionTimer();
    if (this.#bugs.incrementsTermEveryTick) this.#self.setTimer('election', TICK_US);
  }

  #becomeLeader(): void {
    const { state } = this;
    state.role = 'leader';
    state.matched = {};
    state.next = Object.fromEntries(this.#getPeers().map((peer) => [peer, state.log.length]));
    this.#self.cancelTimer('election');
    this.#replicate();
  }

  #becomeFollower(term: number): void {
    const { state } = this;
    if (state.role === 'leader') this.#resetElectionTimer();
    state.role = 'follower';
    state.term = term;
    state.votedFor = 0;
    this.#persist();
  }

  #replicate(): void {
    const { term, log } = this.state;
    this.#self.setTimer('heartbeat', HEARTBEAT_US);
    for (const peer of this.#getPeers()) this.#sendEntries(peer);
    this.#sendAfterSync(this.#self.member, { type: 'appended', term, success: true, matched: log.length });
  }

  #sendEntries(peer: number): void {
    const { term, log, next, matched, committed } = this.state;
    const prevLogIndex = next[peer] ?? 0;
    const prevLogTerm = log[prevLogIndex - 1]?.term ?? 0;
    const entries = this.#bugs.sendsNoEntries ? [] : log.slice(prevLogIndex);
    if (this.#bugs.sendsNoEntries) next[peer] = matched[peer] = log.length;
    this.#sendAfterSync(peer, {
      type: 'append',
      term,
      after: prevLogIndex,
      afterTerm: prevLogTerm,
      entries,
      committed,
    });
  }

  #resetElectionTimer(): void {
    this.#self.setTimer('election', ELECTION_TIMEOUT_US + this.#self.draw(ELECTION_TIMEOUT_US));
  }

  #persist(): void {
    if (this.#bugs.persistsNothing) return;
    const { term, votedFor, log } = this.state;
    this.state.writes++;
    this.#self.store('state', { term, votedFor, log } as unknown as Json);
  }

  #sendAfterSync(to: number, message: RaftMessage): void {
    const { state } = this;
    if (state.durable < state.writes) state.outbox.push({ after: state.writes, to, message });
    else this.#deliver(to, message);
  }

  #deliver(to: number, message: RaftMessage): void {
    if (to === this.#self.member) this.onMessage(to, message);
    else this.#self.send(to, message);
  }

  #getPeers(): number[] {
    return this.#self.members.filter((member) => member !== this.#self.member);
  }
}

/** At most one member leads in each term (section 5.2). */
export const electionSafety: StateInvariant<RaftState> = {
  name: 'Election Safety',
  holds: (states) => {
    const leaderTerms = states.filter((state) => state?.role === 'leader').map((state) => state?.term);
    const duplicateTerm = leaderTerms.find((term, i) => leaderTerms.indexOf(term) !== i);
    return duplicateTerm === undefined ? true : `two members lead in term ${duplicateTerm}`;
  },
};

/**
 * Committed entries agree (section 5.4.3). For two members, it is enough to compare the entries at the lower of their
 * commit indexes. If those agree, all earlier entries agree, too.
 */
export const stateMachineSafety: StateInvariant<RaftState> = {
  name: 'State Machine Safety',
  holds: (states) => {
    const running = states.filter((state) => state !== null);
    for (const a of running) {
      const last = Math.min(a.committed, a.log.length);
      const id = a.log[last - 1]?.id;
      const other = running.find((b) => Math.min(b.committed, b.log.length) >= last && b.log[last - 1]?.id !== id);
      if (other !== undefined) return `entry ${last} is committed as request ${id} and as ${other.log[last - 1]?.id}`;
    }
    return true;
  },
};

/**
 * Describes why a healed cluster has not settled, or returns null if it has one leader and identical logs. The log need
 * not be fully committed. This Raft omits the new leader's no-op entry (section 8), so old entries commit only with the
 * next write.
 */
export function describeLag(states: readonly RaftState[]): string | null {
  const leaderCount = states.filter(({ role }) => role === 'leader').length;
  if (leaderCount !== 1) return `${leaderCount} members lead`;
  return new Set(states.map(({ log }) => JSON.stringify(log))).size === 1 ? null : 'the members have different logs';
}
