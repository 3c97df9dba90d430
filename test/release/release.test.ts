/** Checks the metadata and docs of a release. `test/release/installed.long.test.ts` packs and installs the packages. */
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { withoutCodeBlocks } from '@polder/test-support/markdown';
import { RELEASES } from '@polder/test-support/releases';
import { readRepoFile, root } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { copyPages, parseSidebar } from '../../scripts/manual.ts';
import { addRepositoryLinks, PACKAGES } from '../../scripts/pack.ts';
import { readRepository, rewriteLinks } from '../../scripts/repository.ts';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files: readonly string[];
  readonly dependencies?: Record<string, string>;
  readonly devDependencies?: Record<string, string>;
}

const REPOSITORY = { url: 'https://git.example/owner/name', commit: 'abc' };
const readManifest = (folder: string) => JSON.parse(readRepoFile(`${folder}/package.json`)) as Manifest;
const { version } = readManifest('.');
const packages = PACKAGES.map((name) => readManifest(`packages/${name}`));
const internalDependencies = (dependencies: Record<string, string> = {}) =>
  Object.entries(dependencies).filter(([name]) => name.startsWith('@polder/'));
const extractLinks = (page: string) =>
  [...withoutCodeBlocks(page).matchAll(/\]\(([^)\s#]+)[^)\s]*\)/g)].map(([, link = '']) => link);

test('packages, internal dependencies, the lock file and the changelog agree on the version', () => {
  const lock = JSON.parse(readRepoFile('package-lock.json')) as { packages: Record<string, Manifest> };
  const lockedVersions = ['', ...PACKAGES.map((name) => `packages/${name}`)].map(
    (folder) => lock.packages[folder]?.version,
  );
  const dependencyVersions = packages.flatMap((each) =>
    internalDependencies({ ...each.dependencies, ...each.devDependencies }).map(
      ([, requiredVersion]) => requiredVersion,
    ),
  );
  const changelogVersion = /^## (\d\S+)/m.exec(readRepoFile('CHANGELOG.md'))?.[1];
  expect([
    ...new Set([...packages.map((each) => each.version), ...lockedVersions, ...dependencyVersions, changelogVersion]),
  ]).toEqual([version]);
  expect(readRepoFile('packages/server/src/base/release.ts')).toContain(`RELEASE = '${version}'`);
  expect(readRepoFile('docs/operations/upgrades.md')).toContain(`grep -cF ' ${version} '`);
});

// npm 12 turns each match of a pattern into a rule, and tests every file against every rule. That stalls an installation.
test('a git installation names the folders of each package, instead of matching their files', () => {
  const listIncluded = (folder: string) => readManifest(folder).files.filter((entry) => !entry.startsWith('!'));
  const folders = PACKAGES.flatMap((name) =>
    listIncluded(`packages/${name}`).map((entry) => `packages/${name}/${entry}`),
  );
  expect(listIncluded('.').toSorted()).toEqual(['packages/*/package.json', ...folders].toSorted());
});

test('CONTRIBUTING.md lists the releases that the tests use', () => {
  const rows = readRepoFile('CONTRIBUTING.md').matchAll(/^\| ([^|]+) \| `([0-9a-f]+)` \|/gm);
  expect([...rows].map(([, version, commit]) => ({ version, commit }))).toEqual(RELEASES);
});

test("the deployment examples use this version's image, and pull it only if it is missing", () => {
  for (const file of ['kubernetes', 'campaign']) {
    const manifests = parseAllDocuments(readRepoFile(`examples/deploy/${file}.yaml`)).map((document) =>
      document.toJS(),
    );
    const containers = manifests.flatMap((manifest) => manifest.spec?.template?.spec.containers ?? []);
    expect(containers).not.toEqual([]);
    for (const container of containers)
      expect(container).toMatchObject({ image: `polder:${version}`, imagePullPolicy: 'IfNotPresent' });
  }
  expect(readRepoFile('docs/operations/deployment.md')).toContain(`-t polder:${version} .`);
});

test('no two Compose services build the same tag', () => {
  const { services } = parse(readRepoFile('examples/deploy/compose.yaml'), { merge: true });
  const tags = Object.entries<{ image?: string }>(services).map(([name, { image = name }]) => image);
  expect(new Set(tags).size).toBe(3);
});

test('all packages are published, in dependency order', () => {
  expect(PACKAGES.toSorted()).toEqual(readdirSync(join(root, 'packages')).toSorted());
  for (const [index, { dependencies }] of packages.entries()) {
    const earlierPackages = packages.slice(0, index).map(({ name }) => name);
    expect(internalDependencies(dependencies).filter(([name]) => !earlierPackages.includes(name))).toEqual([]);
  }
});

test('the repository URL comes only from the environment', () => {
  expect(readRepository({})).toBeNull();
  const environment = { GITHUB_REPOSITORY: 'owner/name', GITHUB_SERVER_URL: 'https://git.example', GITHUB_SHA: 'abc' };
  expect(readRepository(environment)).toEqual(REPOSITORY);
  expect(() => readRepository({ GITHUB_REPOSITORY: 'name' })).toThrow('OWNER/NAME');
});

test('relative links are rewritten; anchors, absolute links and code are unchanged', () => {
  const unchangedText = '[c](#top) [d](https://example.org/x) `calls[0](x)`\n```\nlist[1](y)\n```\n';
  const page = rewriteLinks(
    'docs/A.md',
    `[\`a\`](../src/a.ts#L3) ![b](b.svg) [b](b.svg) ${unchangedText}`,
    (path, isImage) => `/${isImage}/${path}`,
  );
  expect(page).toBe(`[\`a\`](/false/src/a.ts#L3) ![b](/true/docs/b.svg) [b](/false/docs/b.svg) ${unchangedText}`);
});

test.each(PACKAGES)('the published package %s names its repository, and its README has only absolute links', (name) => {
  const [copy, directory] = [temporaryDirectory(), `packages/${name}`];
  for (const file of ['package.json', 'README.md']) cpSync(join(root, directory, file), join(copy, file));
  addRepositoryLinks(copy, directory, REPOSITORY);
  const repository = { type: 'git', url: 'git+https://git.example/owner/name.git', directory };
  expect(JSON.parse(readFileSync(join(copy, 'package.json'), 'utf8'))).toEqual({
    ...readManifest(directory),
    repository,
  });
  const links = extractLinks(readFileSync(join(copy, 'README.md'), 'utf8'));
  expect(links.some((link) => link.startsWith(`${REPOSITORY.url}/blob/abc/docs/`))).toBe(true);
  expect(links.filter((link) => !link.startsWith('https://'))).toEqual([]);
});

test('the website includes every linked page and image, and links to the repository and its own lab', () => {
  const folder = temporaryDirectory();
  const pages = copyPages(folder, REPOSITORY, 'https://pages.example/name/');
  const readPage = (page: string) => readFileSync(join(folder, page), 'utf8');
  const links = pages.flatMap((page) =>
    extractLinks(readPage(page)).map((link) => (/^https?:/.test(link) ? link : join(folder, dirname(page), link))),
  );
  expect(links).toContain(`${REPOSITORY.url}/blob/abc/test/etcd/README.md`);
  expect(links.filter((link) => !link.startsWith('https://') && !existsSync(link))).toEqual([]);
  expect(readPage('start/fundamentals.md')).toContain('](https://pages.example/name/#lessons/partition)');
});

test('the sidebar of the website begins with what Polder is, and lists every page once', () => {
  const folder = temporaryDirectory();
  const pages = copyPages(folder, REPOSITORY, 'https://pages.example/name/');
  const sidebar = parseSidebar(readFileSync(join(folder, 'index.md'), 'utf8'));
  const listedPages = sidebar.flatMap(({ items }) => items.map(({ link }) => `${link.slice(1)}.md`));
  expect(listedPages[0]).toBe('start/what-is-polder.md');
  expect(['index.md', ...listedPages].toSorted()).toEqual(pages.toSorted());
});
