/**
 * Formats a story (the report of a failed run) as text, and turns it into a space-time diagram for `drawSpaceTimeText`.
 */

import { formatMilliseconds, toPrintable, wrap } from '../../checkers/drawing/describe.ts';
import {
  type DrawnMessage,
  drawSpaceTimeText,
  type MemberChange,
  type MemberState,
  type SpaceTimeDrawing,
} from '../../checkers/drawing/space-time.ts';
import { labelFault } from '../faults/fault.ts';
import type { SourceLine } from '../program-action.ts';
import { formatFault, formatMessage, formatOperation, formatValue } from './format.ts';
import { narrateProgram, narrateStory } from './format-program.ts';
import { formatLocation } from './program-sentences.ts';
import { hasProgramActions } from './program-slice.ts';
import type { StoryStep } from './step.ts';

/** Draws these steps with one lane for each member, from 1 to `members`. */
export function createDrawing(steps: readonly StoryStep[], members: number): SpaceTimeDrawing {
  const arrivalTimes = new Map<number, number[]>();
  for (const { atUs, event, causes } of steps) {
    const [sendStepId] = causes;
    if (event.type === 'received' && sendStepId !== undefined)
      arrivalTimes.set(sendStepId, [...(arrivalTimes.get(sendStepId) ?? []), atUs]);
  }
  // A message is "missed" if it arrived while its receiver was down or starting.
  const missedSendIds = new Set(steps.flatMap(({ event, causes }) => (event.type === 'missed' ? causes : [])));
  const stateByMember = new Map<number, MemberState>();
  const changes: MemberChange[] = [];
  for (const step of steps) {
    const label = formatLabel(step);
    for (const member of label === null ? [] : getLanes(step)) {
      const state = nextState(step, stateByMember.get(member) ?? 'follower');
      stateByMember.set(member, state);
      changes.push({ member, atUs: step.atUs, state, label: label ?? '' });
    }
  }
  return {
    members: Array.from({ length: members }, (_, i) => i + 1),
    messages: steps.flatMap((step) =>
      toDrawnMessages(step, arrivalTimes.get(step.id) ?? [], missedSendIds.has(step.id)),
    ),
    changes,
  };
}

function toDrawnMessages(
  { atUs, member, event }: StoryStep,
  arrivalTimes: readonly number[],
  isMissed: boolean,
): DrawnMessage[] {
  if (event.type !== 'sent') return [];
  const message = { from: member, to: event.to, sentUs: atUs, label: formatMessage(event.message) };
  const arrivals = isMissed ? [] : arrivalTimes.length > 0 ? arrivalTimes : event.arrivesUs;
  return arrivals.length === 0
    ? [{ ...message, receivedUs: null }]
    : arrivals.map((receivedUs) => ({ ...message, receivedUs }));
}

/** Returns the members in whose lane a step is drawn. A partition is drawn at the member with the most cut links. */
function getLanes({ member, event }: StoryStep): readonly number[] {
  if (member !== 0) return [member];
  if (event.type !== 'fault' || event.fault.type !== 'partition') return [];
  const { links } = event.fault;
  const countCutLinks = (from: number): number => links.filter((link) => link[0] === from).length;
  const senders = [...new Set(links.map(([from]) => from))];
  const maxCutLinks = Math.max(...senders.map(countCutLinks));
  return senders.filter((from) => countCutLinks(from) === maxCutLinks).slice(0, 1);
}

function nextState({ event }: StoryStep, previousState: MemberState): MemberState {
  if (event.type === 'leads') return event.leads ? 'leader' : 'follower';
  if (event.type === 'stopped') return 'down';
  if (event.type !== 'fault') return previousState;
  switch (event.fault.type) {
    case 'crash':
    case 'wipe':
      return 'down';
    case 'pause':
      return 'paused';
    case 'restart':
    case 'resume':
      return 'follower';
    default:
      return previousState;
  }
}

/** Returns the text shown beside the diagram, or null for steps that do not get their own line. */
function formatLabel({ event }: StoryStep): string | null {
  switch (event.type) {
    case 'asked':
      return `← client p${event.client}: ${formatOperation(event.operation)}`;
    case 'answered':
      return `→ client p${event.client}: ${event.completion === 'ok' ? formatValue(event.value) : event.completion}`;
    case 'timer':
      return `timer ${event.name}`;
    case 'leads':
      if (!event.leads) return 'stops leading';
      return event.term === undefined ? 'leads' : `leads, term ${event.term}`;
    case 'stopped':
      return 'stops by itself';
    case 'fault':
      if (event.fault.type === 'partition') return `partition: ${formatFault(event.fault)}`;
      return labelFault(event.fault);
    default:
      return null;
  }
}

export interface FormatStoryOptions {
  readonly members: number;
  /** Default: 120. */
  readonly widthColumns?: number;
  /**
   * Maximum number of timestamped entries in the text. The diagram is limited to the same number of lines. The latest
   * entries are kept. Default: 40, or 60 for a Node program.
   */
  readonly maxMoments?: number;
}

/**
 * Formats a failure report as text: a sentence or two per timestamp, and a diagram of the messages. For a Node program,
 * a listing of the source lines replaces the diagram.
 */
export function formatStory(steps: readonly StoryStep[], options: FormatStoryOptions): string {
  const isProgram = hasProgramActions(steps);
  const { members, widthColumns = 120, maxMoments = isProgram ? 60 : 40 } = options;
  const program = isProgram ? narrateProgram(steps, maxMoments) : null;
  const entries = program?.moments ?? narrateStory(steps, maxMoments);
  const times = entries.map(({ atUs }) => formatMilliseconds(atUs));
  const timeColumns = Math.max(...times.map((time) => time.length), 0);
  const indent = ' '.repeat(timeColumns + 4);
  const lines = entries.flatMap(({ text }, i) =>
    wrap(splitLongWords(text, widthColumns - indent.length), widthColumns - indent.length).map((line, j) =>
      j === 0 ? `  ${(times[i] ?? '').padStart(timeColumns)}  ${line}` : indent + line,
    ),
  );
  if (program !== null) return [...lines, ...formatListing(program.sourceLines)].join('\n');
  const diagram = drawSpaceTimeText({ ...createDrawing(steps, members), widthColumns: widthColumns - 2, maxMoments });
  return [
    ...lines,
    '',
    ...diagram
      .trimEnd()
      .split('\n')
      .map((line) => `  ${line}`.trimEnd()),
  ].join('\n');
}

/** Splits words that are longer than a line, such as JSON, because `wrap` would cut off their ends. */
function splitLongWords(text: string, columns: number): string {
  return text.replace(new RegExp(`\\S{${Math.max(1, columns)}}(?=\\S)`, 'gu'), '$& ');
}

function formatListing(sourceLines: readonly SourceLine[]): string[] {
  const columns = Math.max(...sourceLines.map((line) => formatLocation(line).length));
  const lines = sourceLines.flatMap((line) =>
    line.code
      .split('\n')
      .map(
        (code, i) =>
          `  ${(i === 0 ? formatLocation(line) : '').padEnd(columns)}  ${toPrintable(code.replaceAll('\t', '  '))}`,
      ),
  );
  return lines.length === 0 ? [] : ['', 'Source lines mentioned above:', '', ...lines];
}
