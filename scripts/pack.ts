/**
 * `npm run pack`: creates the tarballs to publish, in `dist/packages`. If GITHUB_REPOSITORY is set, each package gets
 * absolute README links and a `repository` field (npm checks this field against the provenance). The checkout is not
 * modified.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { buildFileUrl, type Repository, readRepository, rewriteLinks } from './repository.ts';

const ROOT = dirname(import.meta.dirname);
/** The packages in dependency order, so that each can be installed as soon as it is published. */
export const PACKAGES = ['core', 'resilience', 'client', 'server', 'testing', 'lab', 'cli'];
const TIMEOUT_MS = 300_000;

/**
 * Packs all packages and returns the tarball paths. Each file name starts with its position in the publishing order.
 */
export function pack(outputDir: string, repository: Repository | null): string[] {
  mkdirSync(outputDir, { recursive: true });
  return PACKAGES.map((name, index) => {
    const directory = `packages/${name}`;
    const stagingDir = mkdtempSync(join(tmpdir(), 'polder-pack-'));
    try {
      cpSync(join(ROOT, directory), stagingDir, {
        recursive: true,
        filter: (path) => basename(path) !== 'node_modules',
      });
      if (repository !== null) addRepositoryLinks(stagingDir, directory, repository);
      const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', outputDir];
      const tarballName = execFileSync('npm', args, { cwd: stagingDir, encoding: 'utf8', timeout: TIMEOUT_MS }).trim();
      const file = join(outputDir, `${index + 1}-${tarballName}`);
      renameSync(join(outputDir, tarballName), file);
      return file;
    } finally {
      rmSync(stagingDir, { recursive: true, force: true });
    }
  });
}

/**
 * Adds the `repository` field and absolute README links to the package in `stagingDir`. `directory` is the package's
 * path in the repository.
 */
export function addRepositoryLinks(stagingDir: string, directory: string, repository: Repository): void {
  const editFile = (name: string, transform: (text: string) => string) =>
    writeFileSync(join(stagingDir, name), transform(readFileSync(join(stagingDir, name), 'utf8')));
  editFile('package.json', (text) => {
    const field = { type: 'git', url: `git+${repository.url}.git`, directory };
    return `${JSON.stringify({ ...(JSON.parse(text) as object), repository: field }, null, 2)}\n`;
  });
  editFile('README.md', (text) =>
    rewriteLinks(`${directory}/README.md`, text, (path, isImage) => buildFileUrl(repository, path, isImage)),
  );
}

if (process.argv[1] === import.meta.filename) {
  const outputDir = join(ROOT, 'dist/packages');
  rmSync(outputDir, { recursive: true, force: true });
  console.log(pack(outputDir, readRepository(process.env)).join('\n'));
}
