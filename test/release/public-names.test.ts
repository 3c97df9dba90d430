/** A name is public only if a user's page shows it, or if the signature of such a name needs it. Reads the build. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { listExports, parse } from '@polder/test-support/declarations';
import { listRepositoryPaths, readRepoFile, root } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

const PACKAGES = ['core', 'resilience', 'client', 'server', 'testing'];
const MAX_PUBLIC_NAMES = 800;
const USER_PAGE =
  /^(README\.md|docs\/(?!internals\/).*\.md|packages\/[^/]+\/README\.md|packages\/core\/src\/.*README\.md)$/;

const listWords = (text: string): string[] => text.match(/\w+/g) ?? [];

/** Returns the words in the code of the users' pages, and those that the examples import. */
function listShownWords(): string[] {
  return listRepositoryPaths().flatMap((path) => {
    if (USER_PAGE.test(path)) return (readRepoFile(path).match(/```.*?```|`[^`\n]+`/gs) ?? []).flatMap(listWords);
    if (!/^examples\/.*\.(ts|mjs)$/.test(path)) return [];
    return (readRepoFile(path).match(/^import [^;]*'@polder\/(?!test-support)(?![^']*internal)/gm) ?? []).flatMap(
      listWords,
    );
  });
}

/** Returns the words in the signatures of all declarations with each name. */
function readSignatures(): Map<string, string[]> {
  const signatures = new Map<string, string[]>();
  const paths = globSync(`packages/{${PACKAGES}}/dist/**/*.d.ts`, { cwd: root }).filter(
    (path) => !path.includes('commonjs'),
  );
  for (const path of paths) {
    const source = readRepoFile(path);
    for (const statement of parse(join(root, path)).program.body) {
      const node = ('declaration' in statement && statement.declaration) || statement;
      const words = listWords(source.slice(node.start, node.end).replace(/\/\*.*?\*\//gs, ''));
      for (const declared of 'declarations' in node ? node.declarations : [node]) {
        const name = 'id' in declared && declared.id !== null && 'name' in declared.id ? declared.id.name : null;
        if (name !== null) signatures.set(name, [...(signatures.get(name) ?? []), ...words]);
      }
    }
  }
  return signatures;
}

const publicNames = PACKAGES.flatMap((name) => {
  const exports: Record<string, string | { default: string }> = JSON.parse(
    readRepoFile(`packages/${name}/package.json`),
  ).exports;
  return Object.entries(exports).flatMap(([subpath, target]) => {
    if (subpath.includes('/internal') || typeof target === 'string') return [];
    const names = new Set(listExports(join(root, 'packages', name, target.default.replace(/\.js$/, '.d.ts'))));
    return [...names].map((exported) => ({ entryPoint: `@polder/${name}${subpath.slice(1)}`, name: exported }));
  });
});

test('each public name is shown to users, or needed by a signature that is', () => {
  const shownWords = new Set(listShownWords());
  const needed = new Set(publicNames.map(({ name }) => name).filter((name) => shownWords.has(name)));
  const signatures = readSignatures();
  for (const name of needed) for (const word of signatures.get(name) ?? []) if (/^[A-Z]/.test(word)) needed.add(word);
  const others = publicNames.filter(({ name }) => !needed.has(name));
  expect(others.map(({ entryPoint, name }) => `${entryPoint} ${name}`)).toEqual([]);
});

test(`at most ${MAX_PUBLIC_NAMES} names are public`, () => {
  expect(publicNames.length).toBeLessThanOrEqual(MAX_PUBLIC_NAMES);
});
