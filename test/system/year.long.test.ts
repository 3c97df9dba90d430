/**
 * Performs a year's worth of maintenance procedures from the docs while clients write continuously. Needs Linux, root,
 * iproute2, etcd-client and the git history.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';

const RELEASED_COMMIT = '8eb0bdf';
const UNSHARE_FLAGS = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const projectRoot = fileURLToPath(new URL('../..', import.meta.url));
const succeeds = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { cwd: projectRoot }).status === 0;
const canRun =
  succeeds('unshare', ...UNSHARE_FLAGS, 'ip', 'link') &&
  succeeds('etcdctl', 'version') &&
  succeeds('git', 'cat-file', '-e', `${RELEASED_COMMIT}^{commit}`);
if (!canRun)
  console.warn(
    `SKIPPED: the year-of-operations test needs Linux, root, iproute2, etcd-client, and the commit ${RELEASED_COMMIT}`,
  );

/** Builds the first release with the dependencies of this checkout. */
function buildFirstRelease(directory: string): void {
  mkdirSync(directory, { recursive: true });
  execFileSync('sh', ['-c', `git archive ${RELEASED_COMMIT} | tar x -C '${directory}'`], { cwd: projectRoot });
  const modules = join(directory, 'node_modules');
  const bin = join(modules, '.bin');
  mkdirSync(join(modules, '@polder'), { recursive: true });
  mkdirSync(bin);
  const excludedNames = ['@polder', 'polder', '.bin'];
  for (const name of readdirSync(join(projectRoot, 'node_modules'))) {
    if (!excludedNames.includes(name)) symlinkSync(join(projectRoot, 'node_modules', name), join(modules, name));
  }
  for (const name of readdirSync(join(projectRoot, 'node_modules/.bin'))) {
    if (name !== 'polder') symlinkSync(join(projectRoot, 'node_modules/.bin', name), join(bin, name));
  }
  for (const name of ['core', 'resilience', 'server'])
    symlinkSync(`../../packages/${name}`, join(modules, '@polder', name));
  symlinkSync('../packages/cli', join(modules, 'polder'));
  symlinkSync('../../packages/cli/bin/polder.js', join(bin, 'polder'));
  const env = { ...process.env, PATH: `${bin}:${process.env['PATH']}` };
  execFileSync('npm', ['run', 'build'], { cwd: directory, env, timeout: 900_000 });
}

test.runIf(canRun)(
  'a year of operations loses no acknowledged write',
  () => {
    const scratch = temporaryDirectory();
    buildFirstRelease(join(scratch, 'versions', RELEASED_COMMIT));
    symlinkSync(projectRoot, join(scratch, 'versions/main'));
    const fixture = fileURLToPath(new URL('year-hosts.fixture.ts', import.meta.url));
    const output = execFileSync('unshare', [...UNSHARE_FLAGS, process.execPath, fixture, scratch], {
      encoding: 'utf8',
      timeout: 900_000,
      // `unshare --fork` ignores SIGTERM.
      killSignal: 'SIGKILL',
    });
    // Keep the transcript in the test log.
    console.log(output);
    expect(output).toMatch(/all \d+ acknowledged writes are there\n+the year is over/);
  },
  1_900_000,
);
