/** Prints progress, failures and a summary, instead of a line for each of several hundred files. */
import { DefaultReporter, type TestModule, type TestSpecification } from 'vitest/node';

const FILES_PER_LINE = 50;

export default class ProgressReporter extends DefaultReporter {
  #fileCount = 0;
  #finishedCount = 0;
  #startedMs = 0;

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#fileCount = specifications.length;
    this.#finishedCount = 0;
    this.#startedMs = performance.now();
  }

  protected override printTestModule(module: TestModule): void {
    if (module.state() === 'failed' || this.#fileCount < FILES_PER_LINE) super.printTestModule(module);
    // A terminal already shows Vitest's live counters.
    if (++this.#finishedCount % FILES_PER_LINE !== 0 || this.isTTY) return;
    const seconds = Math.round((performance.now() - this.#startedMs) / 1_000);
    this.log(` ${this.#finishedCount} of ${this.#fileCount} files after ${seconds} s`);
  }
}
