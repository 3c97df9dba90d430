import { describe, expect, it } from 'vitest';
import { append, createDiskWithFile, createSeededRandom } from '../../../../test/verification/simulation/world/disk.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { SimulatedDisk } from './disk.ts';

const readContents = (disk: SimulatedDisk, file: string): string | null => {
  const bytes = disk.contents(file);
  return bytes === null ? null : String.fromCharCode(...bytes);
};

describe('a full disk', () => {
  it('rejects appends and new files, but still allows syncing, reading and removing files', () => {
    const disk = createDiskWithFile('abc');
    disk.setFull(true);
    expect(append(disk, 'a', 'def')).toMatchObject({ type: 'error', code: 'ENOSPC' });
    expect(append(disk, 'b', 'x')).toMatchObject({ type: 'error', code: 'ENOSPC' });
    expect(readContents(disk, 'a')).toBe('abc');
    expect(disk.execute({ type: 'list' })).toEqual({ type: 'names', names: ['a'] });
    expect(disk.execute({ type: 'sync', file: 'a' })).toEqual({ type: 'done' });
    expect(disk.execute({ type: 'remove', file: 'a' })).toEqual({ type: 'done' });
  });

  it('stays full when its member restarts, until space is freed', () => {
    const disk = createDiskWithFile('abc');
    disk.setFull(true);
    disk.crash(createSeededRandom(1, 3));
    expect(append(disk, 'a', 'x')).toMatchObject({ code: 'ENOSPC' });
    disk.setFull(false);
    expect(append(disk, 'a', 'x')).toEqual({ type: 'done' });
    expect(readContents(disk, 'a')).toBe('abcx');
  });
});

describe('a failing append', () => {
  it('writes half of its bytes, and the following append succeeds', () => {
    const disk = createDiskWithFile('abc');
    disk.failNext('append', 'EIO');
    expect(append(disk, 'a', 'wxyz')).toMatchObject({ type: 'error', code: 'EIO' });
    expect(readContents(disk, 'a')).toBe('abcwx');
    expect(append(disk, 'a', '!')).toEqual({ type: 'done' });
  });
});

describe('a misdirected write', () => {
  it('overwrites existing bytes and leaves zeros at its intended offset', () => {
    const disk = createDiskWithFile('abcdef');
    disk.misdirectNext('a', 1);
    expect(append(disk, 'a', 'XY')).toEqual({ type: 'done' });
    expect(readContents(disk, 'a')).toBe('aXYdef\0\0');
    append(disk, 'a', 'g');
    expect(readContents(disk, 'a')).toBe('aXYdef\0\0g');
  });

  it('may be undone by a crash, unless the file has been synced', () => {
    const outcomes = new Set<string | null>();
    for (let seed = 0; seed < 40; seed++) {
      const disk = createDiskWithFile('abcdef');
      disk.misdirectNext('a', 0);
      append(disk, 'a', 'XY');
      disk.crash(createSeededRandom(seed, 3));
      outcomes.add(readContents(disk, 'a'));
    }
    expect(outcomes).toContain('abcdef');
    const disk = createDiskWithFile('abcdef');
    disk.misdirectNext('a', 0);
    append(disk, 'a', 'XY');
    disk.execute({ type: 'sync', file: 'a' });
    disk.crash(createSeededRandom(1, 3));
    expect(readContents(disk, 'a')).toBe('XYcdef\0\0');
  });
});

describe('the durable size of a file', () => {
  it('counts the synced bytes of a file once its directory entry is synced', () => {
    const disk = new SimulatedDisk();
    append(disk, 'a', 'abc');
    disk.execute({ type: 'sync', file: 'a' });
    expect(disk.durableSizes()).toEqual(new Map());
    disk.execute({ type: 'syncDirectory' });
    append(disk, 'a', 'def');
    expect(disk.durableSizes()).toEqual(new Map([['a', 3]]));
    disk.execute({ type: 'sync', file: 'a' });
    expect(disk.durableSizes()).toEqual(new Map([['a', 6]]));
    disk.execute({ type: 'truncate', file: 'a', length: 2 });
    expect(disk.durableSizes()).toEqual(new Map([['a', 6]]));
    disk.execute({ type: 'rename', file: 'a', to: 'b' });
    expect(disk.durableSizes()).toEqual(new Map());
    disk.execute({ type: 'syncDirectory' });
    expect(disk.durableSizes()).toEqual(new Map([['b', 6]]));
  });
});

describe('a disk with injected failures pending', () => {
  const createFaultyDisk = (): SimulatedDisk => {
    const disk = createDiskWithFile('abcdef');
    disk.misdirectNext('a', 1);
    disk.failNext('sync', 'EIO');
    disk.setFull(true);
    return disk;
  };
  const runOperations = (disk: SimulatedDisk): unknown[] => {
    const results: unknown[] = [append(disk, 'a', 'XY'), disk.execute({ type: 'sync', file: 'a' })];
    disk.setFull(false);
    return [...results, append(disk, 'a', 'XY'), readContents(disk, 'a')];
  };

  it('keeps the failures across a save and load', () => {
    const disk = createFaultyDisk();
    const writer = new ByteWriter();
    disk.save(writer);
    const copy = new SimulatedDisk();
    copy.load(new ByteReader(writer.finish()));
    const originalResults = runOperations(disk);
    expect(originalResults.slice(0, 2)).toEqual([
      expect.objectContaining({ code: 'ENOSPC' }),
      expect.objectContaining({ code: 'EIO' }),
    ]);
    expect(originalResults.at(-1)).toBe('aXYdef\0\0');
    expect(runOperations(copy)).toEqual(originalResults);
  });

  it('cancels the failures when the fault phase ends', () => {
    const disk = createFaultyDisk();
    disk.clearFaults();
    expect(runOperations(disk)).toEqual([{ type: 'done' }, { type: 'done' }, { type: 'done' }, 'abcdefXYXY']);
  });
});
