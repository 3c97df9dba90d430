/** Implements the part of the canvas API that the page's drawings use, with SVG as the output. */
import type { DrawingContext } from '../page/drawings.ts';
import { type Attributes, svgElement } from './svg.ts';

interface State {
  readonly fillStyle: DrawingContext['fillStyle'];
  readonly strokeStyle: DrawingContext['strokeStyle'];
  readonly lineWidth: number;
  readonly lineCap: CanvasLineCap;
  readonly globalAlpha: number;
  readonly font: string;
  readonly textAlign: CanvasTextAlign;
  readonly textBaseline: CanvasTextBaseline;
  readonly dash: readonly number[];
  readonly x: number;
  readonly y: number;
  readonly parent: SVGElement;
}

const ANCHORS: Partial<Record<CanvasTextAlign, string>> = { center: 'middle', right: 'end' };
const FONT_PATTERN = /^(\d+) ([\d.]+)px (.+)$/;

/** A counter for the IDs of clip paths. */
let clipCount = 0;

export class SvgPen implements DrawingContext {
  fillStyle: DrawingContext['fillStyle'] = '#000';
  strokeStyle: DrawingContext['strokeStyle'] = '#000';
  lineWidth = 1;
  lineCap: CanvasLineCap = 'butt';
  globalAlpha = 1;
  font = '400 12px sans-serif';
  textAlign: CanvasTextAlign = 'left';
  textBaseline: CanvasTextBaseline = 'alphabetic';
  readonly #measureContext = document.createElement('canvas').getContext('2d');
  readonly #states: State[] = [];
  #parent: SVGElement;
  #dash: readonly number[] = [];
  #offsetX = 0;
  #offsetY = 0;
  #path = '';

  constructor(parent: SVGElement) {
    this.#parent = parent;
  }

  save(): void {
    const { fillStyle, strokeStyle, lineWidth, lineCap, globalAlpha, font, textAlign, textBaseline } = this;
    const privateState = { dash: this.#dash, x: this.#offsetX, y: this.#offsetY, parent: this.#parent };
    this.#states.push({
      fillStyle,
      strokeStyle,
      lineWidth,
      lineCap,
      globalAlpha,
      font,
      textAlign,
      textBaseline,
      ...privateState,
    });
  }

  restore(): void {
    const state = this.#states.pop();
    if (state === undefined) return;
    const { dash, x, y, parent, ...rest } = state;
    Object.assign(this, rest);
    [this.#dash, this.#offsetX, this.#offsetY, this.#parent] = [dash, x, y, parent];
  }

  translate(x: number, y: number): void {
    this.#offsetX += x;
    this.#offsetY += y;
  }

  beginPath(): void {
    this.#path = '';
  }

  moveTo(x: number, y: number): void {
    this.#path += `M${this.#formatPoint(x, y)}`;
  }

  lineTo(x: number, y: number): void {
    this.#path += `L${this.#formatPoint(x, y)}`;
  }

  arc(x: number, y: number, radius: number, startAngle: number, endAngle: number): void {
    this.#path += arcPath(this.#offsetX + x, this.#offsetY + y, radius, startAngle, endAngle);
  }

  rect(x: number, y: number, width: number, height: number): void {
    this.#path += `M${this.#formatPoint(x, y)}h${round(width)}v${round(height)}h${round(-width)}Z`;
  }

  roundRect(
    x: number,
    y: number,
    width: number,
    height: number,
    radii?: Parameters<DrawingContext['roundRect']>[4],
  ): void {
    const r = Math.min(typeof radii === 'number' ? radii : 0, width / 2, height / 2);
    const corner = (dx: number, dy: number): string => `a${round(r)} ${round(r)} 0 0 1 ${round(dx)} ${round(dy)}`;
    const [innerWidth, innerHeight] = [round(width - 2 * r), round(height - 2 * r)];
    this.#path += `M${this.#formatPoint(x + r, y)}h${innerWidth}${corner(r, r)}v${innerHeight}${corner(-r, r)}h${-innerWidth}${corner(-r, -r)}v${-innerHeight}${corner(r, -r)}Z`;
  }

  fill(): void {
    this.#add('path', { d: this.#path, fill: toColour(this.fillStyle) });
  }

  stroke(): void {
    this.#add('path', {
      d: this.#path,
      fill: 'none',
      stroke: toColour(this.strokeStyle),
      'stroke-width': this.lineWidth,
      ...(this.lineCap === 'butt' ? {} : { 'stroke-linecap': this.lineCap }),
      ...(this.#dash.length === 0 ? {} : { 'stroke-dasharray': this.#dash.join(' ') }),
    });
  }

  clip(): void {
    const id = `clip-${++clipCount}`;
    const clip = svgElement('clipPath', { id });
    clip.append(svgElement('path', { d: this.#path }));
    const group = svgElement('g', { 'clip-path': `url(#${id})` });
    this.#parent.append(clip, group);
    this.#parent = group;
  }

  fillRect(x: number, y: number, width: number, height: number): void {
    this.beginPath();
    this.rect(x, y, width, height);
    this.fill();
  }

  fillText(text: string, x: number, y: number): void {
    const [, weight = '400', size = '12', family = ''] = FONT_PATTERN.exec(this.font) ?? [];
    const anchor = ANCHORS[this.textAlign];
    const attributes = {
      x: this.#offsetX + x,
      // Shift the text by hand, because not every SVG viewer supports non-default baselines.
      y: this.#offsetY + y + (this.textBaseline === 'middle' ? Number(size) * 0.35 : 0),
      fill: toColour(this.fillStyle),
      'font-family': family,
      'font-size': size,
      'font-weight': weight,
      ...(anchor === undefined ? {} : { 'text-anchor': anchor }),
    };
    this.#add('text', attributes, text);
  }

  measureText(text: string): TextMetrics {
    const context = this.#measureContext as CanvasRenderingContext2D;
    context.font = this.font;
    return context.measureText(text);
  }

  setLineDash(dash: readonly number[]): void {
    this.#dash = dash;
  }

  #formatPoint(x: number, y: number): string {
    return `${round(this.#offsetX + x)} ${round(this.#offsetY + y)}`;
  }

  #add(name: string, attributes: Attributes, text = ''): void {
    if (this.globalAlpha <= 0) return;
    const opacity = this.globalAlpha < 1 ? { opacity: this.globalAlpha } : {};
    this.#parent.append(svgElement(name, { ...attributes, ...opacity }, text));
  }
}

/**
 * Converts a fill or stroke style to an SVG colour. Gradients and patterns are unsupported, because the page uses none.
 */
function toColour(paint: DrawingContext['fillStyle']): string {
  return typeof paint === 'string' ? paint : 'none';
}

/** Returns SVG path data for a clockwise arc, with angles in radians as in the canvas API. */
export function arcPath(x: number, y: number, radius: number, startAngle: number, endAngle: number): string {
  const sweep = Math.min(endAngle - startAngle, 2 * Math.PI);
  const pointAt = (fraction: number): string => {
    const angle = startAngle + fraction * sweep;
    return `${round(x + radius * Math.cos(angle))} ${round(y + radius * Math.sin(angle))}`;
  };
  // Two segments, because SVG omits an arc that ends where it starts.
  const arcTo = `A${radius} ${radius} 0 0 1 `;
  return `M${pointAt(0)}${arcTo}${pointAt(0.5)}${arcTo}${pointAt(1)}${sweep === 2 * Math.PI ? 'Z' : ''}`;
}

function round(pixels: number): number {
  return Math.round(pixels * 100) / 100;
}
