/**
 * Computes the layout of a chart, which has one horizontal lane per process and one `ChartMark` per event. Only visible
 * elements get a shape.
 */

import type { Chart, ChartArrow, ChartBar, ChartLane, ChartMark, ChartSpan } from '@polder/core/clocks/internal';
import { timeAt } from './axis.ts';

/** The part of the axis that is visible. */
export interface Window {
  readonly from: number;
  readonly to: number;
}

/** The causal cone of an event: for each lane, the x at which its causal past ends and its causal future begins. */
export interface Cone {
  readonly pastEndXs: readonly number[];
  readonly futureStartXs: readonly number[];
}

export interface Viewport {
  readonly width: number;
  readonly height: number;
  /** How far the lanes are scrolled, if they do not fit. */
  readonly scrollTop: number;
  readonly window: Window;
}

export interface LaneShape {
  readonly lane: number;
  readonly name: string;
  readonly type: ChartLane['type'];
  readonly y: number;
  readonly height: number;
}

export interface BarShape extends Pick<ChartBar, 'from' | 'to' | 'text' | 'outcome'> {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** The text, truncated to fit the bar. Empty if the bar is too small. */
  readonly innerText: string;
  /** Whether there is space for the outcome's icon. */
  readonly hasIcon: boolean;
}

export interface ArrowShape extends Pick<ChartArrow, 'from' | 'to' | 'type'> {
  readonly x1: number;
  readonly y1: number;
  readonly x2: number;
  readonly y2: number;
}

export interface DotShape extends Pick<ChartMark, 'tone'> {
  readonly markIndex: number;
  readonly x: number;
  readonly y: number;
}

export interface SpanShape extends Pick<ChartSpan, 'type'> {
  readonly x: number;
  readonly width: number;
  readonly y: number;
  readonly height: number;
}

/** The causal past and future of the selected event on one lane. */
export interface ConeShape {
  readonly y: number;
  readonly height: number;
  readonly pastEndX: number;
  readonly futureStartX: number;
}

export interface Shapes {
  /** The x at which the lane names end and the plot begins. */
  readonly plotLeft: number;
  readonly titles: readonly { readonly text: string; readonly y: number }[];
  readonly lanes: readonly LaneShape[];
  readonly bars: readonly BarShape[];
  readonly arrows: readonly ArrowShape[];
  readonly dots: readonly DotShape[];
  readonly spans: readonly SpanShape[];
  readonly cone: readonly ConeShape[];
  readonly labels: Labels;
  readonly ticks: readonly { readonly x: number; readonly text: string }[];
  /** The height that all lanes need. */
  readonly contentHeight: number;
}

const TICKS_HEIGHT = 26;
const TITLE_HEIGHT = 34;
const CLIENT_LANE_HEIGHT = { min: 26, max: 54 } as const;
const PROCESS_LANE_HEIGHT = { min: 34, max: 96 } as const;
const TICK_SPACING = 120;
/** Minimum distance between dots, in pixels. Closer dots would overlap, so only the first is drawn. */
const MIN_DOT_SPACING = 1.5;
/** If a bar is narrower than this, text that does not fit is drawn beside the bar instead of being truncated. */
const MIN_TRUNCATE_WIDTH = 80;

export function laneNamesWidth({ lanes }: Pick<Chart, 'lanes'>, width: number): number {
  const longest = Math.max(...lanes.slice(0, 200).map(({ name }) => textWidth(name)), 0);
  // The factor allows for the bold font of the names.
  return Math.min(width < 500 ? 92 : 160, longest * 1.25 + 18);
}

