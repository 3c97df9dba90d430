/**
 * What one run looked like, from its beginning to as far as the engine has run it. The engine's worker records it and
 * sends it in parts; all views read it. Times are virtual microseconds, members are numbered from 1.
 */
import type { HistoryEvent } from '@polder/core/checkers';
import type { Fault, TracedViolation } from '@polder/core/simulation';

export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

/** An entry of a member's log. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  /** What it writes, such as `x=1`. Empty for entries that a leader adds for itself. */
  readonly text: string;
}

/** A member from `atUs` until its next state. */
export interface MemberState {
  readonly atUs: number;
  readonly up: boolean;
  readonly paused: boolean;
  readonly role: Role;
  readonly term: number;
  /** The member that it follows, or 0. */
  readonly leader: number;
  /** Who has agreed to elect it, in its present campaign. */
  readonly votes: readonly number[];
  /** The newest entries of its log. */
  readonly log: readonly LogEntry[];
  readonly commitIndex: number;
  /** What it remembers, in lines such as `last: 1`. Only of protocols that the page shows as text. */
  readonly state?: readonly string[];
  /** The last read that a person had a client do here. */
  readonly read?: Read;
  /** Who belongs to the cluster, as far as this member knows. null or absent: everybody, and everybody votes. */
  readonly membership?: Membership | null;
  /** Present if its protocol decides otherwise than Raft, by a majority of votes. */
  readonly decides?: Deciding;
}

export interface Deciding {
  /** What a member asks the others for, in order to lead. */
  readonly by: 'vote' | 'promise';
  /** How many members must agree, if some may lie. Absent: a majority. */
  readonly quorum?: number;
}

export interface Read {
  /** The client's number in the history. */
  readonly process: number;
  /** What the client has heard, such as `x=1`, or null while it waits. */
  readonly answer: string | null;
}

export interface Membership {
  /** Each of these groups must agree by majority. There are two while the voters change. */
  readonly voters: readonly (readonly number[])[];
  /** Members that only copy the log. */
  readonly learners: readonly number[];
}

/** A member of which nothing is known yet. */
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
  membership: null,
};

/** How long a member waits for a leader before it campaigns. */
export interface Patience {
  readonly atUs: number;
  /** When it campaigns unless it hears a leader before. `Infinity`: it does not wait. */
  readonly untilUs: number;
}

/** What a message is about, which decides its colour. */
export type Tone = 'lead' | 'entry' | 'got' | 'ask' | 'yes' | 'no' | 'quiet';

/** A message between two members. */
export interface Flight {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly sentUs: number;
  /** When each copy arrives. Empty: it is lost. */
  readonly arrivesUs: readonly number[];
  /** When it is lost, and how far it came: from 0, the sender, to 1. */
  readonly lost: { readonly atUs: number; readonly share: number } | null;
  /** Where it was when a person changed its fate. Until then it moved as it was sent. */
  readonly turned: { readonly atUs: number; readonly share: number } | null;
  /** Its name in the protocol, such as `requestVote`. */
  readonly kind: string;
  /** What it says in a word or two. Empty for heartbeats and other routine. */
  readonly word: string;
  readonly tone: Tone;
  readonly facts: readonly Fact[];
}

/** A name and a value, for tables. */
export type Fact = readonly [name: string, value: string];

/** Links that are cut from `atUs` on, each in one direction. */
export interface Cuts {
  readonly atUs: number;
  readonly links: readonly Link[];
}

export type Link = readonly [from: number, to: number];

/** Something worth stopping at. */
export interface Moment {
  readonly atUs: number;
  readonly type: 'asks' | 'elected' | 'saved' | 'fault' | 'violation';
  /** Whom it concerns, or 0. */
  readonly member: number;
  readonly text: string;
  /** Of a saved entry, its place in the log; otherwise 0. */
  readonly index: number;
}

/** What a client does or hears. The beginning of an operation names the member that was asked. */
export type ClientEvent = HistoryEvent & { readonly member?: number };

/** A piece of a recording. What it contains comes after everything that was sent before. */
export interface RecordingPart {
  readonly endUs: number;
  /** The time of each new event. */
  readonly events: readonly number[];
  /** The rolling hash of the run after each of them. */
  readonly hashes: readonly number[];
  readonly members: readonly (readonly [member: number, state: MemberState])[];
  readonly patience: readonly (readonly [member: number, patience: Patience])[];
  readonly flights: readonly Flight[];
  /** Flights that were sent before and now have another fate. */
  readonly redirected: readonly Flight[];
  readonly cuts: readonly Cuts[];
  readonly moments: readonly Moment[];
  readonly faults: readonly { readonly atUs: number; readonly fault: Fault }[];
  readonly history: readonly ClientEvent[];
  /** Set in the last part of a run that has ended. */
  readonly ending: { readonly violation: TracedViolation | null } | null;
}

type Timed = { readonly atUs: number };

/** Returns how many of the items come at or before this time. Items are in the order of time. */
export function countUntil<Item>(items: readonly Item[], atUs: number, timeOf: (item: Item) => number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timeOf(items[middle] as Item) <= atUs) low = middle + 1;
    else high = middle;
  }
  return low;
}

const timeOf = ({ atUs }: Timed): number => atUs;

/** Returns the item that holds at this time, or null before the first. */
export function latest<Item extends Timed>(items: readonly Item[], atUs: number): Item | null {
  return items[countUntil(items, atUs, timeOf) - 1] ?? null;
}

