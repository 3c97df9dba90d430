import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it('ships every accepted order once, even when services and the cluster’s leader die', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [fileURLToPath(new URL('run.ts', import.meta.url))]);
  const [, accepted = 0, missing, duplicates] = /(\d+) orders were accepted. (\d+) .*, (\d+) were/.exec(stdout) ?? [];
  expect(Number(accepted), stdout).toBeGreaterThan(0);
  expect([missing, duplicates], stdout).toEqual(['0', '0']);
});
