import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type DiskResult, PolderError, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, onTestFinished, test } from 'vitest';
import { fillStore, TestStore } from '../../test/storage/test-store.ts';
import { LmdbEngine } from './lmdb-engine.ts';

const CORRUPT_STORE = { code: 'CorruptStore' };

async function createStoreFile(options = {}): Promise<string> {
  const path = join(temporaryDirectory(), 'store-0-0');
  const store = await TestStore.open(path, options);
  await fillStore(store, 1, 3);
  await store.close();
  return path;
}

function flipBitInEachMatch(path: string, text: string, offset: number, bitMask = 1): void {
  const bytes = readFileSync(path);
  expect(bytes.includes(text)).toBe(true);
  const offsets: number[] = [];
  for (let position = bytes.indexOf(text); position >= 0; position = bytes.indexOf(text, position + text.length))
    offsets.push(position + offset);
  for (const position of offsets) bytes.writeUInt8(bytes.readUInt8(position) ^ bitMask, position);
  writeFileSync(path, bytes);
}

test('bit flips, zeroed pages and truncation yield correct data or CorruptStore, never a crash (T10)', () => {
  const fixture = join(import.meta.dirname, '../../test/storage/store-damage.ts');
  const args = [fixture, temporaryDirectory(), '0', '150'];
  const { stdout, stderr, status } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 110_000 });
  const lines = stdout.trimEnd().split('\n');
  expect(
    lines.filter((line) => !/^\d+ (intact|CorruptStore)$/.test(line)),
    stderr,
  ).toEqual([]);
  expect([status, lines.length]).toEqual([0, 150]);
  expect(lines.filter((line) => line.endsWith('CorruptStore')).length).toBeGreaterThan(30);
}, 120_000);

test.each([
  ['the magic of the owner record', 'polder store', 3],
  ['the format of the owner record', 'polder store', 12],
  ['the name of the owner', 'test/m1#', 6],
  ['the key of the state record', 'state', 4],
  // The table "leased long" holds the long keys of the tree "leased".
  ['the name of a table', 'leased long', 10],
])('a flipped bit in %s is reported as corruption, not as a foreign store (T7 T10)', async (_, text, offset) => {
  const path = await createStoreFile();
  flipBitInEachMatch(path, text, offset);
  await expect(TestStore.open(path)).rejects.toMatchObject(CORRUPT_STORE);
});

test('a flipped bit in the prefix that several long keys share is reported as corruption (T10)', async () => {
  const path = await createStoreFile();
  flipBitInEachMatch(path, '0/xxxxxxxx', 100);
  const store = await TestStore.open(path);
  expect(() => store.digest()).toThrow(expect.objectContaining(CORRUPT_STORE));
  await store.close();
});

test('an intact store passes the page check after any number of transactions (T10)', async () => {
  const path = join(temporaryDirectory(), 'store-0-0');
  for (let seed = 0; seed < 12; seed++) {
    const store = await TestStore.open(path);
    const snapshot = store.store.machine.openSnapshot();
    await fillStore(store, seed, 1 + seed);
    snapshot.close();
    await fillStore(store, seed + 100, 4);
    store.scrub();
    expect(store.engine.damage).toBeNull();
    await store.close();
  }
});

describe('a file that is too large to verify at every start', () => {
  const TREAT_AS_LARGE = { maxFullCheckBytes: 0 };
  /** The marker file that tells the next start whether the pages need to be verified. */
  const markerPath = (path: string): string => join(dirname(path), 'page-check');

  test('is verified in the background after a crash, or at startup if damage was found earlier (T11)', async () => {
    const path = await createStoreFile(TREAT_AS_LARGE);
    flipBitInEachMatch(path, 'key/015/', 4, 0x40);
    await (await TestStore.open(path, TREAT_AS_LARGE)).close();
    rmSync(markerPath(path));
    const store = await TestStore.open(path, TREAT_AS_LARGE);
    await expect.poll(() => store.engine.damage).toMatchObject(CORRUPT_STORE);
    await store.close();
    await expect(TestStore.open(path, TREAT_AS_LARGE)).rejects.toMatchObject(CORRUPT_STORE);
  });

  // An LMDB node's flags are stored four bytes before its key. The flag 0x04 is F_DUPDATA (duplicate values), and 0x02
  // is F_SUBDATA (a nested table).
  test.each([
    ['duplicates', -4, 0x04],
    ['a table', -4, 0x02],
  ])('reports CorruptStore if a bit flip marks an LMDB node as containing %s (T10)', async (_, offset, bit) => {
    const path = join(temporaryDirectory(), 'store-0-0');
    const key = utf8('the only key');
    let onResult = (_result: DiskResult): void => undefined;
    const deliver = (_token: number, result: DiskResult): void => onResult(result);
    const open = () => LmdbEngine.open({ ...TREAT_AS_LARGE, path, owner: 'me', trees: ['tree'], onResult: deliver });
    const write = async (engine: LmdbEngine, existed: boolean): Promise<void> => {
      const result = await new Promise<DiskResult>((resolve) => {
        onResult = resolve;
        engine.commit(1, { changes: new Map([['tree', [{ key, bytes: utf8('v'), existed }]]]), record: utf8('r') });
      });
      engine.settle(result.type === 'done' ? 'done' : 'error');
      if (result.type === 'error') throw new PolderError(result.code, result.message);
    };
    const intactEngine = await open();
    await write(intactEngine, false);
    await intactEngine.close();
    flipBitInEachMatch(path, 'the only key', offset, bit);
    const damagedEngine = await open();
    onTestFinished(() => damagedEngine.close());
    const scanAndWrite = async (): Promise<void> => {
      damagedEngine.tree('tree').scan(key, null, () => true);
      await write(damagedEngine, true);
    };
    await expect(scanAndWrite()).rejects.toMatchObject(CORRUPT_STORE);
  });

  test('writes during the background check are not reported as damage (T11)', async () => {
    const path = await createStoreFile(TREAT_AS_LARGE);
    rmSync(markerPath(path));
    const store = await TestStore.open(path, TREAT_AS_LARGE);
    await fillStore(store, 2, 8);
    await expect.poll(() => existsSync(markerPath(path))).toBe(false);
    expect(store.engine.damage).toBeNull();
    await store.close();
  });
});
