/** Reads the repository's own files and the titles of its tests. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

const SKIPPED_NAMES = new Set(['node_modules', 'dist', 'generated', '.git', '.cache', 'coverage', 'polder-data']);

/** Lists every file and folder of the repository, relative to its root, with `/` as separator. Folders end with `/`. */
export function listRepositoryPaths(folder: string = root): string[] {
  const paths: string[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (SKIPPED_NAMES.has(entry.name)) continue;
    const path = join(folder, entry.name);
    const name = relative(root, path).split(sep).join('/');
    if (entry.isDirectory()) paths.push(`${name}/`, ...listRepositoryPaths(path));
    else if (entry.isFile()) paths.push(name);
  }
  return paths;
}

/** The Markdown files whose links and commands are checked: those in the root, the manual, and the READMEs of packages and tests. */
export function documentationPages(): string[] {
  return listRepositoryPaths().filter((path) => /^([^/]+|docs\/.+|packages\/.+\/README|test\/README)\.md$/.test(path));
}

export function readRepoFile(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** Returns the titles passed to `test`, `it` and `describe`, including `test.each(...)(title)`. */
export function extractTestTitles(source: string): string[] {
  const titlePattern = /(?:\b(?:test|it|describe)\b[^'"`\n(]*\(|\)\()\s*(['"`])((?:\\.|(?!\1)[^\\])*)\1/g;
  return [...source.matchAll(titlePattern)].map((match) => match[2] ?? '');
}

/** Whether `line` contains `id` as a whole word: "R12" does not mention R1. */
export function mentionsId(line: string, id: string): boolean {
  return new RegExp(`(?<![A-Za-z0-9-])${id}(?![A-Za-z0-9])`).test(line);
}
