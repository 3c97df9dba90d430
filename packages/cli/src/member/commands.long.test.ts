import { PolderMember } from '@polder/client/polder';
import { startMember } from '@polder/server';
import { closeMembers, STABLE_TIMING, startCluster, track } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runProgram } from '../program.ts';

test('the suggested start command quotes the member’s name, which prevents shell injection', async () => {
  const [peerPort, clientPort, unusedPort] = [await freePort(), await freePort(), await freePort()];
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, peerPort, clientPort }] });
  let stderr = '';
  const terminal = {
    data: () => undefined,
    bytes: () => undefined,
    progress: (text: string) => void (stderr += text),
    style: (_: unknown, text: string) => text,
  };
  const addArgs = ['member', 'add', "it's $(id)", '--learner', '--peer-url', `http://127.0.0.1:${unusedPort}`];
  expect(await runProgram([...addArgs, '--endpoints', member.clientUrl ?? ''], terminal)).toBe(0);
  await member.close();
  const name = "it'\\''s $(id)";
  expect(stderr).toContain(`polder serve --join --name '${name}' --cluster`);
  expect(stderr).toContain(`--members '${name}=2@127.0.0.1:${unusedPort}/127.0.0.1:CLIENT_PORT'`);
});

test('a removal is retried while an earlier change is in progress, up to --timeout-ms', async () => {
  onTestFinished(closeMembers);
  const { leader, followers } = await startCluster({ transport: 'tcp', timing: STABLE_TIMING });
  const changeSpy = vi.spyOn(PolderMember.prototype, 'changeMembership');
  onTestFinished(() => changeSpy.mockRestore());
  const rejection = {
    type: 'refused',
    refusal: { code: 'ChangeUnderWay', outcome: 'notApplied', message: 'Try again.' },
  } as const;
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
  const remove = (timeoutMs: string): Promise<number> =>
    runProgram(
      ['member', 'remove', followers[0].name, '--endpoints', leader.clientUrl ?? '', '--timeout-ms', timeoutMs],
      terminal,
    );

  changeSpy.mockResolvedValue(rejection);
  expect(await remove('1')).toBe(1);

  changeSpy.mockReset().mockResolvedValueOnce(rejection).mockResolvedValueOnce(rejection);
  expect(await remove('200000')).toBe(0);
  expect(await followers[0].stopped).toMatchObject({ code: 'Removed' });
});

test('a promotion succeeds even if one attempt times out after the change was proposed', async () => {
  onTestFinished(closeMembers);
  const { leader } = await startCluster({ transport: 'tcp', timing: STABLE_TIMING });
  const [id, peerPort] = [leader.membership.nextMember, await freePort()];
  await track(
    startMember({
      dataDirectory: null,
      name: 'new',
      members: [{ name: 'new', id, peerPort }],
      join: true,
      timing: STABLE_TIMING,
    }),
  );
  await leader.membership.add({ name: 'new', peerHost: '127.0.0.1', peerPort });
  const changeSpy = vi.spyOn(PolderMember.prototype, 'changeMembership').mockImplementationOnce(async () => {
    await leader.membership.promote('new', { timeoutMs: 60_000 });
    return { type: 'refused', refusal: { code: 'Timeout', outcome: 'unknown', message: 'It took too long.' } };
  });
  onTestFinished(() => changeSpy.mockRestore());
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
  const promoteArgs = ['member', 'promote', 'new', '--endpoints', leader.clientUrl ?? '', '--timeout-ms', '200000'];
  expect(await runProgram(promoteArgs, terminal)).toBe(0);
  expect(changeSpy).toHaveBeenCalledTimes(2);
});
