/** Tests with a disk that is actually full: a small tmpfs, which any user may mount in a user namespace. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, it } from 'vitest';

const FIXTURE = fileURLToPath(new URL('../../test/full-disk.ts', import.meta.url));
const run = promisify(execFile);
let mountPoint: string;

beforeEach(() => {
  mountPoint = temporaryDirectory();
});

it('a member with a full disk rejects puts, serves reads and deletes, and loses no data (T8)', async ({ skip }) => {
  const unshareArgs = ['--user', '--map-root-user', '--mount', 'sh', '-c'];
  const mount = `mount -t tmpfs -o size=96m tmpfs ${mountPoint}`;
  try {
    await run('unshare', [...unshareArgs, mount]);
  } catch {
    return skip('This system does not allow mounts in a user namespace');
  }
  const fillArgs = [...unshareArgs, `${mount} && exec "$0" "$1" ${mountPoint}`, process.execPath, FIXTURE];
  const { stdout } = await run('unshare', fillArgs, { timeout: 120_000, killSignal: 'SIGKILL' });
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toEqual([
    ['filling the disk', ['NoSpace', 'done']],
    ['room for the log', true],
    ['a deletion', true],
    ['a deletion', true],
    ['a deletion', true],
    ['a read', 100_000],
    ['a put', 'NoSpace'],
    ['no room at all: a read', 100_000],
    ['no room at all: another store', 'ENOSPC'],
    ['space freed: previously blocked deletes', 'done'],
    ['missing', []],
    ['stopped', 'without an error'],
    ['missing after a restart', []],
  ]);
});
