/**
 * The recording of one run, as far as the engine has simulated it. The engine's worker sends the recording in parts,
 * and all views read from it. Times are virtual microseconds, and members are numbered from 1.
 */
import type { HistoryEvent } from '@polder/core/checkers';
import type { Fault, TracedViolation } from '@polder/core/simulation';

export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

/** An entry of a member's log. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  /** The write, such as `x=1`. Empty for a leader's no-op entries. */
  readonly text: string;
}

/** Identifies an entry. A Byzantine leader can give two replicas different writes for one index and term. */
export function entryKey({ index, term, text }: LogEntry): string {
  return `${index}:${term}:${text}`;
}

/** A member's state from `atUs` until its next change. */
export interface MemberState {
  readonly atUs: number;
  readonly up: boolean;
  readonly paused: boolean;
  readonly role: Role;
  readonly term: number;
  /** The leader that this member follows, or 0. */
  readonly leader: number;
  /** The members that have voted for this member in its current campaign. */
  readonly votes: readonly number[];
  /** The newest entries of the member's log. */
  readonly log: readonly LogEntry[];
  readonly commitIndex: number;
  /** Whether the member may not vote yet, because too few peers have recorded its data directory. */
  readonly isNew?: boolean;
  /** The member's state as lines such as `last: 1`. Only set for protocols that the page shows as text. */
  readonly state?: readonly string[];
  /** The last read that the user sent to this member. */
  readonly read?: Read;
  /** The configuration as this member knows it. null or absent if all members are voters. */
  readonly membership?: Membership | null;
  /** Present if the protocol's quorum differs from Raft's majority of votes. */
  readonly quorumRule?: QuorumRule;
}

export interface QuorumRule {
  /** What a candidate must collect from a quorum to become leader. */
  readonly electedBy: 'vote' | 'promise';
  /** The quorum size under Byzantine faults. Default: a majority. */
  readonly quorum?: number;
}

export interface Read {
  /** The client's process number in the history. */
  readonly process: number;
  /** The response, such as `x=1`, or null while the client waits. */
  readonly answer: string | null;
}

export interface Membership {
  /** Each of these sets needs a majority. There are two during joint consensus. */
  readonly voters: readonly (readonly number[])[];
  /** Members that replicate the log without voting. */
  readonly learners: readonly number[];
}

/** The initial state of a member. */
export const NEW_MEMBER: MemberState = {
  atUs: 0,
  up: true,
  paused: false,
  role: 'follower',
  term: 0,
  leader: 0,
  votes: [],
  log: [],
  commitIndex: 0,
  isNew: true,
  membership: null,
};

/** A member's election timer, which was set at `atUs`. */
export interface ElectionTimer {
  readonly atUs: number;
  /** When the timer fires unless the member hears from a leader. `Infinity` if the timer is not running. */
  readonly deadlineUs: number;
}

/**
 * The category of a message, which determines its colour: a heartbeat (`lead`), log entries (`entry`), an
 * acknowledgement (`ack`), a vote request (`ask`), a granted or denied vote (`yes`, `no`), or routine traffic
 * (`quiet`).
 */
export type MessageCategory = 'lead' | 'entry' | 'ack' | 'ask' | 'yes' | 'no' | 'quiet';

/** A message in flight between two members. */
export interface RecordedMessage {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly sentUs: number;
  /** When each copy arrives. Empty if the message is lost. */
  readonly arrivesUs: readonly number[];
  /**
   * When and where the message is lost, or null. `progress` is the position on the link, from 0 (sender) to 1
   * (receiver).
   */
  readonly lost: { readonly atUs: number; readonly progress: number } | null;
  /**
   * The message's position when the user delayed, duplicated or dropped it. Until then it moves as originally
   * scheduled.
   */
  readonly rescheduledAt: { readonly atUs: number; readonly progress: number } | null;
  /** The message type in the protocol, such as `requestVote`. */
  readonly kind: string;
  /** A label of one or two words. Empty for heartbeats and other routine messages. */
  readonly label: string;
  /** The message's category, which determines its colour. */
  readonly category: MessageCategory;
  /** The message's fields, for display in a table. */
  readonly fields: readonly FieldRow[];
}

/** A field of a message or state, as a table row. */
export type FieldRow = readonly [name: string, value: string];

/** The directed links that are cut from `atUs` on. */
export interface PartitionState {
  readonly atUs: number;
  readonly links: readonly Link[];
}

