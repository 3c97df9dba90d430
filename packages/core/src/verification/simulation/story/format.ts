/** Formats a story (the step-by-step report of a failed run) as English sentences. */

import { formatList } from '../../../base/format-list.ts';
import { isObject } from '../../../base/is-object.ts';
import { formatDuration, labelOperation, toPrintable, truncate } from '../../checkers/drawing/describe.ts';
import { describeViolation } from '../errors.ts';
import { describeFault, type Fault } from '../faults/index.ts';
import type { Json } from '../protocol.ts';
import type { ClientOperation } from '../workloads/index.ts';
import { abridge } from './causal-slice.ts';
import { isFaultStep, type StateChange, type StoryMessage, type StoryStep } from './step.ts';

/** One timestamped line of the report. */
export interface StoryMoment {
  readonly atUs: number;
  readonly text: string;
}

const HOUR_US = 3_600_000_000;
/** The effects that an input can have on a member, in the order in which a sentence lists them. */
const EFFECTS = ['changed', 'leads', 'storing', 'sent', 'answered'] as const;
/** An effect within this time of a request is shown on the request's line. A later effect gets its own line. */
const SAME_LINE_WINDOW_US = 100;

/**
 * Formats the steps of a simulated protocol, and shortens the result to about `maxLines` lines. Simulated Node programs
 * have a separate formatter.
 */
export function formatProtocolSteps(
  steps: readonly StoryStep[],
  maxLines: number = Number.POSITIVE_INFINITY,
): StoryMoment[] {
  const { lines, faultLines } = formatAllLines(steps);
  if (lines.length <= maxLines) return lines;
  const abridged = abridge(lines, faultLines);
  if (abridged.length <= maxLines) return abridged;
  const lastLines = abridged.slice(-maxLines);
  const earlierFaults = abridged.slice(0, -maxLines).filter((line) => faultLines.has(line));
  const text = earlierFaults.length === 0 ? 'Earlier moments are left out.' : 'Other earlier moments are left out.';
  return [...earlierFaults, { atUs: lastLines[0]?.atUs ?? 0, text }, ...lastLines];
}

function formatAllLines(steps: readonly StoryStep[]): { lines: StoryMoment[]; faultLines: Set<StoryMoment> } {
  const faultLines = new Set<StoryMoment>();
  const lines: StoryMoment[] = [];
  const lateAfterUs = computeLateThresholdUs(steps);
  for (let start = 0; start < steps.length;) {
    const first = steps[start] as StoryStep;
    let end = start + 1;
    while (end < steps.length && belongsOnSameLine(first, steps[end] as StoryStep)) end++;
    const line = { atUs: first.atUs, text: formatLine(steps.slice(start, end), lateAfterUs) };
    lines.push(line);
    if (isFaultStep(first)) faultLines.add(line);
    start = end;
  }
  return { lines, faultLines };
}

/** Returns the latency above which a message is described as late: five times the median. */
function computeLateThresholdUs(steps: readonly StoryStep[]): number {
  const latenciesUs = steps.flatMap(({ atUs, event }) => (event.type === 'received' ? atUs - event.sentUs : []));
  const medianUs = latenciesUs.sort((a, b) => a - b)[latenciesUs.length >> 1] ?? 0;
  return 5 * medianUs;
}

function belongsOnSameLine(first: StoryStep, { atUs, member, event }: StoryStep): boolean {
  if (first.event.type === 'healed') return event.type === 'fault' && atUs === first.atUs;
  const latestUs = first.atUs + (first.event.type === 'asked' ? SAME_LINE_WINDOW_US : 0);
  return isEffect(event.type) && member === first.member && atUs <= latestUs && first.event.type !== 'fault';
}

function isEffect(type: StoryStep['event']['type']): boolean {
  return EFFECTS.some((effect) => effect === type);
}

function formatLine(steps: readonly StoryStep[], lateAfterUs: number): string {
  const [first, ...rest] = steps as [StoryStep, ...StoryStep[]];
  if (first.event.type === 'healed') return formatHeal(rest);
  const effects = isEffect(first.event.type) ? steps : rest;
  const phrases = EFFECTS.flatMap((type) => describeEffects(effects.filter(({ event }) => event.type === type)));
  const opening = formatOpening(first, lateAfterUs);
  if (phrases.length === 0) return `${opening}.`;
  const subject = opening === '' || first.event.type === 'asked' ? `Member ${first.member}` : 'It';
  return `${opening === '' ? '' : `${opening}. `}${subject} ${formatList(phrases)}.`;
}

function formatHeal(repairs: readonly StoryStep[]): string {
  const phrases = repairs.flatMap(({ event }) => (event.type === 'fault' ? formatFault(event.fault) : []));
  return phrases.length === 0 ? 'The faults end.' : `The faults end: ${formatList(phrases)}.`;
}

