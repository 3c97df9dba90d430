/**
 * Paints a picture of `picture.ts` on a canvas. Browsers could do that through an image, but the
 * Content-Security-Policy only allows images from the page's own files.
 */
type Context = CanvasRenderingContext2D;

export function paintSvg(picture: SVGElement, scale: number): HTMLCanvasElement {
  const canvas = document.createElement('canvas');
  canvas.width = Math.round(numberOf(picture, 'width') * scale);
  canvas.height = Math.round(numberOf(picture, 'height') * scale);
  const context = canvas.getContext('2d') as Context;
  context.scale(scale, scale);
  new SvgPainter(picture, context).paintAll(picture);
  return canvas;
}

class SvgPainter {
  readonly #picture: SVGElement;
  readonly #context: Context;

  constructor(picture: SVGElement, context: Context) {
    this.#picture = picture;
    this.#context = context;
  }

  paintAll(parent: Element): void {
    for (const child of parent.children) {
      this.#context.save();
      this.#paint(child);
      this.#context.restore();
    }
  }

  #paint(element: Element): void {
    const context = this.#context;
    if (element instanceof SVGGraphicsElement) {
      const matrix = element.transform.baseVal.consolidate()?.matrix;
      if (matrix !== undefined) context.transform(matrix.a, matrix.b, matrix.c, matrix.d, matrix.e, matrix.f);
    }
    const opacity = element.getAttribute('opacity');
    if (opacity !== null) context.globalAlpha *= Number(opacity);
    switch (element.localName) {
      case 'g':
      case 'a': {
        const clip = this.#named(element.getAttribute('clip-path'));
        if (clip !== null) context.clip(new Path2D(clip.firstElementChild?.getAttribute('d') ?? ''));
        return this.paintAll(element);
      }
      case 'text':
        return this.#text(element);
      case 'path':
      case 'rect':
      case 'circle':
      case 'line':
        return this.#shape(element, pathOf(element));
      default:
        // The title and definitions are not painted.
        return;
    }
  }

  #shape(element: Element, path: Path2D): void {
    const context = this.#context;
    const fill = this.#paintOf(element, 'fill');
    const stroke = this.#paintOf(element, 'stroke');
    if (fill !== null) {
      const before = context.globalAlpha;
      context.globalAlpha *= numberOf(element, 'fill-opacity', 1);
      context.fillStyle = fill;
      context.fill(path);
      context.globalAlpha = before;
    }
    if (stroke === null) return;
    this.#prepareStroke(element, stroke);
    context.stroke(path);
  }

  #prepareStroke(element: Element, stroke: string | CanvasPattern): void {
    const context = this.#context;
    context.strokeStyle = stroke;
    context.lineWidth = numberOf(element, 'stroke-width', 1);
    context.lineCap = (element.getAttribute('stroke-linecap') ?? 'butt') as CanvasLineCap;
    context.lineJoin = (element.getAttribute('stroke-linejoin') ?? 'miter') as CanvasLineJoin;
    context.setLineDash((element.getAttribute('stroke-dasharray')?.match(/[\d.]+/g) ?? []).map(Number));
  }

  /** Paints a text element, whose spans may have different styles. */
  #text(element: Element): void {
    const context = this.#context;
    const parts = [...element.childNodes].map((node) => {
      const owner = node instanceof Element ? node : element;
      return { owner, text: node.textContent ?? '', dx: owner === element ? 0 : numberOf(owner, 'dx') };
    });
    const widths = parts.map(({ owner, text, dx }) => {
      this.#setFont(owner);
      return dx + context.measureText(text).width;
    });
    const whole = widths.reduce((sum, width) => sum + width, 0);
    const anchor = element.getAttribute('text-anchor');
    let x = numberOf(element, 'x') - (anchor === 'end' ? whole : anchor === 'middle' ? whole / 2 : 0);
    const y = numberOf(element, 'y');
    for (const [i, { owner, text, dx }] of parts.entries()) {
      this.#setFont(owner);
      const stroke = this.#paintOf(owner, 'stroke');
      if (stroke !== null) {
        this.#prepareStroke(owner, stroke);
        context.strokeText(text, x + dx, y);
      }
      context.fillStyle = this.#paintOf(owner, 'fill') ?? 'transparent';
      context.fillText(text, x + dx, y);
      x += widths[i] ?? 0;
    }
  }

  #setFont(element: Element): void {
    const size = numberOf(element, 'font-size', 12);
    this.#context.font = `${element.getAttribute('font-weight') ?? '400'} ${size}px ${element.getAttribute('font-family') ?? 'sans-serif'}`;
    this.#context.letterSpacing = element.getAttribute('letter-spacing') ?? '0px';
  }

  /** Returns null for what is not painted. */
  #paintOf(element: Element, name: 'fill' | 'stroke'): string | CanvasPattern | null {
    const value = element.getAttribute(name) ?? (name === 'fill' ? '#000' : 'none');
    if (!value.startsWith('url(')) return value === 'none' ? null : value;
    const pattern = this.#named(value);
    return pattern instanceof SVGPatternElement ? this.#patternOf(pattern) : null;
  }

  #patternOf(pattern: SVGPatternElement): CanvasPattern | null {
    const scale = 4;
    const tile = document.createElement('canvas');
    tile.width = numberOf(pattern, 'width') * scale;
    tile.height = numberOf(pattern, 'height') * scale;
    const context = tile.getContext('2d') as Context;
    context.scale(scale, scale);
    new SvgPainter(this.#picture, context).paintAll(pattern);
    const made = this.#context.createPattern(tile, 'repeat');
    const turned = pattern.patternTransform.baseVal.consolidate()?.matrix;
    const matrix = turned === undefined ? new DOMMatrix() : DOMMatrix.fromMatrix(turned);
    made?.setTransform(matrix.scale(1 / scale));
    return made;
  }

  #named(reference: string | null): Element | null {
    const [, id] = /^url\(#(.+)\)$/.exec(reference ?? '') ?? [];
    return id === undefined ? null : this.#picture.querySelector(`#${CSS.escape(id)}`);
  }
}

function pathOf(element: Element): Path2D {
  const n = (name: string): number => numberOf(element, name);
  const path = new Path2D(element.getAttribute('d') ?? '');
  if (element.localName === 'rect')
    path.roundRect(n('x'), n('y'), Math.max(0, n('width')), Math.max(0, n('height')), n('rx'));
  if (element.localName === 'circle') path.arc(n('cx'), n('cy'), n('r'), 0, 2 * Math.PI);
  if (element.localName === 'line') {
    path.moveTo(n('x1'), n('y1'));
    path.lineTo(n('x2'), n('y2'));
  }
  return path;
}

function numberOf(element: Element, name: string, otherwise = 0): number {
  const number = Number.parseFloat(element.getAttribute(name) ?? '');
  return Number.isFinite(number) ? number : otherwise;
}
