/**
 * Records the story of a run as data: client operations, messages, state changes and faults. It
 * watches a run that somebody else drives:
 *
 *   const recorder = new StoryRecorder(run);
 *   while (run.step());
 *   recorder.observe();
 *   recorder.steps;
 */
import { checkArgument, objectWith } from '../../../base/argument-checks.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { ActionReport } from '../program-action.ts';
import type { Activity, Json, ProtocolTypes } from '../protocol.ts';
import type { Run } from '../search/run.ts';
import type { TracedViolation } from '../search/trace.ts';
import type { Observer } from '../simulation.ts';
import type { Intent } from '../workloads/index.ts';
import type { QueuedEvent, WorldEvent } from '../world/event-queue.ts';
import { neededOperations, operationsWith } from './causal-slice.ts';
import { ProgramActionLog } from './program-actions.ts';
import { type StoryEvent, type StoryMessage, type StoryStep, stateChanges } from './step.ts';

/** The parts of a run that the recorder reads. A hand-written schedule has no `Run`, and provides them itself. */
interface ObservedRun<Types extends ProtocolTypes>
  extends Pick<Run<Types>, 'simulation' | 'violation' | 'faultTimes' | 'isHealed'> {
  readonly culprits?: Run<Types>['culprits'];
  readonly spec: Pick<Run<Types>['spec'], 'checks'> & Partial<Pick<Run<Types>['spec'], 'workload'>>;
  readonly clients: Pick<NonNullable<Run<Types>['clients']>, 'history' | 'processOf' | 'memberOf'> | null;
}

/** Something that reached a member and waits for its next turn. `cause`: the step that led to it, or -1. */
interface Arrival {
  readonly event: WorldEvent;
  readonly cause: number;
}

/** What the recorder knows about a member. */
interface MemberTrack {
  inbox: Arrival[];
  /** The steps that led to what the member does now. */
  triggers: readonly number[];
  /** The last step that changed its state, or -1. */
  changed: number;
  /** undefined: not known yet, since the member has just started. */
  state: Json | undefined;
  leads: boolean;
  /** The values that it has begun to write, by name, with their steps. */
  storing: { readonly name: string; readonly value: Json; readonly step: number }[];
  /** Whether its current turn consists of callbacks, which say exactly what is handled. */
  hasCallbacks: boolean;
}

interface Flight {
  readonly step: number;
  readonly frame: Uint8Array;
  readonly from: number;
  readonly to: number;
  /** When the copies that have not arrived yet will arrive. */
  readonly atUs: number[];
}

/** Records the story of a run. Create it before the run's first step, and call `observe` before you read the steps. */
export class StoryRecorder<Types extends ProtocolTypes> implements Observer {
  readonly steps: StoryStep[] = [];
  readonly #run: ObservedRun<Types>;
  readonly #lanes: MemberTrack[];
  #flights: Flight[] = [];
  /** The arrival times of the message that was sent last. */
  #arrivesUs: number[] = [];
  /** Messages that a schedule's filter holds back, with the arrival times of their steps. */
  readonly #withheld = new Map<Uint8Array, { readonly flight: Flight; readonly arrivesUs: number[] }[]>();
  /** Messages that wait for a paused member. */
  readonly #held = new Map<WorldEvent, number>();
  #present: QueuedEvent | null = null;
  #events = 0;
  #faults = 0;
  #history = 0;
  #isHealed = false;
  /** The step in which each client asked last, and the position of that event in the history. */
  readonly #asked = new Map<number, { readonly step: number; readonly position: number }>();
  /** The last step of each operation, by the position of its first event. */
  readonly #operations = new Map<number, number>();
  readonly #actions = new ProgramActionLog();
  /** The step of each action, by its number. */
  readonly #actionSteps = new Map<number, number>();
  /** The step in which a client asked, by the ID of its request. */
  readonly #requests = new Map<number, number>();
  /** What the latest crash of each member has done to its files. The story shows it after the fault. */
  readonly #losses = new Map<number, readonly StoryEvent[]>();

  constructor(run: ObservedRun<Types>) {
    checkArgument(objectWith('a Run', 'simulation'), run, 'run', 'new StoryRecorder(new Run(scenario.spec, 7))');
    this.#run = run;
    this.#lanes = run.simulation.ids.map(() => newMemberTrack());
    run.simulation.observe(this);
  }

