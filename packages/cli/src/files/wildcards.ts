import { globSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Expands `*` in a file name on Windows, whose shells leave that to the program. As in a POSIX shell, a pattern without
 * a match is returned unchanged.
 */
export function expandWildcards(path: string): string[] {
  if (process.platform !== 'win32' || !basename(path).includes('*')) return [path];
  const directory = dirname(path);
  const names = globSync(basename(path), { cwd: directory });
  return names.length === 0 ? [path] : names.toSorted().map((name) => join(directory, name));
}
