import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Expands `*` in a file name on Windows, whose shells leave that to the program. As in a POSIX shell, a pattern without
 * a match is returned unchanged.
 */
export function expandWildcards(path: string): string[] {
  const directory = dirname(path);
  if (process.platform !== 'win32' || !path.includes('*') || !existsSync(directory)) return [path];
  const escapedName = basename(path).replace(/[^\w*]/g, '\\$&');
  const pattern = new RegExp(`^${escapedName.replaceAll('*', '.*')}$`, 'i');
  const names = readdirSync(directory).filter((name) => pattern.test(name));
  return names.length === 0 ? [path] : names.toSorted().map((name) => join(directory, name));
}
