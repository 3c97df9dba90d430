import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';

const POLDER = fileURLToPath(new URL('../../../bin/polder.js', import.meta.url));

test.each(['SIGINT', 'SIGTERM'] as const)("%s ends compare while the user's code is in a busy loop", async (signal) => {
  const file = join(temporaryDirectory(), 'spin.mjs');
  writeFileSync(file, "process.getBuiltinModule('fs').writeSync(1, 'spinning'); for (;;);");
  const child = spawn(process.execPath, [POLDER, 'compare', '--with', file]);
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  child.kill(signal);
  expect(await once(child, 'close')).toEqual([null, signal]);
});