/** How many messages before a silence are asked when they arrived. */
const NEIGHBOURS = 30;

/** How many messages are measured to know how long one usually takes. */
const MEASURED_FLIGHTS = 200;

/** A run as far as it is known. */
export class Recording {
  readonly size: number;
  endUs = 0;
  ending: RecordingPart['ending'] = null;
  /** The time of each event; event 1 is the first. */
  readonly events: number[] = [];
  readonly hashes: number[] = [];
  readonly members: MemberState[][];
  readonly patience: Patience[][];
  readonly flights: Flight[] = [];
  readonly cuts: Cuts[] = [];
  readonly moments: Moment[] = [];
  readonly faults: { readonly atUs: number; readonly fault: Fault }[] = [];
  readonly history: ClientEvent[] = [];
  /** No message took longer than this. */
  #longestUs = 0;
  /** The first messages that arrived, and the time that they took together. */
  #measured = 0;
  #measuredUs = 0;

  constructor(size: number) {
    this.size = size;
    this.members = Array.from({ length: size + 1 }, () => []);
    this.patience = Array.from({ length: size + 1 }, () => []);
  }

  /** How long a message usually takes. */
  get typicalUs(): number {
    return this.#measured === 0 ? 1_000 : this.#measuredUs / this.#measured;
  }

  add(part: RecordingPart): void {
    this.endUs = part.endUs;
    this.ending = part.ending;
    for (const each of part.events) this.events.push(each);
    for (const each of part.hashes) this.hashes.push(each);
    for (const [member, state] of part.members) this.members[member]?.push(state);
    for (const [member, patience] of part.patience) this.patience[member]?.push(patience);
    for (const flight of part.flights) {
      this.flights.push(flight);
      this.#noteLength(flight);
    }
    for (const flight of part.redirected) {
      const index = this.flights.findLastIndex(({ id }) => id === flight.id);
      if (index >= 0) this.flights[index] = flight;
      this.#noteLength(flight);
    }
    for (const name of ['cuts', 'moments', 'faults', 'history'] as const) {
      for (const each of part[name]) (this[name] as unknown[]).push(each);
    }
  }

  /** Forgets everything after this time, because the run was changed there. */
  cut(atUs: number): void {
    this.endUs = Math.min(this.endUs, atUs);
    this.ending = null;
    shorten(this.events, atUs, (each) => each);
    this.hashes.length = this.events.length;
    shorten(this.flights, atUs, ({ sentUs }) => sentUs);
    shorten(this.history, atUs, ({ time }) => time);
    for (const items of [this.cuts, this.moments, this.faults]) shorten(items as Timed[], atUs, timeOf);
    for (const items of [...this.members, ...this.patience]) shorten(items as Timed[], atUs, timeOf);
  }

  /** Returns a recording with the same past. */
  copy(): Recording {
    const copy = new Recording(this.size);
    copy.add({
      endUs: this.endUs,
      ending: this.ending,
      events: this.events,
      hashes: this.hashes,
      members: this.members.flatMap((states, member) => states.map((state) => [member, state] as const)),
      patience: this.patience.flatMap((each, member) => each.map((patience) => [member, patience] as const)),
      flights: this.flights,
      redirected: [],
      cuts: this.cuts,
      moments: this.moments,
      faults: this.faults,
      history: this.history,
    });
    return copy;
  }

  /** Number of events until this time. */
  eventAt(atUs: number): number {
    return countUntil(this.events, atUs, (each) => each);
  }

  /** Messages that are on their way at this time, or were lost at most `lingerUs` before. */
  flightsAt(atUs: number, lingerUs = 0): Flight[] {
    const found: Flight[] = [];
    for (let i = countUntil(this.flights, atUs, ({ sentUs }) => sentUs) - 1; i >= 0; i--) {
      const flight = this.flights[i] as Flight;
      if (flight.sentUs < atUs - this.#longestUs - lingerUs) break;
      if (atUs < endOf(flight) + (flight.lost === null ? 0 : lingerUs)) found.push(flight);
    }
    return found.reverse();
  }

  /** Returns how long no message is on its way around this time. 0: one is, or nobody knows when the next one comes. */
  silenceAt(atUs: number): number {
    const sent = countUntil(this.flights, atUs, ({ sentUs }) => sentUs);
    const before = this.flights.slice(Math.max(0, sent - NEIGHBOURS), sent);
    const fromUs = Math.max(0, ...before.map(endOf));
    const next = this.flights[sent];
    return next === undefined || fromUs > atUs ? 0 : next.sentUs - fromUs;
  }

  /** Whether two runs are the same as far as both are known. Rolling hashes stay different once they differ. */
  equals(other: Recording): boolean {
    const last = Math.min(this.hashes.length, other.hashes.length) - 1;
    return this.hashes[last] === other.hashes[last];
  }

  #noteLength(flight: Flight): void {
    const [arrivesUs] = flight.arrivesUs;
    if (arrivesUs !== undefined && this.#measured < MEASURED_FLIGHTS) {
      this.#measured++;
      this.#measuredUs += arrivesUs - flight.sentUs;
    }
    this.#longestUs = Math.max(this.#longestUs, endOf(flight) - flight.sentUs);
  }
}

function endOf({ arrivesUs, lost, sentUs }: Flight): number {
  return lost?.atUs ?? Math.max(sentUs, ...arrivesUs);
}

function shorten<Item>(items: Item[], atUs: number, time: (item: Item) => number): void {
  items.length = countUntil(items, atUs, time);
}
