/**
 * Draws a space-time chart as text or as SVG. A lane is the timeline of one process, and a mark is an event on a lane.
 * A chart's `x` is its time axis, which runs downwards here. So `x`, despite its name, is a row number, and each
 * labelled mark needs its own integer `x`. Anything that began before the first row has `x` = -1.
 */
import { assert } from '../base/assert.ts';
import type { Chart, ChartArrow, ChartMark, ChartSpan } from './chart.ts';

/** The characters of a text drawing. Each is one column wide. */
export interface Glyphs {
  readonly lane: string;
  /** The character that replaces `lane` during each type of span. */
  readonly spans: { readonly [type in ChartSpan['type']]?: string };
  /** The character for a mark. If null, the lane's own character is used. */
  readonly mark: string | null;
  /** The characters of arrows, or null to draw none. A row can have at most one arrow. */
  readonly arrows: { readonly [part in 'line' | 'right' | 'left' | 'lost']: string } | null;
}

export interface ChartText {
  /** The names of the lanes. */
  readonly header: string;
  /** A row for each mark that has a label. Callers put the label beside the lanes. */
  readonly rows: readonly { readonly mark: ChartMark; readonly lanes: string }[];
}

const MAX_NAME_LENGTH = 16;

/** Draws the lanes for a terminal. An arrow is drawn in the row where it ends. */
export function drawChartText(chart: Chart, laneWidths: readonly number[], glyphs: Glyphs): ChartText {
  const pad = (text: string, lane: number): string =>
    text + ' '.repeat(Math.max(0, (laneWidths[lane] as number) - Array.from(text).length));
  const names = chart.lanes.map(({ name }, lane) => pad(truncate(name, MAX_NAME_LENGTH), lane));
  const arrows = new Map(chart.arrows.map((arrow) => [arrow.endX, arrow]));
  const labelledMarks = chart.marks.filter(({ label }) => label !== '');
  const rows = labelledMarks.map((mark) => {
    const cells = chart.lanes.map(() => glyphs.lane);
    for (const { lane, x, endX, type } of chart.spans) {
      if (x <= mark.x && mark.x < endX) cells[lane] = glyphs.spans[type] ?? glyphs.lane;
    }
    if (glyphs.mark !== null) cells[mark.lane] = glyphs.mark;
    const lanes = cells.map(pad).join('');
    const arrow = arrows.get(mark.x);
    if (arrow === undefined || glyphs.arrows === null) return { mark, lanes };
    return { mark, lanes: drawArrow(Array.from(lanes), arrow, laneWidths, glyphs.arrows) };
  });
  return { header: names.join('').trimEnd(), rows };
}

function drawArrow(
  row: string[],
  { lane, toLane, type }: ChartArrow,
  laneWidths: readonly number[],
  glyphs: NonNullable<Glyphs['arrows']>,
): string {
  assert(lane >= 0 && toLane >= 0 && lane !== toLane, 'an arrow must connect two different lanes');
  const startColumn = (laneIndex: number): number =>
    laneWidths.slice(0, laneIndex).reduce((sum, width) => sum + width, 0);
  const [start, end] = [startColumn(lane), startColumn(toLane)];
  const step = end > start ? 1 : -1;
  // The arrow of a lost message stops halfway.
  const last = type === 'lost' ? start + step * Math.max(2, Math.abs(end - start) >> 1) : end - step;
  for (let column = start + step; column !== last; column += step) row[column] = glyphs.line;
  row[last] = type === 'lost' ? glyphs.lost : step > 0 ? glyphs.right : glyphs.left;
  return row.join('');
}

export interface ChartSvgOptions {
  readonly title: string;
  /** Lines below the picture. */
  readonly notes?: readonly string[];
}

const ROW_PX = 22;
const TOP_PX = 56;
const LEFT_PX = 8;
const MIN_LANE_PX = 56;
const CHARACTER_PX = 7.3;
const MAX_LABEL_LENGTH = 120;

/**
 * Styles in the colours of Polder's browser lab. They are scoped to `.chart`, because the SVG may be embedded in a
 * page.
 */
