/** The time limits from which those of several folders are derived. */

/** How long a request may go unanswered before the member's health is probed. It is also the probe's shortest timeout. */
export const PROBE_AFTER_MS = 1_000;
/** How long the client needs to leave an unresponsive member. */
export const FAILOVER_MS = 2 * PROBE_AFTER_MS;
/** How long the requests of a call with `timeout: 0` may take, which tries once to get a lock or a permit. */
export const TRY_ONCE_TIMEOUT_MS = 5_000;
