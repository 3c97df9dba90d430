import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { toHostPath, toSimulatedPath } from './host-paths.ts';

/** A file or directory that ships with the program, and is read from the real disk. */
export interface ProgramFile {
  readonly isDirectory: boolean;
  readonly size: number;
  /** A unique inode number. It depends only on the path relative to the start directory. */
  readonly inode: number;
}

/**
 * A program's read-only view of the real disk. Only the given root directories, their contents and their ancestors are
 * visible. Each result is cached, so every run sees the same files. The constructor takes the host's paths, and everything else
 * uses simulated paths.
 */
export class ProgramFiles {
  /** The working directory in which the program starts. */
  readonly startDirectory: string;
  readonly #roots: readonly string[];
  readonly #entryCache = new Map<string, ProgramFile | null>();
  readonly #contentCache = new Map<string, Uint8Array>();
  readonly #listingCache = new Map<string, readonly string[]>();

  constructor(startDirectory: string, roots: readonly string[]) {
    this.startDirectory = toSimulatedPath(startDirectory);
    this.#roots = [...new Set(roots.map(toSimulatedPath))];
  }

  find(path: string): ProgramFile | null {
    return memoize(this.#entryCache, path, () => {
      const inode = hashToInode(path.startsWith(this.startDirectory) ? path.slice(this.startDirectory.length) : path);
      if (
        path === '/' ||
        this.#childrenTowardsRoots(path).length > 0 ||
        this.#alwaysPresentDirectories().includes(path)
      ) {
        return { isDirectory: true, size: 0, inode };
      }
      if (!this.#isInsideRoot(path) || !existsSync(toHostPath(path))) return null;
      const stats = statSync(toHostPath(path));
      return stats.isFile() || stats.isDirectory()
        ? { isDirectory: stats.isDirectory(), size: stats.size, inode }
        : null;
    });
  }

  read(path: string): Uint8Array {
    return memoize(this.#contentCache, path, () => readFileSync(toHostPath(path)));
  }

  list(path: string): readonly string[] {
    return memoize(this.#listingCache, path, () => [
      ...this.#childrenTowardsRoots(path),
      ...(this.#isInsideRoot(path) && existsSync(toHostPath(path)) ? readdirSync(toHostPath(path)) : []),
    ]);
  }

  #alwaysPresentDirectories(): readonly string[] {
    return [this.startDirectory, '/tmp'];
  }

  #isInsideRoot(path: string): boolean {
    return this.#roots.some((root) => isInside(path, root));
  }

  /** Returns the names of this directory's children that lie on the path to a visible root. */
  #childrenTowardsRoots(path: string): string[] {
    const prefix = path === '/' ? path : `${path}/`;
    const descendants = [...this.#alwaysPresentDirectories(), ...this.#roots].filter(
      (root) => root.startsWith(prefix) && root !== '/',
    );
    return descendants.map((root) => root.slice(prefix.length).split('/')[0] ?? '');
  }
}

/** Whether `path` equals `directory` or is below it. */
export function isInside(path: string, directory: string): boolean {
  return directory === '/' || path === directory || path.startsWith(`${directory}/`);
}

/** Returns the nearest ancestor directory that has a package.json, or else the file's own directory. */
export function findPackageRoot(file: string): string {
  for (let directory = dirname(file); directory !== dirname(directory); directory = dirname(directory)) {
    if (existsSync(join(directory, 'package.json'))) return directory;
  }
  return dirname(file);
}

function memoize<T>(cache: Map<string, T>, path: string, compute: () => T): T {
  if (!cache.has(path)) cache.set(path, compute());
  return cache.get(path) as T;
}

/** Hashes a path to an inode number that is above the range used by the simulated disk. */
function hashToInode(path: string): number {
  let hash = 0;
  for (let index = 0; index < path.length; index++) hash = (hash * 131 + path.charCodeAt(index)) % 2 ** 44;
  return 2 ** 44 + hash;
}
