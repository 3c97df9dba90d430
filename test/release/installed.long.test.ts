/** Tests the installed packages. Also tests embedding a member in Bun and Deno. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { root } from '@polder/test-support/tree';
import { expect, type TestContext, test } from 'vitest';
import { EXIT_NO_REGISTRY } from './install.mjs';

/** The output of the first script that could not reach the npm registry. Once it is set, later tests are skipped. */
let registryFailure = '';

/** Runs a script and expects exit code 0. On failure, the assertion shows the script's output. */
async function expectScriptSucceeds({ signal, skip }: TestContext, script: string): Promise<void> {
  skip(registryFailure !== '', registryFailure);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const child = spawn(process.execPath, [join(root, 'test/release', script)], {
    env,
    signal,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const [code] = await once(child, 'close');
  if (code === EXIT_NO_REGISTRY) registryFailure = `npm's registry did not answer: ${output}`;
  skip(registryFailure !== '', registryFailure);
  expect(code, output).toBe(0);
}

test('packed packages compile and run in an empty project', (context) => expectScriptSucceeds(context, 'packages.mjs'));

test('embedded members run inside Bun and Deno', (context) => expectScriptSucceeds(context, 'runtimes.mjs'));
