import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { type ProxiedServer, startPolder } from '@polder/test-support/proxied-server';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../connect/connect.ts';

const PROGRAM = fileURLToPath(new URL('../../../test/exit.ts', import.meta.url));

let server: ProxiedServer;

beforeAll(async () => {
  server = await startPolder();
});
afterAll(() => server.close());

function run(...args: string[]) {
  const program = spawn(process.execPath, [PROGRAM, server.proxy.address, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  program.stdout.on('data', (text: Buffer) => {
    output += text.toString();
  });
  return { exitStatus: once(program, 'close'), getOutput: () => output };
}

it('leases and registrations do not keep a process alive', async () => {
  const { exitStatus, getOutput } = run();
  expect(await exitStatus).toEqual([0, null]);
  expect(getOutput()).toBe('ready\n');
});

it('a loop over a watch keeps a process alive', async () => {
  const { exitStatus, getOutput } = run('waits');
  await expect.poll(getOutput).toBe('ready\n');
  await using store = await connect([server.proxy.address], { timeout: '60s' });
  // Writes repeatedly, because the first write may precede the watch.
  let hasExited = false;
  void exitStatus.then(() => {
    hasExited = true;
  });
  while (!hasExited) await store.put('awaited', '', { timeout: '60s' });
  expect(await exitStatus).toEqual([0, null]);
  expect(getOutput()).toBe('ready\nawaited\n');
});