  /** Adds what the last step of the run changed. */
  observe(): void {
    if (this.#present !== null) this.#finishEvent(this.#present);
    this.#catchUp();
    const { violation } = this.#run;
    if (violation !== null && this.steps.at(-1)?.event.type !== 'violation') this.#onViolation(violation);
    this.#present = null;
  }

  // ── Called by the simulation ────────────────────────────────────────────────────────────────────────────────────

  onEvent(queued: QueuedEvent): void {
    this.observe();
    this.#present = queued;
    this.#events = this.#run.simulation.events;
  }

  onSent(from: number, to: number, frame: Uint8Array): void {
    this.#catchUp();
    this.#takeInbox(from);
    const cut = this.#run.simulation.network.isBlocked(from, to);
    const message = this.#messageOf(frame);
    this.#arrivesUs = [];
    const step = this.#act(from, { type: 'sent', to, message, arrivesUs: this.#arrivesUs, cut });
    this.#flights = this.#flights.filter(({ atUs }) => atUs.length > 0);
    this.#flights.push({ step, frame, from, to, atUs: [] });
  }

  onCopy(atUs: number): void {
    this.#arrivesUs.push(atUs);
    this.#flights.at(-1)?.atUs.push(atUs);
  }

  onHeld(): void {
    const flight = this.#flights.pop() as Flight;
    const others = this.#withheld.get(flight.frame) ?? [];
    this.#withheld.set(flight.frame, [...others, { flight, arrivesUs: this.#arrivesUs }]);
  }

  onReleased(frame: Uint8Array): void {
    const held = this.#withheld.get(frame)?.shift();
    if (held === undefined) return;
    this.#flights.push(held.flight);
    this.#arrivesUs = held.arrivesUs;
  }

  onActivity(member: number, activity: Activity | null): void {
    this.#catchUp();
    if (activity === null) return this.#compare(member);
    const lane = this.#lane(member);
    if (activity.type === 'did') return this.#onAction(member, lane, activity);
    if (activity.type === 'attributed') return this.#reattribute(activity);
    if (activity.type === 'storing') {
      const { name } = activity;
      const value = copy(activity.value);
      lane.storing.push({ name, value, step: this.#act(member, { type: 'storing', name, value }) });
      return;
    }
    lane.hasCallbacks = true;
    if (lane.state === undefined) this.#compare(member);
    lane.triggers = this.#onCallback(member, lane, activity.name, activity.args);
  }

  onCrash(member: number, isOver: boolean): void {
    const contents = (path: string) => this.#run.simulation.member(member).world.files.contents(path);
    if (isOver) this.#losses.set(member, this.#actions.lossesOf(member, contents));
    else this.#actions.beforeCrash(member, contents);
  }

  #onAction(member: number, lane: MemberTrack, report: ActionReport): void {
    // The state has changed before the action, and the story keeps that order.
    this.#compare(member);
    const { name, lines, byClient, isFollowed } = report;
    const asked = this.#requests.get(report.operation) ?? -1;
    const [after = -1, sent = -1] = [report.after, report.sent].map((number) => this.#actionSteps.get(number));
    const sending = this.steps[sent];
    let tookUs = isFollowed ? null : 0;
    if (sending?.event.type === 'did') {
      tookUs = this.#run.simulation.nowUs - sending.atUs;
      this.steps[sent] = { ...sending, event: { ...sending.event, tookUs } };
    }
    const deed = this.#actions.add(member, report.deed, lines);
    const event = { type: 'did', name, deed, lines, ...this.#clientOf(asked), byClient, tookUs, sent } as const;
    const step = this.#add(member, [asked, after, sent], event);
    // A statement follows whatever its sender did last, which may have been for another operation.
    if (deed.type === 'command') this.steps[step] = { ...(this.steps[step] as StoryStep), asked };
    this.#actionSteps.set(report.number, step);
    lane.triggers = [step];
  }

  #clientOf(asked: number): { readonly forClient?: number } {
    const begun = this.steps[asked]?.event;
    return begun?.type === 'asked' ? { forClient: begun.client } : {};
  }

  #reattribute({ number, operation, lines }: Extract<Activity, { type: 'attributed' }>): void {
    const step = this.steps[this.#actionSteps.get(number) ?? -1];
    if (step?.event.type !== 'did') return;
    const asked = this.#requests.get(operation) ?? -1;
    const { forClient: _, ...event } = step.event;
    const causes = asked < 0 ? [] : [asked];
    this.steps[step.id] = { ...step, asked, causes, event: { ...event, lines, ...this.#clientOf(asked) } };
  }

  /** Returns the steps that led to the callback. */
  #onCallback(member: number, lane: MemberTrack, name: string, args: readonly Json[]): readonly number[] {
    const [first = null] = args;
    const named = typeof first === 'string' ? first : name;
    switch (name) {
      case 'onStart':
        return [this.#started(member, lane, copy(first))];
      case 'onOperation': {
        // An earlier callback of this turn may have emptied the inbox.
        const asked = take(lane, ({ type }) => type === 'request')?.cause ?? this.#requests.get(Number(first)) ?? -1;
        this.#requests.set(Number(first), asked);
        return [asked];
      }
      case 'onMessage': {
        const arrival = take(lane, (event) => event.type === 'frame' && event.from === first);
        return arrival === undefined ? [] : [this.#received(member, arrival)];
      }
      case 'onStored': {
        const at = lane.storing.findIndex((write) => write.name === first);
        const [write] = at < 0 ? [] : lane.storing.splice(at, 1);
        const event = { type: 'stored', name: named, value: write?.value ?? null } as const;
        return [this.#add(member, write === undefined ? [] : [write.step], event)];
      }
      default:
        return [this.#add(member, [], { type: 'timer', name: named }, lane.changed)];
    }
  }

  #started(member: number, lane: MemberTrack, stored: Json): number {
    const kept = (stored ?? {}) as { readonly [name: string]: Json };
    const isLost = ({ name, value }: MemberTrack['storing'][number]): boolean =>
      JSON.stringify(kept[name]) !== JSON.stringify(value);
    const lost = Object.fromEntries(lane.storing.filter(isLost).map(({ name, value }) => [name, value]));
    const causes = [...lane.triggers, ...lane.storing.map(({ step }) => step)];
    lane.storing = [];
    return this.#add(member, causes, { type: 'started', stored, lost });
  }

  /** Ends the current event: what reached a member waits for its turn, and a turn has changed the state. */
  #finishEvent({ timeUs, event }: QueuedEvent): void {
    const { simulation } = this.#run;
    if (event.type === 'timer') return;
    const { alive, paused } = simulation.member(event.member);
    const lane = this.#lane(event.member);
    if (event.type === 'turn') {
      if (paused) return;
      this.#takeInbox(event.member);
      if (lane.hasCallbacks) this.#ignoreRest(lane);
      if (alive) return this.#compare(event.member);
      const reason = simulation.stopped.get(event.member)?.message;
      if (reason !== undefined) this.#act(event.member, { type: 'stopped', reason });
      return this.#forget(event.member);
    }
    const cause = this.#causeOf(event, timeUs);
    if (event.type === 'request') this.#requests.set(event.id, cause);
    const isAccepted = simulation.events > this.#events;
    if (isAccepted && paused) this.#held.set(event, cause);
    else if (isAccepted) lane.inbox.push({ event, cause });
    else if (event.type === 'frame') this.#missed(event, cause);
  }

  #causeOf(event: WorldEvent, timeUs: number): number {
    const held = this.#held.get(event);
    this.#held.delete(event);
    if (held !== undefined) return held;
    if (event.type === 'request') {
      return this.#asked.get(this.#run.clients?.processOf(event.id) ?? -1)?.step ?? -1;
    }
    if (event.type !== 'frame') return -1;
    const arrives = ({ from, to, atUs }: Flight): boolean =>
      from === event.from && to === event.member && atUs.includes(timeUs);
    // A damaged frame is another one.
    const flight =
      this.#flights.find((each) => each.frame === event.frame && arrives(each)) ?? this.#flights.find(arrives);
    flight?.atUs.splice(flight.atUs.indexOf(timeUs), 1);
    return flight?.step ?? -1;
  }

  /** Notes what a member handles in its turn, unless callbacks say it more exactly. */
  #takeInbox(member: number): void {
    const lane = this.#lane(member);
    const arrivals = lane.inbox;
    if (arrivals.length === 0 || lane.hasCallbacks) return;
    lane.inbox = [];
    // What waited for the disk still has the same causes.
    const before = arrivals.some(({ event }) => event.type === 'disk') ? lane.triggers : [];
    const present = arrivals.flatMap((arrival) => {
      if (arrival.event.type === 'frame') return this.#received(member, arrival);
      return arrival.event.type === 'request' ? arrival.cause : [];
    });
    lane.triggers = [...before, ...present];
  }

  /** Members that are still starting ignore messages. */
  #ignoreRest(lane: MemberTrack): void {
    for (const { event, cause } of lane.inbox) if (event.type === 'frame') this.#missed(event, cause);
    lane.inbox = [];
    lane.hasCallbacks = false;
  }

  #received(member: number, { event, cause }: Arrival): number {
    const sent = this.steps[cause];
    const message = sent?.event.type === 'sent' ? sent.event.message : { kind: '', content: null };
    const from = event.type === 'frame' ? event.from : 0;
    const received = { type: 'received', from, message, sentUs: sent?.atUs ?? 0 } as const;
    const { state, changed } = this.#lane(member);
    return this.#add(member, [cause], received, state === null ? changed : -1);
  }

  #missed(event: Extract<WorldEvent, { type: 'frame' }>, cause: number): void {
    const { from, member, frame } = event;
    this.#add(member, [cause], { type: 'missed', from, message: this.#messageOf(frame) });
  }

  /** Notes how the member's state differs from the last one. */
  #compare(member: number): void {
    const { simulation } = this.#run;
    const lane = this.#lane(member);
    const status = simulation.member(member).status();
    if (status === null) return;
    const state = copy(simulation.protocol.readable?.state(status) ?? null);
    const changes = lane.state === undefined ? [] : stateChanges(lane.state, state);
    lane.state = state;
    if (changes.length > 0) lane.changed = this.#act(member, { type: 'changed', changes });
    const leads = status.leads === true;
    const { term } = (state ?? {}) as { readonly term?: Json };
    const inTerm = leads && typeof term === 'number' ? { term } : {};
    if (leads !== lane.leads) lane.changed = this.#act(member, { type: 'leads', leads, ...inTerm });
    lane.leads = leads;
  }

