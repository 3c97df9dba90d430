/**
 * Paints an SVG from `picture.ts` on a canvas. Loading the SVG as an image would be simpler, but the
 * Content-Security-Policy only allows images from the page's own files.
 */
type Context = CanvasRenderingContext2D;

export function paintSvg(picture: SVGElement, scale: number): HTMLCanvasElement {
  const canvas = document.createElement('canvas');
  canvas.width = Math.round(numberAttr(picture, 'width') * scale);
  canvas.height = Math.round(numberAttr(picture, 'height') * scale);
  const context = canvas.getContext('2d') as Context;
  context.scale(scale, scale);
  new SvgPainter(picture, context).paintChildren(picture);
  return canvas;
}

class SvgPainter {
  readonly #picture: SVGElement;
  readonly #context: Context;

  constructor(picture: SVGElement, context: Context) {
    this.#picture = picture;
    this.#context = context;
  }

  paintChildren(parent: Element): void {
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
        const clip = this.#resolveReference(element.getAttribute('clip-path'));
        if (clip !== null) context.clip(new Path2D(clip.firstElementChild?.getAttribute('d') ?? ''));
        return this.paintChildren(element);
      }
      case 'text':
        return this.#paintText(element);
      case 'path':
      case 'rect':
      case 'circle':
      case 'line':
        return this.#paintShape(element, toPath2D(element));
      default:
        // The title and definitions are not painted.
        return;
    }
  }

  #paintShape(element: Element, path: Path2D): void {
    const context = this.#context;
    const fill = this.#resolvePaint(element, 'fill');
    const stroke = this.#resolvePaint(element, 'stroke');
    if (fill !== null) {
      const previousAlpha = context.globalAlpha;
      context.globalAlpha *= numberAttr(element, 'fill-opacity', 1);
      context.fillStyle = fill;
      context.fill(path);
      context.globalAlpha = previousAlpha;
    }
    if (stroke === null) return;
    this.#prepareStroke(element, stroke);
    context.stroke(path);
  }

  #prepareStroke(element: Element, stroke: string | CanvasPattern): void {
    const context = this.#context;
    context.strokeStyle = stroke;
    context.lineWidth = numberAttr(element, 'stroke-width', 1);
    context.lineCap = (element.getAttribute('stroke-linecap') ?? 'butt') as CanvasLineCap;
    context.lineJoin = (element.getAttribute('stroke-linejoin') ?? 'miter') as CanvasLineJoin;
    context.setLineDash((element.getAttribute('stroke-dasharray')?.match(/[\d.]+/g) ?? []).map(Number));
  }

  /** Paints a text element, whose spans may have different styles. */
  #paintText(element: Element): void {
    const context = this.#context;
    const parts = [...element.childNodes].map((node) => {
      const owner = node instanceof Element ? node : element;
      return { owner, text: node.textContent ?? '', dx: owner === element ? 0 : numberAttr(owner, 'dx') };
    });
    const widths = parts.map(({ owner, text, dx }) => {
      this.#setFont(owner);
      return dx + context.measureText(text).width;
    });
    const totalWidth = widths.reduce((sum, width) => sum + width, 0);
    const anchor = element.getAttribute('text-anchor');
    let x = numberAttr(element, 'x') - (anchor === 'end' ? totalWidth : anchor === 'middle' ? totalWidth / 2 : 0);
    const y = numberAttr(element, 'y');
    for (const [i, { owner, text, dx }] of parts.entries()) {
      this.#setFont(owner);
      const stroke = this.#resolvePaint(owner, 'stroke');
      if (stroke !== null) {
        this.#prepareStroke(owner, stroke);
        context.strokeText(text, x + dx, y);
      }
      context.fillStyle = this.#resolvePaint(owner, 'fill') ?? 'transparent';
      context.fillText(text, x + dx, y);
      x += widths[i] ?? 0;
    }
  }

  #setFont(element: Element): void {
    const size = numberAttr(element, 'font-size', 12);
    this.#context.font = `${element.getAttribute('font-weight') ?? '400'} ${size}px ${element.getAttribute('font-family') ?? 'sans-serif'}`;
    this.#context.letterSpacing = element.getAttribute('letter-spacing') ?? '0px';
  }

  /** Returns the element's fill or stroke style, or null if it has none. */
  #resolvePaint(element: Element, name: 'fill' | 'stroke'): string | CanvasPattern | null {
    const value = element.getAttribute(name) ?? (name === 'fill' ? '#000' : 'none');
    if (!value.startsWith('url(')) return value === 'none' ? null : value;
    const pattern = this.#resolveReference(value);
    return pattern instanceof SVGPatternElement ? this.#createPattern(pattern) : null;
  }

  #createPattern(pattern: SVGPatternElement): CanvasPattern | null {
    const scale = 4;
    const tile = document.createElement('canvas');
    tile.width = numberAttr(pattern, 'width') * scale;
    tile.height = numberAttr(pattern, 'height') * scale;
    const context = tile.getContext('2d') as Context;
    context.scale(scale, scale);
    new SvgPainter(this.#picture, context).paintChildren(pattern);
    const canvasPattern = this.#context.createPattern(tile, 'repeat');
    const transform = pattern.patternTransform.baseVal.consolidate()?.matrix;
    const matrix = transform === undefined ? new DOMMatrix() : DOMMatrix.fromMatrix(transform);
    canvasPattern?.setTransform(matrix.scale(1 / scale));
    return canvasPattern;
  }

  #resolveReference(reference: string | null): Element | null {
    const [, id] = /^url\(#(.+)\)$/.exec(reference ?? '') ?? [];
    return id === undefined ? null : this.#picture.querySelector(`#${CSS.escape(id)}`);
  }
}

function toPath2D(element: Element): Path2D {
  const attr = (name: string): number => numberAttr(element, name);
  const path = new Path2D(element.getAttribute('d') ?? '');
  if (element.localName === 'rect')
    path.roundRect(attr('x'), attr('y'), Math.max(0, attr('width')), Math.max(0, attr('height')), attr('rx'));
  if (element.localName === 'circle') path.arc(attr('cx'), attr('cy'), attr('r'), 0, 2 * Math.PI);
  if (element.localName === 'line') {
    path.moveTo(attr('x1'), attr('y1'));
    path.lineTo(attr('x2'), attr('y2'));
  }
  return path;
}

function numberAttr(element: Element, name: string, fallback = 0): number {
  const number = Number.parseFloat(element.getAttribute(name) ?? '');
  return Number.isFinite(number) ? number : fallback;
}
