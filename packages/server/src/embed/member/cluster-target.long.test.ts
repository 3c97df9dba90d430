import { waitFor } from '@polder/test-support/waiting';
import { expect, test } from 'vitest';
import { startCluster } from './cluster.ts';

const PATIENCE = { timeout: '1m' } as const;

test('a worker, a value and a watch go on after their member has recovered', async () => {
  await using cluster = await startCluster();
  const [own, other] = [cluster.client('m1'), cluster.client('m2')];
  const stop = new AbortController();
  const [jobs, revisions] = [[] as unknown[], [] as number[]];
  const flag = await own.value('flag', { initial: 0, parse: Number });
  const loops = [
    own.queue('mail').work(({ value }) => void jobs.push(value), { signal: stop.signal }),
    (async () => {
      for await (const { revision } of own.watch('flag', { signal: stop.signal })) revisions.push(revision);
    })(),
  ];
  const before = await own.put('flag', '1', PATIENCE);
  await waitFor('the first change', () => revisions.length === 1);
  await cluster.fail('m1');
  await cluster.leader();
  const during = await other.put('flag', '2', PATIENCE);
  await cluster.recover('m1');
  await other.queue('mail').add('hello', PATIENCE);
  await waitFor('the job and the flag', () => jobs.length === 1 && flag.value === 2 && revisions.length > 1);
  expect(revisions).toEqual([before.revision, during.revision]);
  stop.abort();
  await Promise.all(loops);
});

test('a client without a name leaves a member that fails or is cut off, with its watches', async () => {
  await using cluster = await startCluster({ members: 5 });
  const store = cluster.client();
  const changes = store.watch('key')[Symbol.asyncIterator]();
  const disturbances = [(name: string) => cluster.fail(name), (name: string) => cluster.partition([name])];
  for (const [index, disturb] of disturbances.entries()) {
    const change = changes.next();
    await disturb(await cluster.leader());
    await cluster.leader();
    await store.put('key', String(index), PATIENCE);
    expect((await change).value).toMatchObject({ entry: { text: String(index) } });
  }
});

test('a class has its version, and its client without a name waits for the next leader', async () => {
  const stateMachine = () => ({
    apply: (_command: number, { version = 0 }: { version?: number }) => version,
    snapshot: () => 0,
    restore: () => undefined,
    view: () => 0,
  });
  await using cluster = await startCluster({ stateMachine, version: 2 });
  await waitFor('version 2', async () => (await cluster.client().propose(1)) === 2);
  await cluster.fail(await cluster.leader());
  expect(await cluster.client().read(() => 'served', PATIENCE)).toBe('served');
});
