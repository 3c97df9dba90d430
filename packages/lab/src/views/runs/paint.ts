/** Paints the shapes of a diagram on a canvas. All layout happens in layout.ts. */

import type { DrawingContext } from '../../page/drawings.ts';
import type { Size } from '../../page/size.ts';
import {
  type ArrowShape,
  type BarShape,
  type DotShape,
  fitText,
  type LaneShape,
  type Shapes,
  type SpanShape,
  textWidth,
} from './layout.ts';

const COLOUR_VARIABLES = [
  'paper',
  'sheet',
  'ink',
  'ink-2',
  'ink-3',
  'line',
  'line-2',
  'lead',
  'good',
  'bad',
  'bad-soft',
  'ask',
  'ask-fill',
  'soft',
  'partition',
  'partition-edge',
  'partition-ink',
] as const;

export type Colours = Readonly<Record<(typeof COLOUR_VARIABLES)[number], string>>;

/** The marks (events on the chart) to highlight, each identified by its index. */
export interface Highlights {
  /** The selected mark, or -1. */
  readonly selectedMark: number;
  /** The mark at the end of the violating operation, or -1. */
  readonly violationMark: number;
  /** The marks that match the search, or null if there is no search. */
  readonly matches: ReadonlySet<number> | null;
}

export function readColours(element: Element): Colours {
  const style = getComputedStyle(element);
  return Object.fromEntries(
    COLOUR_VARIABLES.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]),
  ) as unknown as Colours;
}

export class Painter {
  readonly #context: DrawingContext;
  readonly #colours: Colours;
  readonly #font: string;

  /** `element` supplies the colours and the font. */
  constructor(context: DrawingContext, element: Element) {
    this.#context = context;
    this.#colours = readColours(element);
    this.#font = getComputedStyle(element).fontFamily;
  }

  paint(shapes: Shapes, { width, height }: Size, highlights: Highlights): void {
    const context = this.#context;
    const bottom = height - 26;
    context.save();
    context.beginPath();
    context.rect(0, 0, width, bottom);
    context.clip();
    context.save();
    context.beginPath();
    context.rect(shapes.plotLeft - 8, 0, width, bottom);
    context.clip();
    for (const span of shapes.spans) if (span.type === 'cut') this.#drawPartition(span, shapes.plotLeft);
    this.#drawCausalCone(shapes, width);
    for (const lane of shapes.lanes)
      this.#drawLine(shapes.plotLeft, lane.y, width, lane.y, lane.type === 'client' ? 'line' : 'line-2', 1.25);
    for (const span of shapes.spans) if (span.type !== 'cut') this.#drawSpan(span);
    for (const arrow of shapes.arrows) this.#drawArrow(arrow, highlights);
    for (const dot of shapes.dots) this.#drawDot(dot, highlights, shapes.dots.length > 400);
    for (const bar of shapes.bars) this.#drawBar(bar, highlights, shapes.plotLeft);
    for (const { x, y, text, type } of shapes.labels) {
      // A background in the page's colour keeps labels readable over lines.
      if (type !== 'operation') this.#fillRect(x - 2, y - 11, textWidth(text) + 2, 14, 'paper', 0.8);
      this.#drawText(text, x, y, type === 'message' ? 'ink-3' : type === 'event' ? 'ink-2' : 'ink', 12);
    }
    context.restore();
    for (const lane of shapes.lanes) this.#drawLaneName(lane, shapes.plotLeft);
    for (const { text, y } of shapes.titles) this.#drawText(text, 0, y, 'ink-2', 13);
    context.restore();
    this.#drawLine(shapes.plotLeft, bottom, width, bottom, 'line', 1);
    for (const { x, text } of shapes.ticks) {
      if (x < shapes.plotLeft - 1) continue;
      const overflows = x + textWidth(text) > width;
      this.#drawText(text, overflows ? width : x, height - 8, 'ink-2', 12, 400, overflows ? 'right' : 'left');
    }
  }

