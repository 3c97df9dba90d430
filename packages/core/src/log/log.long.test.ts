import { describe, expect, it } from 'vitest';
import { defined } from '../base/assert.ts';
import { ByteReader, ByteWriter, EMPTY_BYTES, equalBytes } from '../base/bytes.ts';
import { randomAt, scaleRandom } from '../base/random.ts';
import type { Entry, LogRecord, RecoveredState } from '../consensus/replica.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation } from '../world/world.ts';
import { Log } from './index.ts';

/** A log with a disk that completes one operation per `step`. */
class LogHarness {
  readonly disk: SimulatedDisk;
  readonly log: Log;
  readonly completedOperations: DiskOperation[] = [];
  readonly #queue: { token: number; operation: DiskOperation }[] = [];
  minBootAfterCut = 0;
  #lastToken = 0;

  constructor(disk: SimulatedDisk, segmentBytes = 400, reusesMemory = false) {
    this.disk = disk;
    this.log = new Log({
      reusesMemory,
      segmentBytes,
      marksSuspect: true,
      getMinSuspectBoot: () => this.minBootAfterCut,
      submit: (operation) => {
        this.#lastToken += 1;
        this.#queue.push({ token: this.#lastToken, operation });
        return this.#lastToken;
      },
    });
  }

  get isIdle(): boolean {
    return this.#queue.length === 0;
  }

  get nextType(): string | undefined {
    return this.#queue[0]?.operation.type;
  }

  step(): void {
    const { token, operation } = defined(this.#queue.shift(), 'an operation is in flight');
    this.completedOperations.push(operation);
    expect(this.log.onDisk(token, this.disk.execute(operation))).toBe(true);
  }

  runUntilIdle(): void {
    while (!this.isIdle) this.step();
  }

  open(): RecoveredState {
    this.log.open();
    this.runUntilIdle();
    if (this.log.failure !== null) throw this.log.failure;
    expect(this.log.state).toBe('open');
    return defined(this.log.recovered ?? undefined, 'an open log has recovered');
  }

  write(writeSequence: number, ...records: LogRecord[]): void {
    this.log.write(records, writeSequence);
    this.runUntilIdle();
    expect(this.log.persisted).toBe(writeSequence);
  }
}

function entry(index: number, term = 1, size = 20): LogRecord {
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  return { type: 'entry', entry: { term, index, origin, command: new Uint8Array(size).fill(index) } };
}

const indexes = (recovered: RecoveredState): number[] => recovered.entries.map((each: Entry) => each.index);
const upTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

function clone(disk: SimulatedDisk): SimulatedDisk {
  const writer = new ByteWriter();
  disk.save(writer);
  const copy = new SimulatedDisk();
  copy.load(new ByteReader(writer.finish()));
  return copy;
}

function listFiles(disk: SimulatedDisk): string[] {
  const result = disk.execute({ type: 'list' });
  return result.type === 'names' ? [...result.names] : [];
}

function reopen(disk: SimulatedDisk): { recovered: RecoveredState | null; code: string; message: string } {
  const harness = new LogHarness(disk);
  harness.log.open();
  harness.runUntilIdle();
  const failure = harness.log.failure;
  return { recovered: harness.log.recovered, code: failure?.code ?? '', message: failure?.message ?? '' };
}

function seededRandom(seed: number): (bound: number) => number {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, n++), bound);
}

/** A random source that makes a simulated crash lose all unsynced data. */
const loseUnsynced = (): number => 0;

