/** Records a run while it advances. Steps that are re-executed after a rewind are already recorded, and are ignored. */
import type { HistoryEvent } from '@polder/core/checkers';
import { printableText } from '@polder/core/clocks/internal';
import type { Fault, Json, ProtocolTypes, QueuedFrame, RaftTypes, Run } from '@polder/core/simulation';
import {
  countUntil,
  entryKey,
  type FieldRow,
  type Link,
  type LogEntry,
  latestAt,
  type MemberState,
  type Membership,
  type MessageCategory,
  NEW_MEMBER,
  type QuorumRule,
  Recording,
  type RecordingPart,
  type TimelineMarker,
} from '../run/recording.ts';
import type { MemberObserver } from './member-observer.ts';
import { type ReplicaLog } from './replica-log.ts';

/** The label and colour of a message. */
export interface MessageLabel {
  /** The label's text, which may be empty. */
  readonly label: string;
  /** The message's category, which determines its colour. */
  readonly category: MessageCategory;
}

/** Protocol-specific interpretation of messages and member states. */
export interface ProtocolAdapter {
  /** Labels a frame, given the states of its sender and receiver. `content` is its decoded form. */
  readonly labelMessage: (
    frame: Uint8Array,
    sender: MemberState,
    kind: string,
    content: Json,
    receiver: MemberState,
  ) => MessageLabel;
  /** Reads the log of a member's process. Protocols without a log have no such function. */
  readonly readLog?: (process: object) => ReplicaLog;
  /** The quorum rule for a cluster of this size. Default: a majority of votes. */
  readonly getQuorumRule?: (members: number) => QuorumRule;
  /** Whether the cluster diagram shows the members' states as text. */
  readonly showsState?: boolean;
  /** Maps a member's status to a `MemberState`, if its fields have other names. */
  readonly toMemberState?: (status: Readonly<Record<string, unknown>>) => Partial<MemberState>;
}

export type AnyRun = Run<ProtocolTypes>;
type Mutable<Part> = {
  -readonly [name in keyof Part]: Part[name] extends readonly (infer Item)[] ? Item[] : Part[name];
};
type Configuration = RaftTypes['status']['configuration'];
type Status = ProtocolTypes['status'] &
  Partial<Pick<MemberState, 'role' | 'term' | 'leader' | 'commitIndex' | 'log' | 'state'>> & {
    readonly configuration?: Configuration;
    readonly phase?: string;
    readonly registered?: boolean;
  };

/** How many log entries per member are kept for display. */
const MAX_LOG_ENTRIES = 16;
/** Maximum characters in one line of a member's state. */
const MAX_LINE_LENGTH = 300;
/** The fraction of its path that a lost message travels on screen before it disappears. */
const LOST_AT_FRACTION = 0.4;

export class Recorder implements MemberObserver {
  readonly recording: Recording;
  readonly #getRun: () => AnyRun;
  readonly #adapter: ProtocolAdapter;
  #pendingPart = createEmptyPart();
  #states: MemberState[];
  /** Each entry as the first member to commit it had it, in the order of the log. */
  #commits: { readonly atUs: number; readonly entry: LogEntry }[] = [];
  #typicalLatencyUs = 1_000;
  /** How many steps of the run are recorded. */
  #recordedSteps = 0;
  #isApplyingChange = false;
  readonly #memberships = new WeakMap<Configuration, Membership | null>();

  constructor(getRun: () => AnyRun, adapter: ProtocolAdapter, parent?: Recorder) {
    this.#getRun = getRun;
    this.#adapter = adapter;
    this.recording = parent === undefined ? new Recording(getRun().simulation.size) : parent.recording.copy();
    this.#states = this.#statesAt(this.recording.endUs);
    if (parent === undefined) {
      const quorumRule = adapter.getQuorumRule?.(this.recording.memberCount);
      if (quorumRule !== undefined) for (const id of getRun().simulation.ids) this.#updateState(id, { quorumRule });
      for (const id of getRun().simulation.ids) this.#recordMember(id);
    } else {
      this.#commits = [...parent.#commits];
      this.#typicalLatencyUs = parent.#typicalLatencyUs;
      this.#recordedSteps = parent.#recordedSteps;
    }
  }

