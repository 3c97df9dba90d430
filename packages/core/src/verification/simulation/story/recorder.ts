/**
 * Records a run's story (its report): client operations, messages, state changes and faults. The recorder
 * observes a run that the caller drives:
 *
 *   const recorder = new StoryRecorder(run);
 *   while (run.step());
 *   recorder.observe();
 *   recorder.steps;
 *
 * A story step is one entry of the report, and its ID is its index in `steps`. An `asked` step is a client's
 * invocation. A `did` step is an action of a simulated program, such as a file write or an SQL statement.
 */
import { checkArgument, objectWith } from '../../../base/argument-checks.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { ActionReport, ProgramAction } from '../program-action.ts';
import type { Activity, Json, ProtocolTypes } from '../protocol.ts';
import type { Run } from '../search/run.ts';
import type { TracedViolation } from '../search/trace.ts';
import type { Observer } from '../simulation-types.ts';
import type { ClientOperation } from '../workloads/index.ts';
import type { QueuedEvent, WorldEvent } from '../world/event-queue.ts';
import { findInvocations, minimizeHistory } from './causal-slice.ts';
import { ProgramActionLog } from './program-actions.ts';
import { diffStates, type StoryEvent, type StoryMessage, type StoryStep } from './step.ts';

/** The parts of a run that the recorder reads. A hand-written schedule has no `Run`, so it provides them itself. */
interface ObservedRun<Types extends ProtocolTypes>
  extends Pick<Run<Types>, 'simulation' | 'violation' | 'faultTimes' | 'isHealed'> {
  readonly culprits?: Run<Types>['culprits'];
  readonly spec: Pick<Run<Types>['spec'], 'checks'> & Partial<Pick<Run<Types>['spec'], 'workload'>>;
  readonly clients: Pick<NonNullable<Run<Types>['clients']>, 'history' | 'processOf' | 'memberOf'> | null;
}

/**
 * An event that reached a member and waits to be handled in the member's next batch. `cause` is the ID of the step that
 * led to the event, or -1.
 */
interface Arrival {
  readonly event: WorldEvent;
  readonly cause: number;
}

/** What the recorder knows about a member. */
interface MemberRecord {
  inbox: Arrival[];
  /** The steps that caused the member's current activity. */
  triggers: readonly number[];
  /** The last step that changed the member's state, or -1. */
  lastChangeStep: number;
  /** The member's last known state. Null if the protocol exposes none, and undefined if the member has just started. */
  state: Json | undefined;
  isLeader: boolean;
  /** The values that the member has begun to write, each with its name and step. */
  pendingWrites: { readonly name: string; readonly value: Json; readonly step: number }[];
  /**
   * Whether the member has reported callbacks, such as `onMessage`, in its current batch. A callback identifies exactly
   * which event is being handled.
   */
  hasCallbacks: boolean;
}

interface InFlightMessage {
  readonly step: number;
  readonly frame: Uint8Array;
  readonly from: number;
  readonly to: number;
  /** The arrival times of the copies that are still in flight. */
  readonly arrivalsUs: number[];
}

/** Records a step-by-step report of a run. Create it before the run starts, and call `observe` before using `steps`. */
export class StoryRecorder<Types extends ProtocolTypes> implements Observer {
  readonly steps: StoryStep[] = [];
  readonly #run: ObservedRun<Types>;
  readonly #memberRecords: MemberRecord[];
  #inFlight: InFlightMessage[] = [];
  /** The arrival times of the message that was sent last. */
  #lastArrivalsUs: number[] = [];
  /**
   * Messages held back by a schedule's filter. `arrivesUs` is shared with the message's `sent` step, and is filled in
   * on release.
   */
  readonly #heldByFilter = new Map<Uint8Array, { readonly message: InFlightMessage; readonly arrivesUs: number[] }[]>();
  /** Events that wait for a paused member, each with the step that caused it. */
  readonly #heldByPause = new Map<WorldEvent, number>();
  #currentEvent: QueuedEvent | null = null;
  #eventCount = 0;
  #faultIndex = 0;
  #historyIndex = 0;
  #isHealed = false;
  /** For each client, the step of its latest invocation and that event's position in the history. */
  readonly #invocations = new Map<number, { readonly step: number; readonly position: number }>();
  /** The last step of each operation, by the position of its first event. */
  readonly #lastSteps = new Map<number, number>();
  readonly #actions = new ProgramActionLog();
  /** The step of each program action, by the action's number. */
  readonly #actionSteps = new Map<number, number>();
  /** The step of the client's invocation, by request ID. */
  readonly #stepByRequest = new Map<number, number>();
  /** The members that have crashed since their last `restart` fault. */
  readonly #crashedMembers = new Set<number>();
  /** What each member's latest crash did to its files. The report shows this after the fault. */
  readonly #crashLosses = new Map<number, readonly StoryEvent[]>();

