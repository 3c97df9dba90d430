/** Draws small SVG charts with a logarithmic x axis and a zero-based y axis, readable on both light and dark pages. */

export interface Panel {
  readonly title: string;
  readonly xLabel: string;
  readonly lines: readonly {
    readonly name: string;
    readonly color: string;
    readonly points: readonly { readonly x: number; readonly y: number }[];
  }[];
}

const WIDTH = 380;
const HEIGHT = 200;
const LEFT_MARGIN = 56;
const RIGHT_MARGIN = 32;
const TOP_MARGIN = 38;
const BOTTOM_MARGIN = 36;
const GREY = '#808080';

export function drawPanels(panels: readonly Panel[], columns: number): string {
  const panelSvgs = panels.map((panel, i) => {
    const [x, y] = [(i % columns) * WIDTH, Math.floor(i / columns) * HEIGHT];
    return `<g transform="translate(${x} ${y})">${drawPanel(panel)}</g>`;
  });
  const [width, height] = [WIDTH * columns, HEIGHT * Math.ceil(panels.length / columns)];
  const openingTag = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}"`;
  return `${openingTag} font-family="system-ui, sans-serif" font-size="11">\n${panelSvgs.join('\n')}\n</svg>\n`;
}

function drawPanel({ title, xLabel, lines }: Panel): string {
  const points = lines.flatMap((line) => line.points);
  const xs = [...new Set(points.map(({ x }) => x))].sort((a, b) => a - b);
  const [logMin, logMax] = [Math.log(xs[0] ?? 1), Math.log(xs.at(-1) ?? 10)];
  const yMax = roundUp(Math.max(1, ...points.map(({ y }) => y)));
  const scaleX = (value: number): number =>
    LEFT_MARGIN + ((Math.log(value) - logMin) / (logMax - logMin || 1)) * (WIDTH - LEFT_MARGIN - RIGHT_MARGIN);
  const scaleY = (value: number): number =>
    HEIGHT - BOTTOM_MARGIN - (value / yMax) * (HEIGHT - TOP_MARGIN - BOTTOM_MARGIN);
  const parts = [
    drawText(LEFT_MARGIN, 14, title, 'font-weight="600"'),
    drawText(WIDTH - RIGHT_MARGIN, HEIGHT - 6, xLabel, 'text-anchor="end"'),
  ];
  for (const fraction of [0, 0.5, 1]) {
    const gridY = scaleY(yMax * fraction);
    parts.push(
      `<line x1="${LEFT_MARGIN}" x2="${WIDTH - RIGHT_MARGIN}" y1="${formatPx(gridY)}" y2="${formatPx(gridY)}" stroke="${GREY}" stroke-opacity="0.35"/>`,
      drawText(LEFT_MARGIN - 6, gridY + 4, (yMax * fraction).toLocaleString('en'), 'text-anchor="end"'),
    );
  }
  for (const value of xs) {
    parts.push(
      drawText(scaleX(value), HEIGHT - BOTTOM_MARGIN + 14, value.toLocaleString('en'), 'text-anchor="middle"'),
    );
  }
  for (const [i, line] of lines.entries()) {
    const path = line.points.map(
      (point, index) => `${index === 0 ? 'M' : 'L'}${formatPx(scaleX(point.x))} ${formatPx(scaleY(point.y))}`,
    );
    parts.push(`<path d="${path.join('')}" fill="none" stroke="${line.color}" stroke-width="1.8"/>`);
    for (const point of line.points) {
      parts.push(
        `<circle cx="${formatPx(scaleX(point.x))}" cy="${formatPx(scaleY(point.y))}" r="2.5" fill="${line.color}"/>`,
      );
    }
    const legendX = LEFT_MARGIN + i * 80;
    parts.push(
      `<line x1="${legendX}" x2="${legendX + 14}" y1="25" y2="25" stroke="${line.color}" stroke-width="2.5"/>`,
      drawText(legendX + 18, 29, line.name, 'font-size="10"'),
    );
  }
  return parts.join('\n');
}

/** Rounds up to 1, 2 or 5 times a power of ten. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5, 10].find((factor) => factor * power >= value) ?? 10);
}

function drawText(x: number, y: number, content: string, attributes: string): string {
  return `<text x="${formatPx(x)}" y="${formatPx(y)}" fill="${GREY}" ${attributes}>${content}</text>`;
}

function formatPx(value: number): string {
  return value.toFixed(1);
}
