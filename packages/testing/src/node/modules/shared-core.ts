/**
 * Embedded members in all simulated processes share the simulator's own copy of `@polder/core`.
 * A fresh copy would give each class new
 * shapes at every start, which makes V8's code for it several times slower. Sharing is safe because that package has
 * no clock, randomness or I/O, which the linter enforces. Its module variables are scratch buffers and caches, which
 * several embedded members in one real process share too.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, sep } from 'node:path';
import { findPackageRoot } from '../files/program-files.ts';

const requireReal = createRequire(import.meta.url);
/** Another installed copy may be another version, so it is loaded like any package. */
const SHARED_FOLDER = join(findPackageRoot(requireReal.resolve('@polder/core/internal')), 'dist', 'bundle', sep);

const isBuiltServerByFile = new Map<string, boolean>();

export function isSharedFile(path: string): boolean {
  return path.startsWith(SHARED_FOLDER);
}

/** Whether a file belongs to the built `@polder/server`. Any other importer might patch the shared classes. */
export function isBuiltServer(file: string): boolean {
  return isBuiltServerByFile.getOrInsertComputed(file, () => {
    const root = findPackageRoot(file);
    const manifest = join(root, 'package.json');
    if (!file.startsWith(join(root, 'dist', sep)) || !existsSync(manifest)) return false;
    return JSON.parse(readFileSync(manifest, 'utf8')).name === '@polder/server';
  });
}

/** Loads the module now, usually before any run, so that a program's changes to built-ins cannot reach it. */
export function createSharedStub(file: string): () => unknown {
  const exports: unknown = requireReal(file);
  return () => exports;
}