describe('a log', () => {
  it('returns everything that was written, and increments the boot count on each open (L1)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    expect(harness.open()).toMatchObject({ boot: 1, term: 0, votedFor: 0, snapshotIndex: 0, entries: [] });
    harness.write(3, { type: 'vote', term: 7, votedFor: 2 }, { type: 'directory', member: 2, directory: 99 });
    harness.write(9, { type: 'registered' }, entry(1, 7), entry(2, 7));
    harness.disk.crash(loseUnsynced);
    const reopened = new LogHarness(harness.disk).open();
    expect(reopened).toMatchObject({ boot: 2, term: 7, votedFor: 2, registered: true });
    expect(reopened.directories).toEqual(new Map([[2, 99]]));
    expect(reopened.entries).toEqual([entry(1, 7), entry(2, 7)].map((each) => each.type === 'entry' && each.entry));
    harness.disk.crash(loseUnsynced);
    expect(new LogHarness(harness.disk).open().boot).toBe(3);
  });

  it('writes the same file when it reuses its batch buffer, even after an oversized batch', () => {
    const [withOwnBuffer, withReusedBuffer] = [false, true].map((reusesMemory) => {
      const harness = new LogHarness(new SimulatedDisk(), 64 * 1024 * 1024, reusesMemory);
      harness.open();
      [300, 20, 5_000_000, 70_000, 20].forEach((size, i) => {
        harness.write(i + 1, entry(i + 1, 1, size));
      });
      return harness.disk.contents('log-1.wal');
    });
    expect(withOwnBuffer?.length).toBeGreaterThan(5_000_000);
    expect(equalBytes(withOwnBuffer ?? EMPTY_BYTES, withReusedBuffer ?? EMPTY_BYTES)).toBe(true);
  });

  it('writes a batch with one append and one sync, and reports it as persisted only after the sync (L2)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.completedOperations.length = 0;
    harness.log.write([entry(1), entry(2), entry(3)], 5);
    expect(harness.log.busy).toBe(true);
    harness.step();
    expect([harness.log.persisted, harness.log.busy]).toEqual([0, true]);
    harness.step();
    expect([harness.log.persisted, harness.log.busy]).toEqual([5, false]);
    expect(harness.completedOperations.map((each) => each.type)).toEqual(['append', 'sync']);
  });

  it('lets a later entry replace all earlier entries at its index and above (L5)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, entry(1), entry(2), entry(3), entry(4));
    harness.write(2, entry(2, 5));
    const recovered = new LogHarness(harness.disk).open();
    expect(recovered.entries.map((each) => [each.index, each.term])).toEqual([
      [1, 1],
      [2, 5],
    ]);
  });

  it('lets an accepted Paxos proposal replace only the earlier one at its index (L11)', () => {
    const acceptedRecord = (index: number, ballot: number): LogRecord => {
      const entry = { index, term: ballot, origin: null, command: new Uint8Array(0) };
      return { type: 'accepted', accepted: { ballot, entry } };
    };
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, acceptedRecord(5, 1), acceptedRecord(2, 1), acceptedRecord(3, 1));
    harness.write(2, acceptedRecord(3, 4), { type: 'chosen', index: 2 });
    const ballots = ({ accepted: proposals = [] }: RecoveredState) =>
      proposals.map(({ entry, ballot }) => [entry.index, ballot]);
    const recovered = new LogHarness(clone(harness.disk)).open();
    expect(recovered.chosenIndex).toBe(2);
    expect(ballots(recovered)).toEqual([
      [2, 1],
      [3, 4],
      [5, 1],
    ]);
    harness.write(3, { type: 'snapshot', index: 3, term: 9, file: 'b' });
    expect(ballots(new LogHarness(harness.disk).open())).toEqual([[5, 1]]);
  });

  it('keeps each proposal above the snapshot, in any order of accepts, restarts and compactions (L9, L11)', () => {
    for (let seed = 1; seed <= 50; seed++) {
      const draw = seededRandom(seed);
      let harness = new LogHarness(new SimulatedDisk(), 200);
      harness.open();
      const ballots = new Map<number, number>();
      let snapshotIndex = 0;
      for (let step = 1; step <= 100; step++) {
        const index = snapshotIndex + 1 + draw(10);
        const entry = { index, term: step, origin: null, command: new Uint8Array(0) };
        harness.write(step, { type: 'accepted', accepted: { ballot: step, entry } });
        ballots.set(index, step);
        if (draw(3) === 0) {
          ballots.delete(++snapshotIndex);
          harness.write(step, { type: 'snapshot', index: snapshotIndex, term: 1, file: 'a' });
          harness.log.compact(snapshotIndex);
          harness.runUntilIdle();
        }
        if (draw(5) > 0) continue;
        harness.disk.crash(draw);
        harness = new LogHarness(harness.disk, 200);
        const { accepted = [] } = harness.open();
        expect(new Map(accepted.map((each) => [each.entry.index, each.ballot])), `seed ${seed}`).toEqual(ballots);
      }
    }
  });

  it('drops entries covered by a snapshot, or all entries if they conflict with the snapshot (L6)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, entry(1), entry(2), entry(3), entry(4));
    harness.write(2, { type: 'snapshot', index: 2, term: 1, file: 'a' });
    expect(indexes(new LogHarness(clone(harness.disk)).open())).toEqual([3, 4]);
    harness.write(3, { type: 'snapshot', index: 3, term: 9, file: 'b' });
    const recovered = new LogHarness(harness.disk).open();
    expect(recovered).toMatchObject({ snapshotIndex: 3, snapshotTerm: 9, snapshotFile: 'b', entries: [] });
  });

  it('ignores completions of disk operations that it did not submit', () => {
    expect(new LogHarness(new SimulatedDisk()).log.onDisk(77, { type: 'done' })).toBe(false);
  });
});

