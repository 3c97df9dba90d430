/** Charts messages per write against cluster size, as an SVG without external resources. */
import { escapeMarkup } from '@polder/core/clocks/internal';
import type { ProtocolMeasurements } from '@polder/core/protocols/internal';

const WIDTH_PX = 760;
const HEIGHT_PX = 420;
const PLOT = { leftPx: 64, rightPx: 600, topPx: 84, bottomPx: 360 };
const CLUSTER_SIZES = [3, 5, 7, 10, 16, 31];
/** These colours are also distinguishable in greyscale and for colour-blind readers. */
const COLOURS = ['#2673b3', '#3f8f5b', '#b5302a', '#b8960f', '#6b5aa8', '#3d4652'];
const LABEL_HEIGHT_PX = 16;
const FONT = "'Helvetica Neue',Helvetica,Arial,'Liberation Sans','DejaVu Sans',sans-serif";
const STYLE = `text{font-family:${FONT};font-size:12px;fill:#3d4652}.h{font-size:18px;font-weight:700;fill:#161c24}
.s{fill:#667180}.g{stroke:#e9ecf0}.e{text-anchor:end}.m{text-anchor:middle}`;

export function drawGrowthChart(results: readonly ProtocolMeasurements[]): string {
  const maxMessages = Math.max(10, ...results.flatMap(({ growth }) => growth.map(({ messages }) => messages)));
  const decades = Math.ceil(Math.log10(maxMessages));
  const x = (members: number): number =>
    round(PLOT.leftPx + ((PLOT.rightPx - PLOT.leftPx) * Math.log(members / 3)) / Math.log(31 / 3));
  const y = (messages: number): number =>
    round(PLOT.bottomPx - ((PLOT.bottomPx - PLOT.topPx) * Math.log10(Math.max(1, messages))) / decades);
  const grid = Array.from({ length: decades + 1 }, (_, power) => 10 ** power).map(
    (value) =>
      `<line class="g" x1="${PLOT.leftPx}" x2="${PLOT.rightPx}" y1="${y(value)}" y2="${y(value)}"/><text class="e" x="${PLOT.leftPx - 8}" y="${y(value) + 4}">${value}</text>`,
  );
  const axis = CLUSTER_SIZES.map((n) => `<text class="m" x="${x(n)}" y="${PLOT.bottomPx + 20}">${n}</text>`);
  const lines = results.map(({ growth }, i) => {
    const colour = COLOURS[i % COLOURS.length];
    const points = growth.map(({ members, messages }) => `${x(members)},${y(messages)}`);
    const dots = points.map((point) => `<circle r="3.5" cx="${point.replace(',', '" cy="')}" fill="${colour}"/>`);
    return `<polyline fill="none" stroke="${colour}" stroke-width="2" points="${points.join(' ')}"/>${dots.join('')}`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH_PX} ${HEIGHT_PX}" width="${WIDTH_PX}" height="${HEIGHT_PX}" role="img" aria-labelledby="title">
<title id="title">Messages per write, by the number of members</title>
<style>${STYLE}</style>
<rect width="${WIDTH_PX}" height="${HEIGHT_PX}" rx="10" fill="#fff"/>
<text class="h" x="24" y="34">What one write costs as clusters grow</text>
<text class="s" x="24" y="54">Messages per write, by the number of members. Both scales are logarithmic.</text>
${[...grid, ...axis, ...lines, ...drawLabels(results, x, y)].join('\n')}
</svg>
`;
}

/** Returns the labels at the ends of the lines, moved apart where they would overlap. */
function drawLabels(
  results: readonly ProtocolMeasurements[],
  x: (members: number) => number,
  y: (messages: number) => number,
): string[] {
  const lineEnds = results.map(({ name, growth }, i) => {
    const { members = 31, messages = 1 } = growth.at(-1) ?? {};
    return { name, i, xPx: x(members) + 12, yPx: y(messages) };
  });
  lineEnds.sort((a, b) => a.yPx - b.yPx);
  let labelYPx = Number.NEGATIVE_INFINITY;
  return lineEnds.map(({ name, i, xPx, yPx }) => {
    labelYPx = Math.max(yPx, labelYPx + LABEL_HEIGHT_PX);
    return `<text x="${xPx}" y="${labelYPx + 4}" style="fill:${COLOURS[i % COLOURS.length]}">${escapeMarkup(name)}</text>`;
  });
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}
