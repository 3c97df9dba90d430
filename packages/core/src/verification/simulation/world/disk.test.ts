import { describe, expect, it } from 'vitest';
import { append, createDiskWithFile, createSeededRandom } from '../../../../test/verification/simulation/world/disk.ts';
import { ByteReader, ByteWriter, utf8 } from '../../../base/bytes.ts';
import { SimulatedDisk } from './disk.ts';

describe('a simulated disk', () => {
  it('returns written bytes before they are synced', () => {
    const disk = new SimulatedDisk();
    append(disk, 'a', 'one');
    append(disk, 'a', 'two');
    expect(disk.execute({ type: 'read', file: 'a', offset: 2, length: 3 })).toEqual({
      type: 'bytes',
      bytes: utf8('etw'),
    });
    expect(disk.execute({ type: 'read', file: 'a', offset: 4, length: 99 })).toEqual({
      type: 'bytes',
      bytes: utf8('wo'),
    });
    expect(disk.execute({ type: 'size', file: 'a' })).toEqual({ type: 'size', sizeBytes: 6 });
    expect(disk.execute({ type: 'size', file: 'b' })).toMatchObject({ type: 'error', code: 'ENOENT' });
  });

  it('keeps all synced bytes and some unsynced bytes through a crash', () => {
    const lengths = new Set<number>();
    let garbledCount = 0;
    for (let seed = 0; seed < 200; seed++) {
      const disk = createDiskWithFile('synced');
      append(disk, 'a', '+'.repeat(700));
      disk.crash(createSeededRandom(seed, 2));
      const bytes = disk.contents('a') ?? new Uint8Array(0);
      expect(bytes.subarray(0, 6), `seed ${seed}`).toEqual(utf8('synced'));
      lengths.add(bytes.length);
      if (bytes.subarray(6).some((byte) => byte !== 43)) garbledCount++;
    }
    expect(Math.min(...lengths)).toBe(6);
    expect(Math.max(...lengths)).toBe(706);
    expect(lengths.size).toBeGreaterThan(20);
    expect(garbledCount).toBeGreaterThan(20);
  });

  it('may lose a synced file if its directory was not synced', () => {
    const outcomes = new Set<boolean>();
    for (let seed = 0; seed < 20; seed++) {
      const disk = new SimulatedDisk();
      append(disk, 'a', 'x');
      disk.execute({ type: 'sync', file: 'a' });
      disk.crash(createSeededRandom(seed, 2));
      outcomes.add(disk.contents('a') !== null);
    }
    expect([...outcomes].sort()).toEqual([false, true]);
  });

  it('renames atomically: after a crash, the file has the old name or the new one', () => {
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 20; seed++) {
      const disk = createDiskWithFile('x');
      disk.execute({ type: 'rename', file: 'a', to: 'b' });
      disk.crash(createSeededRandom(seed, 2));
      outcomes.add(JSON.stringify(disk.execute({ type: 'list' })));
    }
    expect([...outcomes].sort()).toEqual(['{"type":"names","names":["a"]}', '{"type":"names","names":["b"]}']);
  });

  it('may undo a removal and a truncation that were not synced', () => {
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const disk = createDiskWithFile('abc');
      disk.execute({ type: 'truncate', file: 'a', length: 1 });
      disk.execute({ type: 'remove', file: 'a' });
      disk.crash(createSeededRandom(seed, 2));
      outcomes.add(String(disk.contents('a')));
    }
    expect([...outcomes].sort()).toEqual(['97', '97,98,99', 'null']);
  });

  it('loses what a failed sync should have written, and the next sync does not restore it (R24)', () => {
    const disk = createDiskWithFile('a');
    append(disk, 'a', 'lost');
    disk.failNext('sync', 'EIO');
    expect(disk.execute({ type: 'sync', file: 'a' })).toMatchObject({ type: 'error', code: 'EIO' });
    expect(disk.execute({ type: 'sync', file: 'a' })).toEqual({ type: 'done' });
    expect(disk.contents('a')).toEqual(utf8('alost'));
    disk.crash(createSeededRandom(1, 2));
    expect(disk.contents('a')).toEqual(utf8('a'));
  });

  it('corrupts the chosen bit even if it is already durable', () => {
    const disk = createDiskWithFile('abc');
    disk.corrupt('a', 1, 0);
    disk.crash(createSeededRandom(1, 2));
    expect(disk.contents('a')).toEqual(utf8('acc'));
  });

  it('loses the same data in a crash as its saved and reloaded copy', () => {
    for (let seed = 0; seed < 50; seed++) {
      const disk = createDiskWithFile('abc');
      append(disk, 'a', 'x'.repeat(600));
      append(disk, 'b', 'new');
      disk.execute({ type: 'rename', file: 'b', to: 'c' });
      disk.execute({ type: 'truncate', file: 'a', length: 300 });
      const writer = new ByteWriter();
      disk.save(writer);
      const copy = new SimulatedDisk();
      copy.load(new ByteReader(writer.finish()));
      disk.crash(createSeededRandom(seed, 2));
      copy.crash(createSeededRandom(seed, 2));
      for (const name of ['a', 'b', 'c']) expect(copy.contents(name), `seed ${seed}`).toEqual(disk.contents(name));
    }
  });
});
