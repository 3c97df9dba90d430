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

function run(...words: string[]) {
  const program = spawn(process.execPath, [PROGRAM, server.proxy.address, ...words], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let printed = '';
  program.stdout.on('data', (text: Buffer) => {
    printed += text.toString();
  });
  return { ended: once(program, 'close'), printed: () => printed };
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
  let isOver = false;
  void ended.then(() => {
    isOver = true;
  });
  while (!isOver) await store.put('awaited', '', { timeout: '60s' });
  expect(await ended).toEqual([0, null]);
  expect(printed()).toBe('ready\nawaited\n');
});
