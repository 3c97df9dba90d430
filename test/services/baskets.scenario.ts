import { check, directWorkload, disk, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call, invalid, VALID } from './scenario-parts.ts';

const replicas = await program(new URL('baskets.mjs', import.meta.url), {
  members: 1,
  operation: async ({ f, key, value }, client) => {
    if (f === 'list') return (await call<{ items: string[] }>(client, `GET /baskets/${key}`)).body.items;
    await call(client, `POST /baskets/${key}/items`, { item: value });
    return value;
  },
});

const completenessCheck = check('Complete', (history) => {
  const added: unknown[] = [];
  const requiredItemsByClient = new Map<number, unknown[]>();
  for (const { type, f, process, value } of history) {
    if (type === 'invoke') requiredItemsByClient.set(process, [...added]);
    if (type !== 'ok') continue;
    if (f === 'add') added.push(value);
    const missing =
      f === 'list' && requiredItemsByClient.get(process)?.find((item) => !(value as unknown[]).includes(item));
    if (typeof missing === 'string') return invalid(`the basket lacks ${missing}`);
  }
  return VALID;
});

export default scenario({ replicas, faultPhaseUs: seconds(0.3), thinkUs: 10_000 })
  .workload(
    directWorkload('baskets', 'none', ({ draw, fresh }) =>
      draw(3) === 0 ? { f: 'list', key: 'b1', value: null } : { f: 'add', key: 'b1', value: `item-${fresh()}` },
    ),
  )
  .faults(disk.slow())
  .check(completenessCheck);
