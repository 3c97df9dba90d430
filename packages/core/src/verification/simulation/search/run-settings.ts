/** The default settings and the deadlines of a run. */
import { milliseconds, seconds } from './spec.ts';

export const DEFAULTS = {
  clients: 3,
  thinkUs: milliseconds(20),
  timeoutUs: milliseconds(600),
  troubleUs: seconds(4),
  paceUs: milliseconds(100),
} as const;

/** About 1 in N seeds gets the extra fault from `Scenario.afterwards`, once the members are idle. */
export const EXTRA_FAULT_ONE_IN = 4;
/**
 * The liveness deadline, in multiples of `paceUs`. It applies separately to two waits after the fault phase: for
 * operations to succeed again, and then for pending operations to get their responses.
 */
export const LIVENESS_FACTOR = 60;
/**
 * Grace period after the fault phase, in multiples of `paceUs`. During this period, members may still leave an
 * operation unanswered, because they are starting up, are electing a leader, or have lost a message.
 */
export const GRACE_FACTOR = 10;