export function layOut(chart: Chart, viewport: Viewport, cone: Cone | null): Shapes {
  const plotLeft = laneNamesWidth(chart, viewport.width);
  const { window, width, height } = viewport;
  const scale = (width - plotLeft) / (window.to - window.from);
  const toX = (x: number): number => plotLeft + (x - window.from) * scale;
  const { lanes: allLanes, titles, contentHeight } = layOutLanes(chart, viewport);
  const isVisible = (lane: number): boolean => {
    const { y, height: laneHeight } = allLanes[lane] as LaneShape;
    return y + laneHeight > 0 && y - laneHeight < height - TICKS_HEIGHT;
  };
  const laneY = (lane: number): number => (allLanes[lane] as LaneShape).y;
  const bars = layOutBars(chart, window, toX, allLanes);
  const dots = layOutDots(chart, window, toX, allLanes, isVisible);
  const arrows = layOutArrows(chart, window, toX, laneY, isVisible);
  const labels = placeLabels({ chart, dots, arrows, bars, left: plotLeft, right: width });
  return {
    plotLeft,
    titles,
    lanes: allLanes.filter(({ lane }) => isVisible(lane)),
    bars,
    arrows,
    dots,
    spans: layOutSpans(chart, window, toX, allLanes, isVisible),
    cone: cone === null ? [] : layOutCone(cone, allLanes, toX, plotLeft, width),
    labels,
    ticks: layOutTicks(chart, window, toX, scale),
    contentHeight,
  };
}

/** Lays out the lanes. Client lanes get less height than process lanes, which need space for message arrows. */
function layOutLanes(
  { lanes }: Chart,
  { height, scrollTop }: Viewport,
): Pick<Shapes, 'titles' | 'contentHeight'> & { readonly lanes: readonly LaneShape[] } {
  const clientCount = lanes.filter(({ type }) => type === 'client').length;
  const processCount = lanes.length - clientCount;
  const hasTitles = clientCount > 0 && processCount > 0;
  const space = height - TICKS_HEIGHT - (hasTitles ? 2 * TITLE_HEIGHT : 10);
  const fraction = Math.max(
    0,
    Math.min(
      1,
      (space - clientCount * CLIENT_LANE_HEIGHT.min - processCount * PROCESS_LANE_HEIGHT.min) /
        Math.max(
          1,
          clientCount * (CLIENT_LANE_HEIGHT.max - CLIENT_LANE_HEIGHT.min) +
            processCount * (PROCESS_LANE_HEIGHT.max - PROCESS_LANE_HEIGHT.min),
        ),
    ),
  );
  const titles: { text: string; y: number }[] = [];
  let y = -scrollTop + (hasTitles ? 0 : 6);
  const shapes = lanes.map(({ name, type }, lane): LaneShape => {
    if (hasTitles && (lane === 0 || type !== lanes[lane - 1]?.type)) {
      titles.push({
        text: type === 'client' ? 'What the clients were told' : 'What the replicas did',
        y: y + (lane === 0 ? 14 : 22),
      });
      y += TITLE_HEIGHT;
    }
    const { min, max } = type === 'client' ? CLIENT_LANE_HEIGHT : PROCESS_LANE_HEIGHT;
    const laneHeight = min + fraction * (max - min);
    y += laneHeight;
    return { lane, name, type, y: y - laneHeight / 2, height: laneHeight };
  });
  return { lanes: shapes, titles, contentHeight: y + scrollTop + TICKS_HEIGHT };
}

function layOutBars(
  { bars }: Chart,
  window: Window,
  toX: (x: number) => number,
  lanes: readonly LaneShape[],
): BarShape[] {
  const shapes: BarShape[] = [];
  const lastXByLane = new Map<number, number>();
  for (const { lane, x, endX, from, to, text, outcome } of bars) {
    if (x > window.to) break;
    if (endX < window.from) continue;
    const { y, height } = lanes[lane] as LaneShape;
    const [start, end] = [toX(x), toX(endX)];
    // When zoomed out, skips bars that the previous one would cover.
    if (end < (lastXByLane.get(lane) ?? Number.NEGATIVE_INFINITY) + MIN_DOT_SPACING) continue;
    lastXByLane.set(lane, end);
    const barHeight = Math.min(30, height - 6);
    const width = Math.max(2, end - start);
    // The text starts at the visible part of a long bar.
    const space = barHeight < 17 ? 0 : end - Math.max(start, toX(window.from)) - 14;
    const hasIcon = space > textWidth(text) + 26;
    const fittedText = fitText(text, hasIcon ? space - 18 : space);
    const innerText = fittedText === text || space > MIN_TRUNCATE_WIDTH ? fittedText : '';
    shapes.push({
      from,
      to,
      text,
      outcome,
      x: start,
      width,
      y: y - barHeight / 2,
      height: barHeight,
      innerText,
      hasIcon,
    });
  }
  return shapes;
}

