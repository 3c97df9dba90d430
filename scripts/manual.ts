/**
 * `npm run manual`: adds the manual to the website that `npm run site` builds, in `dist/site/manual`. VitePress is
 * fetched with npx instead of being a dependency: it adds 100 MB and an older Vite, and only releases need it.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import type { Site } from './manual-config.ts';
import { buildFileUrl, type Repository, readRepository, rewriteLinks } from './repository.ts';

const VITEPRESS = 'vitepress@1.6.4';
const ROOT = dirname(import.meta.dirname);
const SITE = join(ROOT, 'dist/site');
const TIMEOUT_MS = 600_000;

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const toPageName = (path: string): string => (path === 'README.md' ? 'index' : basename(path, '.md'));

/**
 * Copies the pages and their images into `folder`, and returns their titles. Links to other files are rewritten to
 * point to the repository.
 */
export function copyPages(folder: string, repository: Repository): Site['titles'] {
  const docs = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'));
  const pages = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', ...docs.map((name) => `docs/${name}`)];
  const rewriteLinkTarget = (path: string, isImage: boolean): string => {
    if (pages.includes(path)) return `./${toPageName(path)}.md`;
    if (!isImage) return buildFileUrl(repository, path, false);
    cpSync(join(ROOT, path), join(folder, path));
    return `./${path}`;
  };
  for (const path of pages)
    writeFileSync(join(folder, `${toPageName(path)}.md`), rewriteLinks(path, read(path), rewriteLinkTarget));
  const readTitle = (path: string) => /^# (.+)$/m.exec(read(path))?.[1]?.replaceAll('`', '') ?? toPageName(path);
  return Object.fromEntries(pages.map((path) => [toPageName(path), readTitle(path)]));
}

function main(): void {
  const repository = readRepository(process.env);
  const labHtml = existsSync(join(SITE, 'index.html')) ? read('dist/site/index.html') : '';
  const [, home] = /rel="canonical" href="([^"]*)"/.exec(labHtml) ?? [];
  if (repository === null || home === undefined) {
    console.error('The manual needs its public address. Set GITHUB_REPOSITORY to OWNER/NAME, and run:');
    console.error('npm run build && npm run site && npm run manual');
    process.exit(1);
  }
  // Build outside the checkout, so that VitePress does not resolve this project's newer Vite.
  const folder = mkdtempSync(join(tmpdir(), 'polder-manual-'));
  try {
    const { version } = JSON.parse(read('package.json')) as { version: string };
    const site: Site = { home, repository: repository.url, version, titles: copyPages(folder, repository) };
    const source = JSON.stringify(join(import.meta.dirname, 'manual-config.ts'));
    mkdirSync(join(folder, '.vitepress'));
    writeFileSync(
      join(folder, '.vitepress/config.mjs'),
      `import { createConfig } from ${source};\nexport default createConfig(${JSON.stringify(site)});\n`,
    );
    const options = { cwd: folder, encoding: 'utf8', timeout: TIMEOUT_MS } as const;
    const command = execFileSync(
      'npx',
      ['--yes', '--package', VITEPRESS, '-c', 'command -v vitepress'],
      options,
    ).trim();
    // Each page imports Vue, which npx installed next to VitePress.
    symlinkSync(dirname(dirname(command)), join(folder, 'node_modules'));
    execFileSync(command, ['build', '.', '--outDir', join(SITE, 'manual')], { ...options, stdio: 'inherit' });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  console.log(`${SITE} now contains the manual, to be served at ${home}manual/.`);
}

if (process.argv[1] === import.meta.filename) main();
