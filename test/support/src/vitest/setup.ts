/** Runs before each test file. */
import fc from 'fast-check';
import { afterAll } from 'vitest';
import { removeTemporaryDirectories } from './directories.ts';

// Property tests generate the same cases in every run, unless POLDER_PROPERTY_SEED is another number or `random`.
// A failure prints its seed either way.
const seed = process.env['POLDER_PROPERTY_SEED'] ?? '1';
if (seed !== 'random') fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) });

// Hooks run in reverse order, so the file's own hooks have stopped its members by now.
afterAll(removeTemporaryDirectories);