  constructor(run: ObservedRun<Types>) {
    checkArgument(objectWith('a Run', 'simulation'), run, 'run', 'new StoryRecorder(new Run(scenario.spec, 7))');
    this.#run = run;
    this.#memberRecords = run.simulation.ids.map(() => newMemberRecord());
    run.simulation.observe(this);
  }

  /** Records the effects of the latest call to `run.step()`. */
  observe(): void {
    if (this.#currentEvent !== null) this.#finishEvent(this.#currentEvent);
    this.#catchUp();
    const { violation } = this.#run;
    if (violation !== null && this.steps.at(-1)?.event.type !== 'violation') this.#onViolation(violation);
    this.#currentEvent = null;
  }

  // ── Called by the simulation ────────────────────────────────────────────────────────────────────────────────────

  onEvent(queued: QueuedEvent): void {
    this.observe();
    this.#currentEvent = queued;
    this.#eventCount = this.#run.simulation.events;
  }

  onSent(from: number, to: number, frame: Uint8Array): void {
    this.#catchUp();
    this.#drainInbox(from);
    const isBlocked = this.#run.simulation.network.isBlocked(from, to);
    const message = this.#decodeMessage(frame);
    this.#lastArrivalsUs = [];
    const step = this.#addEffect(from, { type: 'sent', to, message, arrivesUs: this.#lastArrivalsUs, cut: isBlocked });
    this.#inFlight = this.#inFlight.filter(({ arrivalsUs }) => arrivalsUs.length > 0);
    this.#inFlight.push({ step, frame, from, to, arrivalsUs: [] });
  }

  onCopy(atUs: number): void {
    this.#lastArrivalsUs.push(atUs);
    this.#inFlight.at(-1)?.arrivalsUs.push(atUs);
  }

  onHeld(): void {
    const message = this.#inFlight.pop() as InFlightMessage;
    const others = this.#heldByFilter.get(message.frame) ?? [];
    this.#heldByFilter.set(message.frame, [...others, { message, arrivesUs: this.#lastArrivalsUs }]);
  }

  onReleased(frame: Uint8Array): void {
    const held = this.#heldByFilter.get(frame)?.shift();
    if (held === undefined) return;
    this.#inFlight.push(held.message);
    this.#lastArrivalsUs = held.arrivesUs;
  }

  onActivity(member: number, activity: Activity | null): void {
    this.#catchUp();
    if (activity === null) return this.#recordChanges(member);
    const record = this.#getRecord(member);
    if (activity.type === 'did') return this.#onAction(member, record, activity);
    if (activity.type === 'attributed') return this.#reattribute(activity);
    if (activity.type === 'storing') {
      const { name } = activity;
      const value = deepCopy(activity.value);
      record.pendingWrites.push({ name, value, step: this.#addEffect(member, { type: 'storing', name, value }) });
      return;
    }
    record.hasCallbacks = true;
    if (record.state === undefined) this.#recordChanges(member);
    record.triggers = this.#onCallback(member, record, activity.name, activity.args);
  }

  onSkip(durationUs: number): void {
    this.observe();
    this.#addStep(0, [], { type: 'skipped', durationUs });
  }

  onCrash(member: number, isAfterCrash: boolean): void {
    const readFile = (path: string) => this.#run.simulation.member(member).world.files.contents(path);
    this.#crashedMembers.add(member);
    if (isAfterCrash) this.#crashLosses.set(member, this.#actions.findLosses(member, readFile));
    else this.#actions.beforeCrash(member, readFile);
  }

  #onAction(member: number, record: MemberRecord, report: ActionReport): void {
    // Record state changes first, because they happened before the action.
    this.#recordChanges(member);
    const { name, lines, byClient, isFollowed } = report;
    const invocationStep = this.#stepByRequest.get(report.operation) ?? -1;
    const [previousStepId = -1, sendStepId = -1] = [report.after, report.sent].map((number) =>
      this.#actionSteps.get(number),
    );
    const sendStep = this.steps[sendStepId];
    let durationUs = isFollowed ? null : 0;
    if (sendStep?.event.type === 'did') {
      durationUs = this.#run.simulation.nowUs - sendStep.atUs;
      this.steps[sendStepId] = { ...sendStep, event: { ...sendStep.event, tookUs: durationUs } };
    }
    const action = this.#actions.add(member, report.deed, lines);
    const event = {
      type: 'did',
      name,
      deed: action,
      lines,
      ...this.#getClient(invocationStep),
      ...this.#getAttempt(action, sendStep ?? this.steps[previousStepId]),
      byClient,
      tookUs: durationUs,
      sent: sendStepId,
    } as const;
    const step = this.#addStep(member, [invocationStep, previousStepId, sendStepId], event);
    // An SQL statement may directly follow an action of another operation, and must not be attributed to that
    // operation.
    if (action.type === 'command') this.steps[step] = { ...(this.steps[step] as StoryStep), asked: invocationStep };
    this.#actionSteps.set(report.number, step);
    record.triggers = [step];
  }

  #getAttempt(action: ProgramAction, cause: StoryStep | undefined): { readonly attemptOf?: string } {
    const inherited = cause?.event.type === 'did' ? cause.event.attemptOf : undefined;
    const attemptOf = (action.type === 'recipe' ? action.attemptOf : undefined) ?? inherited;
    return attemptOf === undefined ? {} : { attemptOf };
  }

  #getClient(invocationStep: number): { readonly forClient?: number } {
    const invocation = this.steps[invocationStep]?.event;
    return invocation?.type === 'asked' ? { forClient: invocation.client } : {};
  }