  /** Returns what was recorded since the last call. */
  takePart(): RecordingPart {
    const part: RecordingPart = { ...this.#pendingPart, endUs: Math.max(this.recording.endUs, this.#nowUs) };
    this.#pendingPart = createEmptyPart();
    this.recording.add(part);
    return part;
  }

  /** Called after each new event, but not after events that are re-executed following a rewind. */
  onEvent(): void {
    const run = this.#getRun();
    const { simulation } = run;
    this.#recordedSteps = simulation.steps;
    this.#pendingPart.eventTimesUs.push(simulation.nowUs);
    this.#pendingPart.hashes.push(simulation.fingerprint);
    // A member that is paused or has stopped itself processes no input, so `onBatchProcessed` does not report that.
    for (const id of simulation.ids) {
      const { alive, paused } = simulation.member(id);
      if (alive !== this.#states[id]?.up || paused !== this.#states[id].paused) this.#recordMember(id);
    }
    this.#recordHistory();
  }

  /** Called after new steps that led to no event, such as requests to stopped members. */
  onIdle(): void {
    this.#recordedSteps = this.#getRun().simulation.steps;
    this.#recordHistory();
  }

  #recordHistory(): void {
    const { clients } = this.#getRun();
    if (clients === null) return;
    const recordedCount = this.recording.history.length + this.#pendingPart.history.length;
    for (const event of clients.history.slice(recordedCount)) {
      this.#pendingPart.history.push(
        event.type === 'invoke' ? { ...event, member: clients.memberOf(event.process) } : event,
      );
      if (event.f === 'read' && event.type !== 'invoke') this.#recordReadResult(event);
    }
  }

  /** Called when the user sends a read to a member. */
  onRead(member: number, process: number): void {
    this.#updateState(member, { read: { process, answer: null } });
  }

