/**
 * Converts the causally linked steps of a run to a space-time chart. Clients are drawn above members, and messages are
 * arrows. As in Jepsen, the outcome `info` means that an operation may or may not have taken effect.
 */

import { type Chart, ChartBuilder, type ChartSpan, type ChartTone } from '@polder/core/clocks/internal';
import type { Fault, StoryStep } from '@polder/core/simulation';
import { narrateStory, type StoryMoment } from '@polder/core/simulation/internal';
import { replaceUnquoted } from '../../run/replace-unquoted.ts';
import { memberName, replaceIdsWithNames } from '../../run/scene.ts';
import { Axis } from './axis.ts';
import { assignClientLanes, type ClientLanes } from './file-charts.ts';
import { formatOperation, formatValue, truncate } from './format.ts';

/**
 * How far a client operation's bar extends to the left of the request's arrival and to the right of the response, in
 * axis units.
 */
const CLIENT_OFFSET = 3.4;

/**
 * Returns the ID of a step's mark (its point on the chart). Simultaneous steps of one member share an ID, even if some
 * of them are not drawn.
 */
export function stepMarkId({ atUs, member }: Pick<StoryStep, 'atUs' | 'member'>): number {
  return atUs * MAX_MEMBERS + member;
}

const MAX_MEMBERS = 64;

export function traceChart(steps: readonly StoryStep[], members: number): Chart {
  return new TraceChart(steps, members).build();
}

class TraceChart {
  readonly #steps: readonly StoryStep[];
  readonly #memberCount: number;
  readonly #axis: Axis;
  readonly #builder = new ChartBuilder();
  readonly #clientLanes: ClientLanes;
  /** The chart mark of each member step, by step ID. */
  readonly #markByStep = new Map<number, number>();
  readonly #memberByStep = new Map<number, number>();
  /** Each client's operation in progress, with the mark at which it began. */
  readonly #pending = new Map<number, { readonly mark: number; readonly step: StoryStep }>();

