/** What Polder's other packages need. These names are not public, and may change in any release. */

export * from './chart.ts';
export { escapeMarkup } from './chart-drawing.ts';
export { directCauses } from './event-log/causal-chain.ts';
export { checkEvent } from './event-log/event-recorder.ts';
export { countRaces, summarizeRaces } from './event-log/races.ts';
export { shiVizDelimiter, shiVizHeader } from './event-log/shiviz-writer.ts';
export { eventName, formatLine, printableText, spaceTimeSvg, spaceTimeText } from './event-log/space-time.ts';
export { compareHybridTimes } from './hybrid-clock.ts';
export { decodeVectorClock, encodeVectorClock } from './vector-clock-codec.ts';
