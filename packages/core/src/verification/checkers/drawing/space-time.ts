/** A Lamport space-time diagram: the messages between members, and the members' state changes. */

import { checkArgument } from '../../../base/argument-checks.ts';
import { type Chart, ChartBuilder, type ChartSpan, type ChartTone } from '../../../clocks/chart.ts';
import { drawChartText, type Glyphs } from '../../../clocks/chart-drawing.ts';
import { ARRAY, WIDTH } from '../arguments.ts';
import { displayWidth, formatDuration, pad, plural, toAscii, toPrintable, truncate } from './describe.ts';

/** How a member's lane looks. */
export type MemberState = 'follower' | 'candidate' | 'leader' | 'down' | 'paused';

/** A message between two members, with times in microseconds. */
export interface DrawnMessage {
  readonly from: number;
  readonly to: number;
  readonly sentUs: number;
  /** The arrival time (at least `sentUs`), or null if the message was lost. */
  readonly receivedUs: number | null;
  /** A short label, such as `append 4, term 2`. */
  readonly label: string;
}

/** A change of a member's state. */
export interface MemberChange {
  readonly member: number;
  readonly atUs: number;
  /** The member's new state. Every member starts as a follower. */
  readonly state: MemberState;
  readonly label: string;
}

/** The members and messages to draw. */
export interface SpaceTimeDrawing {
  /** Member ids, in lane order from left to right. */
  readonly members: readonly number[];
  readonly messages: readonly DrawnMessage[];
  readonly changes: readonly MemberChange[];
  /**
   * The maximum number of events (arrivals, losses and state changes) to draw. The oldest are omitted, and the drawing
   * says how many are missing.
   */
  readonly maxMoments?: number;
}

/** A space-time diagram with options for text output. */
export interface SpaceTimeText extends SpaceTimeDrawing {
  /** Width in columns, at least 40. Default: 80. */
  readonly widthColumns?: number;
  /** Whether to use only ASCII characters. Default: false. */
  readonly ascii?: boolean;
}

const UNICODE: Glyphs = {
  lane: '│',
  spans: { candidate: '┊', leads: '║', down: ' ', paused: '·' },
  mark: null,
  arrows: { line: '─', right: '▶', left: '◀', lost: '╳' },
};

const ASCII: Glyphs = {
  lane: '|',
  spans: { candidate: ':', leads: '#', down: ' ', paused: '.' },
  mark: null,
  arrows: { line: '-', right: '>', left: '<', lost: 'x' },
};

const DEFAULT_MAX_EVENTS = 60;

/**
 * Draws messages for a terminal. Time runs from top to bottom. Each member has a lane, and each arrival, loss or state
 * change has a line. A lane is `│` for a follower, `┊` for a candidate, `║` for a leader, `·` while paused, and blank
 * while down.
 */
export function drawSpaceTimeText(drawing: SpaceTimeText): string {
  for (const field of ['members', 'messages', 'changes'] as const)
    checkArgument(ARRAY, drawing?.[field], `drawing.${field}`, 'drawSpaceTimeText({ members, messages, changes })');
  const { members, widthColumns = 80 } = drawing;
  checkArgument(
    WIDTH,
    widthColumns,
    'widthColumns',
    'drawSpaceTimeText({ members, messages, changes, widthColumns: 80 })',
  );
  const toCharset = (text: string): string => (drawing.ascii === true ? toAscii(text) : text);
  const { chart, times, omittedCount } = layOut(drawing, drawing.maxMoments ?? DEFAULT_MAX_EVENTS);
  const laneWidth = Math.max(4, Math.min(10, Math.floor((widthColumns * 0.5) / Math.max(members.length, 1))));
  const laneWidths = members.map(() => laneWidth);
  const { header, rows } = drawChartText(chart, laneWidths, drawing.ascii === true ? ASCII : UNICODE);
  const formatRowTime = (row: number): string => toCharset(times[row] ?? '');
  const timeWidth = Math.max(4, ...rows.map(({ mark }) => displayWidth(formatRowTime(mark.x))));
  const allLanesWidth = laneWidth * Math.max(members.length - 1, 0) + 3;
  const labelWidth = widthColumns - timeWidth - 2 - allLanesWidth - 2;
  const margin = ' '.repeat(timeWidth + 2);
  const lines = [margin + header];
  if (omittedCount > 0) lines.push(toCharset(`${margin}⋮ ${plural(omittedCount, 'earlier line')} left out`));
  for (const { mark, lanes } of rows) {
    const label = truncate(toCharset(mark.label), labelWidth);
    lines.push(`${pad(formatRowTime(mark.x), timeWidth)}  ${pad(lanes.trimEnd(), allLanesWidth)}  ${label}`);
  }
  const text = lines.map((line) => `${line.trimEnd()}\n`).join('');
  return drawing.ascii === true ? text.replaceAll('…', '~') : text;
}

/** An event with its own row. A message gets its row at its arrival time or, if lost, at its send time. */
type RowEvent =
  | { readonly type: 'arrival' | 'loss'; readonly atUs: number; readonly message: DrawnMessage }
  | { readonly type: 'change'; readonly atUs: number; readonly change: MemberChange };

/** Tie-break for equal times: arrivals first, then the resulting state changes, then losses. */
const ORDER = { arrival: 0, change: 1, loss: 2 } as const;