  constructor(steps: readonly StoryStep[], members: number) {
    this.#steps = steps;
    this.#memberCount = members;
    const clientSteps = steps.filter(({ event }) => 'client' in event);
    this.#axis = new Axis(
      steps.map(({ atUs }) => atUs),
      clientSteps.map(({ atUs }) => atUs),
    );
    const clients = clientSteps.flatMap(({ event }) => ('client' in event ? event.client : []));
    this.#clientLanes = assignClientLanes(clients, 'client');
  }

  build(): Chart {
    const { lanes } = this.#builder;
    lanes.push(...this.#clientLanes.lanes);
    for (let member = 1; member <= this.#memberCount; member++)
      lanes.push({ name: memberName(member), type: 'process' });
    this.#addMarks();
    for (const step of this.#steps) this.#addArrows(step);
    for (const client of [...this.#pending.keys()]) this.#endOperation(client, -1, this.#axis.length, 'info', null);
    for (const span of computeSpans(this.#steps, this.#memberCount)) {
      const endX = span.toUs === null ? this.#axis.length : this.#axis.xAt(span.toUs);
      this.#builder.spans.push({
        lane: this.#memberLane(span.member),
        x: this.#axis.xAt(span.fromUs),
        endX,
        type: span.type,
      });
    }
    return this.#builder.finish(this.#axis.length, this.#axis.clock);
  }

  #memberLane(member: number): number {
    return this.#clientLanes.lanes.length + member - 1;
  }

  /** Merges the simultaneous steps of each member into one mark. */
  #addMarks(): void {
    const groups = new Map<string, StoryStep[]>();
    for (const step of this.#steps) {
      if (step.member === 0 || step.event.type === 'unanswered') continue;
      const key = `${step.member} ${step.atUs}`;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [step]);
      else group.push(step);
    }
    for (const group of groups.values()) {
      const [first] = group as [StoryStep, ...StoryStep[]];
      const text = describeSteps(group);
      const labels = group.map(stepLabel).filter((label) => label !== '');
      const mark = this.#builder.mark({
        id: stepMarkId(first),
        lane: this.#memberLane(first.member),
        x: this.#axis.xAt(first.atUs),
        text,
        label: labels[0] ?? '',
        tone: group.map(stepTone).find((tone) => tone !== 'plain') ?? 'plain',
      });
      for (const { id, member } of group) {
        this.#markByStep.set(id, mark);
        this.#memberByStep.set(id, member);
      }
    }
  }

  #addArrows(step: StoryStep): void {
    const { id, atUs, member, event, causes } = step;
    const mark = this.#markByStep.get(id) ?? -1;
    const x = this.#axis.xAt(atUs);
    switch (event.type) {
      case 'asked': {
        const text = `Client ${event.client} asks ${memberName(member)}: ${formatOperation({ ...event.operation, outcome: 'info' })}.`;
        const lane = this.#clientLanes.laneByClient.get(event.client) as number;
        const startMark = this.#builder.mark({ id: -1, lane, x: x - CLIENT_OFFSET, text, label: '', tone: 'plain' });
        this.#pending.set(event.client, { mark: startMark, step });
        this.#builder.arrow(startMark, mark, '', 'client');
        return;
      }
      case 'answered': {
        const endMark = this.#endOperation(event.client, id, x + CLIENT_OFFSET, event.completion, event.value);
        if (endMark >= 0) this.#builder.arrow(mark, endMark, '', 'client');
        return;
      }
      case 'unanswered':
        this.#endOperation(event.client, id, x, event.completion, null);
        return;
      case 'received':
      case 'missed': {
        const sendMark = this.#markByStep.get(causes[0] ?? -1);
        if (sendMark === undefined) return;
        if (event.type === 'received') this.#builder.arrow(sendMark, mark, event.message.kind);
        else this.#builder.lost(sendMark, this.#memberLane(member), x, event.message.kind);
        return;
      }
      case 'did': {
        // An action of a simulated program. It gets an arrow if it handles something that another member sent.
        const sendMark = this.#markByStep.get(event.sent);
        const isBetweenMembers = sendMark !== undefined && this.#memberByStep.get(event.sent) !== member;
        if (isBetweenMembers) this.#builder.arrow(sendMark, mark, event.deed.type === 'request' ? event.deed.line : '');
        return;
      }
      case 'sent':
        if (event.arrivesUs.length > 0) return;
        this.#builder.lost(mark, this.#memberLane(event.to), x + 1, event.message.kind);
        return;
      default:
        return;
    }
  }

  /** Ends a client's operation. Returns its end mark, or -1 if the operation starts or ends outside the chart. */
  #endOperation(client: number, id: number, x: number, outcome: 'ok' | 'fail' | 'info', value: unknown): number {
    const pending = this.#pending.get(client);
    this.#pending.delete(client);
    if (pending?.step.event.type !== 'asked') return -1;
    const { operation } = pending.step.event;
    const isRead = operation.f === 'read' && outcome === 'ok';
    const operationText = formatOperation({ ...operation, outcome, value: isRead ? value : operation.value });
    // A read's text already includes its result. For other operations, append the result if there is no argument.
    const showsResult = !isRead && outcome === 'ok' && operation.value === null && value !== null;
    const summary = showsResult ? `${operationText} → ${formatValue(value)}` : operationText;
    const outcomeText = { ok: '', fail: ' It failed.', info: ' The outcome is unknown.' }[outcome];
    const lane = this.#clientLanes.laneByClient.get(client) as number;
    const tone = outcome === 'info' ? 'unknown' : 'plain';
    const endMark =
      id < 0
        ? -1
        : this.#builder.mark({
            id: -2 - id,
            lane,
            x,
            text: `Client ${client}: ${summary}.${outcomeText}`,
            label: '',
            tone,
          });
    this.#builder.bar(pending.mark, endMark, x, summary, outcome);
    return endMark;
  }
}

/** Returns the ID of the client-side mark for the response sent in `step`. */
export function responseMarkId(step: number): number {
  return -2 - step;
}

export function describeSteps(steps: readonly StoryStep[]): string {
  return narrateSteps(steps)
    .map(({ text }) => text)
    .join(' ');
}

/** Describes the steps in prose. Members and clients get the same names as in the diagrams. */
export function narrateSteps(steps: readonly StoryStep[], maxEntries?: number): StoryMoment[] {
  return narrateStory(steps.map(withBeginnerCommandName), maxEntries).map(({ atUs, text }) => ({
    atUs,
    text: replaceUnquoted(replaceIdsWithNames(text), (part) => part.replaceAll(/\b([Cc])lient p(\d+)/g, '$1lient $2')),
  }));
}

