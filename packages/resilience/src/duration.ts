/** What Polder's other packages need. These names are not public, and may change in any release. */
export { type DurationWithUnit, parseDuration, parseDurationWithUnit } from './base/duration.ts';
