/** Records a run as a recording while it goes ahead. What runs again after going back is known already and is ignored. */
import type { HistoryEvent } from '@polder/core/checkers';
import { printableText } from '@polder/core/clocks';
import type { Fault, Json, ProtocolTypes, QueuedFrame, RaftTypes, Run } from '@polder/core/simulation';
import {
  type Deciding,
  type Fact,
  type Link,
  type LogEntry,
  latest,
  type MemberState,
  type Membership,
  type Moment,
  NEW_MEMBER,
  Recording,
  type RecordingPart,
  type Tone,
} from '../run/recording.ts';
import type { Watcher } from './watch.ts';

/** What a message says, in the words of the page. */
export interface Wording {
  readonly word: string;
  readonly tone: Tone;
}

/** What only the protocol knows of its messages and members. */
export interface Language {
  /** Says what a frame contains, in the light of the state in which it was sent. `content` is its readable form. */
  readonly wordingOf: (
    frame: Uint8Array,
    sender: MemberState,
    kind: string,
    content: Json,
    receiver: MemberState,
  ) => Wording;
  /** The entries in a message, for protocols whose members are not tapped. */
  readonly entriesOf?: (content: Json) => readonly LogEntry[];
  /** How so many members decide. Absent: by a majority of votes. */
  readonly decidingOf?: (members: number) => Deciding;
  /** Whether the picture shows what members remember, as text. */
  readonly showsState?: boolean;
  /** What the status of a member means, if it has other names than a `MemberState`. */
  readonly stateOf?: (status: Readonly<Record<string, unknown>>) => Partial<MemberState>;
}

export type AnyRun = Run<ProtocolTypes>;
type Mutable<Part> = {
  -readonly [name in keyof Part]: Part[name] extends readonly (infer Item)[] ? Item[] : Part[name];
};
type Configuration = RaftTypes['status']['configuration'];
type Status = ProtocolTypes['status'] &
  Partial<Pick<MemberState, 'role' | 'term' | 'leader' | 'commitIndex' | 'log' | 'state'>> & {
    readonly configuration?: Configuration;
  };

/** How many entries of a log are kept for the picture. */
const LOG_ENTRIES = 16;
/** Of what a member remembers, each value is shown this far, in characters. */
const LONGEST_LINE = 300;
/** How far a message gets on a link that loses it. */
const BANK = 0.4;

export class Recorder implements Watcher {
  readonly recording: Recording;
  readonly #run: () => AnyRun;
  readonly #language: Language;
  #part = newPart();
  #states: MemberState[];
  #savedIndex = 0;
  #typicalUs = 1_000;
  /** How many steps of the run are recorded. */
  #steps = 0;
  #isChanging = false;
  readonly #memberships = new WeakMap<Configuration, Membership | null>();

  constructor(run: () => AnyRun, language: Language, origin?: Recorder) {
    this.#run = run;
    this.#language = language;
    this.recording = origin === undefined ? new Recording(run().simulation.size) : origin.recording.copy();
    this.#states = this.#statesAt(this.recording.endUs);
    if (origin === undefined) {
      const decides = language.decidingOf?.(this.recording.size);
      if (decides !== undefined) for (const id of run().simulation.ids) this.#note(id, { decides });
      for (const id of run().simulation.ids) this.#look(id);
    } else {
      this.#savedIndex = origin.#savedIndex;
      this.#typicalUs = origin.#typicalUs;
      this.#steps = origin.#steps;
    }
  }

  /** Returns what was recorded since the last call. */
  take(): RecordingPart {
    const part: RecordingPart = { ...this.#part, endUs: Math.max(this.recording.endUs, this.#nowUs) };
    this.#part = newPart();
    this.recording.add(part);
    return part;
  }

  /** Called after each event that the run had not reached before. */
  onEvent(): void {
    const run = this.#run();
    const { simulation } = run;
    this.#steps = simulation.steps;
    this.#part.events.push(simulation.nowUs);
    this.#part.hashes.push(simulation.fingerprint);
    // A member that stops by itself has no further turn.
    for (const id of simulation.stopped.keys()) this.#look(id);
    this.#noteHistory();
  }

  #noteHistory(): void {
    const { clients } = this.#run();
    if (clients === null) return;
    const known = this.recording.history.length + this.#part.history.length;
    for (const event of clients.history.slice(known)) {
      this.#part.history.push(event.type === 'invoke' ? { ...event, member: clients.memberOf(event.process) } : event);
      if (event.f === 'read' && event.type !== 'invoke') this.#noteAnswer(event);
    }
  }