  #reattribute({ number, operation, lines }: Extract<Activity, { type: 'attributed' }>): void {
    const step = this.steps[this.#actionSteps.get(number) ?? -1];
    if (step?.event.type !== 'did') return;
    const invocationStep = this.#stepByRequest.get(operation) ?? -1;
    const { forClient: _, ...event } = step.event;
    const causes = invocationStep < 0 ? [] : [invocationStep];
    this.steps[step.id] = {
      ...step,
      asked: invocationStep,
      causes,
      event: { ...event, lines, ...this.#getClient(invocationStep) },
    };
  }

  /** Returns the steps that led to the callback. */
  #onCallback(member: number, record: MemberRecord, name: string, args: readonly Json[]): readonly number[] {
    const [firstArg = null] = args;
    const subjectName = typeof firstArg === 'string' ? firstArg : name;
    switch (name) {
      case 'onStart':
        return [this.#recordStart(member, record, deepCopy(firstArg))];
      case 'onOperation': {
        // An earlier callback of this batch may have emptied the inbox.
        const invocationStep =
          takeArrival(record, ({ type }) => type === 'request')?.cause ??
          this.#stepByRequest.get(Number(firstArg)) ??
          -1;
        this.#stepByRequest.set(Number(firstArg), invocationStep);
        return [invocationStep];
      }
      case 'onMessage': {
        const arrival = takeArrival(record, (event) => event.type === 'frame' && event.from === firstArg);
        return arrival === undefined ? [] : [this.#recordReceived(member, arrival)];
      }
      case 'onStored': {
        const index = record.pendingWrites.findIndex((write) => write.name === firstArg);
        const [write] = index < 0 ? [] : record.pendingWrites.splice(index, 1);
        const event = { type: 'stored', name: subjectName, value: write?.value ?? null } as const;
        return [this.#addStep(member, write === undefined ? [] : [write.step], event)];
      }
      default:
        return [this.#addStep(member, [], { type: 'timer', name: subjectName }, record.lastChangeStep)];
    }
  }

  #recordStart(member: number, record: MemberRecord, stored: Json): number {
    const recoveredValues = (stored ?? {}) as { readonly [name: string]: Json };
    const isLost = ({ name, value }: MemberRecord['pendingWrites'][number]): boolean =>
      JSON.stringify(recoveredValues[name]) !== JSON.stringify(value);
    const lost = Object.fromEntries(record.pendingWrites.filter(isLost).map(({ name, value }) => [name, value]));
    const causes = [...record.triggers, ...record.pendingWrites.map(({ step }) => step)];
    record.pendingWrites = [];
    return this.#addStep(member, causes, { type: 'started', stored, lost });
  }

  /**
   * Finishes the current event. An arrival is queued for the member's next batch. At the end of a batch (a `turn`
   * event), the member's state changes are recorded.
   */
  #finishEvent({ timeUs, event }: QueuedEvent): void {
    const { simulation } = this.#run;
    if (event.type === 'timer') return;
    const { alive, paused } = simulation.member(event.member);
    const record = this.#getRecord(event.member);
    if (event.type === 'turn') {
      if (paused) return;
      this.#drainInbox(event.member);
      if (record.hasCallbacks) this.#dropInbox(record);
      if (alive) return this.#recordChanges(event.member);
      const reason = simulation.stopped.get(event.member)?.message;
      if (reason !== undefined) this.#addEffect(event.member, { type: 'stopped', reason });
      return this.#resetRecord(event.member);
    }
    const cause = this.#findCause(event, timeUs);
    if (event.type === 'request') this.#stepByRequest.set(event.id, cause);
    const isAccepted = simulation.events > this.#eventCount;
    if (isAccepted && paused) this.#heldByPause.set(event, cause);
    else if (isAccepted) record.inbox.push({ event, cause });
    else if (event.type === 'frame') this.#recordMissed(event, cause);
  }

  #findCause(event: WorldEvent, timeUs: number): number {
    const heldCause = this.#heldByPause.get(event);
    this.#heldByPause.delete(event);
    if (heldCause !== undefined) return heldCause;
    if (event.type === 'request') {
      return this.#invocations.get(this.#run.clients?.processOf(event.id) ?? -1)?.step ?? -1;
    }
    if (event.type !== 'frame') return -1;
    const arrivesNow = ({ from, to, arrivalsUs }: InFlightMessage): boolean =>
      from === event.from && to === event.member && arrivalsUs.includes(timeUs);
    // A corrupted frame is a different object, so this falls back to the link and the arrival time.
    const message =
      this.#inFlight.find((each) => each.frame === event.frame && arrivesNow(each)) ?? this.#inFlight.find(arrivesNow);
    message?.arrivalsUs.splice(message.arrivalsUs.indexOf(timeUs), 1);
    return message?.step ?? -1;
  }

  /** Records the arrivals that a member handles in its current batch, unless callbacks report them more precisely. */
  #drainInbox(member: number): void {
    const record = this.#getRecord(member);
    const arrivals = record.inbox;
    if (arrivals.length === 0 || record.hasCallbacks) return;
    record.inbox = [];
    // Work that waited for the disk keeps its earlier causes.
    const earlierCauses = arrivals.some(({ event }) => event.type === 'disk') ? record.triggers : [];
    const newCauses = arrivals.flatMap((arrival) => {
      if (arrival.event.type === 'frame') return this.#recordReceived(member, arrival);
      return arrival.event.type === 'request' ? arrival.cause : [];
    });
    record.triggers = [...earlierCauses, ...newCauses];
  }

