import type { Dirent } from 'node:fs';
import { posix } from 'node:path';
import { invalidTypeError } from '../errors.ts';
import { parseOptions, parsePath } from './arguments.ts';
import type { Kernel } from './kernel.ts';
import { createDirent } from './stats.ts';

/** Implements `fs.globSync`, with sorted results. Each pattern segment is matched by Node's own matcher. */
export function expandGlob(kernel: Kernel, patterns: unknown, settings: unknown): (string | Dirent)[] {
  const { cwd = '.', exclude, withFileTypes } = parseOptions(settings);
  const root = kernel.resolve(parsePath(cwd, 'options.cwd'));
  const resolve = (path: string): string => posix.resolve(root, path);
  const isDirectory = (path: string): boolean => kernel.find(resolve(path))?.isDirectory === true;
  const toResult = (path: string): string | Dirent =>
    withFileTypes ? createDirent(posix.basename(resolve(path)), isDirectory(path), posix.dirname(resolve(path))) : path;
  const isExcluded = (path: string): boolean =>
    typeof exclude === 'function'
      ? exclude(toResult(path))
      : Array.isArray(exclude) && exclude.some((pattern) => posix.matchesGlob(resolve(path), resolve(pattern)));
  const matches = new Set<string>();
  const visit = (path: string, segments: readonly string[]): void => {
    const [segment, ...rest] = segments;
    if (kernel.find(resolve(path)) === null || (path !== '.' && isExcluded(path))) return;
    if (segment === undefined) return void matches.add(path);
    if (!isDirectory(path)) return;
    if (!/[*?[(]/.test(segment)) return visit(posix.join(path, segment), rest);
    if (segment === '**') visit(path, rest);
    for (const name of kernel.list(resolve(path)).filter((each) => posix.matchesGlob(each, segment))) {
      const child = posix.join(path, name);
      visit(child, segment === '**' && isDirectory(child) ? segments : rest);
    }
  };
  for (const pattern of [patterns].flat()) {
    if (typeof pattern !== 'string') throw invalidTypeError('patterns', 'of type string', pattern);
    for (const each of expandBraces(pattern)) visit(each.startsWith('/') ? '/' : '.', each.split('/'));
  }
  return [...matches].sort().map(toResult);
}

/** Expands `{a,b}` and `{1..3}`, innermost first. */
function expandBraces(pattern: string): string[] {
  const [match, list, first, last] = /\{(?:([^{}]*,[^{}]*)|(\d+)\.\.(\d+))\}/.exec(pattern) ?? [];
  if (match === undefined) return [pattern];
  const length = Number(last) - Number(first) + 1;
  const choices = list?.split(',') ?? Array.from({ length }, (_, index) => String(Number(first) + index));
  return choices.flatMap((choice) => expandBraces(pattern.replace(match, () => choice)));
}