  #drawCausalCone(shapes: Shapes, width: number): void {
    for (const { y, height, pastEndX, futureStartX } of shapes.cone) {
      this.#fillRect(shapes.plotLeft, y, pastEndX - shapes.plotLeft, height, 'ink', 0.09);
      this.#fillRect(futureStartX, y, width - futureStartX, height, 'ask-fill', 0.2);
    }
  }

  #drawPartition({ x, width, y, height }: SpanShape, left: number): void {
    const top = y - height / 2 + 3;
    this.#fillRect(x, top, width, height - 6, 'partition', 1);
    this.#drawLine(x, top, x + width, top, 'partition-edge', 1);
    this.#drawLine(x, top + height - 6, x + width, top + height - 6, 'partition-edge', 1);
    if (width > 80) this.#drawText('cut off', Math.max(x, left) + 8, top + height - 12, 'partition-ink', 12);
  }

  #drawSpan({ type, x, width, y }: SpanShape): void {
    const context = this.#context;
    if (type === 'leads') this.#fillRect(x, y - 3, width, 6, 'lead', 1);
    // A leader that is isolated by a partition gets a hollow bar.
    if (type === 'alone') {
      this.#fillRect(x, y - 3, width, 6, 'sheet', 1);
      this.#drawLine(x, y - 2.5, x + width, y - 2.5, 'lead', 1.5);
      this.#drawLine(x, y + 2.5, x + width, y + 2.5, 'lead', 1.5);
    }
    if (type !== 'down' && type !== 'paused') return;
    this.#fillRect(x, y - 2, width, 4, 'paper', 1);
    context.setLineDash(type === 'down' ? [2, 5] : [7, 4]);
    this.#drawLine(x, y, x + width, y, 'ink-3', 1.25);
    context.setLineDash([]);
  }

  #drawArrow({ x1, y1, x2, y2, type, from, to }: ArrowShape, { selectedMark, violationMark }: Highlights): void {
    const isViolation = type === 'client' && violationMark >= 0 && (from === violationMark || to === violationMark);
    const isSelected = selectedMark >= 0 && (from === selectedMark || to === selectedMark);
    const colour = type === 'lost' || isViolation ? 'bad' : isSelected ? 'ink' : type === 'client' ? 'ink-3' : 'line-2';
    if (type === 'client' && !isViolation) this.#context.setLineDash([2, 3]);
    this.#drawLine(x1, y1, x2, y2, colour, isViolation || isSelected ? 2 : 1.1);
    this.#context.setLineDash([]);
    if (type === 'lost') this.#drawCross(x2, y2, 4, 'bad');
  }

  #drawDot({ markIndex, x, y, tone }: DotShape, { selectedMark, matches }: Highlights, isDense: boolean): void {
    const context = this.#context;
    const isMatch = matches?.has(markIndex) === true;
    const radius = markIndex === selectedMark ? 7 : isMatch ? 6 : isDense ? 1.8 : tone === 'plain' ? 3 : 4.5;
    context.globalAlpha = matches === null || isMatch || markIndex === selectedMark ? 1 : 0.25;
    context.beginPath();
    context.arc(x, y, radius, 0, 7);
    const colour = ({ plain: 'ink-3', good: 'good', bad: 'bad', unknown: 'ask', lead: 'lead', fault: 'bad' } as const)[
      tone
    ];
    context.fillStyle = this.#colours[markIndex === selectedMark ? 'sheet' : isMatch ? 'ask' : colour];
    context.fill();
    context.strokeStyle = this.#colours[markIndex === selectedMark ? 'ink' : 'paper'];
    context.lineWidth = markIndex === selectedMark ? 2.5 : 1.25;
    if (!isDense || markIndex === selectedMark) context.stroke();
    context.globalAlpha = 1;
  }

  #drawBar(
    { x, y, width, height, innerText, hasIcon, outcome, from, to }: BarShape,
    { selectedMark, violationMark, matches }: Highlights,
    left: number,
  ): void {
    const context = this.#context;
    const isViolation = violationMark >= 0 && (from === violationMark || to === violationMark);
    const isSelected = selectedMark >= 0 && (from === selectedMark || to === selectedMark);
    const isMatch = matches === null || matches.has(from) || matches.has(to);
    context.globalAlpha = isMatch || isSelected ? 1 : 0.3;
    context.beginPath();
    context.roundRect(x, y, width, height, Math.min(5, width / 3));
    context.fillStyle = this.#colours[isViolation ? 'bad-soft' : width < 6 ? 'ink-3' : 'sheet'];
    context.fill();
    context.strokeStyle = this.#colours[isViolation ? 'bad' : isSelected ? 'ink' : 'ink-3'];
    context.lineWidth = isViolation || isSelected ? 2 : 1.1;
    if (outcome === 'info') context.setLineDash([3, 3]);
    if (width >= 6 || isViolation) context.stroke();
    context.setLineDash([]);
    const start = Math.max(x, left);
    if (innerText !== '')
      this.#drawText(
        innerText,
        start + 8,
        y + height / 2 + 4.5,
        isViolation ? 'bad' : 'ink',
        13,
        isViolation ? 600 : 500,
      );
    if (hasIcon) this.#drawIcon(x + width - 13, y + height / 2, isViolation ? 'violation' : outcome);
    context.globalAlpha = 1;
  }

  #drawIcon(x: number, y: number, type: 'violation' | BarShape['outcome']): void {
    if (type === 'info') return this.#drawText('?', x - 3, y + 4.5, 'ask', 13, 600);
    if (type !== 'ok') return this.#drawCross(x, y, 4, type === 'violation' ? 'bad' : 'ink-3');
    this.#drawLine(x - 4.5, y + 0.5, x - 1.5, y + 3.5, 'good', 2);
    this.#drawLine(x - 1.5, y + 3.5, x + 4.5, y - 3.5, 'good', 2);
  }

  #drawLaneName({ name, y, height, type }: LaneShape, left: number): void {
    if (height < 12) return;
    this.#drawText(fitText(name, left - 14), 0, y + 4.5, 'ink', type === 'client' ? 13 : 14, 600);
  }

  #drawCross(x: number, y: number, size: number, colour: keyof Colours): void {
    this.#drawLine(x - size, y - size, x + size, y + size, colour, 2);
    this.#drawLine(x - size, y + size, x + size, y - size, colour, 2);
  }

  #fillRect(x: number, y: number, width: number, height: number, colour: keyof Colours, alpha: number): void {
    this.#context.globalAlpha = alpha;
    this.#context.fillStyle = this.#colours[colour];
    this.#context.fillRect(x, y, Math.max(0, width), height);
    this.#context.globalAlpha = 1;
  }

  #drawLine(x1: number, y1: number, x2: number, y2: number, colour: keyof Colours, width: number): void {
    const context = this.#context;
    context.strokeStyle = this.#colours[colour];
    context.lineWidth = width;
    context.lineCap = 'round';
    context.beginPath();
    context.moveTo(x1, y1);
    context.lineTo(x2, y2);
    context.stroke();
  }

  #drawText(
    text: string,
    x: number,
    y: number,
    colour: keyof Colours,
    size: number,
    weight = 400,
    align: CanvasTextAlign = 'left',
  ): void {
    const context = this.#context;
    context.font = `${weight} ${size}px ${this.#font}`;
    context.textAlign = align;
    context.fillStyle = this.#colours[colour];
    context.fillText(text, x, y);
  }
}
