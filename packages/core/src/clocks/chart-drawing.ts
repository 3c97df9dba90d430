/**
 * Draws a chart as text or as SVG. Time runs down, and `x` is the number of a row. So whoever arranges a chart for these
 * drawings gives each mark with a label a whole `x` of its own. What began before the first row has an `x` of -1.
 */
import { assert } from '../base/assert.ts';
import type { Chart, ChartArrow, ChartBar, ChartMark, ChartSpan } from './chart.ts';

/** The characters of a text drawing. Each is one column wide. */
export interface Strokes {
  readonly lane: string;
  /** What stands for the lane while a span lasts. */
  readonly spans: { readonly [type in ChartSpan['type']]?: string };
  /** null: the lane shows through. */
  readonly mark: string | null;
  /** null: arrows are not drawn. Otherwise, each row can have only one. */
  readonly arrows: { readonly [part in 'line' | 'right' | 'left' | 'lost']: string } | null;
}

export interface ChartText {
  /** The names of the lanes. */
  readonly header: string;
  /** A row for each mark that has a label. Callers put the label beside the lanes. */
  readonly rows: readonly { readonly mark: ChartMark; readonly lanes: string }[];
}

const MAX_NAME_LENGTH = 16;

/** Draws the lanes for a terminal. `columns` has the width of each. An arrow is drawn in the row where it ends. */
export function chartText(chart: Chart, columns: readonly number[], strokes: Strokes): ChartText {
  const pad = (text: string, lane: number): string =>
    text + ' '.repeat(Math.max(0, (columns[lane] as number) - Array.from(text).length));
  const names = chart.lanes.map(({ name }, lane) => pad(shortened(name, MAX_NAME_LENGTH), lane));
  const arrows = new Map(chart.arrows.map((arrow) => [arrow.endX, arrow]));
  const labelled = chart.marks.filter(({ label }) => label !== '');
  const rows = labelled.map((mark) => {
    const cells = chart.lanes.map(() => strokes.lane);
    for (const { lane, x, endX, type } of chart.spans) {
      if (x <= mark.x && mark.x < endX) cells[lane] = strokes.spans[type] ?? strokes.lane;
    }
    if (strokes.mark !== null) cells[mark.lane] = strokes.mark;
    const lanes = cells.map(pad).join('');
    const arrow = arrows.get(mark.x);
    if (arrow === undefined || strokes.arrows === null) return { mark, lanes };
    return { mark, lanes: withArrow(Array.from(lanes), arrow, columns, strokes.arrows) };
  });
  return { header: names.join('').trimEnd(), rows };
}

function withArrow(
  row: string[],
  { lane, toLane, type }: ChartArrow,
  columns: readonly number[],
  strokes: NonNullable<Strokes['arrows']>,
): string {
  assert(lane >= 0 && toLane >= 0 && lane !== toLane, 'a message goes from one drawn member to another');
  const columnOf = (each: number): number => columns.slice(0, each).reduce((sum, width) => sum + width, 0);
  const [start, end] = [columnOf(lane), columnOf(toLane)];
  const step = end > start ? 1 : -1;
  // The arrow of a lost message covers half of the way.
  const last = type === 'lost' ? start + step * Math.max(2, Math.abs(end - start) >> 1) : end - step;
  for (let column = start + step; column !== last; column += step) row[column] = strokes.line;
  row[last] = type === 'lost' ? strokes.lost : step > 0 ? strokes.right : strokes.left;
  return row.join('');
}

export interface ChartSvgOptions {
  readonly title: string;
  /** The time of each row, in words. */
  readonly times?: readonly string[];
  /** Lines below the picture. */
  readonly notes?: readonly string[];
  /** With `operation`, a link to `#operation-4` leads to the mark with the ID 4. */
  readonly anchor?: string;
}

const ROW_PX = 22;
const TOP_PX = 56;
const TIMES_PX = 84;
const MIN_LANE_PX = 56;
const CHARACTER_PX = 7.3;
const MAX_LABEL_LENGTH = 120;

/** The lab's colours. The rules apply only inside the picture, because it may be part of a page. */
const STYLE = `.chart{--paper:#fff;--ink:#16242e;--soft:#566773;--line:#c3cdd3;--lead:#0067a3;--ask:#a85f00;--bad:#b84300;--water:#5b9ab8}
@media (prefers-color-scheme:dark){.chart{--paper:#0f171d;--ink:#e7edf0;--soft:#9aabb6;--line:#3d4d58;--lead:#5cb6ea;--ask:#f2b548;--bad:#ff9259}}
.chart .paper{fill:var(--paper)}.chart text{font:12px ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace;fill:var(--soft);white-space:pre}
.chart .name{font-weight:700;fill:var(--ink);text-anchor:middle}.chart .time{text-anchor:end}.chart .label{fill:var(--colour,var(--ink))}
.chart path{fill:none;stroke:var(--line);stroke-width:1.5}.chart .guide{stroke-width:1;stroke-dasharray:1 4}
.chart .leads{stroke:var(--lead);stroke-width:6}.chart .candidate{stroke:var(--ask);stroke-width:4;stroke-dasharray:3 3}
.chart .down{stroke:var(--paper);stroke-width:4;stroke-dasharray:6 2}.chart .paused{stroke:var(--soft);stroke-width:4;stroke-dasharray:1 4}
.chart .span.cut,.chart .span.fault{stroke:var(--water);stroke-width:26;opacity:.3}.chart .span.fault{stroke:var(--ask);stroke-width:16}
.chart .arrow{stroke:var(--soft)}.chart .head{fill:var(--soft);stroke:none}.chart .lost{stroke:var(--bad);stroke-dasharray:4 3}.chart .cross{stroke:var(--bad);stroke-width:2}
.chart .operation{fill:var(--paper);stroke:var(--colour,var(--ink));stroke-width:1.5}.chart .info{stroke-dasharray:3 3}.chart .fail{stroke:var(--line)}
.chart circle{fill:var(--colour,var(--soft))}.chart .lead{--colour:var(--lead)}.chart .unknown{--colour:var(--ask)}.chart .fault,.chart .bad{--colour:var(--bad)}
.chart .bad .label,.chart :target .label{font-weight:700}.chart .mark{scroll-margin:40vh}`;

