/** One cluster of processes, so that each run of the tests has one. More of them: `npm run test:long`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { runProgram } from '../program.ts';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));

async function polder(...words: string[]): Promise<string> {
  const out: string[] = [];
  const said: string[] = [];
  const code = await runProgram(words, {
    data: (text) => void out.push(text),
    bytes: (bytes) => void out.push(Buffer.from(bytes).toString()),
    progress: (text) => void said.push(text),
    style: (_, text) => text,
  });
  expect(code, said.join('\n')).toBe(0);
  return out.join('\n');
}

test('polder up starts a cluster that keeps a write when a member is killed, and ends with SIGTERM', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'polder-up-'));
  const data = join(directory, 'data');
  const cluster = spawn(
    process.execPath,
    [COMMAND, 'up', '--base-port=0', '--members', '3', '--breakable', '--data', data],
    {
      env: { ...process.env, XDG_STATE_HOME: join(directory, 'state'), NO_COLOR: '1' },
      stdio: ['pipe', 'ignore', 'pipe'],
    },
  );
  const ended = once(cluster, 'exit');
  try {
    const said: string[] = [];
    for await (const line of createInterface({ input: cluster.stderr })) {
      said.push(line);
      if (line.startsWith('The cluster stays up')) break;
    }
    expect(cluster.exitCode, said.join('\n')).toBeNull();
    cluster.stderr.resume();
    const on = ['--data', data];
    await polder('put', 'key', 'value', ...on);
    await polder('fail', 'm1', ...on);
    expect(await polder('get', 'key', ...on)).toContain('value');
    const { members } = JSON.parse(await polder('status', '--json', ...on)) as { members: { state: string }[] };
    expect(members.map(({ state }) => state)).toContain('failed');
  } finally {
    cluster.kill('SIGTERM');
    await ended;
    await rm(directory, { recursive: true, force: true });
  }
  expect(await ended).toEqual([0, null]);
});
