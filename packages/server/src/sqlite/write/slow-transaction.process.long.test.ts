import { type ChildProcess, fork, type Serializable } from 'node:child_process';
import { once } from 'node:events';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { assert, expect, it, onTestFinished } from 'vitest';

async function ask(child: ChildProcess | undefined, command: Serializable) {
  assert(child);
  child.send(command);
  return (await once(child, 'message'))[0];
}

it('a transaction of 6 s commits once beside other writers, at a follower and at the leader', async () => {
  const members = (await loopbackMembers(3)).map(({ name, id, peerPort }) => ({ name, id, peerPort }));
  const children = members.map(({ name }) => {
    const options = { name, members, dataDirectory: temporaryDirectory() };
    const child = fork(
      new URL('../../../test/sqlite/write/slow-transaction.ts', import.meta.url),
      [JSON.stringify(options)],
      {
        execArgv: [],
      },
    );
    onTestFinished(() => void child.kill('SIGKILL'));
    return child;
  });
  await Promise.all(children.map((child) => once(child, 'message')));
  for (const [index, role] of ['follower', 'leader'].entries()) {
    let roles = [];
    while (!roles.includes(role)) roles = await Promise.all(children.map((child) => ask(child, 'role')));
    expect(await ask(children[roles.indexOf(role)], 'slow')).toBe(index + 1);
  }
});
