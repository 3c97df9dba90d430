import { text } from '@polder/core/internal';
import { expect, onTestFinished, test } from 'vitest';
import { startReplicated } from '../replicated.ts';
import { resultCodec } from './result-codec.ts';

async function startReturning(result: unknown) {
  let count = 0;
  const stateMachine = () => ({ apply: () => (count++, result), snapshot: () => 0, restore() {}, view: () => count });
  const member = await startReplicated({ stateMachine } as never);
  onTestFinished(() => member.close());
  return member;
}

const cycle: unknown[] = [];
cycle.push(cycle);

test.each<[string, unknown, json: string]>([
  ['result.ids', { ids: new Set([[1]]) }, '{"ids":{}}'],
  ['result[0]', [new Date(0)], '["1970-01-01T00:00:00.000Z"]'],
  ['result', Buffer.of(1), '{"type":"Buffer","data":[1]}'],
  ['result', Infinity, 'null'],
  ['result[0]', [undefined], '[null]'],
  ['result.error', { error: new RangeError('too far') }, '{"error":{}}'],
  ['result', 1n, ''],
  ['result[0]', cycle, ''],
])('%s arrives as an equal copy, but fails a call whose result is stored (%#)', async (path, result, json) => {
  const member = await startReturning(result);
  const copy = await member.propose(undefined);
  expect(copy).toStrictEqual(result);
  if (typeof result === 'object') expect(copy).not.toBe(result);

  const session = await member.session();
  const { token } = session;
  const failure = {
    code: 'ResultNotKept',
    message: expect.stringContaining(`was applied, but JSON cannot represent ${path},`),
  };
  await expect(session.propose(undefined)).rejects.toMatchObject(failure);
  await expect((await member.session(token)).propose(undefined)).rejects.toMatchObject(failure);
  expect(await member.read((count) => count)).toBe(2);

  const restoredBytes = resultCodec(undefined).encode(result).slice();
  expect(text(restoredBytes).trimEnd()).toBe(json);
  expect(() => resultCodec(undefined).decode(restoredBytes)).toThrow(expect.objectContaining({ code: failure.code }));

  const comparedCodec = resultCodec(undefined, true);
  const bytes = comparedCodec.encodeForCaller(result);
  expect(text(bytes)).toBe(json);
  expect(() => comparedCodec.decode(bytes)).toThrow(expect.objectContaining(failure));
});

test('an instance arrives as its fields, which share nothing with the state', async () => {
  class Order {
    items = ['tulips'];
    placedAt = new Date(0);
  }
  const order = new Order();
  const copy = (await (await startReturning(order)).propose(undefined)) as Order;
  expect(copy).toStrictEqual({ items: ['tulips'], placedAt: new Date(0) });
  expect(copy.items).not.toBe(order.items);
});

test('a session returns the fields of an object without a prototype', async () => {
  const session = await (await startReturning(Object.assign(Object.create(null), { a: 1 }))).session();
  expect(await session.propose(undefined)).toStrictEqual({ a: 1 });
});
