/** Arranges a log as a chart with a row for each event, and draws it. */
import { checkArgument, NON_NEGATIVE, objectWith } from '../../base/argument-checks.ts';
import { withoutColours } from '../../base/decode-text.ts';
import { type Chart, ChartBuilder } from '../chart.ts';
import { drawChartSvg, drawChartText, truncate } from '../chart-drawing.ts';
import { directCauses } from './causal-chain.ts';
import { firstInCausalOrder } from './causal-order.ts';
import { type EventId, type StoredEvent } from './event.ts';
import { type EventLog, LOG_VALIDATOR } from './event-log.ts';

const EVENT_VALIDATOR = objectWith('an event with process and sequence', 'process', 'sequence');

const MAX_NAME_LENGTH = 16;

/** An event of a space-time diagram (Lamport 1978, figure 1). Time runs downwards, and each event has its own row. */
export interface SpaceTimeRow {
  readonly id: EventId;
  readonly event: StoredEvent;
  /** The 0-based column of the event's process. */
  readonly column: number;
  /** The rows of this event's direct causes on other processes. */
  readonly from: readonly number[];
}

export interface SpaceTime {
  readonly processes: readonly string[];
  readonly rows: readonly SpaceTimeRow[];
  /** Number of events omitted because of the limit. The causes of every shown event are also shown. */
  readonly leftOut: number;
}

/** Returns rows in the log's order, except that causes are always above their effects. */
export function layOut(log: EventLog, limit: number = Number.POSITIVE_INFINITY): SpaceTime {
  const usage = 'spaceTimeText(log), or spaceTimeSvg(log, 100) for the first 100 events';
  checkArgument(LOG_VALIDATOR, log, 'log', usage);
  checkArgument(NON_NEGATIVE, limit, 'limit', usage);
  const order = firstInCausalOrder(log, limit);
  const columns = new Map<string, number>();
  const rowByEvent = new Map(order.map((event, row) => [event, row] as const));
  const rows = order.map((id): SpaceTimeRow => {
    const event = log.event(id);
    const column = columns.get(event.process) ?? columns.size;
    columns.set(event.process, column);
    const from = directCauses(log, id).map((cause) => rowByEvent.get(cause) ?? -1);
    return { id, event, column, from };
  });
  return { processes: [...columns.keys()], rows, leftOut: log.size - order.length };
}

function toChart({ processes, rows }: SpaceTime): Chart {
  const builder = new ChartBuilder();
  for (const process of processes) builder.lanes.push({ name: printableText(process), type: 'process' });
  for (const [x, { id, event, column, from }] of rows.entries()) {
    const name = eventName(event);
    const text = `${name}${event.line === 0 ? '' : `, ${formatLine(event.line, event.file)}`}\n${event.clock.toString()}\n${event.text}`;
    const causes = from.flatMap((row) => rows[row] ?? []).map((cause) => `← ${eventName(cause.event)}`);
    const parts = [name, event.kind ?? '', causes.join(' '), printableText(event.text)];
    builder.mark({ id, lane: column, x, text, label: parts.filter((part) => part !== '').join('  '), tone: 'plain' });
    for (const row of from) if (row >= 0) builder.arrow(row, x, '');
  }
  return builder.finish(rows.length, null);
}

/** Returns a space-time diagram with at most `limit` events as plain text. */
export function spaceTimeText(log: EventLog, limit: number = Number.POSITIVE_INFINITY): string {
  const spaceTime = layOut(log, limit);
  const chart = toChart(spaceTime);
  const laneWidths = chart.lanes.map(({ name }) => Array.from(truncate(name, MAX_NAME_LENGTH)).length + 2);
  // An event can have several direct causes, so its label lists them instead of drawing arrows.
  const { header, rows } = drawChartText(chart, laneWidths, { lane: '│', spans: {}, mark: '●', arrows: null });
  const lines = [header, ...rows.map(({ mark, lanes }) => `${lanes}${mark.label}`.trimEnd())];
  return [...lines, ...truncationNotes(spaceTime)].join('\n');
}

/** Returns a space-time diagram with at most `limit` events as an SVG file. Tooltips show the clocks. */
export function spaceTimeSvg(log: EventLog, limit: number = Number.POSITIVE_INFINITY): string {
  const spaceTime = layOut(log, limit);
  const title = `Space-time diagram: ${spaceTime.rows.length} events of ${spaceTime.processes.length} processes`;
  return drawChartSvg(toChart(spaceTime), { title, notes: truncationNotes(spaceTime) });
}

function truncationNotes({ leftOut }: SpaceTime): string[] {
  return leftOut === 0 ? [] : [`… and ${leftOut} more events`];
}

/** Returns a name such as `orders:3`, which `polder trace` also accepts. */
export function eventName(event: { readonly process: string; readonly sequence: number }): string {
  checkArgument(EVENT_VALIDATOR, event, 'event', 'eventName(log.event(id))');
  return `${event.process}:${event.sequence}`;
}

/** Returns `line 5`, or `line 5 of orders.log`. */
export function formatLine(line: number, file: string | undefined): string {
  return file === undefined ? `line ${line}` : `line ${line} of ${printableText(file)}`;
}

/** Replaces line breaks and terminal control characters with spaces. */
export function printableText(text: string): string {
  return withoutColours(text).replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]+/gu, ' ');
}
