/** Draws cumulative distributions of durations as SVG: one line per series of trials, one panel per comparison. */
import { escapeMarkup } from '@polder/core/clocks/internal';
import { formatDuration, type LogScale, positionPx, ticksMs } from './log-scale.ts';

export interface Line {
  readonly name: string;
  /** Durations in ascending order. */
  readonly durationsMs: readonly number[];
  /** Number of trials, including those that timed out and so have no duration. */
  readonly trials: number;
}

/** A published result to compare with. */
export interface ReferencePoint {
  readonly ms: number;
  /** Fraction of the trials, from 0 to 1. */
  readonly fraction: number;
  readonly text: string;
  /** Index of the line whose colour the marker uses. */
  readonly lineIndex: number;
  /** Position of the label. */
  readonly labelPosition: 'left' | 'above' | 'below' | 'right, lower';
}

export interface Panel {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly referencePoints: readonly ReferencePoint[];
  readonly fromMs: number;
  readonly toMs: number;
}

export interface CumulativeChart {
  readonly title: string;
  readonly subtitle: string;
  /** Alternative text for screen readers. */
  readonly description: string;
  readonly panels: readonly Panel[];
  /** The footer, which says where the data comes from. */
  readonly source: string;
}

const WIDTH_PX = 860;
const PLOT = { leftPx: 64, rightPx: 640, heightPx: 236 };
const HEADER_PX = 74;
const PANEL_PX = 346;
/**
 * Line colours, from warm to cool to show the order of the lines. The colours stay distinguishable in greyscale and for
 * colour-blind readers.
 */
const COLOURS = ['#b5302a', '#dd7a2b', '#b8960f', '#3f8f5b', '#2673b3', '#5b3f99'];

/** CSS class of a reference point's label, and the label's offset from the centre of the marker. */
const LABEL_OFFSETS: { readonly [side in ReferencePoint['labelPosition']]: readonly [string, number, number] } = {
  left: ['n e', -12, 4],
  above: ['n m', 0, -11],
  below: ['n m', 0, 37],
  'right, lower': ['n', 16, 22],
};

const STYLE = `text{font-family:'Helvetica Neue',Helvetica,Arial,'Liberation Sans','DejaVu Sans',sans-serif;font-size:12.5px;fill:#3d4652}
.h{font-size:19px;font-weight:700;fill:#161c24}.t{font-size:14.5px;font-weight:700;fill:#161c24}.s{fill:#667180}
.g{stroke:#e9ecf0}.a{stroke:#9aa4b1}.l{fill:none;stroke-width:2.2;stroke-linejoin:round}.e{text-anchor:end}.m{text-anchor:middle}
.n{font-weight:600;paint-order:stroke;stroke:#fff;stroke-width:4;stroke-linejoin:round}`;

