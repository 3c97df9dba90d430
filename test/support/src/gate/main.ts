/**
 * The CI gate: runs a test suite under the retry and skip rules in test/README.md.
 *
 * Usage: `node main.ts SUMMARY COMMAND...`, where COMMAND eventually runs Vitest. Appends `counts PASSED FAILED`,
 * `took SECONDS FILE` for each file, and human-readable notes to the file SUMMARY. Exits with 1 if anything failed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { temporaryDirectory } from '../directories.ts';
import { type FileResult, REPORT_VARIABLE } from './reporter.ts';

const ALLOWED_SKIPS_PATH = '.ci/allowed-skips.json';
const MAX_ALLOWED_SKIPS = 5;
/** If more files than this fail, the cause is unlikely to be flakiness, so none is retried. */
const MAX_RETRIED_FILES = 5;

const [summaryPath = '', ...command] = process.argv.slice(2);
const skipReasonsByFile: Record<string, string> = JSON.parse(readFileSync(ALLOWED_SKIPS_PATH, 'utf8'));
/** Failures of the run as a whole, as opposed to failures in one test file. */
const runFailures: string[] = [];

// On a timeout, CI signals the whole process group. This process survives to report the unfinished files.
let isTerminated = false;
process.on('SIGTERM', () => (isTerminated = true));

function appendToSummary(line: string): void {
  appendFileSync(summaryPath, `${line}\n`);
}

function listFailures({ file, failures, skips }: FileResult): readonly string[] {
  // Tests after a failed `beforeAll` count as skipped. Listing them would hide the real failure.
  if (failures.length > 0 || skipReasonsByFile[file]) return failures;
  return skips.map(
    (title) => `${title} was skipped. Install what it needs, or give a reason in ${ALLOWED_SKIPS_PATH}.`,
  );
}

const hasFailed = (result: FileResult): boolean => listFailures(result).length > 0;

async function runVitest([program = '', ...args]: readonly string[]): Promise<FileResult[]> {
  const reportPath = join(temporaryDirectory(), 'report.jsonl');
  writeFileSync(reportPath, '');
  const reporters = ['--reporter=default', `--reporter=${join(import.meta.dirname, 'reporter.ts')}`];
  const env = { ...process.env, CI: 'true', [REPORT_VARIABLE]: reportPath };
  const [code, signal] = await once(spawn(program, [...args, ...reporters], { env, stdio: 'inherit' }), 'exit');
  const lines = readFileSync(reportPath, 'utf8').split('\n').slice(0, -1);
  const reportEntries = lines.map((line): FileResult => JSON.parse(line));
  const results = [...new Map(reportEntries.map((result) => [result.file, result])).values()];
  const commandLine = [program, ...args].join(' ');
  if (results.length === 0) runFailures.push(`${commandLine}: No test ran.`);
  else if (code !== 0 && !isTerminated && (code !== 1 || results.every(({ failures }) => failures.length === 0)))
    runFailures.push(`${commandLine}: It ended with ${code ?? signal}, which no failed test explains.`);
  return results;
}

/**
 * Reruns each failed file once, on its own. Retries nothing if too many files failed, or if a failed file does not use
 * real time, because its failure is then deterministic.
 */
async function retryFailedFiles(results: readonly FileResult[]): Promise<FileResult[]> {
  const failedResults = results.filter(hasFailed);
  if (failedResults.length > MAX_RETRIED_FILES || !failedResults.every(({ usesRealTime }) => usesRealTime))
    return [...results];
  const finalResults = results.filter((result) => !hasFailed(result));
  for (const firstResult of failedResults) {
    if (!isTerminated) appendToSummary(`RETRIED ${firstResult.file}: ${listFailures(firstResult).join('; ')}`);
    const retryResults = isTerminated ? [] : await runVitest(['vitest', 'run', resolve(firstResult.file)]);
    finalResults.push(...(retryResults.length > 0 ? retryResults : [firstResult]));
  }
  return finalResults;
}

if (Object.keys(skipReasonsByFile).length > MAX_ALLOWED_SKIPS)
  runFailures.push(
    `${ALLOWED_SKIPS_PATH}: It names more than ${MAX_ALLOWED_SKIPS} files. Enable some of the skipped tests.`,
  );

const results = await retryFailedFiles(await runVitest(command));
const failures = [
  ...runFailures,
  ...results.flatMap((result) => listFailures(result).map((failure) => `${result.file}: ${failure}`)),
];
for (const { file, skips } of results)
  if (skips.length > 0 && skipReasonsByFile[file])
    appendToSummary(`SKIPPED ${skips.length} in ${file}: ${skipReasonsByFile[file]}`);
for (const { file, durationMs } of results) appendToSummary(`took ${Math.round(durationMs / 1_000)} ${file}`);
for (const failure of failures) appendToSummary(`FAILED ${failure}`);
appendToSummary(`counts ${results.reduce((sum, { passed }) => sum + passed, 0)} ${failures.length}`);
process.exitCode = failures.length > 0 ? 1 : 0;