/** Returns the first sentence of a line without its full stop. Empty if the line consists of effects only. */
function formatOpening({ atUs, member, event }: StoryStep, lateAfterUs: number): string {
  switch (event.type) {
    case 'asked':
      return `Client p${event.client} asks member ${member}: ${formatOperation(event.operation)}`;
    case 'unanswered': {
      const reason = event.reason === 'down' ? `member ${member} is down` : 'it has waited too long';
      const outcomeSuffix = event.completion === 'fail' ? '' : ', and does not know whether it happened';
      return `Client p${event.client} gives up "${formatOperation(event.operation)}": ${reason}${outcomeSuffix}`;
    }
    case 'received': {
      const latencyUs = atUs - event.sentUs;
      const delaySuffix =
        latencyUs === 0 || latencyUs < lateAfterUs ? '' : `, sent ${formatDuration(latencyUs)} earlier`;
      return `Member ${member} receives ${formatMessage(event.message) || 'a message'} from member ${event.from}${delaySuffix}`;
    }
    case 'missed':
      return `Member ${member} is not running, so it misses ${formatMessage(event.message)} from member ${event.from}`;
    case 'timer':
      return `Member ${member}'s timer "${toPrintable(event.name)}" expires`;
    case 'stored':
      return `Member ${member}'s disk has stored ${toPrintable(event.name)} = ${formatValue(event.value)}`;
    case 'started': {
      const lostWrites = formatList(
        Object.entries(event.lost).map(([name, value]) => `${toPrintable(name)} = ${formatValue(value)}`),
      );
      const recoveryPhrase = isEmpty(event.stored)
        ? 'finds nothing on its disk'
        : `reads ${formatValue(event.stored)} from its disk`;
      return `Member ${member} ${recoveryPhrase}${lostWrites === '' ? '' : `. It had not finished storing ${lostWrites}`}`;
    }
    case 'stopped':
      return `Member ${member} stops by itself: ${toPrintable(event.reason)}`;
    case 'fault':
      return capitalize(formatFault(event.fault));
    case 'skipped':
      return `All members stand still for ${formatLongDuration(event.durationUs)}`;
    case 'violation':
      return describeViolation(toPrintable(event.rule));
    default:
      return '';
  }
}

function formatLongDuration(us: number): string {
  return us < HOUR_US ? formatDuration(us) : `${Number((us / HOUR_US).toFixed(2))} h`;
}

/** Returns the verb phrases for a member's effects. All steps must have the same type. */
function describeEffects(steps: readonly StoryStep[]): string[] {
  const receiversByPhrase = new Map<string, number[]>();
  for (const step of steps) {
    const { event } = step;
    if (event.type === 'changed') return describeChanges(event.changes);
    const phrase = describeEffect(step);
    receiversByPhrase.set(phrase, [...(receiversByPhrase.get(phrase) ?? []), event.type === 'sent' ? event.to : 0]);
  }
  return [...receiversByPhrase].map(([phrase, receivers]) => phrase.replace('\u0000', () => formatMembers(receivers)));
}