  // ── Faults and clients, which the run itself notes ──────────────────────────────────────────────────────────────

  #catchUp(): void {
    const { faultTimes, clients, isHealed } = this.#run;
    // The end of all faults begins with the repair of all links. Earlier faults may belong to the same moment.
    const healing = isHealed && !this.#isHealed ? faultTimes.findLastIndex(({ fault }) => fault.type === 'heal') : -1;
    this.#isHealed = isHealed;
    for (; this.#faults < faultTimes.length; this.#faults++) {
      const { fault } = faultTimes[this.#faults] as (typeof faultTimes)[number];
      if (this.#faults === healing) this.#add(0, [], { type: 'healed' });
      const member = 'member' in fault ? fault.member : 0;
      const step = this.#add(member, [], { type: 'fault', fault });
      if (fault.type === 'crash' || fault.type === 'wipe') this.#forget(member);
      if (member !== 0) this.#lane(member).triggers = [step];
      for (const loss of this.#losses.get(member) ?? []) this.#add(member, [step], loss);
      this.#losses.delete(member);
    }
    const history = clients?.history ?? [];
    while (this.#history < history.length) {
      const position = this.#history++;
      this.#onHistory(history[position] as HistoryEvent, position);
    }
  }

  #onHistory({ type, process, f, key, value }: HistoryEvent, position: number): void {
    const client = process;
    const member = this.#run.clients?.memberOf(process) ?? 0;
    if (type === 'invoke') {
      const operation = { f, key, value } as Intent;
      this.#actions.onOperation(operation);
      const step = this.#add(member, [], { type: 'asked', client, operation });
      this.#asked.set(client, { step, position });
      this.#operations.set(position, step);
      return;
    }
    const { step: asked, position: invoked } = this.#asked.get(client) ?? { step: -1, position: -1 };
    const begun = this.steps[asked]?.event;
    const operation = begun?.type === 'asked' ? begun.operation : ({ f, key, value } as Intent);
    const isAlive = this.#run.simulation.member(member).alive;
    if (isAlive && this.#present?.event.type !== 'timer') {
      this.#takeInbox(member);
      const { triggers, changed } = this.#lane(member);
      const answered = { type: 'answered', client, operation, completion: type, value: value as Json } as const;
      this.#operations.set(invoked, this.#add(member, [asked, ...triggers], answered, changed));
      return;
    }
    const reason = isAlive ? 'timeout' : 'down';
    const unanswered = { type: 'unanswered', client, operation, reason, completion: type } as const;
    this.#operations.set(invoked, this.#add(member, [asked], unanswered));
  }

  /** The member has lost everything that it did not store. */
  #forget(member: number): void {
    const { storing } = this.#lane(member);
    this.#lanes[member - 1] = { ...newMemberTrack(), storing };
  }

