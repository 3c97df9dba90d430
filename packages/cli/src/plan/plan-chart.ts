/** Draws the latency and staleness of each consistency level as a self-contained SVG. */
import { escapeMarkup } from '@polder/core/clocks/internal';
import type { PlanReport } from '@polder/core/protocols/internal';
import type { Level } from '@polder/core/registers';
import { timeToVisibilityUs } from './plan-text.ts';

interface Point {
  readonly level: Level;
  /** The region, or null for all regions together. */
  readonly region: string | null;
  readonly p50Us: number;
  readonly p99Us: number;
  /** The vertical position, from 0 at the bottom to 1 at the top. */
  readonly height: number;
}

interface PixelPoint {
  readonly x: number;
  readonly y: number;
}

interface Panel {
  readonly title: string;
  readonly points: readonly Point[];
  readonly ticks: readonly { readonly height: number; readonly text: string }[];
}

const WIDTH_PX = 920;
const HEIGHT_PX = 430;
const PLOT = { topPx: 96, bottomPx: 350, widthPx: 340 };
const PANEL_LEFT_PX = [74, 524] as const;
/**
 * Two dots count as overlapping if they are closer than this. The dot underneath is drawn larger, so that it stays
 * visible.
 */
const DOT_OVERLAP_PX = 10;
/** These colours are also distinguishable in greyscale and for colour-blind readers. */
const COLOURS: Readonly<Record<Level, string>> = {
  weak: '#b8960f',
  eventual: '#3f8f5b',
  causal: '#2673b3',
  strong: '#b5302a',
};
const FONT = "'Helvetica Neue',Helvetica,Arial,'Liberation Sans','DejaVu Sans',sans-serif";
const STYLE = `text{font-family:${FONT};font-size:12px;fill:#3d4652}.h{font-size:18px;font-weight:700;fill:#161c24}
.t{font-size:13.5px;font-weight:700;fill:#161c24}.s{fill:#667180}.g{stroke:#e9ecf0}.a{stroke:#9aa4b1}.e{text-anchor:end}.m{text-anchor:middle}`;

