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
  #lastToken = 0;

  constructor(disk: SimulatedDisk, segmentBytes = 400, reusesMemory = false) {
    this.disk = disk;
    this.log = new Log({
      reusesMemory,
      segmentBytes,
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
  const machine = new LogHarness(disk);
  machine.log.open();
  machine.runUntilIdle();
  const failure = machine.log.failure;
  return { recovered: machine.log.recovered, code: failure?.code ?? '', message: failure?.message ?? '' };
}

function seededRandom(seed: number): (bound: number) => number {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, n++), bound);
}

const loseUnsynced = (): number => 0;

describe('a log', () => {
  it('returns everything that was written, and counts its boots (L1)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    expect(machine.open()).toMatchObject({ boot: 1, term: 0, votedFor: 0, snapshotIndex: 0, entries: [] });
    machine.write(3, { type: 'vote', term: 7, votedFor: 2 }, { type: 'directory', member: 2, directory: 99 });
    machine.write(9, { type: 'registered' }, entry(1, 7), entry(2, 7));
    machine.disk.crash(loseUnsynced);
    const reopened = new LogHarness(machine.disk).open();
    expect(reopened).toMatchObject({ boot: 2, term: 7, votedFor: 2, registered: true });
    expect(reopened.directories).toEqual(new Map([[2, 99]]));
    expect(reopened.entries).toEqual([entry(1, 7), entry(2, 7)].map((each) => each.type === 'entry' && each.entry));
    machine.disk.crash(loseUnsynced);
    expect(new LogHarness(machine.disk).open().boot).toBe(3);
  });

  it('writes the same file when it reuses its batch buffer, even after an oversized batch', () => {
    const [withOwnBuffer, withReusedBuffer] = [false, true].map((reusesMemory) => {
      const machine = new LogHarness(new SimulatedDisk(), 64 * 1024 * 1024, reusesMemory);
      machine.open();
      [300, 20, 5_000_000, 70_000, 20].forEach((size, i) => {
        machine.write(i + 1, entry(i + 1, 1, size));
      });
      return machine.disk.contents('log-1.wal');
    });
    expect(withOwnBuffer?.length).toBeGreaterThan(5_000_000);
    expect(equalBytes(withOwnBuffer ?? EMPTY_BYTES, withReusedBuffer ?? EMPTY_BYTES)).toBe(true);
  });

  it('writes a batch with one append and one sync, and reports it as persisted only after the sync (L2)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.completedOperations.length = 0;
    machine.log.write([entry(1), entry(2), entry(3)], 5);
    expect(machine.log.busy).toBe(true);
    machine.step();
    expect([machine.log.persisted, machine.log.busy]).toEqual([0, true]);
    machine.step();
    expect([machine.log.persisted, machine.log.busy]).toEqual([5, false]);
    expect(machine.completedOperations.map((each) => each.type)).toEqual(['append', 'sync']);
  });

  it('lets a later entry replace all earlier entries at its index and above (L5)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, entry(1), entry(2), entry(3), entry(4));
    machine.write(2, entry(2, 5));
    const recovered = new LogHarness(machine.disk).open();
    expect(recovered.entries.map((each) => [each.index, each.term])).toEqual([
      [1, 1],
      [2, 5],
    ]);
  });

  it('lets an accepted Paxos proposal replace only the earlier one at its index (L11)', () => {
    const accepted = (index: number, ballot: number): LogRecord => {
      const entry = { index, term: ballot, origin: null, command: new Uint8Array(0) };
      return { type: 'accepted', accepted: { ballot, entry } };
    };
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, accepted(5, 1), accepted(2, 1), accepted(3, 1));
    machine.write(2, accepted(3, 4), { type: 'chosen', index: 2 });
    const ballots = ({ accepted: proposals = [] }: RecoveredState) =>
      proposals.map(({ entry, ballot }) => [entry.index, ballot]);
    const recovered = new LogHarness(clone(machine.disk)).open();
    expect(recovered.chosenIndex).toBe(2);
    expect(ballots(recovered)).toEqual([
      [2, 1],
      [3, 4],
      [5, 1],
    ]);
    machine.write(3, { type: 'snapshot', index: 3, term: 9, file: 'b' });
    expect(ballots(new LogHarness(machine.disk).open())).toEqual([[5, 1]]);
  });

  it('drops entries covered by a snapshot, or all entries if they conflict with the snapshot (L6)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, entry(1), entry(2), entry(3), entry(4));
    machine.write(2, { type: 'snapshot', index: 2, term: 1, file: 'a' });
    expect(indexes(new LogHarness(clone(machine.disk)).open())).toEqual([3, 4]);
    machine.write(3, { type: 'snapshot', index: 3, term: 9, file: 'b' });
    const recovered = new LogHarness(machine.disk).open();
    expect(recovered).toMatchObject({ snapshotIndex: 3, snapshotTerm: 9, snapshotFile: 'b', entries: [] });
  });

  it('ignores completions of disk operations that it did not submit', () => {
    expect(new LogHarness(new SimulatedDisk()).log.onDisk(77, { type: 'done' })).toBe(false);
  });
});

