import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, test } from 'vitest';
import { runGuarded } from './guarded-process.ts';

/** Runs a batch file that exits with its first argument. */
async function runBatchFile(argument: string): Promise<{ exitCode: number; messages: string[] }> {
  const command = join(temporaryDirectory(), 'deploy');
  writeFileSync(`${command}.cmd`, '@exit %1\r\n');
  const messages: string[] = [];
  const { signal } = new AbortController();
  const exitCode = await runGuarded(command, [argument], {
    env: process.env,
    stopSignal: signal,
    graceMs: 0,
    lossSignal: signal,
    lossGraceMs: 0,
    terminal: { data: () => {}, bytes: () => {}, progress: (text) => messages.push(text), style: (_, text) => text },
  });
  return { exitCode, messages };
}

// This test needs cmd.exe. It is not declared elsewhere, because a skipped test fails CI.
if (process.platform === 'win32') {
  test('a batch file runs, and its exit code is returned', async () => {
    expect(await runBatchFile('7')).toEqual({ exitCode: 7, messages: [] });
  });
}

test('an argument that cmd.exe would expand is refused with a remedy', async () => {
  stubPlatform('win32');
  expect(await runBatchFile('%PATH%')).toEqual({
    exitCode: 126,
    messages: [
      expect.stringContaining('would interpret the "%" in "%PATH%". Pass the value in an environment variable'),
    ],
  });
});
