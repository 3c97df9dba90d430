import { connect, type Store } from '@polder/client';
import { type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../program.ts';

let member: Member;
let store: Store;

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  store = await connect([member.clientUrl ?? ''], { prefix: 'shop/', timeout: '60s' });
  await store.queue('mail').add('a letter');
});
afterAll(async () => {
  await store.close();
  await member.close();
});

function startQueuesCommand(...flags: string[]) {
  let onData = (_text: string): void => undefined;
  const firstPrint = new Promise<string>((resolve) => {
    onData = resolve;
  });
  const terminal = {
    data: onData,
    bytes: () => undefined,
    progress: () => undefined,
    style: (_style: unknown, text: string) => text,
  };
  const exitCode = runProgram(['queues', '--endpoints', member.clientUrl ?? '', ...flags], terminal);
  return { exitCode, firstOutput: Promise.race([firstPrint, exitCode.then(String)]) };
}

async function postPause(address: string): Promise<number> {
  const headers = { origin: new URL(address).origin };
  return (await fetch(`${address}?queue=mail&do=pause`, { method: 'POST', headers, redirect: 'manual' })).status;
}

test('serves the queues under a prefix at a secret loopback URL, until Ctrl-C', async () => {
  const { firstOutput, exitCode } = startQueuesCommand('--prefix', 'shop/');
  const address = await firstOutput;
  expect(address).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[\da-f-]{36}\/$/);
  expect(await (await fetch(`${address}?queue=mail`)).text()).toContain('a letter');
  for (const wrongUrl of [new URL('/', address).href, `${address.slice(0, -2)}x/`]) {
    expect([(await fetch(wrongUrl)).status, await postPause(wrongUrl)]).toEqual([403, 403]);
  }
  expect([await postPause(address), (await store.queue('mail').status()).isPaused]).toEqual([303, true]);
  process.emit('SIGINT');
  expect(await exitCode).toBe(0);
});

test('rejects changes with --read-only', async () => {
  const { firstOutput, exitCode } = startQueuesCommand('--prefix', 'shop/', '--read-only');
  expect([(await fetch(await firstOutput)).status, await postPause(await firstOutput)]).toEqual([200, 403]);
  process.emit('SIGINT');
  await exitCode;
});

test('--metrics prints the job counts of all queues, or only of the named queues', async () => {
  const allQueues = startQueuesCommand('--prefix', 'shop/', '--metrics');
  expect([await allQueues.firstOutput, await allQueues.exitCode]).toEqual([
    expect.stringContaining('waiting_jobs{queue="mail"} 1'),
    0,
  ]);
  const namedOutput = await startQueuesCommand('--prefix', 'shop/', '--metrics', 'video').firstOutput;
  expect([namedOutput.includes('"video"} 0'), namedOutput.includes('mail')]).toEqual([true, false]);
});