  /** A failed history check depends on the clients' responses, and a violated invariant on the members' states. */
  #onViolation({ rule, sentence, atUs }: TracedViolation): void {
    const { timeUs, event } = this.#present ?? { timeUs: -1, event: { member: 0 } };
    const triggers = timeUs === atUs && event.member > 0 ? this.#lane(event.member).triggers : [];
    const answers = this.#neededAnswers();
    const causes = answers ?? [...triggers, ...this.#lanes.map(({ changed }) => changed)];
    const isExact = (this.#run.culprits ?? []).length > 0;
    this.#add(0, causes, { type: 'violation', rule, sentence, ...(isExact && { isExact }) });
  }

  /** Returns the ends of the operations that a check of the history needs, or null if no check has failed. */
  #neededAnswers(): number[] | null {
    const { spec, clients, culprits = [] } = this.#run;
    const history = clients?.history ?? [];
    const needed =
      culprits.length > 0
        ? operationsWith(history, culprits)
        : neededOperations(history, spec.checks, spec.workload?.model ?? '');
    if (needed === null) return null;
    return [...this.#operations].flatMap(([position, step]) => (needed.has(position) ? step : []));
  }

  // ── Steps ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Adds something that a member does because of what it handles now. */
  #act(member: number, event: StoryEvent): number {
    const { triggers, changed } = this.#lane(member);
    return this.#add(member, triggers, event, changed);
  }