describe('a torn tail (R20)', () => {
  it('is truncated at any tear offset, and no earlier batch is lost (R20, L3)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 10_000);
    harness.open();
    harness.write(1, entry(1), entry(2));
    const sizeBefore = defined(harness.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    harness.write(2, entry(3));
    const sizeAfter = defined(harness.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    for (let length = sizeBefore; length < sizeAfter; length++) {
      const disk = clone(harness.disk);
      disk.execute({ type: 'truncate', file: 'log-1.wal', length });
      // A torn sector leaves zeros and garbage after the last valid byte.
      if (length % 3 > 0)
        disk.execute({ type: 'append', file: 'log-1.wal', bytes: new Uint8Array(9).fill(length % 3) });
      expect(indexes(new LogHarness(disk).open()), `cut at ${length}`).toEqual([1, 2]);
      expect(indexes(new LogHarness(disk).open()), `cut at ${length}, next boot`).toEqual([1, 2]);
    }
  });

  it('does not prevent later writes from being read back (R20)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 10_000);
    harness.open();
    harness.write(1, entry(1));
    harness.disk.execute({ type: 'append', file: 'log-1.wal', bytes: new Uint8Array(100).fill(7) });
    const restarted = new LogHarness(harness.disk, 10_000);
    restarted.open();
    restarted.write(1, entry(2));
    expect(indexes(new LogHarness(harness.disk).open())).toEqual([1, 2]);
  });
});

describe.each([
  ['a later batch', 10_000, 'log-1.wal'],
  ['a new segment', 150, 'log-2.wal'],
])('a tail in %s', (_, segmentBytes, file) => {
  const harness = new LogHarness(new SimulatedDisk(), segmentBytes);
  harness.open();
  harness.write(1, entry(1));
  const size = (): number => harness.disk.contents(file)?.length ?? 0;
  const tailOffset = size();
  harness.write(2, entry(2, 1, 600));
  const offsets = upTo(size() - tailOffset - 1).map((count) => tailOffset + count);

  function reopenAfter(change: (disk: SimulatedDisk) => void): Log {
    const restarted = new LogHarness(clone(harness.disk), segmentBytes);
    change(restarted.disk);
    restarted.minBootAfterCut = 1_000;
    restarted.log.open();
    restarted.runUntilIdle();
    return restarted.log;
  }

  it('leaves no mark if it merely ends early, but the boot number jumps (L12)', () => {
    const logs = offsets.map((length) => reopenAfter((disk) => disk.execute({ type: 'truncate', file, length })));
    expect(logs.filter((log) => log.state !== 'open' || log.isSuspect)).toEqual([]);
    // A cut after a segment's first batch leaves nothing to truncate.
    expect(logs.filter((log) => log.recovered?.boot !== 1_000).length).toBe(tailOffset === 0 ? 1 : 0);
  });

  it('is marked or rejected if any bit flips, or if zeros replace its end (L12)', () => {
    for (const offset of [tailOffset, ...offsets]) {
      const zeroed = reopenAfter((disk) => {
        disk.execute({ type: 'truncate', file, length: offset });
        disk.execute({ type: 'append', file, bytes: new Uint8Array(size() - offset) });
      });
      const flipped = upTo(offset < tailOffset + 200 ? 8 : 1).map((bit) =>
        reopenAfter((disk) => disk.corrupt(file, offset, bit - 1)),
      );
      for (const log of [zeroed, ...flipped])
        expect(log.isSuspect || log.state === 'failed', `at ${offset}`).toBe(true);
    }
  });
});

