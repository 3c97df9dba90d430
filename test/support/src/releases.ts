/** The releases that must keep working, and how to build one from the git history. */
import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { readRepoFile, root } from './tree.ts';

/** Oldest first. A test compares this list with the table in CONTRIBUTING.md. */
export const RELEASES = [
  { version: '0.1.0', commit: '8eb0bdf' },
  { version: '0.1.0, with the queue', commit: '5e5c253c' },
  { version: '0.2.0', commit: 'ed9b8186' },
  { version: '0.3.0', commit: '339e4d83' },
  { version: '0.4.0', commit: 'e7477640' },
  { version: '0.5.0', commit: '636bc6af' },
  { version: '0.6.0', commit: '73feaaea' },
  { version: '0.7.0', commit: '4b0ff7fd' },
  { version: '0.8.0', commit: 'd0ed88189' },
  { version: '0.9.0', commit: '835393e44' },
  { version: '0.10.0', commit: '0e9408fb5' },
] as const;

export type Release = (typeof RELEASES)[number];
export type ReleaseCommit = Release['commit'];

export const FIRST_RELEASE = RELEASES[0];
export const LATEST_RELEASE = RELEASES.at(-1) as Release;

const BUILD_TIMEOUT_MS = 900_000;

/** Whether the git history has the release. A shallow clone does not. */
export function isInHistory({ commit }: Release): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0;
}

/** Returns the directory of a built release. The build is kept in `.cache` for later runs. */
export function buildRelease({ commit }: Release): string {
  // The build borrows this checkout's dependencies through links, which another lock file or path would outdate.
  const inputs = hash('sha256', `${root} ${readRepoFile('package-lock.json')}`).slice(0, 12);
  const target = join(root, '.cache/releases', `${commit}-${inputs}`);
  if (existsSync(target)) return target;
  // Several test files may build the release at once. The first to finish wins.
  const directory = `${target}.${process.pid}`;
  mkdirSync(directory, { recursive: true });
  try {
    const sources = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: Infinity });
    execFileSync('tar', ['-xf', '-'], { cwd: directory, input: sources });
    linkDependencies(directory);
    skipTypeChecks(directory);
    const env = { ...process.env, PATH: `${join(directory, 'node_modules/.bin')}${delimiter}${process.env['PATH']}` };
    execFileSync('npm', ['run', 'build'], { cwd: directory, env, stdio: 'pipe', timeout: BUILD_TIMEOUT_MS });
    renameSync(directory, target);
  } catch (error) {
    if (!existsSync(target)) throw error;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  return target;
}

/** The borrowed compiler and type declarations may be newer than those that the release was written for. */
function skipTypeChecks(directory: string): void {
  const path = join(directory, 'tsconfig.base.json');
  const { compilerOptions } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify({ compilerOptions: { ...compilerOptions, noCheck: true } }));
}

function linkDependencies(directory: string): void {
  for (const folder of ['node_modules', 'node_modules/.bin', 'node_modules/@polder']) {
    mkdirSync(join(directory, folder));
    for (const name of readdirSync(join(root, folder))) {
      // Dot folders hold caches. A shared one would let the release's build overwrite this checkout's build stamp.
      if (name.startsWith('.') || name === '@polder') continue;
      const original = join(root, folder, name);
      // npm links workspaces by relative path, so a copy of such a link leads to the release's own package.
      const isWorkspace = name === 'polder' || folder.endsWith('@polder');
      symlinkSync(isWorkspace ? readlinkSync(original) : original, join(directory, folder, name));
    }
  }
}
