import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { POLDER } from '@polder/test-support/polder-process';
import { freePort } from '@polder/test-support/ports';
import { expect, onTestFinished, test } from 'vitest';

test('a member keeps serving, and exits on SIGTERM, even if nobody reads its stdout', async () => {
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  // Each log line contains the name, so a long name fills the pipe in a few lines.
  const name = 'm'.repeat(50_000);
  const members = `${name}=1@127.0.0.1:${peerPort}/127.0.0.1:${clientPort}`;
  const flags = ['--name', name, '--members', members, '--data', temporaryDirectory()];
  const compaction = ['--auto-compaction-retention', '10ms'];
  const command = withParentDeathSignal(process.execPath, [POLDER, 'serve', ...flags, ...compaction]);
  const child = spawn(...command, { stdio: ['ignore', 'pipe', 'ignore'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const post = (path: string, body: string): Promise<number> =>
    fetch(`http://127.0.0.1:${clientPort}/v3/kv/${path}`, { method: 'POST', body }).then(
      ({ status }) => status,
      () => 0,
    );
  await expect.poll(() => post('put', '{"key":"aw=="}')).toBe(200);
  // Each automatic compaction logs a line.
  for (let revision = 2; revision < 40; revision++) {
    expect(await post('put', '{"key":"aw=="}')).toBe(200);
    await expect.poll(() => post('range', `{"key":"aw==","revision":${revision}}`)).toBe(400);
  }
  child.kill('SIGTERM');
  expect(await once(child, 'exit')).toEqual([0, null]);
});