it('a damaged length marks the log even if an interrupted append follows (L12)', () => {
  const harness = new LogHarness(new SimulatedDisk(), 10_000);
  harness.open();
  const size = (): number => harness.disk.contents('log-1.wal')?.length ?? 0;
  const lengthOffset = size() + 8;
  harness.write(1, entry(1));
  harness.write(2, entry(2));
  harness.disk.execute({ type: 'truncate', file: 'log-1.wal', length: size() - 1 });
  harness.disk.corrupt('log-1.wal', lengthOffset + 2);
  const restarted = new LogHarness(harness.disk);
  restarted.open();
  expect(restarted.log.isSuspect).toBe(true);
});

describe('corruption before the last batch (R20)', () => {
  for (const segmentBytes of [300, 10_000]) {
    it(`any damaged byte before the last batch is rejected (segments of ${segmentBytes} bytes) (R20, L3)`, () => {
      const harness = new LogHarness(new SimulatedDisk(), segmentBytes);
      harness.open();
      for (let i = 1; i <= 7; i++) harness.write(i, entry(i));
      const sizesBefore = new Map(
        listFiles(harness.disk).map((name) => [name, harness.disk.contents(name)?.length ?? 0]),
      );
      harness.write(8, entry(8));
      let rejections = 0;
      for (const name of listFiles(harness.disk)) {
        const length = harness.disk.contents(name)?.length ?? 0;
        for (let offset = 0; offset < length; offset++) {
          const disk = clone(harness.disk);
          disk.corrupt(name, offset, offset % 8);
          const { recovered, code, message } = reopen(disk);
          if (offset < (sizesBefore.get(name) ?? 0)) {
            expect(code, `${name} ${offset}`).toBe('CorruptLog');
            expect(message).toMatch(/log-\d+\.wal at byte \d+ .*--replace/);
            rejections++;
          } else if (code === '') {
            // Damage in the last batch looks like a torn tail. Everything before it must still be there.
            expect(indexes(defined(recovered ?? undefined, 'opened'))).toEqual(upTo(7));
          }
        }
      }
      expect(rejections).toBeGreaterThan(500);
    });
  }

  it('a damaged tail is rejected if another segment follows, even a torn segment (R20, L4)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 10_000);
    harness.open();
    harness.write(1, entry(1));
    const length = defined(harness.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    harness.disk.execute({ type: 'append', file: 'log-2.wal', bytes: new Uint8Array(5) });
    expect(indexes(new LogHarness(clone(harness.disk)).open())).toEqual([1]);
    harness.disk.corrupt('log-1.wal', length - 1);
    expect(reopen(harness.disk).code).toBe('CorruptLog');
  });

  it('a log whose first segments are missing is never opened as an empty log (R20, L4)', () => {
    const disk = new SimulatedDisk();
    disk.execute({ type: 'append', file: 'log-3.wal', bytes: new Uint8Array(5) });
    expect(reopen(disk).code).toBe('CorruptLog');
  });

  it('the error names the file and the position (R20)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 10_000);
    harness.open();
    const offset = defined(harness.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    harness.write(1, entry(1));
    harness.write(2, entry(2));
    harness.disk.corrupt('log-1.wal', offset + 50);
    expect(reopen(harness.disk).message).toContain(`log-1.wal at byte ${offset} is damaged in the middle`);
  });

  it('a log with a missing segment is rejected (R20, L4)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 300);
    harness.open();
    for (let i = 1; i <= 12; i++) harness.write(i, entry(i));
    const names = listFiles(harness.disk);
    for (const name of names.slice(0, -1)) {
      const disk = clone(harness.disk);
      disk.execute({ type: 'remove', file: name });
      expect(reopen(disk).code, name).toBe('CorruptLog');
    }
  });
});