const STYLE = `.chart{--paper:#fff;--ink:#16242e;--soft:#566773;--line:#c3cdd3}
@media (prefers-color-scheme:dark){.chart{--paper:#0f171d;--ink:#e7edf0;--soft:#9aabb6;--line:#3d4d58}}
.chart .paper{fill:var(--paper)}.chart text{font:12px ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace;fill:var(--soft);white-space:pre}
.chart .name{font-weight:700;fill:var(--ink);text-anchor:middle}.chart .label{fill:var(--ink)}
.chart path{fill:none;stroke:var(--line);stroke-width:1.5}.chart .guide{stroke-width:1;stroke-dasharray:1 4}
.chart .arrow{stroke:var(--soft)}.chart .head{fill:var(--soft);stroke:none}.chart circle{fill:var(--soft)}`;

/** Returns a self-contained SVG of the marks and arrows. Labels are drawn beside the lanes, and each mark's `text` becomes a tooltip. */
export function drawChartSvg(chart: Chart, { title, notes = [] }: ChartSvgOptions): string {
  const { lanes, marks, length } = chart;
  const names = lanes.map(({ name }) => truncate(name, MAX_NAME_LENGTH));
  const labels = marks.map(({ label }) => truncate(label, MAX_LABEL_LENGTH));
  const lanePx = Math.max(MIN_LANE_PX, estimateMaxWidthPx(names) + 16);
  const laneX = (lane: number): number => LEFT_PX + lane * lanePx + (lanePx >> 1);
  const labelPx = LEFT_PX + lanes.length * lanePx + 8;
  const width = Math.max(labelPx + estimateMaxWidthPx(labels), estimateMaxWidthPx(notes) + 16) + 16;
  const height = rowY(length + notes.length) + 12;
  const parts = [
    ...names.map((name, lane) => textSvg('name', laneX(lane), 20, name)),
    ...lanes.map((_, lane) => `<path d="M${laneX(lane)} ${rowY(-1)}V${rowY(length)}"/>`),
    ...chart.arrows.map((arrow) => arrowSvg(arrow, laneX(arrow.lane), laneX(arrow.toLane))),
    ...marks.flatMap((mark, i) => {
      if (mark.x < 0) return [];
      const [centerPx, y, label = ''] = [laneX(mark.lane), rowY(mark.x), labels[i]];
      const labelSvg =
        label === ''
          ? ''
          : `<path class="guide" d="M${centerPx} ${y}H${labelPx - 6}"/>${textSvg('label', labelPx, y, label)}`;
      return `<g class="mark"><title>${escapeMarkup(mark.text)}</title>${labelSvg}<circle cx="${centerPx}" cy="${y}" r="4"/></g>`;
    }),
    ...notes.map((note, i) => textSvg('note', 16, rowY(length + 1 + i), note)),
  ];
  return `<svg xmlns="http://www.w3.org/2000/svg" class="chart" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">
<title>${escapeMarkup(title)}</title>
<style>${STYLE}</style>
<defs><marker id="head" viewBox="0 0 10 10" refX="17" refY="5" markerWidth="6" markerHeight="6" orient="auto"><path class="head" d="M0 1L10 5L0 9z"/></marker></defs>
<rect class="paper" width="${width}" height="${height}"/>
${parts.join('\n')}
</svg>
`;
}

function arrowSvg({ x, endX }: ChartArrow, fromPx: number, toPx: number): string {
  return `<path class="arrow" d="M${fromPx} ${rowY(x)}L${toPx} ${rowY(endX)}" marker-end="url(#head)"/>`;
}

function textSvg(className: string, x: number, y: number, content: string): string {
  return `<text class="${className}" x="${x}" y="${y + 4}">${escapeMarkup(content)}</text>`;
}

function rowY(row: number): number {
  return TOP_PX + row * ROW_PX;
}

/** Estimates the width. East Asian scripts and pictographs take two columns. */
function estimateMaxWidthPx(texts: readonly string[]): number {
  const countColumns = (each: string): number => each.replace(/[\u2e80-\ud7ff\uf900-\uffef]/g, '  ').length;
  return Math.ceil(texts.reduce((max, each) => Math.max(max, countColumns(each)), 0) * CHARACTER_PX);
}

/** Truncates a string to at most `length` code points. */
export function truncate(value: string, length: number): string {
  const characters = Array.from(value);
  return characters.length <= length ? value : `${characters.slice(0, length - 1).join('')}…`;
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes a string for SVG and HTML. XML 1.0 allows neither control characters nor lone surrogates. */
export function escapeMarkup(value: string): string {
  return value
    .replace(/[&<>"']/g, (character) => ENTITIES[character] ?? character)
    .replace(/[^\t\n\P{Cc}]|\p{Bidi_Control}|\p{Surrogate}|[\ufffe\uffff]/gu, '\ufffd');
}
