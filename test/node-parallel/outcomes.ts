/** Runs Node's tests in child processes, each in a network namespace with only a loopback interface. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { isFullRun } from '@polder/test-support/seeds';
import { COMMON_HELPERS, selectTests } from './test-selection.ts';

const UNSHARE_ARGS = ['--user', '--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
/** Processes are recycled because tests may change global state and the HTTP tests leak memory. */
const TESTS_PER_PROCESS = 40;
const IDLE_TIMEOUT_MS = 60_000;
/** The recorded results of real Node. To record them again, delete the file and run the test. */
const BASELINE_FILE = join(import.meta.dirname, 'baseline.json');

interface Baseline {
  readonly nodeVersion: string;
  readonly testCount: number;
  readonly failing: readonly string[];
}

export function canIsolateNetwork(): boolean {
  return spawnSync('unshare', [...UNSHARE_ARGS, 'true']).status === 0;
}

/**
 * Writes the replacement for Node's `common` test helpers, and returns the tests that pass in real Node. Running them
 * takes minutes and involves no code of Polder, so the recorded results are used, unless the Node version or the number
 * of tests has changed, or POLDER_FULL_SEEDS is set.
 */
export async function prepareBaseline(folder: string): Promise<string[]> {
  const source = readFileSync(join(import.meta.dirname, 'common.fixture.ts'), 'utf8');
  mkdirSync(join(folder, 'common'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{}');
  writeFileSync(join(folder, 'common/all.mjs'), stripTypeScriptTypes(source));
  for (const name of COMMON_HELPERS) {
    writeFileSync(join(folder, `common/${name}.js`), `module.exports = require('./all.mjs').${name};`);
  }
  const selectedTests = selectTests(folder);
  const recorded: Baseline | null = existsSync(BASELINE_FILE) ? JSON.parse(readFileSync(BASELINE_FILE, 'utf8')) : null;
  const isCurrent = recorded?.nodeVersion === process.version && recorded.testCount === selectedTests.length;
  const baseline = isCurrent && !isFullRun ? recorded : await measureBaseline(folder, selectedTests);
  if (recorded === null) writeFileSync(BASELINE_FILE, `${JSON.stringify(baseline, null, 2)}\n`);
  return selectedTests.filter((name) => !baseline.failing.includes(name));
}

/** Runs the tests in real Node. The results are cached in `folder`. */
async function measureBaseline(folder: string, selectedTests: readonly string[]): Promise<Baseline> {
  const cacheFile = join(folder, `real-${process.version}.json`);
  const cachedOutcomes = new Map<string, string>(
    existsSync(cacheFile) ? JSON.parse(readFileSync(cacheFile, 'utf8')) : [],
  );
  const uncachedTests = selectedTests.filter((name) => !cachedOutcomes.has(name));
  const outcomes = new Map([...cachedOutcomes, ...(await runTests('real', folder, uncachedTests))]);
  writeFileSync(cacheFile, JSON.stringify([...outcomes]));
  const failing = selectedTests.filter((name) => outcomes.get(name) !== 'passes').toSorted();
  return { nodeVersion: process.version, testCount: selectedTests.length, failing };
}

export async function runTests(runtime: 'real' | 'simulated', folder: string, names: readonly string[]) {
  const outcomes = new Map<string, string>();
  const remaining = [...names];
  const runWorker = async (): Promise<void> => {
    while (remaining.length > 0) {
      const batch = remaining.splice(0, TESTS_PER_PROCESS);
      const command = [process.execPath, join(import.meta.dirname, `${runtime}.fixture.ts`), folder, ...batch];
      const child = spawn('unshare', [...UNSHARE_ARGS, ...command], { stdio: ['ignore', 'pipe', 'ignore'] });
      const closed = once(child, 'close');
      const idleTimer = setTimeout(() => child.kill('SIGKILL'), IDLE_TIMEOUT_MS);
      for await (const line of createInterface(child.stdout)) {
        if (line.startsWith('["test-')) outcomes.set(...(JSON.parse(line) as [string, string]));
        idleTimer.refresh();
      }
      await closed;
      clearTimeout(idleTimer);
      const [stuckTest, ...unstartedTests] = batch.filter((name) => !outcomes.has(name));
      if (stuckTest !== undefined) outcomes.set(stuckTest, 'differs: its process hangs or dies');
      remaining.unshift(...unstartedTests);
    }
  };
  await Promise.all([runWorker(), runWorker()]);
  return outcomes;
}