describe('a crash (R20)', () => {
  it('loses no acknowledged write if it interrupts a segment roll or a compaction (R20, L7)', () => {
    let removedSegments = 0;
    for (let steps = 0; steps < 60; steps++) {
      for (let seed = 0; seed < 12; seed++) {
        const harness = new LogHarness(new SimulatedDisk(), 250);
        harness.open();
        let index = 0;
        for (let remaining = steps; remaining > 0; remaining--) {
          if (!harness.log.busy) {
            index += 1;
            harness.log.write(
              index % 4 === 0
                ? [entry(index), { type: 'snapshot', index: index - 1, term: 1, file: 's' }]
                : [entry(index)],
              index,
            );
          }
          harness.step();
          const persisted = harness.log.persisted;
          if (persisted > 0 && persisted % 4 === 0 && !harness.log.busy) harness.log.compact(persisted - 1);
        }
        const lastAckedIndex = harness.log.persisted;
        removedSegments += harness.completedOperations.filter((each) => each.type === 'remove').length;
        harness.disk.crash(seededRandom(seed * 1000 + steps));
        const recovered = new LogHarness(harness.disk, 250).open();
        const lastIndex = recovered.entries.at(-1)?.index ?? recovered.snapshotIndex;
        expect(lastIndex, `steps ${steps} seed ${seed}`).toBeGreaterThanOrEqual(lastAckedIndex);
        expect(indexes(recovered)[0] ?? recovered.snapshotIndex + 1).toBe(recovered.snapshotIndex + 1);
      }
    }
    expect(removedSegments).toBeGreaterThan(100);
  });

  it('loses nothing if it interrupts recovery, however often that happens (R20, L7)', () => {
    for (let seed = 0; seed < 150; seed++) {
      const random = seededRandom(seed);
      let harness = new LogHarness(new SimulatedDisk(), 250);
      harness.open();
      for (let i = 1; i <= 6; i++) harness.write(i, entry(i));
      harness.log.write([entry(7)], 7);
      harness.step();
      for (let crashes = 0; crashes < 4; crashes++) {
        harness.disk.crash(random);
        harness = new LogHarness(harness.disk, 250);
        harness.log.open();
        for (let steps = random(14); steps > 0 && !harness.isIdle; steps--) harness.step();
      }
      harness.disk.crash(random);
      const recovered = new LogHarness(harness.disk, 250).open();
      expect(indexes(recovered).slice(0, 6), `seed ${seed}`).toEqual(upTo(6));
    }
  });
});

