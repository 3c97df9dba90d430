/** Runs before each test file. */
import modules from 'node:module';
import * as fc from 'fast-check';
import { afterAll, afterEach, expect, TestRunner } from 'vitest';
import { removeTemporaryDirectories } from '../directories.ts';
import './empty-tables.ts';
import { getAndResetRealTimeFlag } from './real-time.ts';

// Property tests generate the same cases in every run, unless POLDER_PROPERTY_SEED is another number or `random`.
// A failure prints its seed either way.
const seed = process.env['POLDER_PROPERTY_SEED'] ?? '1';
if (seed !== 'random') fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) });

// Reset the "uses real time" flag, which the worker's previous test file may have set.
getAndResetRealTimeFlag();

// `afterAll` hooks run in reverse order, so this one runs after the test file's own hooks have stopped its members.
const { file } = TestRunner.getCurrentSuite();
afterAll(() => {
  file.meta.usesRealTime = getAndResetRealTimeFlag();
  removeTemporaryDirectories();
  // Node would write the cache at a normal exit, but Vitest kills its workers. Bun and Deno have no such cache.
  modules.flushCompileCache?.();
});

// A quick test must assert the warnings that it provokes, by spying on `process.emitWarning`. In long tests, warnings
// depend on the machine's load. Those about experimental features depend on the version of Node.
if (!file.filepath.endsWith('.long.test.ts')) {
  const warnings: Error[] = [];
  const collect = (warning: Error): void => void (warning.name === 'ExperimentalWarning' || warnings.push(warning));
  process.on('warning', collect);
  afterAll(() => void process.off('warning', collect));
  afterEach(() => expect(warnings.splice(0), 'warnings that the test has not asserted').toEqual([]));
}

// A member without a log option writes its warnings to stderr, and many tests provoke some. A reused worker runs this again.
if (!Object.hasOwn(process.stderr, 'write')) {
  const write = process.stderr.write.bind(process.stderr) as (...args: unknown[]) => boolean;
  process.stderr.write = (...args: unknown[]) => String(args[0]).startsWith('{"level":') || write(...args);
}