function layOutDots(
  { marks }: Chart,
  window: Window,
  toX: (x: number) => number,
  lanes: readonly LaneShape[],
  isVisible: (lane: number) => boolean,
): DotShape[] {
  const shapes: DotShape[] = [];
  const lastXByLane = new Map<number, number>();
  for (let i = findFirstMarkAtOrAfter(marks, window.from - 1); i < marks.length; i++) {
    const { lane, x, tone } = marks[i] as ChartMark;
    if (x > window.to + 1) break;
    const { type, y } = lanes[lane] as LaneShape;
    const dotX = toX(x);
    if (
      type === 'client' ||
      !isVisible(lane) ||
      dotX < (lastXByLane.get(lane) ?? Number.NEGATIVE_INFINITY) + MIN_DOT_SPACING
    )
      continue;
    lastXByLane.set(lane, dotX);
    shapes.push({ markIndex: i, x: dotX, y, tone });
  }
  return shapes;
}

/** Returns the index of the first mark at or after `x`, by binary search. */
export function findFirstMarkAtOrAfter(marks: readonly Pick<ChartMark, 'x'>[], x: number): number {
  let [low, high] = [0, marks.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((marks[middle] as ChartMark).x < x) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Maximum number of messages that are drawn. More lines would only cover each other. */
const MAX_ARROWS = 4_000;

function layOutArrows(
  { arrows }: Chart,
  window: Window,
  toX: (x: number) => number,
  laneY: (lane: number) => number,
  isVisible: (lane: number) => boolean,
): ArrowShape[] {
  const shapes: ArrowShape[] = [];
  for (const { x, endX, lane, toLane, from, to, type } of arrows) {
    if (x > window.to) break;
    if (endX < window.from || !(isVisible(lane) || isVisible(toLane))) continue;
    const [x1, y1] = [toX(x), laneY(lane)];
    const [x2, y2] = [toX(endX), laneY(toLane)];
    // The line of a lost message ends before its receiver.
    const fraction = type === 'lost' ? 0.6 : 1;
    shapes.push({ from, to, type, x1, y1, x2: x1 + (x2 - x1) * fraction, y2: y1 + (y2 - y1) * fraction });
  }
  const stride = Math.ceil(shapes.length / MAX_ARROWS);
  return stride <= 1 ? shapes : shapes.filter((_, i) => i % stride === 0);
}

function layOutSpans(
  { spans }: Chart,
  window: Window,
  toX: (x: number) => number,
  lanes: readonly LaneShape[],
  isVisible: (lane: number) => boolean,
): SpanShape[] {
  return spans.flatMap(({ lane, x, endX, type }) => {
    if (endX < window.from || x > window.to || !isVisible(lane)) return [];
    const { y, height } = lanes[lane] as LaneShape;
    const start = toX(Math.max(x, window.from));
    return { type, x: start, width: toX(Math.min(endX, window.to)) - start, y, height };
  });
}

function layOutCone(
  { pastEndXs, futureStartXs }: Cone,
  lanes: readonly LaneShape[],
  toX: (x: number) => number,
  left: number,
  right: number,
): ConeShape[] {
  const clampX = (x: number): number => Math.max(left, Math.min(right, x));
  return lanes.map(({ lane, y, height }) => ({
    y: y - height / 2,
    height,
    pastEndX: clampX(toX(pastEndXs[lane] as number)),
    futureStartX: clampX(toX(futureStartXs[lane] as number)),
  }));
}

function layOutTicks(
  { clock, length }: Chart,
  window: Window,
  toX: (x: number) => number,
  scale: number,
): Shapes['ticks'] {
  const step = roundStep(TICK_SPACING / scale);
  const ticks: { x: number; text: string }[] = [];
  for (let x = Math.ceil(Math.max(0, window.from) / step) * step; x <= Math.min(length, window.to); x += step) {
    ticks.push({ x: toX(x), text: clock === null ? x.toLocaleString('en') : formatTime(timeAt(clock, x)) });
  }
  return ticks.filter(({ text }, i) => text !== ticks[i - 1]?.text);
}

function roundStep(min: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, min)));
  return ([1, 2, 5, 10].find((factor) => factor * power >= min) ?? 10) * power;
}

export function formatTime(us: number): string {
  return us < 10_000_000
    ? `${(us / 1_000).toLocaleString('en', { maximumFractionDigits: 1 })} ms`
    : `${(us / 1e6).toFixed(2)} s`;
}

