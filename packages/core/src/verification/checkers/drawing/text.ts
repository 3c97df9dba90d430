import { checkArgument } from '../../../base/argument-checks.ts';
import { checkHistoryDrawing, WIDTH } from '../arguments.ts';
import {
  displayWidth,
  formatClient,
  formatDuration,
  formatFullLabel,
  labelOperation,
  pad,
  plural,
  toAscii,
  toPrintable,
  truncate,
  wrap,
} from './describe.ts';
import { type Excerpt, selectExcerpt } from './excerpt.ts';
import type { DrawnOperation, FaultSpan, HistoryDrawing, LeaderSpan } from './history-drawing.ts';

/** A history drawing with options for text output. */
export interface TextDrawing extends HistoryDrawing {
  /** Width in columns, at least 40. Default: 80. */
  readonly widthColumns?: number;
  /** Whether to use only ASCII characters, which every terminal and log supports. Default: false. */
  readonly ascii?: boolean;
}

interface Strokes {
  readonly ok: Stroke;
  readonly fail: Stroke;
  readonly info: Stroke;
  readonly violation: Stroke;
  readonly fault: Stroke;
  readonly openSpan: Stroke;
  readonly axis: Stroke;
  readonly violationMarker: string;
}

/** The characters for the start, middle and end of a bar, and for a bar that is one column wide. */
type Stroke = readonly [string, string, string, string];

const UNICODE: Strokes = {
  ok: ['├', '─', '┤', '│'],
  fail: ['├', '─', '╳', '╳'],
  info: ['├', '╌', '▸', '▸'],
  violation: ['╞', '═', '╡', '╪'],
  fault: ['┣', '━', '┫', '◆'],
  openSpan: ['┣', '━', '▸', '▸'],
  axis: ['─', '─', '▸', '▸'],
  violationMarker: '→',
};

const ASCII: Strokes = {
  ok: ['|', '-', '|', '|'],
  fail: ['|', '-', 'x', 'x'],
  info: ['|', '.', '>', '>'],
  violation: ['[', '=', ']', '#'],
  fault: ['<', '#', '>', '*'],
  openSpan: ['<', '#', '#', '#'],
  axis: ['-', '-', '>', '>'],
  violationMarker: '>',
};

const DEFAULT_MAX_OPERATIONS = 40;
const MAX_ORDER_ITEMS = 8;

/**
 * Draws a history for a terminal: one line per operation in invocation order, with a bar from invocation to return.
 * Faults are shown above, and an arrow marks the operation that cannot be linearized. Lines have no trailing spaces.
 */
export function drawText(drawing: TextDrawing): string {
  checkHistoryDrawing(drawing, 'drawText');
  const widthColumns = drawing.widthColumns ?? 80;
  checkArgument(WIDTH, widthColumns, 'widthColumns', 'drawText({ operations, widthColumns: 80 })');
  const excerpt = selectExcerpt(drawing, drawing.maxOperations ?? DEFAULT_MAX_OPERATIONS);
  const renderer = new TextRenderer(drawing, excerpt, widthColumns);
  const lines = [
    ...renderer.renderSpans(),
    ...renderer.renderTimeAxis(),
    ...renderer.renderOperations(),
    ...renderer.renderRemarks(),
  ];
  const text = lines.map((line) => `${line.trimEnd()}\n`).join('');
  // Truncation can add a "…" after the conversion to ASCII, so replace that character here.
  return drawing.ascii === true ? text.replaceAll('…', '~') : text;
}

class TextRenderer {
  readonly #drawing: TextDrawing;
  readonly #excerpt: Excerpt;
  readonly #widthColumns: number;
  readonly #strokes: Strokes;
  readonly #clientColumns: number;
  readonly #labelColumns: number;
  readonly #barColumns: number;
  /**
   * The rank shown in the last column. A rank is an event's index on the time axis, where events are evenly spaced. If
   * an operation or span is still open, this rank is one past the last event.
   */
  readonly #lastRank: number;

