import { PolderMember } from '@polder/client/polder';
import { startMember } from '@polder/server';
import { closeMembers, STABLE_TIMING, startCluster } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { expect, onTestFinished, test, vi } from 'vitest';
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

test('a removal outlasts an earlier change that blocks several attempts, but not its own time limit', async () => {
  onTestFinished(closeMembers);
  const { leader, followers } = await startCluster({ transport: 'tcp', timing: STABLE_TIMING });
  const change = vi.spyOn(PolderMember.prototype, 'changeMembership');
  onTestFinished(() => change.mockRestore());
  const blocked = {
    type: 'refused',
    refusal: { code: 'ChangeUnderWay', outcome: 'notApplied', message: 'Try again.' },
  } as const;
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
  const remove = (timeoutMs: string): Promise<number> =>
    runProgram(
      ['member', 'remove', followers[0].name, '--endpoints', leader.clientUrl ?? '', '--timeout-ms', timeoutMs],
      terminal,
    );

  change.mockResolvedValue(blocked);
  expect(await remove('1')).toBe(1);

  change.mockReset().mockResolvedValueOnce(blocked).mockResolvedValueOnce(blocked);
  expect(await remove('200000')).toBe(0);
  expect(await followers[0].stopped).toMatchObject({ code: 'Removed' });
});
