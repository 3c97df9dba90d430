/** Writes SVG elements with plain attributes only, because a saved file has no style sheet. */
const NAMESPACE = 'http://www.w3.org/2000/svg';

export type Attributes = Readonly<Record<string, string | number>>;

export function svgElement(name: string, attributes: Attributes = {}, text = ''): SVGElement {
  const element = document.createElementNS(NAMESPACE, name);
  for (const [key, value] of Object.entries(attributes)) {
    element.setAttribute(key, typeof value === 'number' ? String(Math.round(value * 100) / 100) : value);
  }
  if (text !== '') element.textContent = sanitizeForXml(text);
  return element;
}

/** Replaces the characters that XML forbids even in escaped form. */
export function sanitizeForXml(text: string): string {
  return text.replace(/[\p{Cc}\p{Cs}\ufffe\uffff]/gu, ' ');
}
