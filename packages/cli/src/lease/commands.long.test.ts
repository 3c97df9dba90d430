import { type Member, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';

test('keep-alive continues after an outage', async () => {
  const dataDirectory = temporaryDirectory();
  const start = (clientPort: number): Promise<Member> =>
    startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort }], dataDirectory });
  let member = await start(0);
  const clientUrl = member.clientUrl ?? '';
  await member.propose({ type: 'leaseGrant', id: 7n, ttlSeconds: 4 }, {});
  const renewalWaiters: (() => void)[] = [];
  const nextRenewal = (): Promise<void> => new Promise((resolve) => renewalWaiters.push(resolve));
  let onRetry = (): void => undefined;
  const firstRetry = new Promise<void>((resolve) => {
    onRetry = resolve;
  });
  const terminal: Terminal = {
    data: () => renewalWaiters.shift()?.(),
    bytes: () => undefined,
    progress: () => onRetry(),
    style: (_style, text) => text,
  };
  const firstRenewal = nextRenewal();
  const exitCode = runProgram(['lease', 'keep-alive', '7', '--endpoints', clientUrl], terminal);
  await firstRenewal;
  await member.close();
  await firstRetry;
  member = await start(Number(new URL(clientUrl).port));
  await nextRenewal();
  await member.propose({ type: 'leaseRevoke', id: 7n }, {});
  expect(await exitCode).toBe(1);
  await member.close();
});