export function drawCumulativeChart({ title, subtitle, description, panels, source }: CumulativeChart): string {
  const heightPx = HEADER_PX + panels.length * PANEL_PX + 26;
  const panelMarkup = panels.map((panel, i) => drawPanel(panel, HEADER_PX + i * PANEL_PX));
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH_PX} ${heightPx}" width="${WIDTH_PX}" height="${heightPx}" role="img" aria-labelledby="title description">
<title id="title">${escapeMarkup(title)}</title>
<desc id="description">${escapeMarkup(description)}</desc>
<style>${STYLE}</style>
<rect width="${WIDTH_PX}" height="${heightPx}" rx="10" fill="#fff"/>
<text class="h" x="24" y="36">${escapeMarkup(title)}</text>
<text class="s" x="24" y="57">${escapeMarkup(subtitle)}</text>
${panelMarkup.join('\n')}
<text class="s" x="24" y="${heightPx - 16}">${escapeMarkup(source)}</text>
</svg>
`;
}

function drawPanel({ title, lines, referencePoints, fromMs, toMs }: Panel, topPx: number): string {
  const scale: LogScale = { fromMs, toMs, fromPx: PLOT.leftPx, toPx: PLOT.rightPx };
  const plotTopPx = topPx + 54;
  const bottomPx = plotTopPx + PLOT.heightPx;
  const yPx = (fraction: number): number => roundPx(bottomPx - fraction * PLOT.heightPx);
  const parts = [`<text class="t" x="24" y="${topPx + 20}">${escapeMarkup(title)}</text>`];
  for (const fraction of [0, 0.25, 0.5, 0.75, 1]) {
    const y = yPx(fraction);
    parts.push(`<path class="${fraction === 0 ? 'a' : 'g'}" d="M${PLOT.leftPx} ${y}H${PLOT.rightPx}"/>`);
    parts.push(`<text class="e s" x="${PLOT.leftPx - 8}" y="${y + 4}">${fraction * 100} %</text>`);
  }
  for (const ms of ticksMs(scale)) {
    const x = roundPx(positionPx(scale, ms));
    parts.push(`<path class="g" d="M${x} ${plotTopPx}V${bottomPx}"/>`);
    parts.push(`<text class="m s" x="${x}" y="${bottomPx + 18}">${formatDuration(ms)}</text>`);
  }
  for (const [i, line] of lines.entries()) {
    parts.push(drawLine(line, scale, yPx, pickColour(i, lines.length)));
  }
  parts.push(
    ...referencePoints.map((point) => drawReferencePoint(point, scale, yPx, pickColour(point.lineIndex, lines.length))),
  );
  parts.push(
    ...lines.map((line, i) => drawLegendEntry(line, toMs, plotTopPx + 8 + i * 38, pickColour(i, lines.length))),
  );
  return parts.join('\n');
}

function drawReferencePoint(
  { ms, fraction, text, labelPosition }: ReferencePoint,
  scale: LogScale,
  yPx: (fraction: number) => number,
  colour: string,
): string {
  const [x, y] = [roundPx(positionPx(scale, ms)), yPx(fraction)];
  const shape = `<path d="M${x} ${y - 6}l6 6l-6 6l-6-6z" fill="#fff" stroke="${colour}" stroke-width="2"/>`;
  const [css, dx, dy] = LABEL_OFFSETS[labelPosition];
  return `${shape}<text class="${css}" x="${x + dx}" y="${y + dy}" style="fill:${colour}">${escapeMarkup(text)}</text>`;
}

function drawLegendEntry({ name, durationsMs, trials }: Line, toMs: number, yPx: number, colour: string): string {
  const x = PLOT.rightPx + 18;
  const median = durationsMs[Math.ceil(trials / 2) - 1];
  const caption =
    median === undefined
      ? `${trials - durationsMs.length} of ${trials} over ${formatDuration(toMs)}`
      : `median ${formatMedian(median)}`;
  return `<path d="M${x} ${yPx}h18" stroke="${colour}" stroke-width="3" stroke-linecap="round"/><text x="${x + 27}" y="${yPx + 4}" style="fill:${colour};font-weight:600">${escapeMarkup(name)}</text><text class="s" x="${x + 27}" y="${yPx + 20}">${caption}</text>`;
}

/** Draws one cumulative curve, omitting points that are less than a pixel apart. A dot marks the slowest trial. */
function drawLine(
  { durationsMs, trials }: Line,
  scale: LogScale,
  yPx: (fraction: number) => number,
  colour: string,
): string {
  const [first, last] = [durationsMs[0], durationsMs.at(-1)];
  if (first === undefined || last === undefined) return '';
  let path = `M${roundPx(positionPx(scale, first))} ${yPx(0)}`;
  let lastX = Number.NEGATIVE_INFINITY;
  for (const [i, durationMs] of durationsMs.entries()) {
    const x = roundPx(positionPx(scale, durationMs));
    if (x - lastX < 0.8 && i < durationsMs.length - 1) continue;
    path += `L${x} ${yPx((i + 1) / trials)}`;
    lastX = x;
  }
  const allFinished = durationsMs.length === trials;
  const end = allFinished
    ? `<circle cx="${roundPx(positionPx(scale, last))}" cy="${yPx(1)}" r="3.5" fill="${colour}"/>`
    : '';
  return `<path class="l" stroke="${colour}" d="${path}${allFinished ? '' : `H${scale.toPx}`}"/>${end}`;
}

function formatMedian(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(2)} s`;
}

function pickColour(lineIndex: number, lineCount: number): string {
  const step = lineCount > 1 ? (COLOURS.length - 1) / (lineCount - 1) : 0;
  return COLOURS[Math.round(lineIndex * step)] ?? '#161c24';
}

function roundPx(px: number): number {
  return Math.round(px * 10) / 10;
}
