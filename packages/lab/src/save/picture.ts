/** Exports the contents of a view as one self-contained SVG. */
import { getDrawing } from '../page/drawings.ts';
import { type Attributes, sanitizeForXml, svgElement } from './svg.ts';
import { SvgPen } from './svg-pen.ts';

export interface PictureText {
  readonly title: string;
  /** A description of the picture, such as the protocol and the seed. */
  readonly description: string;
  /** A link to the run in the lab, or empty. */
  readonly link: string;
}

/** Interactive elements, which the picture omits. */
const OMITTED_SELECTOR = '.unseen, .grip, .gap, .controls, .overview, input, select, .round, title';
const MARGIN = 32;
const TITLE_TEXT = { size: 22, lineHeight: 30 } as const;
const FOOTER_TEXT = { size: 12, lineHeight: 18 } as const;
/** The maximum number of lines for the printed link. A longer link would take more space than the picture. */
const MAX_LINK_LINES = 24;
const LINK_TOO_LONG_TEXT =
  'The link to this run is too long to print. Save the picture as SVG to click it, or the run as a page.';

export function renderPicture(stage: Element, text: PictureText): SVGElement {
  const { left, top, width, height } = stage.getBoundingClientRect();
  const style = getComputedStyle(document.documentElement);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  const family = style.getPropertyValue('--sans').trim();
  const totalWidth = width + 2 * MARGIN;
  const titleLines = wrapText(text.title, `500 ${TITLE_TEXT.size}px ${family}`, width);
  const linkLines = wrapText(text.link, `400 ${FOOTER_TEXT.size}px ${family}`, width);
  const contentTop = MARGIN + titleLines.length * TITLE_TEXT.lineHeight + 12;
  const footer = [text.description, ...(linkLines.length > MAX_LINK_LINES ? [LINK_TOO_LONG_TEXT] : linkLines)].filter(
    (line) => line !== '',
  );
  const footerTop = contentTop + height + 20;
  const totalHeight = footerTop + footer.length * FOOTER_TEXT.lineHeight + MARGIN - 8;
  const picture = svgElement('svg', {
    width: totalWidth,
    height: totalHeight,
    viewBox: `0 0 ${round(totalWidth)} ${round(totalHeight)}`,
  });
  const createBackground = (y: number, rectHeight: number): SVGElement =>
    svgElement('rect', { y, width: totalWidth, height: rectHeight, fill: colour('paper') });
  const content = svgElement('g', { transform: `translate(${round(MARGIN - left)} ${round(contentTop - top)})` });
  copyElement(stage, content);
  // The drawing of a network partition extends beyond the stage (the exported element). The title and the footer get an
  // opaque background to cover that overflow.
  picture.append(
    svgElement('title', {}, text.title),
    createBackground(0, totalHeight),
    content,
    createBackground(0, contentTop),
    createBackground(footerTop, totalHeight - footerTop),
  );
  for (const [i, line] of titleLines.entries()) {
    const y = MARGIN + TITLE_TEXT.size + i * TITLE_TEXT.lineHeight;
    const font = { 'font-family': family, 'font-size': TITLE_TEXT.size, 'font-weight': '500' };
    picture.append(svgElement('text', { x: MARGIN, y, fill: colour('ink'), ...font }, line));
  }
  const link = text.link === '' ? svgElement('g') : svgElement('a', { href: text.link });
  for (const [i, line] of footer.entries()) {
    const y = footerTop + FOOTER_TEXT.size + i * FOOTER_TEXT.lineHeight;
    const font = { 'font-family': family, 'font-size': FOOTER_TEXT.size };
    link.append(svgElement('text', { x: MARGIN, y, fill: colour('ink-2'), ...font }, line));
  }
  picture.append(link);
  return picture;
}

function wrapText(text: string, font: string, width: number): string[] {
  const context = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
  context.font = font;
  const lines: string[] = [];
  // Links have no spaces, so lines may also break after the field separators `&` and `~`.
  for (const part of text.match(/[^\s&~]+[\s&~]*/g) ?? []) {
    const last = lines.at(-1);
    if (last !== undefined && context.measureText(last + part.trimEnd()).width <= width)
      lines[lines.length - 1] = last + part;
    else lines.push(...splitToFit(part, (text) => context.measureText(text.trimEnd()).width <= width));
  }
  return lines;
}

/** Splits a word that is longer than a line, such as the trace in a link. */
function splitToFit(part: string, fits: (text: string) => boolean): string[] {
  if (fits(part) || part.length < 2) return [part];
  let end = part.length;
  while (end > 1 && !fits(part.slice(0, end))) end = Math.floor(end * 0.98);
  return [part.slice(0, end), ...splitToFit(part.slice(end), fits)];
}

