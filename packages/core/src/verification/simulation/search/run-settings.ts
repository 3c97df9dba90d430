/**
 * The default settings and the deadlines of a run. `troubleUs` is the length of the fault phase. `paceUs` is the time
 * unit for scheduling faults, roughly the protocol's election timeout.
 */
import { milliseconds, seconds } from './spec.ts';

export const DEFAULTS = {
  clients: 3,
  /** A client's think time: the pause between its operations. */
  thinkUs: milliseconds(20),
  timeoutUs: milliseconds(600),
  troubleUs: seconds(4),
  paceUs: milliseconds(100),
} as const;

/** About 1 in N seeds gets the extra fault from `Scenario.afterwards`, once the members are idle. */
export const EXTRA_FAULT_ONE_IN = 4;
/**
 * The liveness deadline, in multiples of `paceUs`. After the fault phase, the run first waits for operations to succeed
 * again. Then it waits for pending operations to get their responses. Each wait gets the full deadline.
 */
export const LIVENESS_DEADLINE_FACTOR = 60;
/**
 * Grace period after the fault phase, in multiples of `paceUs`. During this period, an operation may still go
 * unanswered: members may be starting up or electing a leader, or a message may have been lost.
 */
export const GRACE_FACTOR = 10;
