/** Tests reads that are too large to run in one step, through the embedded API. */
import { text, utf8 } from '@polder/core/internal';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Member, startMember } from '../embed/member/member.ts';

const KEYS = Array.from({ length: 5_000 }, (_, index) => `k${String(index).padStart(4, '0')}`);
const ALL_KEYS = { prefix: 'k' };

let member: Member;

beforeAll(async () => {
  member = await startMember();
  for (let from = 0; from < KEYS.length; from += 100) {
    await member.txn({ success: KEYS.slice(from, from + 100).map((key) => ({ type: 'put', key, value: 'old' })) });
  }
});
afterAll(() => member.close());

test('a large range read returns all keys, in buffers that the caller may modify', async () => {
  const { kvs, count, more } = await member.range(ALL_KEYS);
  expect([kvs.map(({ key }) => text(key)), count, more]).toEqual([KEYS, KEYS.length, false]);
  for (const { value } of kvs) value.fill(0);
  expect((await member.get('k4999'))?.value).toEqual(utf8('old'));
});

test('a large range read with a limit still reports the total count', async () => {
  const { kvs, count, more } = await member.range(ALL_KEYS, { limit: 4_500 });
  expect([kvs.length, count, more]).toEqual([4_500, KEYS.length, true]);
});

test('a large range read can be aborted between steps', async () => {
  const controller = new AbortController();
  const pendingRead = member.range(ALL_KEYS, { local: true, signal: controller.signal });
  controller.abort();
  await expect(pendingRead).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
});

test('a read-only transaction compares every key in a large range, including the last', async () => {
  const span = { key: utf8('k'), rangeEnd: utf8('l') };
  const compare = [{ ...span, target: 'value', result: 'equal', value: utf8('old') }] as const;
  const read = () => member.read({ type: 'txn', compare, success: [], failure: [] }, {});
  expect(await read()).toMatchObject({ response: { succeeded: true } });
  await member.put('k4999', 'new');
  expect(await read()).toMatchObject({ response: { succeeded: false } });
  await member.put('k4999', 'old');
});