// ── Elements ──────────────────────────────────────────────────────────────────────────────────────────────────────

function copyElement(element: Element, parent: SVGElement): void {
  if (
    element.matches(OMITTED_SELECTOR) ||
    !element.checkVisibility({ opacityProperty: true, visibilityProperty: true })
  )
    return;
  if (element instanceof SVGSVGElement) return copyDrawing(element, parent);
  const { left, top } = element.getBoundingClientRect();
  if (element instanceof HTMLCanvasElement) {
    const group = svgElement('g', { transform: `translate(${round(left)} ${round(top)})` });
    getDrawing(element)?.(new SvgPen(group));
    parent.append(group);
    return;
  }
  copyBox(element, parent);
  for (const child of element.childNodes) {
    if (child instanceof Element) copyElement(child, parent);
    else if (child instanceof Text) copyText(child, element, parent);
  }
}

function copyBox(element: Element, parent: SVGElement): void {
  const { left: x, top: y, width, height } = element.getBoundingClientRect();
  const style = getComputedStyle(element);
  const { borderTopLeftRadius } = style;
  // A gradient is approximated by its first colour.
  const [backgroundColor = style.backgroundColor] = /rgba?\([^)]*[1-9]\)/.exec(style.backgroundImage) ?? [];
  const isTransparent = isInvisiblePaint(backgroundColor);
  const radius = Number.parseFloat(borderTopLeftRadius);
  const rx = Math.min(borderTopLeftRadius.endsWith('%') ? (radius * width) / 100 : radius, width / 2, height / 2);
  const borderWidths = [
    style.borderTopWidth,
    style.borderRightWidth,
    style.borderBottomWidth,
    style.borderLeftWidth,
  ].map(Number.parseFloat) as [number, number, number, number];
  const [topWidth, rightWidth, bottomWidth, leftWidth] = borderWidths;
  const stroke = style.borderTopColor;
  if (borderWidths.every((side) => side === topWidth) && topWidth > 0) {
    const box = { x: x + topWidth / 2, y: y + topWidth / 2, width: width - topWidth, height: height - topWidth, rx };
    parent.append(
      svgElement('rect', {
        ...box,
        fill: isTransparent ? 'none' : backgroundColor,
        stroke,
        'stroke-width': topWidth,
        ...toDashes(style.borderTopStyle),
      }),
    );
    return;
  }
  if (style.backgroundImage.startsWith('repeating-')) appendStripes({ x, y, width, height, rx }, style, parent);
  else if (!isTransparent) parent.append(svgElement('rect', { x, y, width, height, rx, fill: backgroundColor }));
  const appendBorder = (d: string, strokeWidth: number, colour: string, lineStyle: string): void => {
    if (strokeWidth > 0)
      parent.append(svgElement('path', { d, stroke: colour, 'stroke-width': strokeWidth, ...toDashes(lineStyle) }));
  };
  appendBorder(`M${round(x)} ${round(y)}h${round(width)}`, topWidth, stroke, style.borderTopStyle);
  appendBorder(
    `M${round(x)} ${round(y + height)}h${round(width)}`,
    bottomWidth,
    style.borderBottomColor,
    style.borderBottomStyle,
  );
  appendBorder(`M${round(x)} ${round(y)}v${round(height)}`, leftWidth, style.borderLeftColor, style.borderLeftStyle);
  appendBorder(
    `M${round(x + width)} ${round(y)}v${round(height)}`,
    rightWidth,
    style.borderRightColor,
    style.borderRightStyle,
  );
}

function toDashes(borderStyle: string): Attributes {
  if (borderStyle === 'dashed') return { 'stroke-dasharray': '4 3' };
  return borderStyle === 'dotted' ? { 'stroke-dasharray': '2 2' } : {};
}

/** Approximates a repeating gradient by diagonal stripes of its first colour on its last. */
function appendStripes(box: Attributes, { backgroundImage }: CSSStyleDeclaration, parent: SVGElement): void {
  const colours = backgroundImage.match(/(?:rgba?|color)\([^)]*\)/g) ?? [];
  const id = `stripes-${parent.childElementCount}`;
  const tile = { width: 4.5, height: 4.5 };
  const pattern = svgElement('pattern', {
    id,
    ...tile,
    patternUnits: 'userSpaceOnUse',
    patternTransform: 'rotate(45)',
  });
  pattern.append(
    svgElement('rect', { ...tile, fill: colours.at(-1) ?? 'none' }),
    svgElement('rect', { ...tile, width: 2, fill: colours[0] ?? 'none' }),
  );
  parent.append(pattern, svgElement('rect', { ...box, fill: `url(#${id})` }));
}

