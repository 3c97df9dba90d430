import { type Member, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';

test('keep-alive continues after a time without an answering member', async () => {
  const dataDirectory = temporaryDirectory();
  const start = (clientPort: number): Promise<Member> =>
    startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort }], dataDirectory });
  let member = await start(0);
  const clientUrl = member.clientUrl ?? '';
  await member.propose({ type: 'leaseGrant', id: 7n, ttlSeconds: 4 }, {});
  const renewals: (() => void)[] = [];
  const renewal = (): Promise<void> => new Promise((resolve) => renewals.push(resolve));
  let missed = (): void => undefined;
  const isMissed = new Promise<void>((resolve) => {
    missed = resolve;
  });
  const terminal: Terminal = {
    data: () => renewals.shift()?.(),
    bytes: () => undefined,
    progress: () => missed(),
    style: (_style, text) => text,
  };
  const first = renewal();
  const ended = runProgram(['lease', 'keep-alive', '7', '--endpoints', clientUrl], terminal);
  await first;
  await member.close();
  await isMissed;
  member = await start(Number(new URL(clientUrl).port));
  await renewal();
  await member.propose({ type: 'leaseRevoke', id: 7n }, {});
  expect(await ended).toBe(1);
  await member.close();
});
