/**
 * A Vitest reporter for the CI gate (main.ts). It appends one JSON line per result, so even a killed run leaves a
 * report.
 */
import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { SerializedError } from 'vitest';
import type { Reporter, TestModule, TestSpecification } from 'vitest/node';

export interface FileResult {
  /** Relative to the repository's root. */
  readonly file: string;
  /** Whether the file used a process, thread or socket, and so may be flaky. Only such files are retried. */
  readonly usesRealTime: boolean;
  readonly passed: number;
  /** The time for the file's imports, hooks and tests. */
  readonly durationMs: number;
  /** Titles of failed tests, and errors outside of tests. */
  readonly failures: readonly string[];
  /** Titles of skipped tests. */
  readonly skips: readonly string[];
}

export const REPORT_VARIABLE = 'VITEST_GATE_REPORT';

/** The file name used for errors that Vitest cannot attribute to a file. */
const UNKNOWN_FILE = 'Vitest';

const firstLine = ({ message }: SerializedError): string => String(message).split('\n', 1)[0] ?? '';

function summarizeModule(module: TestModule): Omit<FileResult, 'file'> {
  const failures = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors().map(firstLine));
  // An empty suite must have been skipped, because Vitest fails any other empty suite.
  const skips = [...module.children.allSuites()]
    .filter(({ children }) => children.size === 0)
    .map(({ fullName }) => fullName);
  let passed = 0;
  for (const test of module.children.allTests()) {
    const { state } = test.result();
    if (test.options.retry) failures.push(`${test.fullName} has the option retry. Remove it: only the gate retries.`);
    else if (test.options.fails) failures.push(`${test.fullName} is marked as expected to fail. Fix it.`);
    else if (state === 'passed') passed++;
    else (state === 'skipped' ? skips : failures).push(test.fullName);
  }
  const { collectDuration, duration } = module.diagnostic();
  const durationMs = collectDuration + duration;
  return { usesRealTime: module.meta().usesRealTime === true, passed, durationMs, failures, skips };
}

/** Writes the gate's report. If the report has several lines for one test file, the last line counts. */
export default class GateReporter implements Reporter {
  readonly #reportPath = process.env[REPORT_VARIABLE] ?? '';
  readonly #results = new Map<string, FileResult>();

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    for (const { moduleId } of specifications) this.#addFailure(moduleId, 'The file did not run to its end.');
  }

  onTestModuleEnd(module: TestModule): void {
    if (['passed', 'failed', 'skipped'].includes(module.state()))
      this.#write({ file: relative('', module.moduleId), ...summarizeModule(module) });
  }

  onTestRunEnd(_modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    for (const error of unhandledErrors) {
      const path = error['VITEST_TEST_PATH'];
      this.#addFailure(typeof path === 'string' ? path : UNKNOWN_FILE, `Unhandled error: ${firstLine(error)}`);
    }
  }

  #addFailure(path: string, failure: string): void {
    const file = relative('', path);
    const result = this.#results.get(file) ?? { file, passed: 0, durationMs: 0, failures: [], skips: [] };
    // Clear `usesRealTime`, so that the file is never retried. An unhandled error may come from an earlier file in the
    // same worker, and a retry would not run that file.
    this.#write({ ...result, usesRealTime: false, failures: [...result.failures, failure] });
  }

  #write(result: FileResult): void {
    this.#results.set(result.file, result);
    appendFileSync(this.#reportPath, `${JSON.stringify(result)}\n`);
  }
}
