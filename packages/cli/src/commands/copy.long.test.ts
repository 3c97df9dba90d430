import { type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../program.ts';

const members: Member[] = [];

beforeAll(async () => {
  for (const name of ['source', 'target']) {
    members.push(await startMember({ name, members: [{ name, id: 1, clientPort: 0 }] }));
  }
});
afterAll(async () => {
  await Promise.all(members.map((member) => member.close()));
});

/** Runs the command, and sends SIGINT as soon as the target has caught up. */
async function runCopy(...flags: string[]): Promise<{ exitCode: number; data: string; progress: string }> {
  const [data, progress]: [string[], string[]] = [[], []];
  const terminal = {
    data: (text: string) => void data.push(text),
    bytes: () => undefined,
    progress: (text: string) => {
      progress.push(text);
      if (text.includes('has all changes')) process.emit('SIGINT');
    },
    style: (_style: unknown, text: string) => text,
  };
  const exitCode = await runProgram(['copy', ...flags], terminal);
  return { exitCode, data: data.join('\n'), progress: progress.join('\n') };
}

test('copies all keys, and overwrites differing data in the target only with --replace', async () => {
  const [source, target] = members as [Member, Member];
  const [from, to] = [source.clientUrl ?? '', target.clientUrl ?? ''];
  await source.put('a', '1');
  const flags = ['--from', from, '--to', to, '--once'];
  const firstResult = await runCopy(...flags, '--json');
  expect([firstResult.exitCode, JSON.parse(firstResult.data)]).toEqual([
    0,
    expect.objectContaining({ keys: 1, isQuiet: true }),
  ]);
  expect((await target.get('a'))?.value).toEqual(new TextEncoder().encode('1'));
  await source.put('a', '2');
  expect(await runCopy(...flags)).toMatchObject({ exitCode: 2, progress: expect.stringContaining('--replace') });
  expect(await runCopy(...flags, '--replace')).toMatchObject({
    exitCode: 0,
    data: expect.stringContaining('same 1 key'),
  });
  expect(await runCopy('--from', from, '--to', from, '--replace')).toMatchObject({
    exitCode: 2,
    progress: expect.stringContaining('same cluster'),
  });
});

test('reports the number of written keys before it reports that the target has caught up', async () => {
  const [source, target] = members as [Member, Member];
  for (const key of ['a', 'b', 'c']) await source.put(key, 'new');
  const flags = ['--from', source.clientUrl ?? '', '--to', target.clientUrl ?? '', '--replace'];
  const { exitCode, progress } = await runCopy(...flags);
  expect(progress).toMatch(/^Compared 3 keys, and wrote 3\. The target has all changes/);
  expect(exitCode).toBe(0);
});

test('explains invalid flags', async () => {
  expect(await runCopy('--from', 'nonsense', '--to', 'a:1')).toMatchObject({
    exitCode: 2,
    progress: expect.stringContaining('HOST:PORT'),
  });
  expect(await runCopy('--from', 'a:1')).toMatchObject({ exitCode: 2, progress: expect.stringContaining('--to') });
});
