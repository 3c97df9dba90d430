/**
 * Faults for test bodies. A body lasts a few milliseconds and its tasks share one process, so a scenario's faults, which
 * hit a whole member at a random time, would miss. These faults hit one response on one connection.
 */
import { PolderError } from '@polder/core/base';
import { milliseconds, seconds } from '@polder/core/simulator';
import type { Connection } from '../../node/network/connection.ts';
import type { Host } from '../../runtime/host.ts';

export const BODY_FAULTS = ['pause', 'lostResponse'] as const;
export type BodyFault = (typeof BODY_FAULTS)[number];

export const MAX_PAUSE_US = seconds(65);
/** Each duration is a little longer than common timeouts and leases. */
const PAUSES_US = [milliseconds(150), seconds(1.5), seconds(12), seconds(35), MAX_PAUSE_US];

/**
 * Ends the `faults` of a simulated test body, so that it can read the final state for its assertions. Throws
 * `InvalidOptions` outside `simulate(body)`.
 */
export function stopFaults(): void {
  // Inside the simulator, `TestCollector` replaces this function.
  throw new PolderError(
    'InvalidOptions',
    '`stopFaults` was called outside the simulator. Call it in the body of `simulate(body)`.',
  );
}

/** Injects at most one fault into one run. A report therefore needs no shrinking, and a single retry always succeeds. */
export class FaultInjector {
  /** The number of responses that a fault could have hit. */
  responseCount = 0;
  /** The duration of the injected pause, or 0. */
  pausedUs = 0;
  readonly #fault: BodyFault | undefined;
  readonly #targetIndex: number = -1;

  /** `expectedResponses` is the `responseCount` of a run without faults. */
  constructor(host: Host, faults: readonly BodyFault[], expectedResponses: number) {
    if (faults.length === 0) return;
    this.#fault = faults[host.draw(faults.length)];
    // The margin covers longer runs, and leaves some runs without a fault.
    this.#targetIndex = host.draw(1 + Math.floor(1.2 * expectedResponses));
  }

  onResponse(connection: Connection, host: Host): void {
    if (this.responseCount++ !== this.#targetIndex) return;
    const pauseUs = this.#fault === 'pause' ? (PAUSES_US[host.draw(PAUSES_US.length)] as number) : null;
    host.createCallSiteReporter()?.({ type: 'responseFault', peer: `member ${connection.peer}`, pauseUs });
    if (pauseUs === null) return connection.abort();
    this.pausedUs = pauseUs;
    connection.stall(pauseUs);
  }
}
