import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { fillStore, TestStore } from '../../test/storage/test-store.ts';

const NEVER_ABORTED = new AbortController().signal;
const STORE_FILES = ['store-0-0', 'store-0-0-lock'];
const PROGRAM = join(import.meta.dirname, '../../test/storage/defragment.ts');

async function openFilledStore(): Promise<{ path: string; store: TestStore }> {
  const path = join(temporaryDirectory(), 'store-0-0');
  const store = await TestStore.open(path);
  await fillStore(store, 1, 4);
  return { path, store };
}

async function putMegabytes(store: TestStore, count: number): Promise<void> {
  for (let i = 0; i < count * 10; i++)
    store.apply({ type: 'put', key: utf8(`big/${i}`), value: new Uint8Array(100_000).fill(i) });
  await store.checkpoint();
}

test('each defragmentation shrinks the file, and an open snapshot keeps its data (T12)', async () => {
  const { path, store } = await openFilledStore();
  const { machine } = store.store;
  for (let round = 0; round < 2; round++) {
    await putMegabytes(store, 5);
    const snapshot = machine.openSnapshot();
    const bytes = Buffer.from(snapshot.rest());
    store.apply({ type: 'deleteRange', key: utf8('big/'), rangeEnd: utf8('big0') });
    store.apply({ type: 'compact', revision: machine.revision() });
    const digest = store.digest();
    await store.checkpoint();
    expect(statSync(path).size).toBeGreaterThan(5_000_000);
    await store.engine.defragment(NEVER_ABORTED);
    expect(Math.max(statSync(path).size, store.engine.sizeBytes)).toBeLessThan(500_000);
    expect([store.digest(), bytes.equals(snapshot.rest())]).toEqual([digest, true]);
    snapshot.close();
  }
  await store.close();
  expect(readdirSync(dirname(path)).sort()).toEqual(STORE_FILES);
});

test('defragmenting keeps every change that is committed meanwhile (T12)', async () => {
  const [{ path, store }, { store: reference }] = [await openFilledStore(), await openFilledStore()];
  for (const each of [store, reference]) await putMegabytes(each, 20);
  let isDone = false;
  const done = Promise.all([store.engine.defragment(NEVER_ABORTED), store.engine.defragment(NEVER_ABORTED)]).finally(
    () => {
      isDone = true;
    },
  );
  let rounds = 0;
  while (!isDone) await fillStore(store, 10 + rounds++, 1);
  await done;
  for (let round = 0; round < rounds; round++) await fillStore(reference, 10 + round, 1);
  await store.close();
  const reopened = await TestStore.open(path);
  reopened.scrub();
  expect([rounds > 1, reopened.digest()]).toEqual([true, reference.digest()]);
  await Promise.all([reopened.close(), reference.close()]);
});

test('defragmenting does not give a corrupt value a valid checksum (T12)', async () => {
  const { path, store } = await openFilledStore();
  store.apply({ type: 'put', key: utf8('balance'), value: utf8('amount=1000') });
  await store.checkpoint();
  await store.close();
  const bytes = readFileSync(path);
  bytes.write('amount=9000', bytes.indexOf('amount=1000'));
  writeFileSync(path, bytes);
  const damaged = await TestStore.open(path);
  await damaged.engine.defragment(NEVER_ABORTED);
  expect(() => damaged.store.machine.versions.get(utf8('balance'))).toThrow(
    expect.objectContaining({ code: 'CorruptStore' }),
  );
  await damaged.close();
});

test('defragmenting leaves no temporary copy after an abort, a close or a crash (T12)', async () => {
  const { path, store } = await openFilledStore();
  const digest = store.digest();
  await expect(store.engine.defragment(AbortSignal.abort())).rejects.toMatchObject({ code: 'Aborted' });
  const interrupted = store.engine.defragment(NEVER_ABORTED).catch((error: unknown) => error);
  await store.close();
  expect(await interrupted).toMatchObject({ code: 'StateReplaced' });
  expect(readdirSync(dirname(path)).sort()).toEqual(STORE_FILES);
  writeFileSync(`${path}.defrag`, 'half of a copy');
  const reopened = await TestStore.open(path);
  expect([reopened.digest(), readdirSync(dirname(path)).sort()]).toEqual([digest, STORE_FILES]);
  await reopened.close();
});

test.each([3, 8, 14])('defragmenting loses no transaction if the process is killed (T12)', async (count) => {
  const path = join(temporaryDirectory(), 'store-0-0');
  const child = spawn(process.execPath, [PROGRAM, path, 'write'], { timeout: 100_000 });
  const closed = once(child, 'close');
  const durableIndexes: number[] = [];
  for await (const line of createInterface(child.stdout))
    if (durableIndexes.push(Number(line)) === count) child.kill('SIGKILL');
  expect(await closed).toEqual([null, 'SIGKILL']);
  const store = await TestStore.open(path);
  store.scrub();
  expect(store.store.machine.appliedIndex()).toBeGreaterThanOrEqual(Math.max(...durableIndexes));
  await store.close();
});

test('defragmenting fails with NoSpace if the copy does not fit, and changes nothing (T12)', ({ skip }) => {
  const disk = temporaryDirectory();
  const unshareArgs = ['--user', '--map-root-user', '--mount', 'sh', '-c'];
  const mount = `mount -t tmpfs -o size=40m tmpfs ${disk}`;
  if (spawnSync('unshare', [...unshareArgs, mount]).status !== 0)
    skip('This system does not allow mounts in a user namespace');
  const command = [`${mount} && exec "$0" "$1" ${disk}/store-0-0 fill`, process.execPath, PROGRAM];
  const { stdout, stderr } = spawnSync('unshare', [...unshareArgs, ...command], { encoding: 'utf8', timeout: 100_000 });
  expect(stdout, stderr).toBe(`NoSpace ${STORE_FILES.join()}\n`);
});
