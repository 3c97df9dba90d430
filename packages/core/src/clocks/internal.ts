/** What Polder's other packages need. These names are not public, and may change in any release. */

export {
  type Chart,
  type ChartArrow,
  type ChartBar,
  ChartBuilder,
  type ChartClock,
  type ChartLane,
  type ChartMark,
  type ChartSpan,
  type ChartTone,
} from './chart.ts';
export { escapeMarkup } from './chart-drawing.ts';
export {
  checkEvent,
  countRaces,
  directCauses,
  eventName,
  printableText,
  shiVizDelimiter,
  shiVizHeader,
  spaceTimeSvg,
  spaceTimeText,
} from './event-log/index.ts';
export { compareHybridTimes } from './hybrid-clock.ts';
export { decodeVectorClock, encodeVectorClock } from './vector-clock-codec.ts';
