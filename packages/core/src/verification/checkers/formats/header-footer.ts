import type { EventCollector } from './events.ts';

/**
 * Matches lines that may be part of an event: those with a bracket, an object property, an EDN keyword or a comment.
 */
const EVENT_FRAGMENT_PATTERN = /[{}[\]]|"\s*:|(?:^|\s):\w|^\s*(?:[;,]|\)\s*$)/;

/**
 * Removes any text, such as a title, before the first event or after the last. Line numbers are preserved.
 * `eventPattern` matches the start of an event's line. Lines that may belong to a damaged event are kept, so that the
 * parser reports the damage.
 */
export function stripHeaderAndFooter(text: string, eventPattern: RegExp, collector: EventCollector): string {
  const start = Math.max(0, text.search(eventPattern));
  const headerLines = text.slice(0, start).split('\n').slice(0, -1);
  if (headerLines.some((line) => EVENT_FRAGMENT_PATTERN.test(line))) return text;
  for (const [i, line] of headerLines.entries())
    if (line.trim() !== '') collector.skipLine('lines above the first event', i + 1);
  const body = text.slice(start).trimEnd();
  const end = findEndOfEvents(body);
  if (end === body.length) return '\n'.repeat(headerLines.length) + body;
  const linesBeforeFooter = headerLines.length + body.slice(0, end).split('\n').length;
  for (const [i, line] of body
    .slice(end + 1)
    .split('\n')
    .entries()) {
    if (line.trim() !== '') collector.skipLine('lines below the last event', linesBeforeFooter + i + 1);
  }
  return '\n'.repeat(headerLines.length) + body.slice(0, end);
}

function findEndOfEvents(text: string): number {
  let end = text.length;
  for (;;) {
    const newline = text.lastIndexOf('\n', end - 1);
    // Stop at the first line, which is known to hold an event.
    if (newline < 0 || EVENT_FRAGMENT_PATTERN.test(text.slice(newline + 1, end))) return end;
    end = newline;
  }
}
