import { expect, onTestFinished, test } from 'vitest';
import { startReplicated } from '../../index.ts';

class Cart {
  items = ['milk'];
}

async function start<View>(view: View) {
  const stateMachine = () => ({ apply: (n: number) => n, snapshot: () => null, restore: () => {}, view: () => view });
  const member = await startReplicated({ dataDirectory: null, stateMachine });
  onTestFinished(() => member.close());
  return member;
}

test('a query that returns an instance is refused by its path, also if it is asynchronous', async () => {
  const member = await start({ carts: new Map([['ann', new Cart()]]) });
  const readLater = async ({ carts }: { carts: Map<string, Cart> }) => ({ cart: carts.get('ann') });
  const refusal = { code: 'ResultNotKept', message: expect.stringContaining('result.cart is an instance of Cart') };
  await expect(member.read(({ carts }) => ({ cart: carts.get('ann') }))).rejects.toMatchObject(refusal);
  await expect(member.read(readLater as never)).rejects.toMatchObject(refusal);
  expect(await member.read(({ carts }) => ({ ...carts.get('ann') }))).toEqual({ items: ['milk'] });
});

test("a query's result keeps its types, and shares nothing with the state", async () => {
  const createView = () => ({
    key: Buffer.from('abcd', 'hex'),
    sizes: new Map([[1n, [2]]]),
    pattern: /a/,
    plain: [{}],
  });
  const view = createView();
  const member = await start(view);
  const [copy, plain] = [await member.read((all) => all), await member.read((all) => all.plain)];
  expect([copy, copy.key.toString('hex')]).toEqual([view, 'abcd']);
  copy.key.fill(0);
  for (const list of [copy.sizes.get(1n), plain]) (list as unknown[]).pop();
  expect(view).toEqual(createView());
});
