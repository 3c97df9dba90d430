/** Tests the installed packages on every supported Node version. Also tests embedding a member in Bun and Deno. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { sampleCases } from '@polder/test-support/seeds';
import { root } from '@polder/test-support/tree';
import { expect, type TestContext, test } from 'vitest';
import { EXIT_NO_REGISTRY } from './install.mjs';

/**
 * npm provides other Node versions only for Linux. Elsewhere, only the current Node (`this`) is tested.
 * The sample has the oldest version, because the README's test installs the tarballs under the current one.
 */
const nodePackages =
  process.platform === 'linux'
    ? sampleCases(['22.23.3', '24.21.0', '26.10.0'], 1).map((version) => `node-linux-${process.arch}@${version}`)
    : ['this'];

/** The output of the first script that could not reach the npm registry. Once it is set, later tests are skipped. */
let registryFailure = '';

/** Runs a script and expects exit code 0. On failure, the assertion shows the script's output. */
async function expectScriptSucceeds({ signal, skip }: TestContext, script: string, ...args: string[]): Promise<void> {
  skip(registryFailure !== '', registryFailure);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const child = spawn(process.execPath, [join(root, 'test/release', script), ...args], {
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

test(`packed packages compile and run in an empty project, with ${nodePackages.join(', ')}`, (context) =>
  expectScriptSucceeds(context, 'packages.mjs', ...nodePackages));

test('embedded members run inside Bun and Deno', (context) => expectScriptSucceeds(context, 'runtimes.mjs'));
