/** Searches for the bugs planted in test/services, and formats their failure reports as `polder hunt` does. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatStory, type ProtocolTypes, type Scenario, type Trace } from '@polder/core/simulation';
import { seedCount } from '@polder/test-support/seeds';
import { root } from '@polder/test-support/tree';
import { narrateRun, record, run, shrink } from '@polder/testing';
import { expect } from 'vitest';

/** Shrinking takes most of the time, and a partly shrunk run must cite the faulty line, too. */
const MAX_SHRINK_RUNS = seedCount({ sample: 20, full: 300 });

export type AnyScenario = Scenario<ProtocolTypes>;

/**
 * A planted bug. `code` is a snippet of the faulty line. `pattern` matches the sentence of the failure report that
 * must cite this line.
 */
export type Bug = readonly [name: string, service: string, code: string, pattern: RegExp];

export async function loadScenario(service: string): Promise<AnyScenario> {
  const module = await import(/* @vite-ignore */ join(root, `test/services/${service}.scenario.ts`));
  return (module as { default: AnyScenario }).default;
}

/** Returns the failure report of the first failing seed, without line wrapping. */
export async function findFirstFailureReport(scenario: AnyScenario, maxRuns = MAX_SHRINK_RUNS): Promise<string> {
  const [firstViolation] = (await run(scenario, { seeds: 100, onSeed: ({ violation }) => violation === null }))
    .violations;
  if (firstViolation === undefined) throw new Error('None of the 100 seeds violates an invariant.');
  const { trace } = await shrink(scenario, (await record(scenario, firstViolation.seed)).trace as Trace, { maxRuns });
  const output = await narrateRun(scenario, trace.seed, trace);
  const report = formatStory(output.story, { members: trace.members, widthColumns: 2_000 });
  return `seed ${firstViolation.seed}\n${report}`;
}

/**
 * Expects the failure report to have a sentence that matches `pattern` and cites the source line containing
 * `code`. The report must also quote that line.
 */
export function expectCitesLine(report: string, file: string, code: string, pattern: RegExp): void {
  const lines = readFileSync(file, 'utf8').split('\n');
  const line = lines.findIndex((each) => each.includes(code)) + 1;
  const name = file.replace(/.*\//, '');
  const locationPattern = new RegExp(`${name}:(?:\\d+, called in line )*${line}[,)]`);
  expect(
    report.split('\n').filter((reportLine) => pattern.test(reportLine) && locationPattern.test(reportLine)),
    report,
  ).not.toEqual([]);
  expect(report.replace(/ +/g, ' ')).toContain(`${name}:${line} ${lines[line - 1]?.trim()}`);
  expect(report).not.toMatch(/node_modules|HTTP\/1|sends (?:data|ack|open) /);
}

export async function expectBugReported([, service, code, pattern]: Bug): Promise<void> {
  const report = await findFirstFailureReport(await loadScenario(service));
  expectCitesLine(report, join(root, `test/services/${service}.mjs`), code, pattern);
}
