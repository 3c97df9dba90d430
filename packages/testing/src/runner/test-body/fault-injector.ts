/**
 * Faults for test bodies. A body lasts a few milliseconds and its tasks share one process, so a scenario's faults, which
 * hit a whole member at a random time, would miss. These faults hit one response.
 */
import { PolderError } from '@polder/core/base/internal';
import { milliseconds, seconds } from '@polder/core/simulation/internal';
import type { Receiver } from '../../node/modules/application.ts';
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

/**
 * What a fault hits. A quiet host, such as a member of a Polder cluster, mostly sends responses for which the program
 * does not wait, so its connections are counted apart and get a fixed share of the faults.
 */
type Target = `${BodyFault} ${'program' | 'quiet'}`;
/** One in this many faults hits a connection to a quiet host, if there are other responses too. */
const QUIET_ODDS = 5;

export type ResponseCounts = ReadonlyMap<Target, number>;

/** Injects at most one fault into one run. A report therefore needs no shrinking, and a single retry always succeeds. */
export class FaultInjector {
  /** The number of responses that each fault could have hit. */
  readonly responseCounts = new Map<Target, number>();
  /** The duration of the injected pause, or 0. */
  pausedUs = 0;
  readonly #target: Target | undefined;
  readonly #targetIndex: number = -1;

  /** `expected` holds the `responseCounts` of a run without faults. */
  constructor(host: Host, faults: readonly BodyFault[], expected: ResponseCounts) {
    if (faults.length === 0) return;
    const fault = faults[host.draw(faults.length)] as BodyFault;
    const isQuiet =
      expected.has(`${fault} quiet`) && (!expected.has(`${fault} program`) || host.draw(QUIET_ODDS) === 0);
    this.#target = `${fault} ${isQuiet ? 'quiet' : 'program'}`;
    // The margin covers longer runs, and leaves some runs without a fault.
    this.#targetIndex = host.draw(1 + Math.floor(1.2 * (expected.get(this.#target) ?? 0)));
  }

  onResponse(connection: Connection, receiver: Receiver): void {
    const kind = receiver.hostNames.isQuiet(connection.peer) ? 'quiet' : 'program';
    const peer = `member ${connection.peer}`;
    if (this.#countResponse(`pause ${kind}`)) connection.stall(this.#pause(peer, receiver));
    if (!this.#countResponse(`lostResponse ${kind}`)) return;
    receiver.host.createCallSiteReporter()?.({ type: 'responseFault', peer, pauseUs: null });
    connection.abort();
  }

  /** Returns for how many microseconds a Polder client must withhold its result. */
  onResult(receiver: Receiver): number {
    return this.#countResponse('pause program') ? this.#pause('the store', receiver) : 0;
  }

  /** Returns whether the fault hits this response. */
  #countResponse(target: Target): boolean {
    const index = this.responseCounts.get(target) ?? 0;
    this.responseCounts.set(target, index + 1);
    return target === this.#target && index === this.#targetIndex;
  }

  /** Begins a pause, and returns its duration. */
  #pause(peer: string, { host, clientObserver }: Receiver): number {
    this.pausedUs = PAUSES_US[host.draw(PAUSES_US.length)] as number;
    host.createCallSiteReporter()?.({ type: 'responseFault', peer, pauseUs: this.pausedUs });
    clientObserver.pauseRenewals(this.pausedUs);
    return this.pausedUs;
  }
}
