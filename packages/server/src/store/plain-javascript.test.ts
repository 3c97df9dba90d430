/** JavaScript callers can pass arguments of the wrong type. Such a call must never stop the member. */
import { text } from '@polder/core/internal';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Member, startMember } from '../embed/member/member.ts';

let member: Member;

beforeAll(async () => {
  member = await startMember();
});

afterAll(() => member.close());

/** The member's methods without their types. */
type UntypedMember = Record<string, (...args: unknown[]) => Promise<unknown>>;

it('arguments of the wrong type are rejected, and the member keeps running (K17)', async () => {
  await member.put('a', 'b');
  const untypedMember = member as unknown as UntypedMember;
  const allKeys = { from: '' };
  const calls: [string, ...unknown[]][] = [
    ['get', 42],
    ['get', {}],
    ['get', 'a', { revision: 1n }],
    ['get', 'a', { revision: 1n, local: true }],
    ['range', allKeys, { revision: 'x' }],
    ['range', allKeys, { limit: 1n, order: 'ascend' }],
    ['range', allKeys, { order: 'up' }],
    ['put', 'a', 5],
    ['put', 'a', 'b', { lease: { id: 5 } }],
    ['delete', { prefix: 5 }],
    ['txn', { compare: [{ key: 'a', target: 'lease', result: 'equal' }] }],
    ['txn', { success: [{ type: 'compact', revision: 1 }] }],
    ['compact', Number.NaN],
    ['compact', 'x'],
    ['grantLease', { ttlSeconds: 'x' }],
  ];
  for (const [name, ...args] of calls) {
    const attempt = async (): Promise<unknown> => untypedMember[name]?.call(member, ...args);
    await expect(attempt(), `${name} ${String(args)}`).rejects.toThrow();
  }
  expect(text((await member.get('a'))?.value ?? new Uint8Array())).toBe('b');
});

it('keys are copied, so the caller may modify the buffer during a read or a watch', async () => {
  const key = new Uint8Array([0x61]);
  const pendingRead = member.get(key);
  key[0] = 0x62;
  expect(text((await pendingRead)?.value ?? new Uint8Array())).toBe('b');
  key[0] = 0x61;
  const watch = member.watch(key, { signal: AbortSignal.timeout(20_000) });
  key[0] = 0x62;
  await member.put('a', 'c');
  expect((await watch.next()).value).toMatchObject({ type: 'put', revision: 3 });
  await watch.return();
});