describe('an I/O error (R24)', () => {
  it('any failed operation stops the log permanently, and no further operation is submitted (R24, L8)', () => {
    const kinds = ['append', 'sync', 'syncDirectory', 'read', 'size', 'list'] as const;
    for (const kind of kinds) {
      const disk = new SimulatedDisk();
      new LogHarness(disk).open();
      const harness = new LogHarness(disk, 40);
      disk.failNext(kind, 'EIO');
      harness.log.open();
      harness.runUntilIdle();
      expect(harness.log.state, kind).toBe('failed');
      expect(harness.log.failure?.code, kind).toBe('DiskError');
      expect(harness.log.failure?.message).toContain(`${kind}`);
      // The sync was submitted together with its append, so it still completes after the append has failed.
      expect(harness.completedOperations.at(-1)?.type, kind).toBe(kind === 'append' ? 'sync' : kind);
      expect(() => harness.log.write([entry(1)], 1)).toThrow('open');
    }
  });

  it('a failed sync is never reported as persisted (R24)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, entry(1));
    harness.disk.failNext('sync', 'EIO');
    harness.log.write([entry(2)], 2);
    harness.runUntilIdle();
    expect([harness.log.state, harness.log.persisted]).toEqual(['failed', 1]);
    expect(harness.log.failure?.message).toContain('sync of log-1.wal failed with EIO');
    harness.disk.crash(seededRandom(1));
    expect(indexes(new LogHarness(harness.disk).open())).toEqual([1]);
  });

  /** Writes entries until the `count`th sync fails. Returns how many were acknowledged. */
  function writeUntilSyncFails(disk: SimulatedDisk, count: number): number {
    const harness = new LogHarness(disk);
    harness.log.open();
    let syncCount = 0;
    while (harness.log.state !== 'failed') {
      if (harness.isIdle) harness.log.write([entry(harness.log.persisted + 1, 1, 150)], harness.log.persisted + 1);
      if (harness.nextType === 'sync' && ++syncCount === count) disk.failNext('sync', 'EIO');
      harness.step();
    }
    return harness.log.persisted;
  }

  it.each(upTo(9))('a restart after failed sync %i survives a power cut at every step (L13)', (count) => {
    const disk = new SimulatedDisk();
    let promised = writeUntilSyncFails(disk, count);
    // The first restart may meet the same fault.
    disk.failNext('sync', 'EIO');
    expect(reopen(disk).code).toBe('DiskError');
    const restarted = new LogHarness(disk);
    restarted.log.open();
    for (let step = 0; restarted.log.persisted < 2; step++) {
      if (restarted.isIdle) restarted.log.write([entry(promised + 1)], restarted.log.persisted + 1);
      restarted.step();
      const { recovered, persisted } = restarted.log;
      if (recovered !== null) promised = recovered.entries.length + persisted;
      for (let seed = 0; seed < 8; seed++) {
        const copy = clone(disk);
        copy.crash(seededRandom(seed));
        const found = reopen(copy).recovered;
        expect(found && indexes(found).slice(0, promised), `step ${step}, seed ${seed}`).toEqual(upTo(promised));
      }
    }
  });

  it('a start needs space only for its boot record, however large the last batch is (L13)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 1_000_000);
    harness.open();
    harness.write(1, entry(1, 1, 100_000));
    const restarted = new LogHarness(harness.disk, 1_000_000);
    restarted.open();
    const appended = restarted.completedOperations.flatMap((each) => (each.type === 'append' ? [...each.bytes] : []));
    expect(appended.length).toBeLessThan(100);
  });

  it('a full disk stops the log, which later reopens with every acknowledged write (R24)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, entry(1));
    harness.disk.failNext('append', 'ENOSPC');
    harness.log.write([entry(2)], 2);
    harness.runUntilIdle();
    expect(harness.log.failure).toMatchObject({ code: 'DiskFull', message: expect.stringContaining('ENOSPC') });
    expect(indexes(new LogHarness(harness.disk).open())).toEqual([1]);
  });
});

describe('compaction', () => {
  it('removes old segments but keeps votes, directory ids, the boot count and later entries (L9)', () => {
    const harness = new LogHarness(new SimulatedDisk(), 250);
    harness.open();
    harness.write(1, { type: 'vote', term: 4, votedFor: 3 }, { type: 'directory', member: 5, directory: 55 });
    for (let i = 1; i <= 20; i++) harness.write(i + 1, entry(i, 4));
    harness.write(30, { type: 'snapshot', index: 15, term: 4, file: 'snapshot-15' });
    const fileCountBefore = listFiles(harness.disk).length;
    harness.log.compact(15);
    harness.runUntilIdle();
    expect(listFiles(harness.disk).length).toBeLessThan(fileCountBefore);
    expect(listFiles(harness.disk)).not.toContain('log-1.wal');
    harness.disk.crash(loseUnsynced);
    const recovered = new LogHarness(harness.disk).open();
    expect(recovered).toMatchObject({ boot: 2, term: 4, votedFor: 3, snapshotIndex: 15, snapshotFile: 'snapshot-15' });
    expect(recovered.directories.get(5)).toBe(55);
    expect(indexes(recovered)).toEqual([16, 17, 18, 19, 20]);
  });

  it('refuses to remove entries that no durable snapshot record covers (L9)', () => {
    const harness = new LogHarness(new SimulatedDisk());
    harness.open();
    harness.write(1, entry(1), entry(2));
    expect(() => harness.log.compact(1)).toThrow('durable snapshot');
  });
});

describe('random writes and crashes', () => {
  it('the log recovers a prefix of what was written, including every persisted batch (L1, R20)', () => {
    for (let seed = 0; seed < 150; seed++) runRandom(seed);
  });
});

