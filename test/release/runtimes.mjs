// Installs Bun and Deno from npm into a temporary folder, and runs the embedded-member tests in each.
// Usage: node test/release/runtimes.mjs
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { sampleCases } from '@polder/test-support/seeds';
import { install } from './install.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const runtimes = [
  // Vitest's default process pool needs an API that Bun lacks, so use threads.
  { name: 'bun', version: '1.5.0', runtimeArgs: ['--bun'], vitestArgs: ['--pool=threads'] },
  { name: 'deno', version: '2.9.10', runtimeArgs: ['run', '--allow-all'], vitestArgs: [] },
];
const files = [
  'embed/state-machine/replicated',
  'embed/state-machine/disk/replicated',
  'embed/state-machine/misuse',
  'host/membership-client',
  'host/session',
  'store/lease/',
];
const testArgs = ['run', ...sampleCases(files, 1).map((file) => `packages/server/src/${file}`)];
const TIMEOUT_MS = 900_000;

const folder = temporaryDirectory();
writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'runtimes', private: true }));
install(folder, ...runtimes.map(({ name, version }) => `${name}@${version}`));
for (const { name, version, runtimeArgs, vitestArgs } of runtimes) {
  const command = join(folder, 'node_modules', '.bin', name);
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs');
  execFileSync(command, [...runtimeArgs, vitest, ...testArgs, ...vitestArgs], {
    cwd: root,
    stdio: 'inherit',
    timeout: TIMEOUT_MS,
  });
  console.log(`embedded members run inside ${name} ${version}`);
}
