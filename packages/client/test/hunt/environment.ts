/**
 * Connects the client's simulation tests to `@polder/testing`, which supplies the seeds, virtual time, randomness and
 * reports. The server and all client processes run on one simulated host, because the checkers read the state of every
 * process.
 */
import { type Host, hasOccurred, type ProgramTypes, type Scenario, scenario, seconds } from '@polder/testing';
import { programs } from '@polder/testing/internal';
import { START_WALL_MS, sleepWithTimer, type TimerClock } from '../virtual-clock.ts';

const FINISHED = 'the workload has finished';
/** The time limit of a run. It catches hangs that the workload's own liveness checks miss. */
const MAX_RUN_US = seconds(24 * 3_600);

/** The part of the simulator that a workload uses. */
export interface Environment {
  readonly clock: HostClock;
  /** Adds a line to the report that is printed if the run fails. */
  log(text: string): void;
  /** Ends the run with a violation. Only the first violation counts. */
  violate(invariant: string, message: string): void;
  /** Counts a visit to a coverage point, which the scenario can require with `sometimes`. */
  reach(point: string): void;
}

/** Creates a scenario that runs `workload` once per seed. An uncaught error violates `errorInvariant`. */
export function clientScenario(
  name: string,
  errorInvariant: string,
  workload: (environment: Environment) => Promise<void>,
): Scenario<ProgramTypes> {
  const start = (host: Host) => {
    const violate = (invariant: string, message: string): void => host.fail(message, invariant);
    const log = (text: string): void => host.createCallSiteReporter()?.({ type: 'print', data: `${text}\n` });
    const onError = (error: unknown): true => {
      violate(errorInvariant, `Unexpected error: ${describeError(error)}`);
      return true;
    };
    const unmuteWarnings = muteWarnings();
    const reach = (point: string): void => host.mark(point);
    workload({ clock: new HostClock(host), log, violate, reach }).then(() => host.mark(FINISHED), onError);
    return { onFrame: () => {}, onOperation: () => {}, onError, end: unmuteWarnings };
  };
  const replicas = programs({ name, members: 1, onlyPromises: true, whereOf: () => null, start });
  return scenario({ name, replicas, faultPhaseUs: 0 }).eventually(FINISHED, {
    withinUs: MAX_RUN_US,
    holds: hasOccurred(FINISHED),
  });
}

export function describeError(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : typeof error;
}

/**
 * Mutes process warnings, and returns a function that unmutes them. Workers emit a warning whenever a callback throws,
 * and the workloads' callbacks throw on purpose.
 */
function muteWarnings(): () => void {
  const original = Object.getOwnPropertyDescriptors(process).emitWarning;
  process.emitWarning = () => {};
  return () => void Object.defineProperty(process, 'emitWarning', original);
}

interface Timer {
  readonly dueMs: number;
  readonly wake: () => void;
  cancel: () => void;
}

/** The client's `Clock` on a simulated host. */
export class HostClock implements TimerClock {
  readonly #host: Host;
  readonly #startUs: number;
  readonly #timers = new Set<Timer>();
  #skippedMs = 0;

  constructor(host: Host) {
    this.#host = host;
    this.#startUs = host.nowUs();
  }

  monotonicMs(): number {
    return Math.round((this.#host.nowUs() - this.#startUs) / 1_000) + this.#skippedMs;
  }

  wallMs(): number {
    return START_WALL_MS + this.monotonicMs();
  }

  random(): number {
    return this.#host.draw(2 ** 32) / 2 ** 32;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return sleepWithTimer(this, ms, signal);
  }

  setTimer(ms: number, wake: () => void): () => void {
    const timer = { dueMs: this.monotonicMs() + Math.max(1, Math.trunc(ms)), wake, cancel: () => {} };
    this.#timers.add(timer);
    this.#schedule(timer);
    return () => {
      this.#timers.delete(timer);
      timer.cancel();
    };
  }

  /**
   * Jumps forward in time. Overdue timers fire after the jump, so a periodic task runs only once for the skipped
   * interval.
   */
  jump(ms: number): void {
    this.#skippedMs += ms;
    for (const timer of this.#timers) {
      timer.cancel();
      this.#schedule(timer);
    }
  }

  #schedule(timer: Timer): void {
    timer.cancel = this.#host.setTimer(1_000 * Math.max(0, timer.dueMs - this.monotonicMs()), () => {
      this.#timers.delete(timer);
      timer.wake();
    });
  }
}