  #recordReadResult({ process, type, value }: HistoryEvent): void {
    const member = this.#states.findIndex((state) => state?.read?.answer === null && state.read.process === process);
    if (member < 0) return;
    const answer = type !== 'ok' ? 'no answer' : value === null ? 'nothing' : `x=${formatValue(value as Json)}`;
    this.#updateState(member, { read: { process, answer } });
  }

  onRunEnded(): void {
    this.#recordHistory();
    const { violation } = this.#getRun().report();
    this.#pendingPart.ending = { violation };
    // A violation ends the run before the members' last states are recorded.
    for (const id of this.#getRun().simulation.ids) this.#recordMember(id);
    if (violation !== null) this.#addMarker('violation', 0, violation.sentence);
  }

  /** Discards the recording after the current time, calls `applyChange` to change the run, and records the effects. */
  recordChange(applyChange: () => void): void {
    this.takePart();
    this.recording.truncate(this.#nowUs);
    this.#pendingPart.keptHistoryCount = this.#getRun().clients?.history.length ?? 0;
    this.recording.history.splice(this.#pendingPart.keptHistoryCount);
    this.#states = this.#statesAt(this.#nowUs);
    this.#commits = this.#commits.filter(({ atUs }) => atUs <= this.#nowUs);
    this.#recordedSteps = this.#getRun().simulation.steps;
    this.#isApplyingChange = true;
    applyChange();
    this.#isApplyingChange = false;
    for (const id of this.#getRun().simulation.ids) this.#recordMember(id);
    this.#recordHistory();
  }

  /** Records the new arrival times of a frame in flight. */
  onRescheduled({ timeUs, event: { from, member } }: QueuedFrame, arrivesUs: readonly number[]): void {
    const atUs = this.#nowUs;
    const originalMessage = this.recording.messages.findLast(
      (message) => message.from === from && message.to === member && message.arrivesUs.includes(timeUs),
    );
    if (originalMessage === undefined) return;
    const fraction = (atUs - originalMessage.sentUs) / Math.max(1, timeUs - originalMessage.sentUs);
    const rescheduledAt = { atUs, progress: fraction };
    const allArrivalsUs = [...originalMessage.arrivesUs.filter((each) => each !== timeUs), ...arrivesUs];
    this.#pendingPart.rescheduled.push({
      ...originalMessage,
      rescheduledAt,
      arrivesUs: allArrivalsUs,
      lost: allArrivalsUs.length === 0 ? rescheduledAt : null,
    });
  }

  // ── callbacks from instrumented members ─────────────────────────────────────────────────────────────────────────

  onSent(from: number, to: number, frame: Uint8Array): void {
    if (!this.#isNewStep) return;
    const { network } = this.#getRun().simulation;
    const sentUs = this.#nowUs;
    const copies = network.inFlight.filter(({ event }) => event.frame === frame && event.member === to);
    const arrivesUs = copies.map(({ timeUs }) => timeUs);
    const [firstUs] = arrivesUs;
    if (firstUs !== undefined) this.#typicalLatencyUs = firstUs - sentUs;
    const lost =
      firstUs === undefined
        ? { atUs: sentUs + Math.round(LOST_AT_FRACTION * this.#typicalLatencyUs), progress: LOST_AT_FRACTION }
        : null;
    const id = this.recording.messages.length + this.#pendingPart.messages.length;
    const { kind, content, fields } = this.#decode(frame);
    const [sender = NEW_MEMBER, receiver = NEW_MEMBER] = [this.#states[from], this.#states[to]];
    const appearance = this.#adapter.labelMessage(frame, sender, kind, content, receiver);
    const fieldRows = [...new Map([...toFieldRows(content), ...toFieldRows(fields)])];
    this.#pendingPart.messages.push({
      id,
      from,
      to,
      sentUs,
      arrivesUs,
      lost,
      rescheduledAt: null,
      kind,
      fields: fieldRows,
      ...appearance,
    });
  }

  #decode(frame: Uint8Array): { readonly kind: string; readonly content: Json; readonly fields: Json } {
    const { protocol } = this.#getRun().simulation;
    const kind = protocol.frameKinds[protocol.kindOf(frame)] ?? '';
    try {
      return {
        kind,
        content: protocol.readable?.message(frame) ?? null,
        fields: protocol.readable?.messageFields?.(frame) ?? null,
      };
    } catch {
      // The message is corrupted, or comes from a Byzantine member.
      return { kind, content: null, fields: null };
    }
  }

  onTimerSet(member: number, delayUs: number): void {
    if (!this.#isNewStep) return;
    const { role } = this.#states[member] ?? NEW_MEMBER;
    const deadlineUs = role === 'leader' ? Number.POSITIVE_INFINITY : this.#nowUs + delayUs;
    this.#pendingPart.timers.push([member, { atUs: this.#nowUs, deadlineUs }]);
  }

  onBatchProcessed(member: number): void {
    if (this.#isNewStep) this.#recordMember(member);
  }

  onFault(fault: Fault): void {
    const atUs = this.#nowUs;
    if (!this.#isNewStep && this.#isFaultRecorded(atUs, fault)) return;
    this.#pendingPart.faults.push({ atUs, fault });
    const member = 'member' in fault ? fault.member : 0;
    if (fault.type === 'partition' || fault.type === 'heal') {
      const previousCut = this.#pendingPart.partitions.at(-1) ?? this.recording.partitions.at(-1);
      const links: readonly Link[] = fault.type === 'heal' ? [] : [...(previousCut?.links ?? []), ...fault.links];
      this.#pendingPart.partitions.push({ atUs, links });
    }
    if (fault.type === 'crash') this.#updateState(member, { up: false, role: 'follower', leader: 0, votes: [] });
    if (fault.type === 'wipe') this.#updateState(member, { term: 0, log: [], commitIndex: 0, isNew: true });
    this.#addMarker('fault', member, fault.type === 'control' ? fault.command.type : fault.type);
  }

  /**
   * Whether the fault is already recorded. `#isNewStep` cannot tell for the events that end the fault phase, such as
   * `heal`, because they happen between two steps.
   */
  #isFaultRecorded(atUs: number, fault: Fault): boolean {
    const isSameFault = (each: RecordingPart['faults'][number]): boolean =>
      each.atUs === atUs && JSON.stringify(each.fault) === JSON.stringify(fault);
    const isReplayedStep = this.#getRun().simulation.steps < this.#recordedSteps;
    return isReplayedStep || this.#pendingPart.faults.some(isSameFault) || this.recording.faults.some(isSameFault);
  }

  /** Called when `voter` votes for a candidate whose election is not decided yet. */
  onVote(candidate: number, voter: number): void {
    if (!this.#isNewStep) return;
    const { votes } = this.#states[candidate] ?? NEW_MEMBER;
    if (!votes.includes(voter)) this.#updateState(candidate, { votes: [...votes, voter] });
  }

  // ── states ──────────────────────────────────────────────────────────────────────────────────────────────────────

  get #nowUs(): number {
    return this.#getRun().simulation.nowUs;
  }

  /** Whether the current step has not been recorded yet. */
  get #isNewStep(): boolean {
    return this.#isApplyingChange || this.#getRun().simulation.steps > this.#recordedSteps;
  }

  #statesAt(atUs: number): MemberState[] {
    return this.recording.members.map((states) => latestAt(states, atUs) ?? NEW_MEMBER);
  }

  /** Records a member's current state, and adds timeline markers for elections and commits. */
  #recordMember(member: number): void {
    const simulatedMember = this.#getRun().simulation.member(member);
    const previous = this.#states[member] ?? NEW_MEMBER;
    const { alive: up, paused } = simulatedMember;
    const status = simulatedMember.status() as Status | null;
    // A member that is starting has not read its term and its log yet.
    if (status === null || status.phase === 'opening')
      return this.#updateState(member, { up, paused, role: 'follower', leader: 0, votes: [] });
    const state = this.#adapter.toMemberState?.({ ...status }) ?? status;
    const { role = status.leads === true ? 'leader' : 'follower', term = 0, leader = 0, commitIndex = 0 } = state;
    const { state: lines } = state;
    const log = state.log ?? this.#readLog(simulatedMember.process as object, status, previous);
    const isCandidate = role === 'candidate' || role === 'precandidate';
    // A Paxos candidate adopts its new ballot only when it has the others' promises.
    const isNewTerm = term !== previous.term && previous.quorumRule?.electedBy !== 'promise';
    const isNewElection = isCandidate && (role !== previous.role || isNewTerm);
    const votes = isNewElection ? [member] : isCandidate || role === 'leader' ? previous.votes : [];
    const membership = this.#toMembership(status.configuration);
    const stateLines = this.#adapter.showsState === true ? this.#formatState(status) : lines;
    this.#updateState(member, {
      up,
      paused,
      role,
      term,
      leader,
      commitIndex,
      log,
      votes,
      membership,
      isNew: status.registered === false,
      ...(stateLines === undefined ? {} : { state: stateLines }),
    });
    if (isNewElection) this.#addMarker('election', member, role);
    if (role === 'leader' && previous.role !== 'leader') this.#addMarker('elected', member, `term ${term}`);
    this.#recordCommits(member, commitIndex);
  }

  /** The entries that a snapshot has replaced stay in the picture, because the member still has their effect. */
  #readLog(process: object, { phase }: Status, previous: MemberState): readonly LogEntry[] {
    if (this.#adapter.readLog === undefined || phase !== 'running') return previous.log;
    const { snapshotIndex, entries } = this.#adapter.readLog(process);
    const replacedCount = countUntil(this.#commits, snapshotIndex, ({ entry }) => entry.index);
    const replaced = this.#commits.slice(Math.max(0, replacedCount - MAX_LOG_ENTRIES), replacedCount);
    // An injected bug can overwrite an entry that the member has applied. Its state keeps the effect of the first.
    const isKept = (own: LogEntry, entry: LogEntry): boolean =>
      own.index === entry.index && (own.index <= previous.commitIndex || entryKey(own) === entryKey(entry));
    return [...replaced.map(({ entry }) => entry), ...entries]
      .slice(-MAX_LOG_ENTRIES)
      .map((entry) => previous.log.find((own) => isKept(own, entry)) ?? entry);
  }

  #formatState(status: ProtocolTypes['status']): readonly string[] {
    const { readable } = this.#getRun().simulation.protocol;
    return toFieldRows(readable?.state(status) ?? null).map(([name, value]) =>
      `${printableText(name)}: ${value}`.slice(0, MAX_LINE_LENGTH),
    );
  }

  /** Converts a configuration for display. Returns null in the usual case, in which every member is a voter. */
  #toMembership(configuration: Configuration | undefined): Membership | null {
    if (configuration === undefined) return null;
    const cached = this.#memberships.get(configuration);
    if (cached !== undefined) return cached;
    const { members, joint } = configuration;
    const selectIds = (predicate: (member: (typeof members)[number]) => boolean) =>
      members.filter(predicate).map(({ id }) => id);
    const voters = [selectIds(({ votes }) => votes), ...(joint ? [selectIds(({ voted }) => voted)] : [])];
    const learners = selectIds(({ votes: isVoter, voted: isOutgoingVoter }) => !isVoter && !isOutgoingVoter);
    const areAllVoters = !joint && voters[0]?.length === this.recording.memberCount;
    const membership = areAllVoters ? null : { voters, learners };
    this.#memberships.set(configuration, membership);
    return membership;
  }

  #recordCommits(member: number, commitIndex: number): void {
    const lastIndex = this.#commits.at(-1)?.entry.index ?? 0;
    for (const entry of (this.#states[member] ?? NEW_MEMBER).log) {
      if (entry.index <= lastIndex || entry.index > commitIndex) continue;
      this.#commits.push({ atUs: this.#nowUs, entry });
      if (entry.text !== '') this.#addMarker('saved', member, entry.text, entry.index);
    }
  }

  #updateState(member: number, updates: Partial<MemberState>): void {
    const previous = this.#states[member] ?? NEW_MEMBER;
    const names = Object.keys(updates) as (keyof MemberState)[];
    if (previous !== NEW_MEMBER && names.every((name) => isShallowEqual(previous[name], updates[name]))) return;
    const state = { ...previous, ...updates, atUs: this.#nowUs };
    this.#states[member] = state;
    this.#pendingPart.members.push([member, state]);
  }

  #addMarker(type: TimelineMarker['type'], member: number, text: string, index = 0): void {
    this.#pendingPart.markers.push({ atUs: this.#nowUs, type, member, text, index });
  }
}

function createEmptyPart(): Mutable<RecordingPart> {
  return {
    endUs: 0,
    eventTimesUs: [],
    hashes: [],
    members: [],
    timers: [],
    messages: [],
    rescheduled: [],
    partitions: [],
    markers: [],
    faults: [],
    history: [],
    ending: null,
  };
}

/** Returns the fields of a message or state as table rows. */
function toFieldRows(content: Json): FieldRow[] {
  if (content === null) return [];
  if (typeof content !== 'object' || Array.isArray(content)) return [['content', formatValue(content)]];
  return Object.entries(content).map(([name, value]) => [name, formatValue(value)]);
}

function formatValue(value: Json): string {
  return printableText(typeof value === 'string' ? value : JSON.stringify(value));
}

function isShallowEqual(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((each, i) => each === b[i]);
}
