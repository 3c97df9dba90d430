export { directCauses, shortestChain } from './causal-chain.ts';
export { inCausalOrder } from './causal-order.ts';
export type { ClockProblem } from './check-clocks.ts';
export type { EventId, EventKind, EventReference, LoggedEvent, StoredEvent } from './event.ts';
export { buildEventLog, EventLog, type EventLogResult } from './event-log.ts';
export { type EventRange, EventRanges } from './event-ranges.ts';
export {
  checkEvent,
  type EventDetails,
  EventRecorder,
  type EventRecorderOptions,
} from './event-recorder.ts';
export {
  type ClockHeaders,
  extractClock,
  injectClock,
  type Propagation,
} from './propagation.ts';
export { countRaces, findRaces, type Race } from './races.ts';
export { type ShiVizPatterns } from './shiviz-pattern.ts';
export { readShiViz, type Trace } from './shiviz-reader.ts';
export { formatShiViz, shiVizDelimiter, shiVizHeader, writeShiViz } from './shiviz-writer.ts';
export {
  eventName,
  printableText,
  spaceTimeSvg,
  spaceTimeText,
} from './space-time.ts';
