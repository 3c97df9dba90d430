/**
 * `npm run manual`: adds the manual and the API reference to the website that `npm run site` builds, in
 * `dist/site/manual`. Its tools are installed into a temporary folder instead of being dependencies: they add 150 MB,
 * an older Vite and an older TypeScript, and only releases need them.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { documentationPages, readRepoFile, root } from '@polder/test-support/tree';
import { replaceDiagrams } from '../packages/lab/diagrams.ts';
import { API_PAGE } from './api-index.ts';
import { buildApiReference } from './api-reference.ts';
import type { Site } from './manual-config.ts';
import { buildFileUrl, type Repository, readRepository, rewriteLinks } from './repository.ts';

const TOOLS = ['vitepress@1.6.4', 'typedoc@0.28.20', 'typedoc-plugin-missing-exports@4.1.4', 'typescript@5.9.3'];
const INDEX_PAGE = 'docs/README.md';
/** The address at which `polder lab` serves the lab. */
const LOCAL_LAB = 'http://127.0.0.1:7653/';
const SITE = join(root, 'dist/site');
const TIMEOUT_MS = 600_000;

/** Returns the path that a page or image of the repository has on the site. */
const toSitePath = (path: string): string =>
  path === INDEX_PAGE ? 'index.md' : path.replace(/^docs\//, '').toLowerCase();

/**
 * Copies the pages and their images into `folder`, and returns the pages' paths there. Links to other files are
 * rewritten to point to the repository, and links to lessons to the lab at `home`.
 */
export function copyPages(folder: string, repository: Repository, home: string): string[] {
  const pages = ['CHANGELOG.md', 'CONTRIBUTING.md', ...documentationPages().filter((path) => path.startsWith('docs/'))];
  for (const page of pages) {
    const sitePath = toSitePath(page);
    const rewriteLinkTarget = (path: string, isImage: boolean): string => {
      if (isImage) cpSync(join(root, path), join(folder, toSitePath(path)));
      else if (!pages.includes(path)) return buildFileUrl(repository, path, false);
      return `./${posix.relative(posix.dirname(sitePath), toSitePath(path))}`;
    };
    const text = rewriteLinks(page, readRepoFile(page), rewriteLinkTarget).replaceAll(`](${LOCAL_LAB}`, `](${home}`);
    mkdirSync(dirname(join(folder, sitePath)), { recursive: true });
    writeFileSync(join(folder, sitePath), text);
  }
  return pages.map(toSitePath);
}

/** Returns the sidebar: a section for each heading of the site's index, with the first link of each list item. */
export function parseSidebar(index: string): Site['sidebar'] {
  const [, ...sections] = index.split('\n## ');
  return sections.map((section) => ({
    text: section.slice(0, section.indexOf('\n')),
    items: [...section.matchAll(/^- \[(.+?)\]\(\.(\/.+?)\.md\)/gm)].map(([, text = '', link = '']) => ({ text, link })),
  }));
}

/** Links the names in the table of the API page to the generated reference. */
function linkApiNames(page: string, urls: ReadonlyMap<string, string>): string {
  return page.replace(/^\| `(\S+)` \|.*/gm, (row, specifier: string) =>
    row.replace(/`(\w+)`/g, (code, name: string) => {
      const url = urls.get(`${specifier} ${name}`);
      // The reference is no page of VitePress, whose router ignores links that have a target.
      return url === undefined ? code : `<a href="../api/${url}" target="_self">${code}</a>`;
    }),
  );
}

/** Builds the manual into `outDir`, to be served at `home` plus `manual/`. Needs a build of the packages, and the npm registry. */
export async function buildManual(outDir: string, repository: Repository, home: string): Promise<void> {
  // Build outside the checkout, so that the tools do not resolve this project's newer Vite and TypeScript.
  const folder = mkdtempSync(join(tmpdir(), 'polder-manual-'));
  const run = (command: string, ...args: string[]) =>
    execFileSync(command, args, { cwd: folder, stdio: 'pipe', timeout: TIMEOUT_MS });
  try {
    writeFileSync(join(folder, 'package.json'), '{ "private": true }');
    run('npm', 'install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', ...TOOLS);
    const source = join(folder, 'pages');
    const pages = copyPages(source, repository, home);
    const apiUrls = await buildApiReference(folder, join(folder, 'api'), `${home}manual/`);
    for (const page of pages) {
      const path = join(source, page);
      const save = (name: string, svg: string) => writeFileSync(join(dirname(path), name), svg);
      const text = replaceDiagrams(posix.basename(page, '.md'), readFileSync(path, 'utf8'), save);
      writeFileSync(path, page === toSitePath(API_PAGE) ? linkApiNames(text, apiUrls) : text);
    }
    const { version } = JSON.parse(readRepoFile('package.json')) as { version: string };
    const sidebar = parseSidebar(readFileSync(join(source, 'index.md'), 'utf8'));
    writeConfig(source, { home, repository: repository.url, version, sidebar });
    run(process.execPath, 'node_modules/vitepress/bin/vitepress.js', 'build', source, '--outDir', outDir);
    cpSync(join(folder, 'api'), join(outDir, 'api'), { recursive: true });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function writeConfig(folder: string, site: Site): void {
  const source = JSON.stringify(join(import.meta.dirname, 'manual-config.ts'));
  mkdirSync(join(folder, '.vitepress'));
  writeFileSync(
    join(folder, '.vitepress/config.mjs'),
    `import { createConfig } from ${source};\nexport default createConfig(${JSON.stringify(site)});\n`,
  );
}

async function main(): Promise<void> {
  const repository = readRepository(process.env);
  const labHtml = existsSync(join(SITE, 'index.html')) ? readRepoFile('dist/site/index.html') : '';
  const [, home] = /rel="canonical" href="([^"]*)"/.exec(labHtml) ?? [];
  if (repository === null || home === undefined) {
    console.error('The manual needs its public address. Set GITHUB_REPOSITORY to OWNER/NAME, and run:');
    console.error('npm run build && npm run site && npm run manual');
    process.exit(1);
  }
  await buildManual(join(SITE, 'manual'), repository, home);
  console.log(`${SITE} now contains the manual, to be served at ${home}manual/.`);
}

if (process.argv[1] === import.meta.filename) await main();
