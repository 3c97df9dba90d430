/** Tests import the packages' sources, never `dist`, so that a stale build cannot make a test pass. */
import { readFileSync } from 'node:fs';

type Exports = Readonly<Record<string, string | { readonly default: string }>>;

const PACKAGES = new URL('../../../../packages/', import.meta.url);
const exportsByPackage = new Map<string, Exports>();

function readExports(name: string): Exports {
  const exports: Exports =
    exportsByPackage.get(name) ?? JSON.parse(readFileSync(new URL(`${name}/package.json`, PACKAGES), 'utf8')).exports;
  exportsByPackage.set(name, exports);
  return exports;
}

/** Returns the source file behind an entry point such as `@polder/core/clocks`, or null for any other specifier. */
export function sourceOf(specifier: string): URL | null {
  const [, name, subpath = ''] = /^@polder\/(core|resilience|client|server|testing)(\/.*)?$/.exec(specifier) ?? [];
  if (name === undefined) return null;
  for (const [pattern, target] of Object.entries(readExports(name))) {
    const prefix = pattern.slice(1).replace(/\*$/, '');
    const matches = pattern.endsWith('*') ? subpath.startsWith(prefix) : subpath === prefix;
    if (!matches || typeof target === 'string') continue;
    const distPath = target.default.replace('*', subpath.slice(prefix.length));
    return new URL(`${name}/${distPath.replace(/^\.\/dist\/(.*)\.js$/, 'src/$1.ts')}`, PACKAGES);
  }
  return null;
}
