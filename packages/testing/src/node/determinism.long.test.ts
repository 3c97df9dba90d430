import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { fingerprintRun } from './determinism.fixture.ts';

const SERVICE = `
  import { randomUUID } from 'node:crypto';
  import { appendFile, readFile } from 'node:fs/promises';
  import { createServer } from 'node:http';
  const next = Number(process.env.MEMBER) % Number(process.env.MEMBERS) + 1;
  createServer(async (request, response) => {
    await appendFile('calls', randomUUID().slice(0, 8));
    const others = request.url === '/' ? await fetch('http://member-' + next + '/other').then((r) => r.text(), String) : '';
    setTimeout(async () => response.end(Date.now() + others + await readFile('calls', 'utf8')), 10 * Math.random());
  }).listen(80);
`;

it('the same seed gives the same run, both in this process and in a new one', async () => {
  const folder = temporaryDirectory();
  const file = join(folder, 'service.ts');
  await writeFile(file, SERVICE);
  const fingerprint = await fingerprintRun(file, 3);
  expect(await fingerprintRun(file, 3)).toBe(fingerprint);
  expect(await fingerprintRun(file, 4)).not.toBe(fingerprint);
  const fixture = fileURLToPath(new URL('determinism.fixture.ts', import.meta.url));
  const flags = ['--disable-warning=ExperimentalWarning', '--experimental-strip-types'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, fixture, file]);
  expect(stdout).toBe(fingerprint);
});
