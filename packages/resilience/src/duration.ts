/** What Polder's other packages need. These names are not public, and may change in any release. */
export { parseDuration } from './base/duration.ts';