/** Renames the command `equivocate`, a term that the lab's beginners do not know. */
function withBeginnerCommandName(step: StoryStep): StoryStep {
  const { event } = step;
  if (event.type !== 'fault' || event.fault.type !== 'control' || event.fault.command.type !== 'equivocate')
    return step;
  return { ...step, event: { ...event, fault: { ...event.fault, command: { type: 'startLying' } } } };
}

function stepLabel({ member, event }: StoryStep): string {
  switch (event.type) {
    case 'leads':
      return `${memberName(member)} ${event.leads ? 'leads' : 'stops leading'}`;
    case 'stopped':
      return `${memberName(member)} stops by itself`;
    case 'fault':
      return truncate(
        replaceIdsWithNames(describeSteps([{ member, event, id: 0, atUs: 0, causes: [], asked: -1 }])).replace(
          /\.$/,
          '',
        ),
        40,
      );
    default:
      return '';
  }
}

function stepTone({ event }: StoryStep): ChartTone {
  if (event.type === 'leads') return 'lead';
  if (event.type === 'answered') return 'good';
  return event.type === 'fault' || event.type === 'stopped' || event.type === 'missed' || event.type === 'lost'
    ? 'fault'
    : 'plain';
}

// ── How long each member led, was down, or was cut off ──

export interface TraceSpan {
  readonly member: number;
  readonly fromUs: number;
  /** null if the span lasts until the end of the run. */
  readonly toUs: number | null;
  readonly type: ChartSpan['type'];
}

type State = 'up' | 'down' | 'paused';

export function computeSpans(steps: readonly StoryStep[], members: number): TraceSpan[] {
  const ids = Array.from({ length: members }, (_, i) => i + 1);
  const spans: TraceSpan[] = [];
  const openSpans = new Map<
    string,
    { readonly member: number; readonly type: ChartSpan['type']; readonly fromUs: number }
  >();
  const states = new Map<number, State>();
  const leaders = new Set<number>();
  let blockedLinks = new Set<string>();
  const updateSpan = (member: number, type: ChartSpan['type'], isActive: boolean, atUs: number): void => {
    const key = `${type} ${member}`;
    const openSpan = openSpans.get(key);
    if (isActive && openSpan === undefined) openSpans.set(key, { member, type, fromUs: atUs });
    if (isActive || openSpan === undefined) return;
    openSpans.delete(key);
    if (openSpan.fromUs < atUs) spans.push({ ...openSpan, toUs: atUs });
  };
  for (const { atUs, member, event } of steps) {
    if (event.type === 'leads') leaders[event.leads ? 'add' : 'delete'](member);
    else if (event.type === 'stopped') states.set(member, 'down');
    else if (event.type === 'fault') {
      blockedLinks = blockedLinksAfter(blockedLinks, event.fault);
      const state = stateAfter(event.fault);
      if (state !== null) states.set(member, state);
    } else continue;
    for (const id of ids) {
      const state = states.get(id) ?? 'up';
      if (state === 'down') leaders.delete(id);
      const reachable = ids.filter(
        (other) => !blockedLinks.has(`${id} ${other}`) && !blockedLinks.has(`${other} ${id}`),
      );
      const isPartitioned = reachable.length <= members / 2;
      updateSpan(id, 'down', state === 'down', atUs);
      updateSpan(id, 'paused', state === 'paused', atUs);
      updateSpan(id, 'cut', isPartitioned, atUs);
      updateSpan(id, 'leads', leaders.has(id) && !isPartitioned, atUs);
      updateSpan(id, 'alone', leaders.has(id) && isPartitioned, atUs);
    }
  }
  return [...spans, ...[...openSpans.values()].map((span) => ({ ...span, toUs: null }))];
}

function blockedLinksAfter(blockedLinks: Set<string>, fault: Fault): Set<string> {
  if (fault.type === 'heal') return new Set();
  if (fault.type !== 'partition') return blockedLinks;
  return new Set([...blockedLinks, ...fault.links.map(([from, to]) => `${from} ${to}`)]);
}

function stateAfter({ type }: Fault): State | null {
  if (type === 'crash' || type === 'wipe') return 'down';
  if (type === 'pause') return 'paused';
  return type === 'restart' || type === 'resume' ? 'up' : null;
}
