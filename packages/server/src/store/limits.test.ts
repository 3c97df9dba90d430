import { afterEach, expect, test } from 'vitest';
import { type Member, startMember } from '../embed/member/member.ts';

let member: Member | null = null;

afterEach(() => member?.close());

const createPuts = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ type: 'put', key: `k${index}`, value: 'v' }) as const);

test('a member enforces the limits in its options', async () => {
  member = await startMember({ maxTxnOps: 3, maxRequestBytes: 1_000 });
  await member.txn({ success: createPuts(3) });
  await expect(member.txn({ success: createPuts(4) })).rejects.toThrow('too many operations');
  await expect(member.put('k', 'x'.repeat(1_001))).rejects.toThrow('request is too large');
});

test('limits higher than etcd’s take effect once the cluster agrees on a version that allows them', async () => {
  member = await startMember({ maxTxnOps: 500, maxRequestBytes: 2_400_000 });
  const attempt = () =>
    member?.txn({ success: createPuts(500) }).then(
      () => 'done',
      (error: Error) => error.message,
    );
  await expect.poll(attempt).toBe('done');
  await member.put('large', 'x'.repeat(2_300_000));
  expect((await member.get('large'))?.value.length).toBe(2_300_000);
});

test('an invalid limit or retention option fails startup with an error that names the option', async () => {
  for (const [options, name] of [
    [{ maxTxnOps: 0 }, 'maxTxnOps'],
    [{ maxTxnOps: '200' }, 'maxTxnOps'],
    [{ maxRequestBytes: 3 * 1024 * 1024 }, 'maxRequestBytes'],
    [{ autoCompactionRetention: 'long' }, 'autoCompactionRetention'],
  ] as const) {
    await expect(startMember(options as never), name).rejects.toThrow(name);
  }
});

test('the leader compacts the history automatically', async () => {
  member = await startMember({ autoCompactionRetention: '100ms' });
  for (let i = 0; i < 5; i++) await member.put('k', `${i}`);
  await expect
    .poll(() => member?.get('k', { revision: 2 }).catch((error: Error) => error.message))
    .toMatch(/compacted/);
});