/**
 * Hit-tests a point, and returns a mark index or -1. A hit on a bar selects the end of that operation. Otherwise the
 * nearest dot wins.
 */
export function markAt({ bars, dots }: Shapes, x: number, y: number): number {
  const bar = bars.findLast(
    (each) => x >= each.x - 4 && x <= each.x + each.width + 4 && y >= each.y - 4 && y <= each.y + each.height + 4,
  );
  if (bar !== undefined) return bar.to >= 0 ? bar.to : bar.from;
  let [nearest, minDistance] = [-1, HIT_RADIUS ** 2];
  for (const dot of dots) {
    const distance = (dot.x - x) ** 2 + (dot.y - y) ** 2;
    if (distance < minDistance) [nearest, minDistance] = [dot.markIndex, distance];
  }
  return nearest;
}

const HIT_RADIUS = 20;

// ── Labels, placed where they cover nothing else ─────────────────────────────────────────────────────────────────────

interface Label {
  readonly x: number;
  readonly y: number;
  readonly text: string;
  /**
   * What is labelled: a dot (`event`), an arrow (`message`), or an operation whose bar is too small for its text
   * (`operation`).
   */
  readonly type: 'event' | 'message' | 'operation';
}

type Labels = readonly Label[];

/** The average character width of the font Inter at 12 pixels. */
const CHAR_WIDTH = 6.5;
const LABEL_HEIGHT = 14;
/** With more dots than this, labels are omitted, because they would only be noise. */
const MAX_LABELLED_DOTS = 160;
const MAX_LABELLED_MESSAGES = 24;

export function textWidth(text: string): number {
  return text.length * CHAR_WIDTH;
}

/** Truncates the text to this width. Returns '' if too little would remain. */
export function fitText(text: string, space: number): string {
  if (space < 14) return '';
  const characters = Math.floor(space / 6.9);
  if (text.length <= characters) return text;
  return characters < 4 ? '' : `${text.slice(0, characters - 1)}…`;
}

interface LabelInput {
  readonly chart: Chart;
  readonly dots: readonly DotShape[];
  readonly arrows: readonly ArrowShape[];
  readonly bars: readonly BarShape[];
  readonly left: number;
  readonly right: number;
}

interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

function placeLabels({ chart, dots, arrows, bars, left, right }: LabelInput): Labels {
  if (dots.length > MAX_LABELLED_DOTS || bars.length > MAX_LABELLED_DOTS) return [];
  const occupied: Box[] = bars.map(({ x, y, width, height }) => ({ x, y, width, height }));
  for (const { x, y } of dots) occupied.push({ x: x - 5, y: y - 5, width: 10, height: 10 });
  const labels: Label[] = [];
  const tryPlace = (x: number, y: number, text: string, type: Label['type']): boolean => {
    const box = { x: x - 2, y: y - LABEL_HEIGHT + 3, width: textWidth(text) + 4, height: LABEL_HEIGHT };
    if (x < left || box.x + box.width > right || occupied.some((other) => overlaps(box, other))) return false;
    occupied.push(box);
    labels.push({ x, y, text, type });
    return true;
  };
  for (const { x, y, width, height, text, innerText } of bars) {
    if (innerText !== '') continue;
    if (!tryPlace(x + width + 6, y + height / 2 + 4, text, 'operation'))
      tryPlace(x - textWidth(text) - 6, y + height / 2 + 4, text, 'operation');
  }
  for (const { markIndex, x, y } of dots) {
    const text = chart.marks[markIndex]?.label ?? '';
    if (text === '') continue;
    if (!tryPlace(x + 2, y - 11, text, 'event')) tryPlace(x + 2, y + 21, text, 'event');
  }
  const messages = arrows.filter(({ type }) => type !== 'client');
  if (messages.length > MAX_LABELLED_MESSAGES) return labels;
  const texts = new Map(chart.arrows.map(({ from, to, text }) => [`${from} ${to}`, text]));
  for (const { from, to, x1, x2, y1, y2 } of messages) {
    const text = texts.get(`${from} ${to}`) ?? '';
    if (text !== '') tryPlace((x1 + x2) / 2 + 5, (y1 + y2) / 2 + 4, text, 'message');
  }
  return labels;
}

function overlaps(a: Box, b: Box): boolean {
  return a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
}
