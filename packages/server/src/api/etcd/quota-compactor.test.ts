import { connect } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../embed/member/member.ts';

const VALUE = 'x'.repeat(10_000);
const PATIENT = { timeoutMs: 60_000 };

async function start(options: object = {}) {
  const member = await startMember({ quotaBytes: 1_000_000, logLevel: 'silent', ...options });
  onTestFinished(() => member.close());
  return member;
}

async function putAll(member: Awaited<ReturnType<typeof start>>, count: number, toKey: (index: number) => string) {
  for (let index = 0; index < count; index++) await member.put(toKey(index), VALUE, PATIENT);
}

test('overwrites never fill the quota, and the newer history stays', async () => {
  const member = await start();
  await putAll(member, 300, () => 'status');
  const { revision } = member.status();
  expect((await member.range({ prefix: 'status' }, { revision: revision - 20 })).count).toBe(1);
  await expect(member.range({ prefix: 'status' }, { revision: 2 })).rejects.toThrow(/compacted/);
});

test('a retention of 0 keeps everything', async () => {
  const member = await start({ autoCompactionRetention: 0 });
  await expect(putAll(member, 300, () => 'status')).rejects.toThrow(/space/);
});

test('a nearly full store keeps its little history, until deletions make more', async () => {
  const member = await start();
  await putAll(member, 90, (index) => `keys/${index % 85}`);
  const readOldest = () => member.range({ prefix: 'keys/' }, { revision: 2 }).then(() => 'kept', String);
  expect(await readOldest()).toBe('kept');
  for (let index = 0; index < 30; index++) await member.delete(`keys/${index}`);
  await expect.poll(readOldest).toMatch(/compacted/);
});

test('a watch that has missed nothing survives a compaction and a restart', async () => {
  const clientPort = await freePort();
  const options = { name: 'a', members: [{ name: 'a', id: 1, clientPort }], dataDirectory: temporaryDirectory() };
  const first = await start(options);
  await using store = await connect([`127.0.0.1:${clientPort}`], { timeout: '60s' });
  const { revision } = await store.put('quiet', 'before');
  const changes = store.watch('quiet', { from: revision })[Symbol.asyncIterator]();
  await changes.next();
  const next = changes.next();
  await putAll(first, 5, () => 'busy');
  await first.compact(first.status().revision);
  await store.put('busy', 'a round trip after the notification');
  await first.close();
  await (await start(options)).put('quiet', 'after', PATIENT);
  expect((await next).value).toMatchObject({ entry: { text: 'after' } });
  await changes.return?.();
});
