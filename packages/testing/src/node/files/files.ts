import type { DiskOperation, DiskResult } from '@polder/core/internal';
import type { Host, ReportAction } from '../../runtime/host.ts';
import { CALLS, type Call, type Steps } from './calls.ts';
import { Kernel } from './kernel.ts';
import type { ProgramFiles } from './program-files.ts';

/** A no-op disk operation, used only to wait for the disk's latency. */
const NOOP_OPERATION: DiskOperation = { type: 'size', file: '' };

/** Performs the calls of `node:fs` for one process: synchronously, or step by step with the disk's latency. */
export class Files {
  readonly kernel: Kernel;
  readonly host: Host;
  /** One resume callback for each call that is waiting for the disk. */
  readonly #waiters: (() => void)[] = [];

  constructor(host: Host, programFiles: ProgramFiles, print: (bytes: Uint8Array) => void) {
    this.host = host;
    this.kernel = new Kernel(host, programFiles, print);
  }

  /** Performs a call synchronously. */
  callSync(name: string, ...args: unknown[]): unknown {
    const reportAction = this.host.createCallSiteReporter();
    const steps = (CALLS[name] as Call)(this, ...args);
    for (;;) {
      const step = this.#runStep(steps, reportAction);
      if (step.done) return step.value;
    }
  }

  /** Returns the text of a file that is on the member's disk, or null. */
  readFromSimulatedDisk(path: string): string | null {
    return this.kernel.isOnSimulatedDisk(path) ? (this.callSync('readFile', path, 'utf8') as string) : null;
  }

  /** Starts an asynchronous call. Like Node's callback API, it throws synchronously for an invalid argument. */
  callAsync(
    name: string,
    args: readonly unknown[],
    reportAction = this.host.createCallSiteReporter(),
  ): Promise<unknown> {
    const steps = (CALLS[name] as Call)(this, ...args);
    try {
      return this.#runToCompletion(steps, this.#runStep(steps, reportAction), reportAction);
    } catch (error) {
      if (error instanceof TypeError || error instanceof RangeError) throw error;
      return Promise.reject(error);
    }
  }

  async #runToCompletion(
    steps: Steps<unknown>,
    firstStep: ReturnType<Steps<unknown>['next']>,
    reportAction: ReportAction | null,
  ): Promise<unknown> {
    let step = firstStep;
    while (!step.done) {
      const result = await (step.value === undefined ? this.#waitForDisk() : this.host.submit(step.value));
      step = this.#runStep(steps, reportAction, result);
    }
    return step.value;
  }

  #runStep(
    steps: Steps<unknown>,
    reportAction: ReportAction | null,
    result?: DiskResult,
  ): ReturnType<Steps<unknown>['next']> {
    this.kernel.reportAction = reportAction;
    return steps.next(result);
  }

  /** Waits for the disk. Calls that wait at the same time resume in any order, as in Node's thread pool. */
  #waitForDisk(): Promise<undefined> {
    void this.host.submit(NOOP_OPERATION).then(() => {
      const index = this.#waiters.length === 1 ? 0 : this.host.draw(this.#waiters.length);
      for (const resume of this.#waiters.splice(index, 1)) resume();
    });
    return new Promise((resolve) => this.#waiters.push(() => resolve(undefined)));
  }
}
