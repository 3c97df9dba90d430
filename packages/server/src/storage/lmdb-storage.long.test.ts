import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ByteWriter, type DiskResult, type Entry, encodeVersionUpgrade, utf8 } from '@polder/core/internal';
import { DurableKvStateMachine, encodeKvRequest, KvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { LmdbFile } from './lmdb-file.ts';
import { LmdbStorage } from './lmdb-storage.ts';

const FIRST_STORE = 'store-0-0';
let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

function putEntry(index: number): Entry {
  const request = { type: 'put' as const, key: utf8(`k${index % 7}`), value: utf8(`v${index}`) };
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  return { term: 3, index, origin, command: encodeKvRequest(request) };
}

function serialize(machine: { save(writer: ByteWriter): void }): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

/** Wraps an LMDB-backed state machine, so that tests can await its disk operations. */
class MachineHarness {
  readonly storage: LmdbStorage;
  readonly machine: DurableKvStateMachine;
  readonly #resultWaiters: ((result: DiskResult) => void)[] = [];

  constructor() {
    this.storage = new LmdbStorage({
      directory,
      owner: 'me',
      deliver: (_, result) => this.#resultWaiters.shift()?.(result),
    });
    this.machine = new DurableKvStateMachine({ storage: this.storage });
  }

  static async open(store = FIRST_STORE): Promise<MachineHarness> {
    const harness = new MachineHarness();
    await harness.runOperation((machine) => machine.open(1, store));
    return harness;
  }

  async runOperation(begin: (machine: DurableKvStateMachine) => void): Promise<void> {
    const outcome = this.#nextResult();
    begin(this.machine);
    expect(await outcome).toEqual({ type: 'done' });
    this.machine.settle('done');
  }

  #nextResult(): Promise<DiskResult> {
    return new Promise((resolve) => this.#resultWaiters.push(resolve));
  }
}

it.skipIf(process.platform === 'win32')('creates files that only their owner can read', async () => {
  const { storage } = await MachineHarness.open();
  const modes = await Promise.all(
    (await readdir(directory)).map(async (name) => (await stat(join(directory, name))).mode & 0o777),
  );
  expect(modes).toEqual([0o600, 0o600]);
  await storage.close();
});

describe('the key-value machine over LMDB', () => {
  it('a reopened machine continues from its last checkpoint, and reaches the same state (R29 T4)', async () => {
    const inMemoryMachine = new KvStateMachine();
    const harness = await MachineHarness.open();
    for (let index = 1; index <= 20; index++)
      for (const machine of [inMemoryMachine, harness.machine]) machine.apply(putEntry(index));
    const stateAtIndex20 = serialize(inMemoryMachine);
    await harness.runOperation((machine) => machine.checkpoint(2, 3));
    for (let index = 21; index <= 30; index++)
      for (const machine of [inMemoryMachine, harness.machine]) machine.apply(putEntry(index));
    expect(serialize(harness.machine)).toEqual(serialize(inMemoryMachine));
    await harness.storage.close();

    const reopened = await MachineHarness.open();
    expect(reopened.machine.durable).toEqual({ index: 20, term: 3 });
    expect(serialize(reopened.machine)).toEqual(stateAtIndex20);
    for (let index = 21; index <= 30; index++) reopened.machine.apply(putEntry(index));
    expect(serialize(reopened.machine)).toEqual(serialize(inMemoryMachine));
    await reopened.storage.close();
  });

  it('creates the table for large values lazily, because older releases reject it (T9)', async () => {
    const inMemoryMachine = new KvStateMachine();
    let harness = await MachineHarness.open();
    const apply = (command: Uint8Array): void => {
      const next = { ...putEntry(inMemoryMachine.appliedIndex() + 1), command };
      for (const machine of [inMemoryMachine, harness.machine]) machine.apply(next);
    };
    const putLarge = (byte: number): void =>
      apply(encodeKvRequest({ type: 'put', key: utf8('k'), value: new Uint8Array(10_000).fill(byte) }));
    const hasTable = async () => (await readFile(join(directory, FIRST_STORE))).includes('values long');
    putLarge(1);
    apply(encodeVersionUpgrade(3));
    await harness.runOperation((machine) => machine.checkpoint(2, 3));
    expect(await hasTable()).toBe(false);
    const [earlierSnapshot, expectedSnapshot] = [harness.machine.openSnapshot(), inMemoryMachine.openSnapshot()];
    for (const byte of [2, 3]) {
      putLarge(byte);
      await harness.runOperation((machine) => machine.checkpoint(2, 3));
      expect(serialize(harness.machine)).toEqual(serialize(inMemoryMachine));
    }
    expect(await hasTable()).toBe(true);
    expect(earlierSnapshot.rest()).toEqual(expectedSnapshot.rest());
    earlierSnapshot.close();
    await harness.storage.close();
    harness = await MachineHarness.open();
    expect(serialize(harness.machine)).toEqual(serialize(inMemoryMachine));
    await harness.storage.close();
  });

  it('the store stays readable if the large-value table is created right after a checkpoint (T9)', async () => {
    const inMemoryMachine = new KvStateMachine();
    const harness = await MachineHarness.open();
    const largePut = encodeKvRequest({ type: 'put', key: utf8('k'), value: new Uint8Array(10_000) });
    for (const machine of [inMemoryMachine, harness.machine]) {
      machine.apply(putEntry(1));
      machine.apply({ ...putEntry(2), command: encodeVersionUpgrade(3) });
    }
    await harness.runOperation((machine) => machine.checkpoint(2, 3));
    const [earlierSnapshot, expectedSnapshot] = [harness.machine.openSnapshot(), inMemoryMachine.openSnapshot()];
    for (const machine of [inMemoryMachine, harness.machine]) machine.apply({ ...putEntry(3), command: largePut });
    await harness.runOperation((machine) => {
      machine.checkpoint(2, 3);
      expect(serialize(machine)).toEqual(serialize(inMemoryMachine));
    });
    expect(earlierSnapshot.rest()).toEqual(expectedSnapshot.rest());
    earlierSnapshot.close();
    await harness.storage.close();
  });

  it('adopts a peer’s snapshot as a new file, and removes the previous store file (R29 T5)', async () => {
    const peer = new KvStateMachine();
    for (let index = 1; index <= 20; index++) peer.apply(putEntry(index));
    const harness = await MachineHarness.open();
    harness.machine.apply(putEntry(1));
    const source = peer.openSnapshot();
    await harness.runOperation((machine) => machine.stage(3, 'store-20-3'));
    harness.machine.staging.write(source.read(100));
    await harness.runOperation((machine) => machine.flushStage(4));
    harness.machine.staging.write(source.rest());
    await harness.runOperation((machine) => machine.finishStage(5, 3));
    expect(harness.machine.appliedIndex()).toBe(1);
    harness.machine.adopt();
    expect(serialize(harness.machine)).toEqual(serialize(peer));
    harness.machine.apply(putEntry(21));
    await harness.runOperation((machine) => machine.checkpoint(4, 3));
    await harness.storage.close();
    expect((await readdir(directory)).toSorted()).toEqual(['store-20-3', 'store-20-3-lock']);
    const reopened = await MachineHarness.open('store-20-3');
    expect(reopened.machine.durable).toEqual({ index: 21, term: 3 });
    await reopened.storage.close();
  });

  it("deletes the files of a peer's snapshot whose installation was abandoned (T5 T8)", async () => {
    const peer = new KvStateMachine();
    for (let index = 1; index <= 20; index++) peer.apply(putEntry(index));
    const harness = await MachineHarness.open();
    await harness.runOperation((machine) => machine.stage(3, 'store-20-3'));
    harness.machine.staging.write(peer.openSnapshot().read(100));
    await harness.runOperation((machine) => machine.flushStage(4));
    harness.machine.discardStage();
    await harness.storage.close();
    expect((await readdir(directory)).toSorted()).toEqual(['store-0-0', 'store-0-0-lock']);
  });

  it('reading an open snapshot fails once the store has been replaced (T5)', async () => {
    const harness = await MachineHarness.open();
    for (let index = 1; index <= 20; index++) harness.machine.apply(putEntry(index));
    await harness.runOperation((machine) => machine.checkpoint(1, 3));
    const snapshot = harness.machine.openSnapshot();
    snapshot.read(40);
    const peer = new KvStateMachine();
    for (let index = 1; index <= 30; index++) peer.apply(putEntry(index));
    await harness.runOperation((machine) => machine.stage(2, 'store-30-3'));
    harness.machine.staging.write(peer.openSnapshot().rest());
    await harness.runOperation((machine) => machine.finishStage(3, 3));
    harness.machine.adopt();
    await harness.storage.close();
    expect(() => snapshot.rest()).toThrow(expect.objectContaining({ code: 'StateReplaced' }));
    snapshot.close();
  });
});

it('sets a store aside although a bad page has invalidated its read transaction', async () => {
  const { promise, resolve } = Promise.withResolvers<DiskResult>();
  const storage = new LmdbStorage({
    directory,
    owner: 'me',
    deliver: (token, result) => token === 2 && resolve(result),
  });
  storage.open(1, FIRST_STORE);
  await expect.poll(() => storage.usage().allocatedBytes).toBeGreaterThan(0);
  using _spy = vi.spyOn(LmdbFile.prototype, 'sizeBytes', 'get').mockImplementation(() => {
    throw Object.assign(new Error('MDB_BAD_TXN'), { code: -30_782 });
  });
  storage.quarantine(2, FIRST_STORE, true);
  expect(await promise).toEqual({ type: 'done' });
});