/** Copies each line of a text node to the position at which the browser laid it out. */
function copyText(text: Text, element: Element, parent: SVGElement): void {
  const { data } = text;
  const { color, fontFamily, fontSize, fontWeight, letterSpacing } = getComputedStyle(element);
  const context = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
  context.font = `${fontWeight} ${fontSize} ${fontFamily}`;
  const { fontBoundingBoxAscent: ascent } = context.measureText('x');
  const lines: { x: number; y: number; text: string }[] = [];
  const range = document.createRange();
  for (const { 0: word, index } of data.matchAll(/\S+\s*/g)) {
    range.setStart(text, index);
    range.setEnd(text, index + word.trimEnd().length);
    const { left, top, width } = range.getBoundingClientRect();
    if (width === 0) continue;
    const last = lines.at(-1);
    if (last !== undefined && Math.abs(last.y - top) < 2) last.text += word.replace(/\s+/g, ' ');
    else lines.push({ x: left, y: top, text: word.replace(/\s+/g, ' ') });
  }
  const font = { 'font-family': fontFamily, 'font-size': Number.parseFloat(fontSize), 'font-weight': fontWeight };
  const spacing = letterSpacing === 'normal' ? {} : { 'letter-spacing': letterSpacing };
  for (const line of lines) {
    parent.append(
      svgElement('text', { x: line.x, y: line.y + ascent, fill: color, ...font, ...spacing }, line.text.trimEnd()),
    );
  }
}

// ── SVG ───────────────────────────────────────────────────────────────────────────────────────────────────────────

const GEOMETRY_ATTRIBUTES = [
  'id',
  'd',
  'x',
  'y',
  'x1',
  'y1',
  'x2',
  'y2',
  'dx',
  'dy',
  'cx',
  'cy',
  'r',
  'rx',
  'width',
  'height',
  'transform',
];
const PATTERN_ATTRIBUTES = ['patternUnits', 'patternTransform'];
/** The presentation attributes, with the defaults that can be omitted. */
const STYLE_DEFAULTS: Readonly<Record<string, string>> = {
  fill: 'rgb(0, 0, 0)',
  stroke: 'none',
  'stroke-width': '1px',
  'stroke-dasharray': 'none',
  'stroke-linecap': 'butt',
  'stroke-linejoin': 'miter',
  'paint-order': 'normal',
  opacity: '1',
  'fill-opacity': '1',
};
const FONT_ATTRIBUTES = ['font-family', 'font-size', 'font-weight', 'text-anchor'];

function copyDrawing(drawing: SVGSVGElement, parent: SVGElement): void {
  const { left, top, width } = drawing.getBoundingClientRect();
  const { width: viewBoxWidth } = drawing.viewBox.baseVal ?? { width: 0 };
  const scale = viewBoxWidth > 0 ? ` scale(${round(width / viewBoxWidth)})` : '';
  const group = svgElement('g', { transform: `translate(${round(left)} ${round(top)})${scale}` });
  for (const child of drawing.children) copyShape(child, group);
  parent.append(group);
}

function copyShape(shape: Element, parent: SVGElement): void {
  const style = getComputedStyle(shape);
  if (style.display === 'none' || style.visibility === 'hidden' || shape.matches(OMITTED_SELECTOR)) return;
  const attributes: Record<string, string> = {};
  for (const name of [...GEOMETRY_ATTRIBUTES, ...PATTERN_ATTRIBUTES]) {
    const value = shape.getAttribute(name);
    if (value !== null) attributes[name] = value;
  }
  const isText = shape instanceof SVGTextContentElement;
  if (shape instanceof SVGGeometryElement || isText) {
    const { fill, stroke } = style;
    // Skips invisible hit areas.
    if (isInvisiblePaint(fill) && isInvisiblePaint(stroke)) return;
    for (const [name, defaultValue] of Object.entries(STYLE_DEFAULTS)) {
      const value = style.getPropertyValue(name);
      if (value !== defaultValue) attributes[name] = value.replaceAll(/url\("?[^#]*(#[^")]+)"?\)/g, 'url($1)');
    }
  } else if (style.opacity !== '1') attributes['opacity'] = style.opacity;
  if (isText) for (const name of FONT_ATTRIBUTES) attributes[name] = style.getPropertyValue(name);
  const copy = svgElement(shape.localName, attributes satisfies Attributes);
  for (const child of shape.childNodes) {
    if (child instanceof Element) copyShape(child, copy);
    else if (isText && child.textContent !== null) copy.append(sanitizeForXml(child.textContent));
  }
  parent.append(copy);
}

function isInvisiblePaint(paint: string): boolean {
  return paint === 'none' || /^transparent$|^rgba\(.*, 0\)$|\/ 0\)$/.test(paint);
}

function round(pixels: number): number {
  return Math.round(pixels * 100) / 100;
}