function describeEffect({ atUs, event }: StoryStep): string {
  switch (event.type) {
    case 'sent': {
      // `\u0000` is a placeholder for the receivers, which are merged for identical messages.
      const sendPhrase = `sends ${formatMessage(event.message)} to \u0000`;
      const delays = event.arrivesUs.map((us) => formatDuration(us - atUs));
      if (delays.length === 0) return `${sendPhrase} (lost${event.cut ? ', because the link is cut' : ''})`;
      return delays.length === 1
        ? sendPhrase
        : `${sendPhrase} (it arrives ${delays.length} times, after ${formatList(delays)})`;
    }
    case 'answered': {
      const { client, completion, value, operation } = event;
      if (completion === 'ok') return `answers client p${client}: ${formatValue(value)}`;
      return `tells client p${client} that "${formatOperation(operation)}" ${completion === 'fail' ? 'has failed' : 'may have happened'}`;
    }
    case 'storing':
      return `begins to store ${toPrintable(event.name)} = ${formatValue(event.value)}`;
    case 'leads':
      if (!event.leads) return 'stops leading';
      return event.term === undefined ? 'becomes the leader' : `becomes the leader of term ${event.term}`;
    default:
      return event.type;
  }
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const MAX_VALUE_COLUMNS = 100;
/** Maximum width of a primitive value. Longer ones, such as tokens, are truncated. */
const MAX_PRIMITIVE_COLUMNS = 40;

export function formatOperation(
  { f, key, value }: ClientOperation,
  format: (value: Json) => string = formatValue,
): string {
  const operation = { f, key, value, process: 0, outcome: 'info', invokedAt: 0, completedAt: 0 } as const;
  // Objects are easier to read without quotation marks.
  if (isObject(value)) return `${toPrintable(f)} ${toPrintable(key)} ${format(omitEmptyFields(value))}`;
  return labelOperation(operation, false).action;
}

export function formatMessage({ kind, content }: StoryMessage): string {
  return isEmpty(content) ? toPrintable(kind) : `${toPrintable(kind)} ${formatValue(content)}`;
}

/** Returns verb phrases for state changes, such as `changes role from backup to primary`. */
export function describeChanges(
  changes: readonly StateChange[],
  format: (value: Json) => string = formatValue,
): string[] {
  const phrases = changes.map((change) => describeChange(change, format));
  const updates = phrases.filter(({ verb }) => verb === 'changes').map(({ object }) => object);
  const others = phrases.filter(({ verb }) => verb !== 'changes').map(({ verb, object }) => `${verb} ${object}`);
  return [...(updates.length === 0 ? [] : [`changes ${formatList(updates)}`]), ...others];
}

interface Phrase {
  readonly verb: 'adds' | 'removes' | 'changes';
  readonly object: string;
}

function describeChange({ field, before, after }: StateChange, format: (value: Json) => string): Phrase {
  const name = field === '' ? 'its state' : toPrintable(field);
  if (Array.isArray(before) && Array.isArray(after)) {
    const [oldItems, newItems] = [before, after].map((list: readonly Json[]) =>
      list.map((item) => JSON.stringify(item)),
    );
    const added = after.filter((_, i) => !oldItems?.includes(newItems?.[i] ?? ''));
    const removed = before.filter((_, i) => !newItems?.includes(oldItems?.[i] ?? ''));
    if (removed.length === 0 && added.length > 0) {
      return { verb: 'adds', object: `${added.map(format).join(', ')} to ${name}` };
    }
    if (added.length === 0 && removed.length > 0) {
      return { verb: 'removes', object: `${removed.map(format).join(', ')} from ${name}` };
    }
  }
  if (before === null && isObject(after)) {
    const fields = omitEmptyFields(after);
    return { verb: 'adds', object: isEmpty(fields) && format === formatValue ? name : `${name} ${format(fields)}` };
  }
  return { verb: 'changes', object: `${name} from ${format(before)} to ${format(after)}` };
}

function isEmpty(value: Json): boolean {
  return value === null || (typeof value === 'object' && Object.keys(value).length === 0);
}

/** Drops the empty fields, which usually make up most of a newly created object. */
function omitEmptyFields(value: { readonly [name: string]: Json }): Json {
  return Object.fromEntries(
    Object.entries(value).filter(([, field]) => (Array.isArray(field) ? field.length > 0 : field)),
  );
}

/** Writes a value like JSON, but without quotation marks, and with `nothing` for null and empty values. */
export function formatValue(value: Json): string {
  if (value === null) return 'nothing';
  if (typeof value !== 'object') return truncate(toPrintable(String(value)), MAX_PRIMITIVE_COLUMNS);
  const isList = Array.isArray(value);
  const parts = isList
    ? value.map(formatValue)
    : Object.entries(value).map(([name, part]) => `${toPrintable(name)}: ${formatValue(part)}`);
  if (parts.length === 0) return 'nothing';
  return truncate(isList ? `[${parts.join(', ')}]` : `{${parts.join(', ')}}`, MAX_VALUE_COLUMNS);
}

export function formatMembers(members: readonly number[]): string {
  const names = [...new Set(members)].map(String);
  return `${names.length === 1 ? 'member' : 'members'} ${formatList(names)}`;
}

export function formatFault(fault: Fault): string {
  return fault.type === 'partition' ? formatPartition(fault.links) : describeFault(fault);
}

/** Describes a partition by listing which members can no longer reach which peers. */
function formatPartition(links: readonly (readonly [number, number])[]): string {
  const isCut = (from: number, to: number): boolean => links.some(([a, b]) => a === from && b === to);
  const isMutual = ([from, to]: readonly [number, number]): boolean => isCut(to, from);
  const twoWayCuts = groupLinks(links.filter((link) => isMutual(link)));
  const phrases = twoWayCuts
    .filter(
      ([senders, receivers], i) =>
        !twoWayCuts.slice(0, i).some(([a, b]) => `${a}` === `${receivers}` && `${b}` === `${senders}`),
    )
    .map(
      ([senders, receivers]) =>
        `${formatMembers(senders)} ${senders.length === 1 ? 'is' : 'are'} cut off from ${formatMembers(receivers)}`,
    );
  const oneWayCuts = groupLinks(links.filter((link) => !isMutual(link)));
  return [
    ...phrases,
    ...oneWayCuts.map(
      ([senders, receivers]) => `messages from ${formatMembers(senders)} no longer reach ${formatMembers(receivers)}`,
    ),
  ].join('; ');
}

/** Groups links into pairs of senders and receivers. Senders with the same receivers share a pair. */
function groupLinks(links: readonly (readonly [number, number])[]): (readonly [number[], number[]])[] {
  const groups = new Map<string, readonly [number[], number[]]>();
  for (const from of [...new Set(links.map(([member]) => member))].sort((a, b) => a - b)) {
    const to = links.flatMap((link) => (link[0] === from ? link[1] : [])).sort((a, b) => a - b);
    const group = groups.get(`${to}`) ?? [[], to];
    group[0].push(from);
    groups.set(`${to}`, group);
  }
  return [...groups.values()];
}
