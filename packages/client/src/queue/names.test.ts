import { expect, test } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';
import { QueueControl, QueueKeys } from './control/control.ts';
import { SortKeyGenerator } from './layout/sort-keys.ts';
import { OldKeys } from './old-formats/old-keys.ts';

const KEYS = new QueueKeys('a');
const FOLDERS = [...KEYS.prefixes, ...new OldKeys(KEYS).prefixes].map((prefix) => prefix.slice('queues/'.length, -1));
const DEAD_LETTER = '{"error":"no","value":1}';

test.each(FOLDERS)('no job can be added to a queue inside %s (Q10)', async (folder) => {
  const queue = startVirtualStore().store.queue(`${folder}/1`);
  await expect(queue.add(1)).rejects.toMatchObject({ code: 'Misused', outcome: 'notApplied' });
  await expect(queue.addAll([{ value: 1 }])).rejects.toMatchObject({ code: 'Misused', outcome: 'notApplied' });
});

test.each(['jobs', 'failed/a', 'a/failed-mails', 'a/high', 'a/low/eu', 'tenants/7'])('%s takes jobs', async (name) => {
  expect(await startVirtualStore().store.queue(name).add(1)).toMatchObject({ isNew: true });
});

test.each([...FOLDERS, 'a/jobs/1'])('no conversion touches the keys of a stored queue %s', async (name) => {
  const { store } = startVirtualStore();
  await store.put('queues/a/jobs/1/value', '1');
  const ids = ['value', '001893456000000-00000ABCDEFGH'];
  for (const id of ids) {
    await store.put(`queues/${name}/failed/${id}`, DEAD_LETTER);
    await store.put(`queues/${name}/ids/${id}`, '');
  }
  expect(await store.queue('a').waiting()).toMatchObject([{ id: '1' }]);
  expect((await store.range({ prefix: `queues/${name}/ids/` })).entries).toHaveLength(ids.length);
  expect(await store.queue(name).retryAll()).toBe(ids.length);
  expect(await store.queue(name).cancelAll()).toBe(ids.length);
});

test('the keys of a stored queue a/failed are not counted as dead letters of a (Q11)', async () => {
  const { store, clock } = startVirtualStore();
  for (const path of ['own', 'failed/1', 'ids/1']) await store.put(`queues/a/failed/${path}`, DEAD_LETTER);
  const control = new QueueControl({ store, clock }, KEYS, new SortKeyGenerator(clock));
  expect(await control.counts()).toMatchObject({ failed: 1 });
});

test('the keys of a stored queue a/failed hide no dead letter of a from its lists', async () => {
  const { store, clock } = startVirtualStore();
  const foreignPaths = ['failed', 'ids'].flatMap((folder) => [1, 2, 3, 4].map((id) => `${folder}/${id}`));
  for (const path of ['b', 'g', 'x', 'y', ...foreignPaths]) await store.put(`queues/a/failed/${path}`, DEAD_LETTER);
  const control = new QueueControl({ store, clock }, KEYS, new SortKeyGenerator(clock));
  expect(await control.listFailedPage('', 3)).toMatchObject({
    jobs: [{ id: 'b' }, { id: 'g' }, { id: 'x' }],
    next: 'y#',
  });
  expect(await store.queue('a').failed({ limit: 2 })).toMatchObject([{ id: 'b' }, { id: 'g' }]);
});

test('the jobs of the first layout with the ids failed and ids are converted', async () => {
  const { store, clock } = startVirtualStore();
  for (const id of ['failed', 'ids']) await store.put(`queues/a/jobs/${id}/value`, '{"to":"ann"}');
  const control = new QueueControl({ store, clock }, KEYS, new SortKeyGenerator(clock));
  expect(await control.counts()).toMatchObject({ waiting: 2 });
  expect((await store.queue('a').waiting()).map(({ id }) => id)).toEqual(['failed', 'ids']);
});