  /** Called when a person has a client read at a member. */
  onRead(member: number, process: number): void {
    this.#note(member, { read: { process, answer: null } });
  }

  #noteAnswer({ process, type, value }: HistoryEvent): void {
    const member = this.#states.findIndex((state) => state?.read?.answer === null && state.read.process === process);
    if (member < 0) return;
    const answer = type !== 'ok' ? 'no answer' : value === null ? 'nothing' : `x=${textOf(value as Json)}`;
    this.#note(member, { read: { process, answer } });
  }

  onOver(): void {
    this.#noteHistory();
    const { violation } = this.#run().report();
    this.#part.ending = { violation };
    // A violation ends the run before its members are looked at.
    for (const id of this.#run().simulation.ids) this.#look(id);
    if (violation !== null) this.#addMoment('violation', 0, violation.sentence);
  }

  /** Forgets what comes after the present moment, runs `alter`, which changes the run, and records what it does. */
  change(alter: () => void): void {
    this.take();
    this.recording.cut(this.#nowUs);
    this.#states = this.#statesAt(this.#nowUs);
    this.#savedIndex = this.recording.moments.reduce((saved, { index }) => Math.max(saved, index), 0);
    this.#steps = this.#run().simulation.steps;
    this.#isChanging = true;
    alter();
    this.#isChanging = false;
    for (const id of this.#run().simulation.ids) this.#look(id);
  }

  /** Notes that a frame in flight will arrive at these times. */
  onRedirected({ timeUs, event: { from, member } }: QueuedFrame, arrivesUs: readonly number[]): void {
    const atUs = this.#nowUs;
    const due = this.recording.flights.findLast(
      (flight) => flight.from === from && flight.to === member && flight.arrivesUs.includes(timeUs),
    );
    if (due === undefined) return;
    const share = (atUs - due.sentUs) / Math.max(1, timeUs - due.sentUs);
    const turned = { atUs, share };
    const copies = [...due.arrivesUs.filter((each) => each !== timeUs), ...arrivesUs];
    this.#part.redirected.push({ ...due, turned, arrivesUs: copies, lost: copies.length === 0 ? turned : null });
  }

  // ── what the watched members do ─────────────────────────────────────────────────────────────────────────────────

  onSent(from: number, to: number, frame: Uint8Array): void {
    if (!this.#isNew) return;
    const { network } = this.#run().simulation;
    const sentUs = this.#nowUs;
    const copies = network.inFlight.filter(({ event }) => event.frame === frame && event.member === to);
    const arrivesUs = copies.map(({ timeUs }) => timeUs);
    const [firstUs] = arrivesUs;
    if (firstUs !== undefined) this.#typicalUs = firstUs - sentUs;
    const lost = firstUs === undefined ? { atUs: sentUs + Math.round(BANK * this.#typicalUs), share: BANK } : null;
    const id = this.recording.flights.length + this.#part.flights.length;
    const { kind, content } = this.#read(frame);
    const [sender = NEW_MEMBER, receiver = NEW_MEMBER] = [this.#states[from], this.#states[to]];
    const wording = this.#language.wordingOf(frame, sender, kind, content, receiver);
    const facts = factsOf(content);
    this.#part.flights.push({ id, from, to, sentUs, arrivesUs, lost, turned: null, kind, facts, ...wording });
    for (const entry of this.#language.entriesOf?.(content) ?? []) this.onEntry(from, entry);
  }

  onReceived(member: number, frame: Uint8Array): void {
    const { entriesOf } = this.#language;
    if (entriesOf === undefined || !this.#isNew) return;
    for (const entry of entriesOf(this.#read(frame).content)) this.onEntry(member, entry);
  }

  #read(frame: Uint8Array): { readonly kind: string; readonly content: Json } {
    const { protocol } = this.#run().simulation;
    const kind = protocol.frameKinds[protocol.kindOf(frame)] ?? '';
    try {
      return { kind, content: protocol.readable?.message(frame) ?? null };
    } catch {
      // A damaged message, or one of a member that lies.
      return { kind, content: null };
    }
  }

  onWakeIn(member: number, us: number): void {
    if (!this.#isNew) return;
    const { role } = this.#states[member] ?? NEW_MEMBER;
    const untilUs = role === 'leader' ? Number.POSITIVE_INFINITY : this.#nowUs + us;
    this.#part.patience.push([member, { atUs: this.#nowUs, untilUs }]);
  }

  onTurn(member: number): void {
    if (this.#isNew) this.#look(member);
  }

  onFault(fault: Fault): void {
    const atUs = this.#nowUs;
    if (!this.#isNew && this.#isKnown(atUs, fault)) return;
    this.#part.faults.push({ atUs, fault });
    const member = 'member' in fault ? fault.member : 0;
    if (fault.type === 'partition' || fault.type === 'heal') {
      const before = this.#part.cuts.at(-1) ?? this.recording.cuts.at(-1);
      const links: readonly Link[] = fault.type === 'heal' ? [] : [...(before?.links ?? []), ...fault.links];
      this.#part.cuts.push({ atUs, links });
    }
    if (fault.type === 'crash') this.#note(member, { up: false, role: 'follower', leader: 0, votes: [] });
    this.#addMoment('fault', member, fault.type === 'control' ? fault.command.type : fault.type);
  }

  /** The faults end between two steps, the last of which is recorded. */
  #isKnown(atUs: number, fault: Fault): boolean {
    const isSameFault = (each: RecordingPart['faults'][number]): boolean =>
      each.atUs === atUs && JSON.stringify(each.fault) === JSON.stringify(fault);
    const isEarlier = this.#run().simulation.steps < this.#steps;
    return isEarlier || this.#part.faults.some(isSameFault) || this.recording.faults.some(isSameFault);
  }

  /** Called when a member votes for a candidate whose election is not decided yet. */
  onVote(member: number, voter: number): void {
    if (!this.#isNew) return;
    const { votes } = this.#states[member] ?? NEW_MEMBER;
    if (!votes.includes(voter)) this.#note(member, { votes: [...votes, voter] });
  }

  /** Called with an entry that a member appends to its log, in place of any other at its index and after it. */
  onEntry(member: number, entry: LogEntry): void {
    if (!this.#isNew) return;
    const { log } = this.#states[member] ?? NEW_MEMBER;
    if (log.some(({ index, term }) => index === entry.index && term === entry.term)) return;
    const kept = log.filter(({ index }) => index < entry.index);
    this.#note(member, { log: [...kept, entry].slice(-LOG_ENTRIES) });
  }

  /** Called with the log that a member finds on its disk when it starts. */
  onRecovered(member: number, log: readonly LogEntry[]): void {
    if (this.#isNew) this.#note(member, { log: log.slice(-LOG_ENTRIES) });
  }

  // ── states ──────────────────────────────────────────────────────────────────────────────────────────────────────

  get #nowUs(): number {
    return this.#run().simulation.nowUs;
  }

  /** Whether the present step has not been recorded yet. */
  get #isNew(): boolean {
    return this.#isChanging || this.#run().simulation.steps > this.#steps;
  }

  #statesAt(atUs: number): MemberState[] {
    return this.recording.members.map((states) => latest(states, atUs) ?? NEW_MEMBER);
  }

  /** Notes how a member is now, and what that means for all. */
  #look(member: number): void {
    const simulated = this.#run().simulation.member(member);
    const before = this.#states[member] ?? NEW_MEMBER;
    const { alive: up, paused } = simulated;
    const status = simulated.status() as Status | null;
    if (status === null) return this.#note(member, { up, paused, role: 'follower', leader: 0, votes: [] });
    const state = this.#language.stateOf?.({ ...status }) ?? status;
    const { role = status.leads === true ? 'leader' : 'follower', term = 0, leader = 0, commitIndex = 0 } = state;
    const { log = before.log, state: lines } = state;
    const campaigns = role === 'candidate' || role === 'precandidate';
    // A candidate of Paxos takes its new number only when it has the others' promises.
    const isNewTerm = term !== before.term && before.decides?.by !== 'promise';
    const isNewCampaign = campaigns && (role !== before.role || isNewTerm);
    const votes = isNewCampaign ? [member] : campaigns || role === 'leader' ? before.votes : [];
    const membership = this.#membershipOf(status.configuration);
    const remembered = this.#language.showsState === true ? this.#linesOf(status) : lines;
    this.#note(member, {
      up,
      paused,
      role,
      term,
      leader,
      commitIndex,
      log,
      votes,
      membership,
      ...(remembered === undefined ? {} : { state: remembered }),
    });
    if (isNewCampaign) this.#addMoment('asks', member, role);
    if (role === 'leader' && before.role !== 'leader') this.#addMoment('elected', member, `term ${term}`);
    this.#noteSaved(member, commitIndex);
  }

  #linesOf(status: ProtocolTypes['status']): readonly string[] {
    const { readable } = this.#run().simulation.protocol;
    return factsOf(readable?.state(status) ?? null).map(([name, value]) =>
      `${printableText(name)}: ${value}`.slice(0, LONGEST_LINE),
    );
  }

  /** Says nothing about a cluster in which everybody votes, which is the usual case. */
  #membershipOf(configuration: Configuration | undefined): Membership | null {
    if (configuration === undefined) return null;
    const known = this.#memberships.get(configuration);
    if (known !== undefined) return known;
    const { members, joint } = configuration;
    const idsOf = (isIn: (member: (typeof members)[number]) => boolean) => members.filter(isIn).map(({ id }) => id);
    const voters = [idsOf(({ votes }) => votes), ...(joint ? [idsOf(({ voted }) => voted)] : [])];
    const learners = idsOf(({ votes, voted }) => !votes && !voted);
    const isUsual = !joint && voters[0]?.length === this.recording.size;
    const found = isUsual ? null : { voters, learners };
    this.#memberships.set(configuration, found);
    return found;
  }

  #noteSaved(member: number, commitIndex: number): void {
    if (commitIndex <= this.#savedIndex) return;
    const { log } = this.#states[member] ?? NEW_MEMBER;
    for (const { index, text } of log) {
      if (index > this.#savedIndex && index <= commitIndex && text !== '')
        this.#addMoment('saved', member, text, index);
    }
    this.#savedIndex = commitIndex;
  }

  #note(member: number, changed: Partial<MemberState>): void {
    const before = this.#states[member] ?? NEW_MEMBER;
    const names = Object.keys(changed) as (keyof MemberState)[];
    if (before !== NEW_MEMBER && names.every((name) => isSame(before[name], changed[name]))) return;
    const state = { ...before, ...changed, atUs: this.#nowUs };
    this.#states[member] = state;
    this.#part.members.push([member, state]);
  }

  #addMoment(type: Moment['type'], member: number, text: string, index = 0): void {
    this.#part.moments.push({ atUs: this.#nowUs, type, member, text, index });
  }
}

function newPart(): Mutable<RecordingPart> {
  return {
    endUs: 0,
    events: [],
    hashes: [],
    members: [],
    patience: [],
    flights: [],
    redirected: [],
    cuts: [],
    moments: [],
    faults: [],
    history: [],
    ending: null,
  };
}

/** Returns the parts of a message as its protocol shows them. */
function factsOf(content: Json): Fact[] {
  if (content === null) return [];
  if (typeof content !== 'object' || Array.isArray(content)) return [['content', textOf(content)]];
  return Object.entries(content).map(([name, value]) => [name, textOf(value)]);
}

function textOf(value: Json): string {
  return printableText(typeof value === 'string' ? value : JSON.stringify(value));
}

function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((each, i) => each === b[i]);
}