describe('a torn tail (R20)', () => {
  it('is truncated at any tear offset, and no earlier batch is lost (R20, L3)', () => {
    const machine = new LogHarness(new SimulatedDisk(), 10_000);
    machine.open();
    machine.write(1, entry(1), entry(2));
    const sizeBefore = defined(machine.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    machine.write(2, entry(3));
    const sizeAfter = defined(machine.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    for (let length = sizeBefore; length < sizeAfter; length++) {
      const disk = clone(machine.disk);
      disk.execute({ type: 'truncate', file: 'log-1.wal', length });
      // A torn sector leaves zeros and garbage after the last valid byte.
      if (length % 3 > 0)
        disk.execute({ type: 'append', file: 'log-1.wal', bytes: new Uint8Array(9).fill(length % 3) });
      expect(indexes(new LogHarness(disk).open()), `cut at ${length}`).toEqual([1, 2]);
      expect(indexes(new LogHarness(disk).open()), `cut at ${length}, next boot`).toEqual([1, 2]);
    }
  });

  it('does not prevent later writes from being read back (R20)', () => {
    const machine = new LogHarness(new SimulatedDisk(), 10_000);
    machine.open();
    machine.write(1, entry(1));
    machine.disk.execute({ type: 'append', file: 'log-1.wal', bytes: new Uint8Array(100).fill(7) });
    const second = new LogHarness(machine.disk, 10_000);
    second.open();
    second.write(1, entry(2));
    expect(indexes(new LogHarness(machine.disk).open())).toEqual([1, 2]);
  });
});

describe('corruption before the last batch (R20)', () => {
  for (const segmentBytes of [300, 10_000]) {
    it(`any damaged byte before the last batch is rejected (segments of ${segmentBytes} bytes) (R20, L3)`, () => {
      const machine = new LogHarness(new SimulatedDisk(), segmentBytes);
      machine.open();
      for (let i = 1; i <= 7; i++) machine.write(i, entry(i));
      const sizesBefore = new Map(
        listFiles(machine.disk).map((name) => [name, machine.disk.contents(name)?.length ?? 0]),
      );
      machine.write(8, entry(8));
      let rejections = 0;
      for (const name of listFiles(machine.disk)) {
        const length = machine.disk.contents(name)?.length ?? 0;
        for (let offset = 0; offset < length; offset++) {
          const disk = clone(machine.disk);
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
    const machine = new LogHarness(new SimulatedDisk(), 10_000);
    machine.open();
    machine.write(1, entry(1));
    const length = defined(machine.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    machine.disk.execute({ type: 'append', file: 'log-2.wal', bytes: new Uint8Array(5) });
    expect(indexes(new LogHarness(clone(machine.disk)).open())).toEqual([1]);
    machine.disk.corrupt('log-1.wal', length - 1);
    expect(reopen(machine.disk).code).toBe('CorruptLog');
  });

  it('a log whose first segments are missing is never opened as an empty log (R20, L4)', () => {
    const disk = new SimulatedDisk();
    disk.execute({ type: 'append', file: 'log-3.wal', bytes: new Uint8Array(5) });
    expect(reopen(disk).code).toBe('CorruptLog');
  });

  it('the error names the file and the position (R20)', () => {
    const machine = new LogHarness(new SimulatedDisk(), 10_000);
    machine.open();
    const offset = defined(machine.disk.contents('log-1.wal') ?? undefined, 'the segment exists').length;
    machine.write(1, entry(1));
    machine.write(2, entry(2));
    machine.disk.corrupt('log-1.wal', offset + 50);
    expect(reopen(machine.disk).message).toContain(`log-1.wal at byte ${offset} is damaged in the middle`);
  });

  it('a missing segment is rejected (R20, L4)', () => {
    const machine = new LogHarness(new SimulatedDisk(), 300);
    machine.open();
    for (let i = 1; i <= 12; i++) machine.write(i, entry(i));
    const names = listFiles(machine.disk);
    for (const name of names.slice(0, -1)) {
      const disk = clone(machine.disk);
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
        const machine = new LogHarness(new SimulatedDisk(), 250);
        machine.open();
        let index = 0;
        for (let remaining = steps; remaining > 0; remaining--) {
          if (!machine.log.busy) {
            index += 1;
            machine.log.write(
              index % 4 === 0
                ? [entry(index), { type: 'snapshot', index: index - 1, term: 1, file: 's' }]
                : [entry(index)],
              index,
            );
          }
          machine.step();
          const persisted = machine.log.persisted;
          if (persisted > 0 && persisted % 4 === 0 && !machine.log.busy) machine.log.compact(persisted - 1);
        }
        const acknowledged = machine.log.persisted;
        removedSegments += machine.completedOperations.filter((each) => each.type === 'remove').length;
        machine.disk.crash(seededRandom(seed * 1000 + steps));
        const recovered = new LogHarness(machine.disk, 250).open();
        const last = recovered.entries.at(-1)?.index ?? recovered.snapshotIndex;
        expect(last, `steps ${steps} seed ${seed}`).toBeGreaterThanOrEqual(acknowledged);
        expect(indexes(recovered)[0] ?? recovered.snapshotIndex + 1).toBe(recovered.snapshotIndex + 1);
      }
    }
    expect(removedSegments).toBeGreaterThan(100);
  });

  it('loses nothing if it interrupts recovery, however often that happens (R20, L7)', () => {
    for (let seed = 0; seed < 150; seed++) {
      const random = seededRandom(seed);
      let machine = new LogHarness(new SimulatedDisk(), 250);
      machine.open();
      for (let i = 1; i <= 6; i++) machine.write(i, entry(i));
      machine.log.write([entry(7)], 7);
      machine.step();
      for (let crashes = 0; crashes < 4; crashes++) {
        machine.disk.crash(random);
        machine = new LogHarness(machine.disk, 250);
        machine.log.open();
        for (let steps = random(14); steps > 0 && !machine.isIdle; steps--) machine.step();
      }
      machine.disk.crash(random);
      const recovered = new LogHarness(machine.disk, 250).open();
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
      const machine = new LogHarness(disk, 40);
      disk.failNext(kind, 'EIO');
      machine.log.open();
      machine.runUntilIdle();
      expect(machine.log.state, kind).toBe('failed');
      expect(machine.log.failure?.code, kind).toBe('DiskError');
      expect(machine.log.failure?.message).toContain(`${kind}`);
      // The sync was submitted together with its append.
      expect(machine.completedOperations.at(-1)?.type, kind).toBe(kind === 'append' ? 'sync' : kind);
      expect(() => machine.log.write([entry(1)], 1)).toThrow('open');
    }
  });

  it('a failed sync is never reported as persisted (R24)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, entry(1));
    machine.disk.failNext('sync', 'EIO');
    machine.log.write([entry(2)], 2);
    machine.runUntilIdle();
    expect([machine.log.state, machine.log.persisted]).toEqual(['failed', 1]);
    expect(machine.log.failure?.message).toContain('sync of log-1.wal failed with EIO');
    machine.disk.crash(seededRandom(1));
    expect(indexes(new LogHarness(machine.disk).open())).toEqual([1]);
  });

  it('data loss caused by a failed sync is always detected (R24, L8)', () => {
    let rejections = 0;
    for (let seed = 0; seed < 40; seed++) {
      const machine = new LogHarness(new SimulatedDisk());
      machine.open();
      machine.write(1, entry(1));
      machine.disk.failNext('sync', 'EIO');
      machine.log.write([entry(2)], 2);
      machine.runUntilIdle();
      // The process restarts without a power failure, so the page cache still has the bytes and the next sync succeeds.
      const second = new LogHarness(machine.disk);
      second.open();
      second.write(1, entry(3));
      second.disk.crash(seededRandom(seed));
      const { recovered, code } = reopen(second.disk);
      if (code === 'CorruptLog') rejections++;
      else expect(indexes(defined(recovered ?? undefined, 'opened')), `seed ${seed}`).toEqual([1, 2, 3]);
    }
    expect(rejections).toBe(40);
  });

  it('a full disk stops the log, which later reopens with every acknowledged write (R24)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, entry(1));
    machine.disk.failNext('append', 'ENOSPC');
    machine.log.write([entry(2)], 2);
    machine.runUntilIdle();
    expect(machine.log.failure).toMatchObject({ code: 'DiskFull', message: expect.stringContaining('ENOSPC') });
    expect(indexes(new LogHarness(machine.disk).open())).toEqual([1]);
  });
});

describe('compaction', () => {
  it('removes old segments but keeps votes, directory ids, the boot count and later entries (L9)', () => {
    const machine = new LogHarness(new SimulatedDisk(), 250);
    machine.open();
    machine.write(1, { type: 'vote', term: 4, votedFor: 3 }, { type: 'directory', member: 5, directory: 55 });
    for (let i = 1; i <= 20; i++) machine.write(i + 1, entry(i, 4));
    machine.write(30, { type: 'snapshot', index: 15, term: 4, file: 'snapshot-15' });
    const before = listFiles(machine.disk).length;
    machine.log.compact(15);
    machine.runUntilIdle();
    expect(listFiles(machine.disk).length).toBeLessThan(before);
    expect(listFiles(machine.disk)).not.toContain('log-1.wal');
    machine.disk.crash(loseUnsynced);
    const recovered = new LogHarness(machine.disk).open();
    expect(recovered).toMatchObject({ boot: 2, term: 4, votedFor: 3, snapshotIndex: 15, snapshotFile: 'snapshot-15' });
    expect(recovered.directories.get(5)).toBe(55);
    expect(indexes(recovered)).toEqual([16, 17, 18, 19, 20]);
  });

  it('refuses to remove entries that no durable snapshot record covers (L9)', () => {
    const machine = new LogHarness(new SimulatedDisk());
    machine.open();
    machine.write(1, entry(1), entry(2));
    expect(() => machine.log.compact(1)).toThrow('durable snapshot');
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
    const machine = new LogHarness(disk, 200 + random(400));
    const recovered = machine.open();
    expect(recovered.boot, replayHint).toBe(boot);
    expect(formatState(recovered.term, recovered.entries), replayHint).toBe(JSON.stringify(model));
    const states = [model];
    let pendingSequence = 0;
    for (let sequence = 1; sequence <= 8; sequence++) {
      const { records, next } = randomBatch(defined(states.at(-1), 'a state'), random);
      machine.log.write(records, sequence);
      states.push(next);
      pendingSequence = sequence;
      const steps = sequence === 8 || random(10) === 0 ? random(6) : 100;
      for (let i = 0; i < steps && !machine.isIdle; i++) machine.step();
      if (machine.log.busy) break;
    }
    const persisted = machine.log.persisted;
    disk.crash(random);
    // Recovery must yield the state after the last persisted batch, or after the batch that was in flight.
    const after = new LogHarness(clone(disk)).open();
    const recoveredState = formatState(after.term, after.entries);
    const allowed = states.slice(persisted, pendingSequence + 1).map((state) => JSON.stringify(state));
    expect(allowed, replayHint).toContain(recoveredState);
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

describe('a saved log', () => {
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
          const resaved = new ByteWriter();
          log.save(resaved);
          expect(resaved.finish()).toEqual(saved);
        }
        const next = defined(queue.shift(), 'an operation is in flight');
        expect(log.onDisk(next.token, disk.execute(next.operation))).toBe(true);
      }
      expect(log.recovered?.boot).toBe(2);
      expect(indexes(new LogHarness(disk).open()).slice(0, log.persisted)).toEqual(upTo(log.persisted));
    }
  });
});