export function drawPlanChart(report: PlanReport): string {
  const panels = [buildReadsPanel(report), buildWritesPanel(report)];
  const timesUs = panels.flatMap(({ points }) => points.flatMap(({ p50Us, p99Us }) => [p50Us, p99Us]));
  const fromUs = 10 ** Math.floor(Math.log10(Math.max(1, Math.min(...timesUs))));
  const toUs = Math.max(10 ** Math.ceil(Math.log10(Math.max(1, ...timesUs))), fromUs * 10);
  const panelSvgs = panels.map((panel, i) => drawPanel(panel, PANEL_LEFT_PX[i] ?? 0, fromUs, toUs));
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH_PX} ${HEIGHT_PX}" width="${WIDTH_PX}" height="${HEIGHT_PX}" role="img" aria-labelledby="title">
<title id="title">Latency against staleness, by level</title>
<style>${STYLE}</style>
<rect width="${WIDTH_PX}" height="${HEIGHT_PX}" rx="10" fill="#fff"/>
<text class="h" x="24" y="34">Latency and staleness of each level</text>
<text class="s" x="24" y="54">Large dots show the median over all regions, with a line to the 99th percentile. Small dots are single regions. Lower left is better.</text>
${panelSvgs.join('\n')}
${drawLegend()}
</svg>
`;
}

function buildReadsPanel({ requests }: PlanReport): Panel {
  const reads = requests.filter(({ kind }) => kind === 'read');
  // `withinVersions[0]` is the fraction of reads that returned the newest version.
  const staleFraction = (withinVersions: readonly number[] | null): number => 1 - (withinVersions?.[0] ?? 1);
  const max = Math.max(0.001, ...reads.map(({ withinVersions }) => staleFraction(withinVersions)));
  const axisMax = roundUpNicely(max);
  const points = reads.flatMap(({ level, region, latency, withinVersions }) =>
    latency === null
      ? []
      : [
          {
            level,
            region,
            p50Us: latency.p50Us,
            p99Us: latency.p99Us,
            height: staleFraction(withinVersions) / axisMax,
          },
        ],
  );
  const ticks = [0, 0.25, 0.5, 0.75, 1].map((height) => ({ height, text: `${round(height * axisMax * 100)} %` }));
  return { title: 'Reads: how many did not return the newest version', points, ticks };
}

function buildWritesPanel({ requests, visibility, probedUs }: PlanReport): Panel {
  const probeDelayCount = probedUs.length;
  const visibilityHeight = (level: Level): number | null => {
    const sameLevel = visibility.find((each) => each.written === level && each.read === level && each.writer === null);
    if (sameLevel === undefined || sameLevel.probes === 0) return null;
    const us = timeToVisibilityUs(sameLevel, probedUs, 0.99);
    return us === null ? 1 : probedUs.indexOf(us) / probeDelayCount;
  };
  const points = requests.flatMap(({ kind, level, region, latency }) => {
    const height = kind === 'write' ? visibilityHeight(level) : null;
    if (height === null || latency === null) return [];
    return [{ level, region, p50Us: latency.p50Us, p99Us: latency.p99Us, height }];
  });
  const ticks = [0, 1_000, 10_000, 100_000, 1_000_000, 10_000_000].map((us) => ({
    height: probedUs.indexOf(us) / probeDelayCount,
    text: us === 0 ? '0 ms' : formatTime(us),
  }));
  return { title: 'Writes: time until 99 % of same-level reads see them', points, ticks };
}

function drawPanel({ title, points, ticks }: Panel, leftPx: number, fromUs: number, toUs: number): string {
  const yPx = (height: number): number => round(PLOT.bottomPx - height * (PLOT.bottomPx - PLOT.topPx));
  const xPx = (us: number): number => {
    const fraction = Math.log(Math.max(us, fromUs) / fromUs) / Math.log(toUs / fromUs);
    return round(leftPx + Math.min(1, fraction) * PLOT.widthPx);
  };
  const parts = [`<text class="t" x="${leftPx - 50}" y="${PLOT.topPx - 14}">${title}</text>`];
  for (const { height, text } of ticks) {
    const y = yPx(height);
    parts.push(`<path class="${height === 0 ? 'a' : 'g'}" d="M${leftPx} ${y}h${PLOT.widthPx}"/>`);
    parts.push(`<text class="e s" x="${leftPx - 8}" y="${y + 4}">${text}</text>`);
  }
  for (let us = fromUs; us <= toUs; us *= 10) {
    parts.push(`<path class="g" d="M${xPx(us)} ${PLOT.topPx}V${PLOT.bottomPx}"/>`);
    parts.push(`<text class="m s" x="${xPx(us)}" y="${PLOT.bottomPx + 18}">${formatTime(us)}</text>`);
  }
  for (const { level, region, p50Us, height } of points.filter((point) => point.region !== null)) {
    const title = `<title>${level}, ${escapeMarkup(region ?? '')}: median ${formatTime(p50Us)}</title>`;
    const attributes = `r="3.5" fill="#fff" stroke="${COLOURS[level]}" stroke-width="1.5"`;
    parts.push(`<circle cx="${xPx(p50Us)}" cy="${yPx(height)}" ${attributes}>${title}</circle>`);
  }
  // The overall dots are drawn last, so that the per-region dots do not cover them.
  const overallPoints = points.filter(({ region }) => region === null);
  const dots = overallPoints.map((point) => ({ ...point, x: xPx(point.p50Us), y: yPx(point.height) }));
  for (const [i, dot] of dots.entries()) {
    const overlapCount = dots.slice(i + 1).filter((other) => overlaps(other, dot)).length;
    const [colour, title] = [COLOURS[dot.level], `<title>${dot.level}: median ${formatTime(dot.p50Us)}</title>`];
    parts.push(
      `<path d="M${dot.x} ${dot.y}H${xPx(dot.p99Us)}" stroke="${colour}" stroke-width="${2.5 + 3 * overlapCount}"/>`,
    );
    parts.push(`<circle cx="${dot.x}" cy="${dot.y}" r="${5.5 + 3 * overlapCount}" fill="${colour}">${title}</circle>`);
  }
  return parts.join('\n');
}

function overlaps(first: PixelPoint, second: PixelPoint): boolean {
  return Math.abs(first.x - second.x) < DOT_OVERLAP_PX && Math.abs(first.y - second.y) < DOT_OVERLAP_PX;
}

function drawLegend(): string {
  return Object.entries(COLOURS)
    .map(([level, colour], i) => {
      const x = 74 + i * 110;
      return `<circle cx="${x}" cy="${HEIGHT_PX - 28}" r="6" fill="${colour}"/><text x="${x + 13}" y="${HEIGHT_PX - 24}">${level}</text>`;
    })
    .join('');
}

/** Rounds up to 1, 2 or 5 times a power of ten, but at most to 1. */
function roundUpNicely(fraction: number): number {
  const power = 10 ** Math.floor(Math.log10(fraction));
  const rounded = [1, 2, 5, 10].map((digit) => digit * power).find((each) => each >= fraction) ?? 1;
  return Math.min(1, rounded);
}

function formatTime(us: number): string {
  if (us < 1_000) return `${round(us)} µs`;
  return us < 1_000_000 ? `${round(us / 1_000)} ms` : `${round(us / 1_000_000)} s`;
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
