import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { POLDER } from '@polder/test-support/polder-process';
import { freePort } from '@polder/test-support/ports';
import { test } from 'vitest';

/**
 * A preload script that simulates a hung fsync. Once the test creates the FIFO, every sync call opens the FIFO instead.
 * The FIFO has no writer, so a libuv thread blocks forever.
 */
const HANGING_SYNCS = `
const fs = require('node:fs');
const fifo = __dirname + '/fifo';
const hangable = (sync) => function (...args) {
  if (!fs.existsSync(fifo)) return sync.apply(this, args);
  fs.writeFileSync(__dirname + '/hangs', '');
  // A real request keeps its callback alive, and with it the file, which Node must not collect while it is open.
  return fs.promises.open(fifo).finally(() => [this, args]);
};
for (const name of ['fdatasync', 'fsync']) fs[name] = hangable(fs[name]);
fs.promises.open(__filename).then((handle) => {
  const methods = Object.getPrototypeOf(handle);
  for (const name of ['datasync', 'sync']) methods[name] = hangable(methods[name]);
  return handle.close();
});
require('node:module').syncBuiltinESMExports();
`;

test.concurrent.for(['serves', 'starts'])(
  'SIGTERM terminates a member even if fsync hangs while the member %s',
  { timeout: 60_000 },
  async (phase, { expect, onTestFinished }) => {
    const directory = temporaryDirectory();
    const [preload, peerPort, clientPort] = [join(directory, 'preload.cjs'), await freePort(), await freePort()];
    writeFileSync(preload, HANGING_SYNCS);
    const makeSyncsHang = (): void => void execFileSync('mkfifo', [join(directory, 'fifo')]);
    const put = (): Promise<boolean> =>
      fetch(`http://127.0.0.1:${clientPort}/v3/kv/put`, { method: 'POST', body: '{"key":"aw=="}' }).then(
        ({ ok }) => ok,
        () => false,
      );
    if (phase === 'starts') makeSyncsHang();
    const members = `m1=1@127.0.0.1:${peerPort}/127.0.0.1:${clientPort}`;
    const flags = ['--name', 'm1', '--members', members, '--data', join(directory, 'data')];
    const command = withParentDeathSignal(process.execPath, ['--require', preload, POLDER, 'serve', ...flags]);
    const child = spawn(...command, { stdio: ['ignore', 'ignore', 'pipe'] });
    onTestFinished(() => void child.kill('SIGKILL'));
    const stderr = text(child.stderr);
    if (phase === 'serves') {
      await expect.poll(put).toBe(true);
      makeSyncsHang();
      void put();
    }
    await expect.poll(() => existsSync(join(directory, 'hangs'))).toBe(true);
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    expect(await stderr).toContain('m1 did not release its files in time (CloseTimeout)');
  },
);
