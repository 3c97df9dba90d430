import type { StandIn } from '../modules/resolver.ts';
import { threadStreamOf } from './thread-stream.ts';

/** Packages that need native code or a blocked thread, and what every program gets instead. */
export const STAND_INS: Readonly<Record<string, StandIn>> = {
  // Synchronous calls take no virtual time.
  'atomic-sleep': () => () => {},
  'thread-stream': threadStreamOf,
};