export type Link = readonly [from: number, to: number];

/** A notable event. Stepping through the run stops at each marker. */
export interface TimelineMarker {
  readonly atUs: number;
  /** `election` marks the start of an election, and `saved` marks the commit of an entry. */
  readonly type: 'election' | 'elected' | 'saved' | 'fault' | 'violation';
  /** The member concerned, or 0. */
  readonly member: number;
  readonly text: string;
  /** The log index of a committed entry; otherwise 0. */
  readonly index: number;
}

/** An event of the clients' history. An invocation also names the member that it was sent to. */
export type ClientEvent = HistoryEvent & { readonly member?: number };

/** The next piece of a recording. It continues where the previous part ended. */
export interface RecordingPart {
  readonly endUs: number;
  /** The time of each new event. */
  readonly eventTimesUs: readonly number[];
  /** The rolling hash of the run after each new event. */
  readonly hashes: readonly number[];
  readonly members: readonly (readonly [member: number, state: MemberState])[];
  readonly timers: readonly (readonly [member: number, timer: ElectionTimer])[];
  readonly messages: readonly RecordedMessage[];
  /** Messages from earlier parts whose arrival times have changed. */
  readonly rescheduled: readonly RecordedMessage[];
  readonly partitions: readonly PartitionState[];
  readonly markers: readonly TimelineMarker[];
  readonly faults: readonly { readonly atUs: number; readonly fault: Fault }[];
  readonly history: readonly ClientEvent[];
  /** How many of the earlier history events remain. A change can undo events of its own microsecond. Default: all. */
  readonly keptHistoryCount?: number;
  /** Set in the last part of a run that has ended. */
  readonly ending: { readonly violation: TracedViolation | null } | null;
}

type Timed = { readonly atUs: number };

/** Counts the items at or before this time, by binary search. The items must be sorted by time. */
export function countUntil<Item>(items: readonly Item[], atUs: number, getTime: (item: Item) => number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (getTime(items[middle] as Item) <= atUs) low = middle + 1;
    else high = middle;
  }
  return low;
}

const getTime = ({ atUs }: Timed): number => atUs;

/** Returns the last item at or before this time, or null. */
export function latestAt<Item extends Timed>(items: readonly Item[], atUs: number): Item | null {
  return items[countUntil(items, atUs, getTime) - 1] ?? null;
}

/** How many preceding messages are examined to find where an idle gap begins. */
const IDLE_GAP_LOOKBACK = 30;

/** How many messages are sampled to estimate the typical latency. */
const LATENCY_SAMPLE_SIZE = 200;

/** A run, as far as it has been simulated. */
export class Recording {
  readonly memberCount: number;
  endUs = 0;
  endReason: RecordingPart['ending'] = null;
  /** The time of each event. Events are numbered from 1, so event n is at index n - 1. */
  readonly eventTimesUs: number[] = [];
  readonly hashes: number[] = [];
  readonly members: MemberState[][];
  readonly timers: ElectionTimer[][];
  readonly messages: RecordedMessage[] = [];
  readonly partitions: PartitionState[] = [];
  readonly markers: TimelineMarker[] = [];
  readonly faults: { readonly atUs: number; readonly fault: Fault }[] = [];
  readonly history: ClientEvent[] = [];
  /** The longest latency of any message. */
  maxLatencyUs = 0;
  /** The number and the total latency of the sampled messages. */
  #sampleCount = 0;
  #sampleTotalUs = 0;

  constructor(memberCount: number) {
    this.memberCount = memberCount;
    this.members = Array.from({ length: memberCount + 1 }, () => []);
    this.timers = Array.from({ length: memberCount + 1 }, () => []);
  }

  /** The typical latency of a message. */
  get typicalLatencyUs(): number {
    return this.#sampleCount === 0 ? 1_000 : this.#sampleTotalUs / this.#sampleCount;
  }

  add(part: RecordingPart): void {
    this.endUs = part.endUs;
    this.endReason = part.ending;
    this.history.splice(part.keptHistoryCount ?? Infinity);
    for (const each of part.eventTimesUs) this.eventTimesUs.push(each);
    for (const each of part.hashes) this.hashes.push(each);
    for (const [member, state] of part.members) this.members[member]?.push(state);
    for (const [member, timer] of part.timers) this.timers[member]?.push(timer);
    for (const message of part.messages) {
      this.messages.push(message);
      this.#recordLatency(message);
    }
    for (const message of part.rescheduled) {
      const index = this.messages.findLastIndex(({ id }) => id === message.id);
      if (index >= 0) this.messages[index] = message;
      this.#recordLatency(message);
    }
    for (const name of ['partitions', 'markers', 'faults', 'history'] as const) {
      for (const each of part[name]) (this[name] as unknown[]).push(each);
    }
  }

