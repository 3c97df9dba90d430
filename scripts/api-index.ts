/** Decides what the API reference shows: the names in docs/reference/api.md, and samples of the manual as their examples. */
import { extractCodeBlocks, tableRows } from '@polder/test-support/markdown';
import { documentationPages, readRepoFile } from '@polder/test-support/tree';

export const API_PAGE = 'docs/reference/api.md';

export interface EntryPoint {
  readonly specifier: string;
  /** The names that must have an example. */
  readonly mainNames: readonly string[];
  readonly names: readonly string[];
}

export interface Sample {
  /** The page's path from the repository root. */
  readonly page: string;
  readonly code: string;
}

export function readEntryPoints(): EntryPoint[] {
  const parseNames = (cell: string): string[] => cell.match(/(?<=`)[\w@/-]+(?=`)/g) ?? [];
  const [, ...rows] = tableRows(readRepoFile(API_PAGE)).map((cells) => cells.map(parseNames));
  return rows.flatMap(([specifiers = [], mainNames = [], furtherNames = []]) =>
    specifiers.map((specifier) => ({ specifier, mainNames, names: [...mainNames, ...furtherNames] })),
  );
}

/** Returns the manual's JavaScript and TypeScript blocks, shortest first. */
export function readSamples(): Sample[] {
  return documentationPages()
    .filter((page) => page.startsWith('docs/') && page !== 'docs/guides/migrating.md')
    .flatMap((page) => extractCodeBlocks(readRepoFile(page), 'js', 'ts').map((code) => ({ page, code })))
    .sort((a, b) => a.code.length - b.code.length);
}

/** Returns the shortest sample that imports the name, or else the shortest that calls it without importing anything. */
export function findExample(samples: readonly Sample[], specifier: string, name: string): Sample | undefined {
  const importPattern = new RegExp(`^import \\{[^}]*\\b${name}\\b[^}]*\\} from '${specifier}';`, 'm');
  const callPattern = new RegExp(`(?<![\\w.])${name}\\(`);
  // Other packages' samples also call functions named `check` or `program`, so the simulator's must be imported.
  return (
    samples.find(({ code }) => importPattern.test(code)) ??
    samples.find(
      ({ code }) => callPattern.test(code) && !/^import /m.test(code) && !specifier.startsWith('@polder/testing'),
    )
  );
}

/** Returns the shortest sample that calls a method, such as `store.lock`. */
export function findMethodExample(samples: readonly Sample[], receiver: string, method: string): Sample | undefined {
  const callPattern = new RegExp(`\\b${receiver}\\.${method}[<(]`);
  return samples.find(({ code }) => callPattern.test(code));
}