/** Returns an SVG picture that needs no other file. Labels stand beside the lanes, and the texts of marks are tooltips. */
export function chartSvg(chart: Chart, { title, times = [], notes = [], anchor }: ChartSvgOptions): string {
  const { lanes, marks, length } = chart;
  const names = lanes.map(({ name }) => shortened(name, MAX_NAME_LENGTH));
  const labels = marks.map(({ label }) => shortened(label, MAX_LABEL_LENGTH));
  const lanePx = Math.max(MIN_LANE_PX, widestPx(names) + 16);
  const leftPx = times.length === 0 ? 8 : TIMES_PX;
  const xOf = (lane: number): number => leftPx + lane * lanePx + (lanePx >> 1);
  const labelPx = leftPx + lanes.length * lanePx + 8;
  const width = Math.max(labelPx + widestPx(labels), widestPx(notes) + 16) + 16;
  const height = yOf(length + notes.length) + 12;
  const parts = [
    ...names.map((name, lane) => text('name', xOf(lane), 20, name)),
    ...lanes.map((_, lane) => `<path d="M${xOf(lane)} ${yOf(-1)}V${yOf(length)}"/>`),
    ...chart.spans.map(
      ({ lane, x, endX, type }) => `<path class="span ${type}" d="M${xOf(lane)} ${yOf(x)}V${yOf(endX)}"/>`,
    ),
    ...chart.bars.map((bar) => barSvg(bar, xOf(bar.lane), marks[bar.from] as ChartMark)),
    ...chart.arrows.map((arrow) => arrowSvg(arrow, xOf(arrow.lane), xOf(arrow.toLane))),
    ...times.flatMap((time, row) => (time === times[row - 1] ? [] : text('time', leftPx - 8, yOf(row), time))),
    ...marks.flatMap((mark, i) => {
      if (mark.x < 0) return [];
      const [x, y, label = ''] = [xOf(mark.lane), yOf(mark.x), labels[i]];
      const id = anchor === undefined || mark.id < 0 ? '' : ` id="${anchor}-${mark.id}"`;
      const words =
        label === '' ? '' : `<path class="guide" d="M${x} ${y}H${labelPx - 6}"/>${text('label', labelPx, y, label)}`;
      return `<g${id} class="mark ${mark.tone}"><title>${escapeMarkup(mark.text)}</title>${words}<circle cx="${x}" cy="${y}" r="4"/></g>`;
    }),
    ...notes.map((note, i) => text('note', 16, yOf(length + 1 + i), note)),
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

function barSvg({ x, endX, outcome }: ChartBar, px: number, { tone }: ChartMark): string {
  return `<rect class="operation ${outcome} ${tone}" x="${px - 8}" y="${yOf(x) - 8}" width="16" height="${yOf(endX) - yOf(x) + 16}" rx="8"/>`;
}

function arrowSvg({ x, endX, type }: ChartArrow, fromPx: number, toPx: number): string {
  const [start, y] = [`M${fromPx} ${yOf(x)}`, yOf(endX)];
  if (type !== 'lost') return `<path class="arrow" d="${start}L${toPx} ${y}" marker-end="url(#head)"/>`;
  // A lost message stops shortly before the lane that it was meant for.
  const px = toPx - Math.sign(toPx - fromPx) * 20;
  return `<path class="lost" d="${start}L${px} ${y}"/><path class="cross" d="M${px - 4} ${y - 4}l8 8m0 -8l-8 8"/>`;
}

function text(css: string, x: number, y: number, words: string): string {
  return `<text class="${css}" x="${x}" y="${y + 4}">${escapeMarkup(words)}</text>`;
}

function yOf(row: number): number {
  return TOP_PX + row * ROW_PX;
}

/** Estimates the width. East Asian scripts and pictographs take two columns. */
function widestPx(texts: readonly string[]): number {
  const columnsOf = (each: string): number => each.replace(/[\u2e80-\ud7ff\uf900-\uffef]/g, '  ').length;
  return Math.ceil(texts.reduce((most, each) => Math.max(most, columnsOf(each)), 0) * CHARACTER_PX);
}

/** Cuts a text to at most `length` code points. */
export function shortened(words: string, length: number): string {
  const characters = Array.from(words);
  return characters.length <= length ? words : `${characters.slice(0, length - 1).join('')}…`;
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes a text for SVG and HTML. XML 1.0 allows neither control characters nor halves of surrogate pairs. */
export function escapeMarkup(words: string): string {
  return words
    .replace(/[&<>"']/g, (found) => ENTITIES[found] ?? found)
    .replace(/[^\t\n\P{Cc}]|\p{Bidi_Control}|\p{Surrogate}|[\ufffe\uffff]/gu, '\ufffd');
}