const STATE_STYLES: { readonly [state in MemberState]: readonly [ChartSpan['type'] | null, ChartTone] } = {
  follower: [null, 'plain'],
  candidate: ['candidate', 'unknown'],
  leader: ['leads', 'lead'],
  down: ['down', 'fault'],
  paused: ['paused', 'fault'],
};

/** Returns a chart of the last `maxEvents` arrivals, losses and state changes, and the time of each row. */
function layOut(drawing: SpaceTimeDrawing, maxEvents: number): { chart: Chart; times: string[]; omittedCount: number } {
  const toRowEvent = (message: DrawnMessage): RowEvent =>
    message.receivedUs === null
      ? { type: 'loss', atUs: message.sentUs, message }
      : { type: 'arrival', atUs: message.receivedUs, message };
  const events: RowEvent[] = [
    ...drawing.messages.map(toRowEvent),
    ...drawing.changes.map((change): RowEvent => ({ type: 'change', atUs: change.atUs, change })),
  ];
  events.sort((a, b) => a.atUs - b.atUs || ORDER[a.type] - ORDER[b.type]);
  const omittedCount = Math.max(0, events.length - maxEvents);
  const rows = new RowBuilder(drawing.members, events[omittedCount - 1]?.atUs ?? Number.NEGATIVE_INFINITY);
  for (const event of events.slice(0, omittedCount)) if (event.type === 'change') rows.setState(event.change, -1);
  const drawnEvents = events.slice(omittedCount);
  const pendingSends = drawnEvents.flatMap((event) => (event.type === 'arrival' ? event.message : []));
  pendingSends.sort((a, b) => b.sentUs - a.sentUs);
  for (const event of drawnEvents) {
    while ((pendingSends.at(-1)?.sentUs ?? event.atUs) < event.atUs) rows.addSend(pendingSends.pop() as DrawnMessage);
    if (event.type === 'change') rows.addChange(event.change);
    else rows.addMessage(event.message);
  }
  return { chart: rows.finish(), times: rows.times, omittedCount };
}

/** Builds a chart by assigning each event the next row. Callers must add events in time order. */
class RowBuilder {
  readonly times: string[] = [];
  readonly #members: readonly number[];
  /** Time of the last omitted event. Messages sent before it start above the first row. */
  readonly #cutoffUs: number;
  readonly #builder = new ChartBuilder();
  readonly #sendMarks = new Map<string, number>();
  /** The current state of each lane, and the row at which it began. */
  readonly #states = new Map<number, { readonly type: ChartSpan['type'] | null; readonly x: number }>();

  constructor(members: readonly number[], cutoffUs: number) {
    this.#members = members;
    this.#cutoffUs = cutoffUs;
    for (const member of members) this.#builder.lanes.push({ name: `m${member}`, type: 'process' });
  }

  setState({ member, state }: Pick<MemberChange, 'member' | 'state'>, row: number): void {
    const { type = null, x: startRow = 0 } = this.#states.get(member) ?? {};
    const lane = this.#members.indexOf(member);
    if (type !== null && startRow < row && lane >= 0) this.#builder.spans.push({ lane, x: startRow, endX: row, type });
    this.#states.set(member, { type: STATE_STYLES[state][0], x: row });
  }

  addChange(change: MemberChange): void {
    const { member, atUs, state } = change;
    const label = `m${member} ${toPrintable(change.label)}`;
    this.setState(change, this.times.length);
    this.#addMark(member, this.#addRow(atUs), label, `${label}, at ${formatDuration(atUs)}`, STATE_STYLES[state][1]);
  }

  /**
   * Adds the unlabelled mark (a point on a lane) at which a message's arrow starts, and returns its index. Messages
   * sent by one member at the same time share a mark.
   */
  addSend({ from, sentUs }: DrawnMessage): number {
    const sendKey = `${from} ${sentUs}`;
    const mark =
      this.#sendMarks.get(sendKey) ??
      this.#addMark(from, sentUs < this.#cutoffUs ? -1 : this.#addRow(sentUs), '', `m${from} sends`, 'plain');
    this.#sendMarks.set(sendKey, mark);
    return mark;
  }

  addMessage(message: DrawnMessage): void {
    const { from, to, sentUs, receivedUs } = message;
    const label = toPrintable(message.label);
    const route = `${label}: m${from} to m${to}, sent at ${formatDuration(sentUs)}`;
    if (receivedUs === null) {
      const row = this.#addRow(sentUs);
      const mark = this.#addMark(from, row, `${label}, lost`, `${route}, lost`, 'fault');
      this.#builder.lost(mark, this.#members.indexOf(to), row, label);
      return;
    }
    const latency = formatDuration(receivedUs - sentUs);
    const sendMark = this.addSend(message);
    const mark = this.#addMark(
      to,
      this.#addRow(receivedUs),
      `${label} (${latency})`,
      `${route}, arrived ${latency} later`,
      'plain',
    );
    this.#builder.arrow(sendMark, mark, label);
  }

  finish(): Chart {
    for (const member of this.#members) this.setState({ member, state: 'follower' }, this.times.length);
    return this.#builder.finish(this.times.length, null);
  }

  #addRow(atUs: number): number {
    return this.times.push(formatDuration(atUs)) - 1;
  }

  #addMark(member: number, row: number, label: string, text: string, tone: ChartTone): number {
    return this.#builder.mark({ id: -1, lane: this.#members.indexOf(member), x: row, label, text, tone });
  }
}
