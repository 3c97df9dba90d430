import type { EventCollector } from './events.ts';

/** Matches lines that may be part of an event: a bracket, a member of an object, a keyword of EDN or a comment. */
const PART_OF_EVENT = /[{}[\]]|"\s*:|(?:^|\s):\w|^\s*(?:[;,]|\)\s*$)/;

/**
 * Removes the lines above the first event and below the last one, such as a title. The other lines keep their numbers.
 * `event` matches the start of a line with an event. If one of these lines may be part of a damaged event, nothing is
 * removed, so that the reader reports the damage.
 */
export function stripHeaderAndFooter(text: string, event: RegExp, collector: EventCollector): string {
  const start = Math.max(0, text.search(event));
  const above = text.slice(0, start).split('\n').slice(0, -1);
  if (above.some((line) => PART_OF_EVENT.test(line))) return text;
  for (const [i, line] of above.entries())
    if (line.trim() !== '') collector.leaveOut('lines above the first event', i + 1);
  const events = text.slice(start).trimEnd();
  const end = endOfEvents(events);
  if (end === events.length) return '\n'.repeat(above.length) + events;
  const before = above.length + events.slice(0, end).split('\n').length;
  for (const [i, line] of events
    .slice(end + 1)
    .split('\n')
    .entries()) {
    if (line.trim() !== '') collector.leaveOut('lines below the last event', before + i + 1);
  }
  return '\n'.repeat(above.length) + events.slice(0, end);
}

function endOfEvents(text: string): number {
  let end = text.length;
  for (;;) {
    const newline = text.lastIndexOf('\n', end - 1);
    // The first line has an event.
    if (newline < 0 || PART_OF_EVENT.test(text.slice(newline + 1, end))) return end;
    end = newline;
  }
}
