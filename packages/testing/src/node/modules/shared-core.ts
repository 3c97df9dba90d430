/**
 * All simulated processes share the simulator's own copy of `@polder/core`. A fresh copy would give each class new
 * shapes at every start, which makes V8's code for it several times slower. Sharing is safe because that package has
 * no clock, randomness or I/O, which the linter enforces. Its module variables are scratch buffers and caches, which
 * several embedded members in one real process share too.
 */
import { createRequire } from 'node:module';
import { join, sep } from 'node:path';
import { findPackageRoot } from '../files/program-files.ts';
import type { Stub } from './resolver.ts';

const requireReal = createRequire(import.meta.url);
/** Another installed copy may be another version, so it is loaded like any package. */
const SHARED_FOLDER = join(findPackageRoot(requireReal.resolve('@polder/core/internal')), 'dist', 'bundle', sep);

export function isSharedFile(path: string): boolean {
  return path.startsWith(SHARED_FOLDER);
}

/** Returns a stub that yields the real process's module, or null if each process must load the file for itself. */
export function findSharedModule(file: string): Stub | null {
  if (!isSharedFile(file)) return null;
  // Static imports are resolved before any run. Loading now keeps a program's changes to built-ins out of the module.
  const exports: unknown = requireReal(file);
  return () => exports;
}