  /** `triggers` led to the step. `changed` is the last change of the state on which it may depend. */
  #add(member: number, triggers: readonly number[], event: StoryEvent, changed = -1): number {
    const id = this.steps.length;
    const causes = [...new Set([...triggers, changed])].filter((cause) => cause >= 0);
    const origins = event.type === 'violation' ? [] : triggers.map((trigger) => this.steps[trigger]?.asked ?? -1);
    const asked = event.type === 'asked' ? id : (origins.find((origin) => origin >= 0) ?? -1);
    this.steps.push({ id, atUs: this.#run.simulation.nowUs, member, causes, asked, event });
    // A member that shows no state may remember anything that it has done.
    const lane = this.#lanes[member - 1];
    if (lane?.state === null && ['received', 'sent', 'answered'].includes(event.type)) lane.changed = id;
    return id;
  }

  #messageOf(frame: Uint8Array): StoryMessage {
    const { protocol } = this.#run.simulation;
    const kind = protocol.frameKinds[protocol.kindOf(frame)] ?? '';
    try {
      return { kind, content: protocol.readable?.message(frame) ?? null };
    } catch {
      // The message is corrupted, or comes from a Byzantine member.
      return { kind, content: null };
    }
  }

  #lane(member: number): MemberTrack {
    return this.#lanes[member - 1] as MemberTrack;
  }
}

function newMemberTrack(): MemberTrack {
  return { inbox: [], triggers: [], changed: -1, state: undefined, leads: false, storing: [], hasCallbacks: false };
}

function take(lane: MemberTrack, wanted: (event: WorldEvent) => boolean): Arrival | undefined {
  const at = lane.inbox.findIndex(({ event }) => wanted(event));
  return at < 0 ? undefined : lane.inbox.splice(at, 1)[0];
}

/** The member may change its own object later. */
function copy(value: Json): Json {
  return JSON.parse(JSON.stringify(value ?? null));
}
