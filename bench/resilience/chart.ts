/** Draws small SVG line charts that are readable on both light and dark pages. */
import { escapeMarkup } from '@polder/core/clocks/internal';

export interface Line {
  readonly name: string;
  readonly color: string;
  readonly points: readonly { readonly x: number; readonly y: number }[];
}

export interface Chart {
  readonly title: string;
  readonly xLabel: string;
  readonly yLabel: string;
  readonly maxX: number;
  readonly maxY: number;
  /** A labelled range of x to highlight. */
  readonly band: { readonly from: number; readonly to: number; readonly label: string };
  readonly lines: readonly Line[];
}

const WIDTH = 360;
const HEIGHT = 200;
const LEFT = 46;
const RIGHT = 10;
const TOP = 40;
const BOTTOM = 34;
const GREY = '#808080';

/** Draws the charts in a grid with the given number of columns. */
export function drawCharts(charts: readonly Chart[], columns: number): string {
  const rows = Math.ceil(charts.length / columns);
  const panels = charts.map((chart, index) => {
    const [x, y] = [(index % columns) * WIDTH, Math.floor(index / columns) * HEIGHT];
    return `<g transform="translate(${x} ${y})">${drawPanel(chart)}</g>`;
  });
  const [width, height] = [WIDTH * columns, HEIGHT * rows];
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}"`,
    ` font-family="system-ui, sans-serif" font-size="11">\n${panels.join('\n')}\n</svg>\n`,
  ].join('');
}

function drawPanel(chart: Chart): string {
  const scaleX = (value: number): number => LEFT + (value / chart.maxX) * (WIDTH - LEFT - RIGHT);
  const scaleY = (value: number): number =>
    HEIGHT - BOTTOM - (Math.min(value, chart.maxY) / chart.maxY) * (HEIGHT - TOP - BOTTOM);
  const parts = [drawText(LEFT, 14, chart.title, 'font-weight="600"')];
  const { from, to, label } = chart.band;
  const height = HEIGHT - TOP - BOTTOM;
  parts.push(
    `<rect x="${formatCoordinate(scaleX(from))}" y="${TOP}" width="${formatCoordinate(scaleX(to) - scaleX(from))}" height="${height}" fill="${GREY}" opacity="0.18"/>`,
    drawText(scaleX((from + to) / 2), TOP + 10, label, 'text-anchor="middle" font-size="9"'),
  );
  for (const fraction of [0, 0.5, 1]) {
    const value = chart.maxY * fraction;
    parts.push(
      `<line x1="${LEFT}" x2="${WIDTH - RIGHT}" y1="${formatCoordinate(scaleY(value))}" y2="${formatCoordinate(scaleY(value))}" stroke="${GREY}" stroke-opacity="0.35"/>`,
      drawText(LEFT - 5, scaleY(value) + 4, value.toLocaleString('en'), 'text-anchor="end"'),
    );
  }
  for (const fraction of [0, 0.25, 0.5, 0.75, 1]) {
    parts.push(
      drawText(
        scaleX(chart.maxX * fraction),
        HEIGHT - BOTTOM + 14,
        String(chart.maxX * fraction),
        'text-anchor="middle"',
      ),
    );
  }
  parts.push(drawText(WIDTH - RIGHT, HEIGHT - 6, chart.xLabel, 'text-anchor="end" font-size="10"'));
  parts.push(drawText(LEFT, HEIGHT - 6, chart.yLabel, 'font-size="10"'));
  for (const [index, line] of chart.lines.entries()) {
    const path = line.points.map(
      (point, pointIndex) =>
        `${pointIndex === 0 ? 'M' : 'L'}${formatCoordinate(scaleX(point.x))} ${formatCoordinate(scaleY(point.y))}`,
    );
    parts.push(`<path d="${path.join('')}" fill="none" stroke="${line.color}" stroke-width="1.8"/>`);
    const legendX = LEFT + index * 80;
    parts.push(
      `<line x1="${legendX}" x2="${legendX + 14}" y1="26" y2="26" stroke="${line.color}" stroke-width="2.5"/>`,
      drawText(legendX + 18, 30, line.name, 'font-size="10"'),
    );
  }
  return parts.join('\n');
}

function drawText(x: number, y: number, content: string, attributes: string): string {
  return `<text x="${formatCoordinate(x)}" y="${formatCoordinate(y)}" fill="${GREY}" ${attributes}>${escapeMarkup(content)}</text>`;
}

function formatCoordinate(value: number): string {
  return value.toFixed(1);
}
