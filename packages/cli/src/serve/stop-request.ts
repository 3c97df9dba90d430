/** Handles the request to shut down `polder serve`, and enforces its deadline. */
import { once } from 'node:events';

/**
 * The shutdown timeout. It is shorter than the 15 s after which the deployment examples send SIGKILL, so that the
 * process can still log why its shutdown failed.
 */
const SHUTDOWN_TIMEOUT_MS = 12_000;
const SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/** Fires on SIGTERM and SIGINT, and optionally when stdin ends, which means that the parent process has ended. */
export class StopRequest {
  readonly #controller = new AbortController();
  readonly whenRequested: Promise<'requested'> = once(this.#controller.signal, 'abort').then(() => 'requested');
  readonly #memberName: string;
  #deadlineTimer: NodeJS.Timeout | undefined;
  #isReleased = false;

  constructor(memberName: string, stopOnStdinClose: boolean) {
    this.#memberName = memberName;
    for (const signal of SIGNALS) process.once(signal, this.#onRequest);
    if (stopOnStdinClose) process.stdin.once('end', this.#onRequest).once('error', this.#onRequest).resume();
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  readonly #onRequest = (): void => {
    if (this.#isReleased) return;
    this.#deadlineTimer ??= setTimeout(() => this.killProcess(), SHUTDOWN_TIMEOUT_MS);
    this.#controller.abort();
  };

  /** Kills this process when disk I/O hangs. `process.exit` would hang too, because it joins libuv's blocked thread. */
  killProcess(): never {
    const problem = 'did not release its files in time (CloseTimeout), so the process kills itself';
    process.stderr.write(`error: ${this.#memberName} ${problem}. No acknowledged write is lost. Check the disk.\n`);
    process.kill(process.pid, 'SIGKILL');
    // In a container, PID 1 is immune to its own SIGKILL.
    return process.abort();
  }

  /** Restores the default signal handling, so that a signal can still kill the process if it hangs while exiting. */
  release(): void {
    this.#isReleased = true;
    clearTimeout(this.#deadlineTimer);
    for (const signal of SIGNALS) process.off(signal, this.#onRequest);
  }
}
