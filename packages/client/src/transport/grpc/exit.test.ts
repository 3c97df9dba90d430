import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { type ProxiedServer, startPolder } from '@polder/test-support/proxied-server';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from './connect.ts';

const PROGRAM = fileURLToPath(new URL('../../testing/exit.fixture.ts', import.meta.url));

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
  return { ended: once(program, 'close'), printed: () => output };
}

it('leases and registrations do not keep a process alive', async () => {
  const { ended, printed } = run();
  expect(await ended).toEqual([0, null]);
  expect(printed()).toBe('ready\n');
});

it('a loop over a watch keeps a process alive', async () => {
  const { ended, printed } = run('waits');
  await expect.poll(printed).toBe('ready\n');
  await using store = await connect([server.proxy.address], { timeout: '60s' });
  // Writes repeatedly, because the first write may precede the watch.
  let hasExited = false;
  void ended.then(() => {
    hasExited = true;
  });
  while (!hasExited) await store.put('awaited', '', { timeout: '60s' });
  expect(await ended).toEqual([0, null]);
  expect(printed()).toBe('ready\nawaited\n');
});