/**
 * The model is the list of all batches. After a crash the log must hold a prefix of that list that includes every
 * persisted batch.
 */
function runRandom(seed: number): void {
  const random = seededRandom(seed);
  const replayHint = `seed ${seed}: runRandom(${seed})`;
  const disk = new SimulatedDisk();
  let model = { term: 0, entries: [] as string[] };
  for (let boot = 1; boot <= 4; boot++) {
    const harness = new LogHarness(disk, 200 + random(400));
    const recovered = harness.open();
    expect(recovered.boot, replayHint).toBe(boot);
    expect(formatState(recovered.term, recovered.entries), replayHint).toBe(JSON.stringify(model));
    const states = [model];
    let pendingSequence = 0;
    for (let sequence = 1; sequence <= 8; sequence++) {
      const { records, next } = randomBatch(defined(states.at(-1), 'a state'), random);
      harness.log.write(records, sequence);
      states.push(next);
      pendingSequence = sequence;
      const steps = sequence === 8 || random(10) === 0 ? random(6) : 100;
      for (let i = 0; i < steps && !harness.isIdle; i++) harness.step();
      if (harness.log.busy) break;
    }
    const persisted = harness.log.persisted;
    disk.crash(random);
    // Recovery must yield the state after the last persisted batch, or after the batch that was in flight.
    const stateAfterCrash = new LogHarness(clone(disk)).open();
    const recoveredState = formatState(stateAfterCrash.term, stateAfterCrash.entries);
    const allowedStates = states.slice(persisted, pendingSequence + 1).map((state) => JSON.stringify(state));
    expect(allowedStates, replayHint).toContain(recoveredState);
    model = JSON.parse(recoveredState) as typeof model;
  }
}

function formatState(term: number, entries: readonly Entry[]): string {
  return JSON.stringify({ term, entries: entries.map((each) => `${each.index}:${each.term}:${each.command.length}`) });
}

function randomBatch(
  state: { term: number; entries: string[] },
  random: (bound: number) => number,
): { records: LogRecord[]; next: typeof state } {
  const term = state.term + (random(3) === 0 ? 1 : 0);
  const records: LogRecord[] = [{ type: 'vote', term, votedFor: 1 }];
  const keepCount = random(4) === 0 ? random(state.entries.length + 1) : state.entries.length;
  const entries = state.entries.slice(0, keepCount);
  const count = keepCount < state.entries.length ? 1 + random(3) : random(4);
  for (let i = 0; i < count; i++) {
    const size = random(8) === 0 ? 1500 : random(80);
    records.push(entry(entries.length + 1, term, size));
    entries.push(`${entries.length + 1}:${term}:${size}`);
  }
  return { records, next: { term, entries } };
}

describe('a log whose in-memory state is saved', () => {
  it('can be reloaded after any step, serializes identically, and keeps working (L10)', () => {
    for (let reloadStep = 0; reloadStep < 40; reloadStep++) {
      const queue: { token: number; operation: DiskOperation }[] = [];
      let token = 0;
      const submit = (operation: DiskOperation): number => {
        queue.push({ token: ++token, operation });
        return token;
      };
      const disk = new SimulatedDisk();
      new LogHarness(disk, 250).open();
      let log = new Log({ submit, segmentBytes: 250 });
      log.open();
      let sequence = 0;
      for (let step = 0; step < 40; step++) {
        if (log.state === 'open' && !log.busy) log.write([entry(++sequence)], sequence);
        if (step === reloadStep) {
          const writer = new ByteWriter();
          log.save(writer);
          const saved = writer.finish();
          log = new Log({ submit, segmentBytes: 250 });
          log.load(new ByteReader(saved));
          const secondWriter = new ByteWriter();
          log.save(secondWriter);
          expect(secondWriter.finish()).toEqual(saved);
        }
        const next = defined(queue.shift(), 'an operation is in flight');
        expect(log.onDisk(next.token, disk.execute(next.operation))).toBe(true);
      }
      expect(log.recovered?.boot).toBe(2);
      expect(indexes(new LogHarness(disk).open()).slice(0, log.persisted)).toEqual(upTo(log.persisted));
    }
  });
});
