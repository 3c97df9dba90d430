/**
 * Performs a year's worth of maintenance procedures from the docs while clients write continuously. Needs Linux, root,
 * iproute2, etcd-client and the git history.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { expect, test } from 'vitest';

const UNSHARE_FLAGS = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const projectRoot = fileURLToPath(new URL('../..', import.meta.url));
const succeeds = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { cwd: projectRoot }).status === 0;
const canRun =
  succeeds('unshare', ...UNSHARE_FLAGS, 'ip', 'link') && succeeds('etcdctl', 'version') && isInHistory(LATEST_RELEASE);
if (!canRun)
  console.warn(
    `SKIPPED: the year-of-operations test needs Linux, root, iproute2, etcd-client, and the commit ${LATEST_RELEASE.commit}`,
  );

test.runIf(canRun)(
  'a year of operations loses no acknowledged write',
  () => {
    const scratch = temporaryDirectory();
    mkdirSync(join(scratch, 'versions'));
    symlinkSync(buildRelease(LATEST_RELEASE), join(scratch, 'versions', LATEST_RELEASE.commit));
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
