/** Reads the declaration files of the build. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type ParseResult, parseSync } from 'rolldown/utils';

export function parse(path: string): ParseResult {
  return parseSync(path, readFileSync(path, 'utf8'));
}

/** Returns the names that a declaration file exports, including those of `export *`. */
export function listExports(path: string): string[] {
  return parse(path)
    .module.staticExports.flatMap(({ entries }) => entries)
    .flatMap(
      ({ exportName, moduleRequest }) =>
        exportName.name ?? listExports(join(dirname(path), `${moduleRequest?.value}`.replace(/\.[jt]s$/, '.d.ts'))),
    );
}