  /** Discards everything after this time, because the run was changed there. */
  truncate(atUs: number): void {
    this.endUs = Math.min(this.endUs, atUs);
    this.endReason = null;
    truncateAfter(this.eventTimesUs, atUs, (each) => each);
    this.hashes.length = this.eventTimesUs.length;
    truncateAfter(this.messages, atUs, ({ sentUs }) => sentUs);
    truncateAfter(this.history, atUs, ({ time }) => time);
    for (const items of [this.partitions, this.markers, this.faults]) truncateAfter(items as Timed[], atUs, getTime);
    for (const items of [...this.members, ...this.timers]) truncateAfter(items as Timed[], atUs, getTime);
  }

  /** Returns an independent copy. */
  copy(): Recording {
    const copy = new Recording(this.memberCount);
    copy.add({
      endUs: this.endUs,
      ending: this.endReason,
      eventTimesUs: this.eventTimesUs,
      hashes: this.hashes,
      members: this.members.flatMap((states, member) => states.map((state) => [member, state] as const)),
      timers: this.timers.flatMap((each, member) => each.map((timer) => [member, timer] as const)),
      messages: this.messages,
      rescheduled: [],
      partitions: this.partitions,
      markers: this.markers,
      faults: this.faults,
      history: this.history,
    });
    return copy;
  }

  /** Returns the number of events up to this time. */
  countEventsUntil(atUs: number): number {
    return countUntil(this.eventTimesUs, atUs, (each) => each);
  }

  /**
   * Whether two runs are identical up to the end of the shorter recording. Comparing one hash is enough, because
   * rolling hashes stay different once they differ.
   */
  agreesWith(other: Recording): boolean {
    const last = Math.min(this.hashes.length, other.hashes.length) - 1;
    return this.hashes[last] === other.hashes[last];
  }

  #recordLatency(message: RecordedMessage): void {
    const [arrivesUs] = message.arrivesUs;
    if (arrivesUs !== undefined && this.#sampleCount < LATENCY_SAMPLE_SIZE) {
      this.#sampleCount++;
      this.#sampleTotalUs += arrivesUs - message.sentUs;
    }
    this.maxLatencyUs = Math.max(this.maxLatencyUs, messageEndUs(message) - message.sentUs);
  }
}

// These queries are not methods, so that the bundle of the engine's worker, which never calls them, can omit them.

/** Returns the messages that are in flight at this time, or were lost at most `lingerUs` before. */
export function messagesAt({ messages, maxLatencyUs }: Recording, atUs: number, lingerUs = 0): RecordedMessage[] {
  const activeMessages: RecordedMessage[] = [];
  for (let i = countUntil(messages, atUs, ({ sentUs }) => sentUs) - 1; i >= 0; i--) {
    const message = messages[i] as RecordedMessage;
    if (message.sentUs < atUs - maxLatencyUs - lingerUs) break;
    if (atUs < messageEndUs(message) + (message.lost === null ? 0 : lingerUs)) activeMessages.push(message);
  }
  return activeMessages.reverse();
}

/**
 * Returns the length of the message-free gap around this time. Returns 0 if a message is in flight or the next one is
 * not known yet.
 */
export function idleGapAt({ messages }: Recording, atUs: number): number {
  const sentCount = countUntil(messages, atUs, ({ sentUs }) => sentUs);
  const recentMessages = messages.slice(Math.max(0, sentCount - IDLE_GAP_LOOKBACK), sentCount);
  const fromUs = Math.max(0, ...recentMessages.map(messageEndUs));
  const next = messages[sentCount];
  return next === undefined || fromUs > atUs ? 0 : next.sentUs - fromUs;
}

function messageEndUs({ arrivesUs, lost, sentUs }: RecordedMessage): number {
  return lost?.atUs ?? Math.max(sentUs, ...arrivesUs);
}

function truncateAfter<Item>(items: Item[], atUs: number, time: (item: Item) => number): void {
  items.length = countUntil(items, atUs, time);
}