  constructor(drawing: TextDrawing, excerpt: Excerpt, widthColumns: number) {
    this.#drawing = drawing;
    this.#excerpt = excerpt;
    this.#widthColumns = widthColumns;
    this.#strokes = drawing.ascii === true ? ASCII : UNICODE;
    let clientColumns = 0;
    let labelColumns = 10;
    let hasOpenBar = [...excerpt.faults, ...excerpt.leaders].some(({ toUs }) => toUs === null);
    for (const row of excerpt.rows) {
      if (row.type === 'gap') continue;
      hasOpenBar ||= row.operation.outcome === 'info';
      clientColumns = Math.max(clientColumns, displayWidth(this.#formatClient(row.operation)));
      labelColumns = Math.max(labelColumns, displayWidth(this.#sanitize(formatFullLabel(row.operation))));
    }
    for (const span of excerpt.faults)
      labelColumns = Math.max(labelColumns, displayWidth(this.#sanitize(span.label)) - clientColumns - 1);
    this.#lastRank = excerpt.axis.length - (hasOpenBar ? 0 : 1);
    this.#clientColumns = clientColumns;
    this.#labelColumns = Math.min(labelColumns, Math.floor(widthColumns * 0.4) - clientColumns);
    this.#barColumns = widthColumns - 2 - clientColumns - 1 - this.#labelColumns - 2;
  }

  renderSpans(): string[] {
    const { faults, leaders } = this.#excerpt;
    const leaderLines = leaders.map((span) => this.#renderSpan(`m${span.member} leads, term ${span.term}`, span));
    return [...leaderLines, ...faults.map((span) => this.#renderSpan(span.label, span))];
  }

  /** Renders the time axis, labelled with its first and last time if they are known. */
  renderTimeAxis(): string[] {
    const { axis } = this.#excerpt;
    if (axis.length === 0) return ['  no operations'];
    const [first, last] = [axis.timeUs(0), axis.timeUs(axis.length - 1)];
    const start = first === null ? 'time ' : `${this.#sanitize(formatDuration(first))} `;
    const end = last === null ? '' : ` ${this.#sanitize(formatDuration(last))}`;
    const stroke = drawBar(0, this.#barColumns - start.length - end.length - 1, this.#strokes.axis);
    return [`${' '.repeat(this.#widthColumns - this.#barColumns)}${start}${stroke}${end}`];
  }

  renderOperations(): string[] {
    const lines: string[] = [];
    for (const row of this.#excerpt.rows) {
      if (row.type === 'gap') {
        lines.push(this.#sanitize(`  ⋮ ${plural(row.count, 'operation')} left out`));
        continue;
      }
      const { operation, isViolation } = row;
      const client = pad(this.#formatClient(operation), this.#clientColumns);
      const marker = isViolation ? this.#strokes.violationMarker : ' ';
      lines.push(`${marker} ${client} ${this.#formatLabel(operation)}  ${this.#renderBar(operation, isViolation)}`);
      if (isViolation) lines.push(...this.#wrapParagraph(this.#drawing.violation?.sentence ?? '', ' '.repeat(4)));
    }
    return lines;
  }

  /** Renders the counts of omitted items, the longest valid partial linearization, and the notes. */
  renderRemarks(): string[] {
    const { otherKeyOperationCount, omittedFaultCount } = this.#excerpt;
    const remarks: string[] = [];
    if (otherKeyOperationCount > 0)
      remarks.push(`${plural(otherKeyOperationCount, 'operation')} on other keys left out.`);
    if (omittedFaultCount > 0) remarks.push(`${plural(omittedFaultCount, 'fault')} outside this picture left out.`);
    const order = this.#drawing.violation?.longestOrder ?? [];
    if (order.length > 0) {
      const lastItems = order.slice(-MAX_ORDER_ITEMS).map((each) => `${formatFullLabel(each)} (${formatClient(each)})`);
      const earlierText = order.length > lastItems.length ? `${order.length - lastItems.length} earlier, ` : '';
      remarks.push(`Longest legal order, ${plural(order.length, 'operation')}: ${earlierText}${lastItems.join(', ')}.`);
    }
    const paragraphs = [...remarks, ...(this.#drawing.notes ?? [])].flatMap((text) => this.#wrapParagraph(text, '  '));
    return paragraphs.length === 0 ? [] : ['', ...paragraphs];
  }

  #formatClient(operation: DrawnOperation): string {
    return truncate(this.#sanitize(formatClient(operation)), Math.floor(this.#widthColumns / 5));
  }

  #formatLabel(operation: DrawnOperation): string {
    const { action, outcomeSuffix } = labelOperation(operation);
    const suffix = outcomeSuffix === '' ? '' : ` ${outcomeSuffix}`;
    return pad(truncate(this.#sanitize(action), this.#labelColumns - suffix.length) + suffix, this.#labelColumns);
  }

  #renderBar(operation: DrawnOperation, isViolation: boolean): string {
    const { axis } = this.#excerpt;
    const from = this.#rankToColumn(axis.rankOfEvent(operation.invokedAt));
    const to =
      operation.outcome === 'info' ? this.#barColumns - 1 : this.#rankToColumn(axis.rankOfEvent(operation.completedAt));
    return drawBar(from, to, isViolation ? this.#strokes.violation : this.#strokes[operation.outcome]);
  }

  #renderSpan(label: string, span: FaultSpan | LeaderSpan): string {
    const { axis } = this.#excerpt;
    const columns = this.#clientColumns + 1 + this.#labelColumns;
    const from = this.#rankToColumn(axis.rankOfBoundary(span.fromUs));
    const to = span.toUs === null ? this.#barColumns - 1 : this.#rankToColumn(axis.rankOfBoundary(span.toUs));
    const isInstantaneous = span.toUs === span.fromUs;
    const stroke = span.toUs === null ? this.#strokes.openSpan : this.#strokes.fault;
    const name = pad(truncate(this.#sanitize(label), columns), columns);
    // A span shorter than a column must not look instantaneous.
    return `  ${name}  ${drawBar(from, isInstantaneous ? from : Math.max(to, Math.min(from + 1, this.#barColumns - 1)), stroke)}`;
  }

  #rankToColumn(rank: number): number {
    if (rank < 0 || this.#lastRank <= 0) return 0;
    return Math.round(Math.min(rank / this.#lastRank, 1) * (this.#barColumns - 1));
  }

  #wrapParagraph(text: string, indent: string): string[] {
    return wrap(this.#sanitize(text), this.#widthColumns - indent.length).map((line) => indent + line);
  }

  #sanitize(text: string): string {
    const line = toPrintable(text);
    return this.#drawing.ascii === true ? toAscii(line) : line;
  }
}

function drawBar(from: number, to: number, [first, middle, last, single]: Stroke): string {
  const indent = ' '.repeat(from);
  return from >= to ? indent + single : indent + first + middle.repeat(to - from - 1) + last;
}
