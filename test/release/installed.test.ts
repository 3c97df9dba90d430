/** What a user installs, on every Node that is supported, and members inside other runtimes. npm fetches them all. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { root } from '@polder/test-support/tree';
import { expect, type TestContext, test } from 'vitest';
import { NO_REGISTRY } from './install.mjs';

/** npm has other versions of Node for Linux only: elsewhere the packages are tried with this one. */
const nodes =
  process.platform === 'linux'
    ? ['22.23.3', '24.21.0', '26.10.0'].map((version) => `node-linux-${process.arch}@${version}`)
    : ['this'];

/** What the first script wrote that did not reach npm's registry. The next ones need not try. */
let noRegistry = '';

/** Ends well, or shows what the script wrote. */
async function expectDone({ signal, skip }: TestContext, script: string, ...words: string[]): Promise<void> {
  skip(noRegistry !== '', noRegistry);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const child = spawn(process.execPath, [join(root, 'test/release', script), ...words], {
    env,
    signal,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let written = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (written += chunk));
  const [code] = await once(child, 'close');
  if (code === NO_REGISTRY) noRegistry = `npm's registry did not answer: ${written}`;
  skip(noRegistry !== '', noRegistry);
  expect(code, written).toBe(0);
}

test(`packed packages compile and serve in an empty project, with ${nodes.join(', ')}`, (context) =>
  expectDone(context, 'packages.mjs', ...nodes));

test('embedded members run inside Bun and Deno', (context) => expectDone(context, 'runtimes.mjs'));
