/** Compares the names that the built packages export with `public-names/`. After a deliberate change: `npm run commands`. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { readRepoFile, root } from '@polder/test-support/tree';
import { parseSync } from 'rolldown/utils';
import { expect, test } from 'vitest';

/** Returns each public entry point of a package, with the path of its declarations. */
function listEntryPoints(name: string): Map<string, string> {
  const folder = join(root, 'packages', name);
  const entryPoints = new Map<string, string>();
  for (const [subpath, target] of Object.entries(JSON.parse(readRepoFile(`packages/${name}/package.json`)).exports)) {
    if (subpath.endsWith('/internal') || typeof target === 'string') continue;
    const path = join(folder, target.default.replace(/\.js$/, '.d.ts'));
    const modules = subpath.endsWith('*') ? listModules(dirname(path)) : [''];
    for (const each of modules)
      entryPoints.set(`@polder/${name}${subpath.slice(1).replace('*', each)}`, path.replace('*', each));
  }
  return entryPoints;
}

function listModules(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.d.ts'));
  return files.map((file) => file.slice(0, -'.d.ts'.length).replaceAll(sep, '/'));
}

/** Returns the values and types that a declaration file exports. */
function listExports(path: string): string[] {
  const { module, errors } = parseSync(path, readFileSync(path, 'utf8'));
  expect(errors).toEqual([]);
  return module.staticExports
    .flatMap(({ entries }) => entries)
    .flatMap(({ exportName, moduleRequest }) => {
      if (exportName.kind !== 'None') return [exportName.name ?? 'default'];
      const specifier = moduleRequest.value;
      if (specifier.startsWith('.')) return listExports(join(dirname(path), specifier.replace(/\.[jt]s$/, '.d.ts')));
      return listExports(listEntryPoints(specifier.split('/')[1]).get(specifier));
    });
}

test.each(['core', 'resilience', 'client', 'server', 'testing'])(
  '@polder/%s exports the listed names',
  async (name) => {
    const lines = [...listEntryPoints(name)].flatMap(([specifier, path]) =>
      listExports(path).map((each) => `${specifier} ${each}\n`),
    );
    await expect([...new Set(lines)].toSorted().join('')).toMatchFileSnapshot(`public-names/${name}.txt`);
  },
);
