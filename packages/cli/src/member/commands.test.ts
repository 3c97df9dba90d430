import { startMember } from '@polder/server';
import { freePort } from '@polder/test-support/ports';
import { expect, test } from 'vitest';
import { runProgram } from '../program.ts';

test('the command that starts an added member has its name in quotes, so that a shell runs nothing in it', async () => {
  const [peerPort, clientPort, free] = [await freePort(), await freePort(), await freePort()];
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, peerPort, clientPort }] });
  let said = '';
  const terminal = {
    data: () => undefined,
    bytes: () => undefined,
    progress: (text: string) => void (said += text),
    style: (_: unknown, text: string) => text,
  };
  const add = ['member', 'add', "it's $(id)", '--learner', '--peer-url', `http://127.0.0.1:${free}`];
  expect(await runProgram([...add, '--endpoints', member.clientUrl ?? ''], terminal)).toBe(0);
  await member.close();
  const name = "it'\\''s $(id)";
  expect(said).toContain(`polder serve --join --name '${name}' --cluster`);
  expect(said).toContain(`--members '${name}=2@127.0.0.1:${free}/127.0.0.1:CLIENT_PORT'`);
});