  /** Records unhandled frames as missed, because members that are still starting ignore messages. */
  #dropInbox(record: MemberRecord): void {
    for (const { event, cause } of record.inbox) if (event.type === 'frame') this.#recordMissed(event, cause);
    record.inbox = [];
    record.hasCallbacks = false;
  }

  #recordReceived(member: number, { event, cause }: Arrival): number {
    const sendStep = this.steps[cause];
    const message = sendStep?.event.type === 'sent' ? sendStep.event.message : { kind: '', content: null };
    const from = event.type === 'frame' ? event.from : 0;
    const received = { type: 'received', from, message, sentUs: sendStep?.atUs ?? 0 } as const;
    const { state, lastChangeStep } = this.#getRecord(member);
    return this.#addStep(member, [cause], received, state === null ? lastChangeStep : -1);
  }

  #recordMissed(event: Extract<WorldEvent, { type: 'frame' }>, cause: number): void {
    const { from, member, frame } = event;
    this.#addStep(member, [cause], { type: 'missed', from, message: this.#decodeMessage(frame) });
  }

  /** Records how the member's state has changed since the last call. */
  #recordChanges(member: number): void {
    const { simulation } = this.#run;
    const record = this.#getRecord(member);
    const status = simulation.member(member).status();
    if (status === null) return;
    const state = deepCopy(simulation.protocol.readable?.state(status) ?? null);
    const changes = record.state === undefined ? [] : diffStates(record.state, state);
    record.state = state;
    if (changes.length > 0) record.lastChangeStep = this.#addEffect(member, { type: 'changed', changes });
    const leads = status.leads === true;
    const { term } = (state ?? {}) as { readonly term?: Json };
    const termField = leads && typeof term === 'number' ? { term } : {};
    if (leads !== record.isLeader)
      record.lastChangeStep = this.#addEffect(member, { type: 'leads', leads, ...termField });
    record.isLeader = leads;
  }

  // ── Faults and clients, which the run itself records ────────────────────────────────────────────────────────────

  #catchUp(): void {
    const { faultTimes, clients, isHealed } = this.#run;
    // The last `heal` marks the end of the fault phase. Find it by index, because earlier faults may have the same
    // timestamp.
    const healIndex = isHealed && !this.#isHealed ? faultTimes.findLastIndex(({ fault }) => fault.type === 'heal') : -1;
    this.#isHealed = isHealed;
    for (; this.#faultIndex < faultTimes.length; this.#faultIndex++) {
      const { fault } = faultTimes[this.#faultIndex] as (typeof faultTimes)[number];
      if (this.#faultIndex === healIndex) this.#addStep(0, [], { type: 'healed' });
      const member = 'member' in fault ? fault.member : 0;
      // Shrinking may have removed the crash before a restart, which then does nothing.
      if (fault.type === 'restart' && !this.#crashedMembers.delete(member)) continue;
      const step = this.#addStep(member, [], { type: 'fault', fault });
      if (fault.type === 'crash' || fault.type === 'wipe') this.#resetRecord(member);
      if (member !== 0) this.#getRecord(member).triggers = [step];
      for (const loss of this.#crashLosses.get(member) ?? []) this.#addStep(member, [step], loss);
      this.#crashLosses.delete(member);
    }
    const history = clients?.history ?? [];
    while (this.#historyIndex < history.length) {
      const position = this.#historyIndex++;
      this.#onHistory(history[position] as HistoryEvent, position);
    }
  }

  #onHistory({ type, process, f, key, value }: HistoryEvent, position: number): void {
    const client = process;
    const member = this.#run.clients?.memberOf(process) ?? 0;
    if (type === 'invoke') {
      const operation = { f, key, value } as ClientOperation;
      this.#actions.onOperation(operation);
      const step = this.#addStep(member, [], { type: 'asked', client, operation });
      this.#invocations.set(client, { step, position });
      this.#lastSteps.set(position, step);
      return;
    }
    const { step: invocationStep, position: invocationPosition } = this.#invocations.get(client) ?? {
      step: -1,
      position: -1,
    };
    const invocation = this.steps[invocationStep]?.event;
    const operation = invocation?.type === 'asked' ? invocation.operation : ({ f, key, value } as ClientOperation);
    const isAlive = this.#run.simulation.member(member).alive;
    if (isAlive && this.#currentEvent?.event.type !== 'timer') {
      this.#drainInbox(member);
      const { triggers, lastChangeStep } = this.#getRecord(member);
      const answered = { type: 'answered', client, operation, completion: type, value: value as Json } as const;
      this.#lastSteps.set(
        invocationPosition,
        this.#addStep(member, [invocationStep, ...triggers], answered, lastChangeStep),
      );
      return;
    }
    const reason = isAlive ? 'timeout' : 'down';
    const unanswered = { type: 'unanswered', client, operation, reason, completion: type } as const;
    this.#lastSteps.set(invocationPosition, this.#addStep(member, [invocationStep], unanswered));
  }

  /** Resets a member's volatile state after a crash or a stop. */
  #resetRecord(member: number): void {
    const { pendingWrites } = this.#getRecord(member);
    this.#memberRecords[member - 1] = { ...newMemberRecord(), pendingWrites };
  }

  /**
   * Records the violation with its causes. If a history check failed, the causes are the responses to clients. If an
   * invariant failed, they are the members' latest state changes.
   */
  #onViolation({ rule, sentence, atUs }: TracedViolation): void {
    const { timeUs, event } = this.#currentEvent ?? { timeUs: -1, event: { member: 0 } };
    const triggers = timeUs === atUs && event.member > 0 ? this.#getRecord(event.member).triggers : [];
    const culpritSteps = this.#findCulpritSteps();
    const causes = culpritSteps ?? [...triggers, ...this.#memberRecords.map(({ lastChangeStep }) => lastChangeStep)];
    const isExact = (this.#run.culprits ?? []).length > 0;
    this.#addStep(0, causes, { type: 'violation', rule, sentence, ...(isExact && { isExact }) });
  }

  /**
   * Returns the completion steps of the operations that explain a failed history check, or null if no check has failed.
   */
  #findCulpritSteps(): number[] | null {
    const { spec, clients, culprits = [] } = this.#run;
    const history = clients?.history ?? [];
    const culpritPositions =
      culprits.length > 0
        ? findInvocations(history, culprits)
        : minimizeHistory(history, spec.checks, spec.workload?.model ?? '');
    if (culpritPositions === null) return null;
    return [...this.#lastSteps].flatMap(([position, step]) => (culpritPositions.has(position) ? step : []));
  }

  // ── Steps ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Adds a step caused by whatever the member is handling now. */
  #addEffect(member: number, event: StoryEvent): number {
    const { triggers, lastChangeStep } = this.#getRecord(member);
    return this.#addStep(member, triggers, event, lastChangeStep);
  }

  /** Adds a step. `triggers` caused it, and it may also depend on the state change `lastChangeStep`. */
  #addStep(member: number, triggers: readonly number[], event: StoryEvent, lastChangeStep = -1): number {
    const id = this.steps.length;
    const causes = [...new Set([...triggers, lastChangeStep])].filter((cause) => cause >= 0);
    const origins = event.type === 'violation' ? [] : triggers.map((trigger) => this.steps[trigger]?.asked ?? -1);
    const invocationStep = event.type === 'asked' ? id : (origins.find((origin) => origin >= 0) ?? -1);
    this.steps.push({ id, atUs: this.#run.simulation.nowUs, member, causes, asked: invocationStep, event });
    // If a member does not expose its state, assume that anything it does changes the state.
    const record = this.#memberRecords[member - 1];
    if (record?.state === null && ['received', 'sent', 'answered'].includes(event.type)) record.lastChangeStep = id;
    return id;
  }

  #decodeMessage(frame: Uint8Array): StoryMessage {
    const { protocol } = this.#run.simulation;
    const kind = protocol.frameKinds[protocol.kindOf(frame)] ?? '';
    try {
      return { kind, content: protocol.readable?.message(frame) ?? null };
    } catch {
      // The message is corrupted, or comes from a Byzantine member.
      return { kind, content: null };
    }
  }

  #getRecord(member: number): MemberRecord {
    return this.#memberRecords[member - 1] as MemberRecord;
  }
}

function newMemberRecord(): MemberRecord {
  return {
    inbox: [],
    triggers: [],
    lastChangeStep: -1,
    state: undefined,
    isLeader: false,
    pendingWrites: [],
    hasCallbacks: false,
  };
}

function takeArrival(record: MemberRecord, matches: (event: WorldEvent) => boolean): Arrival | undefined {
  const index = record.inbox.findIndex(({ event }) => matches(event));
  return index < 0 ? undefined : record.inbox.splice(index, 1)[0];
}

/** Returns a deep copy, because the member may mutate its object later. */
function deepCopy(value: Json): Json {
  return JSON.parse(JSON.stringify(value ?? null));
}
