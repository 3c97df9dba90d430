import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type DiskResult, utf8 } from '@polder/core/internal';
import { type Change, OverlayStore, type ValueCodec } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { checkOrderedStore } from '@polder/test-support/ordered-store-conformance';
import * as fc from 'fast-check';
import { open } from 'lmdb';
import { beforeEach, describe, expect, it } from 'vitest';
import { LmdbEngine } from './lmdb-engine.ts';

const BYTES_CODEC: ValueCodec<Uint8Array> = {
  encode: (value, memory) => {
    if (memory === undefined) return value;
    memory.clear();
    memory.raw(value);
    return memory.take();
  },
  decode: (_, bytes) => bytes,
  sizeOf: (value) => value.length,
};

let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

/** Wraps an engine and its overlay (an in-memory write buffer), so that tests can await commits. */
class EngineHarness {
  readonly engine: LmdbEngine;
  readonly store: OverlayStore<Uint8Array>;
  #pendingResult: Promise<DiskResult> | null = null;
  #deliver: (result: DiskResult) => void;

  private constructor(engine: LmdbEngine, resultSink: { onResult: (result: DiskResult) => void }) {
    this.engine = engine;
    this.store = new OverlayStore(engine.tree('tree'), BYTES_CODEC);
    this.#deliver = () => undefined;
    resultSink.onResult = (result) => this.#deliver(result);
  }

  static async open(path = join(directory, 'store-0-0'), owner = 'me'): Promise<EngineHarness> {
    const resultSink: { onResult: (result: DiskResult) => void } = { onResult: () => undefined };
    const onResult = (_: number, result: DiskResult): void => resultSink.onResult(result);
    return new EngineHarness(await LmdbEngine.open({ path, owner, trees: ['tree'], onResult }), resultSink);
  }

  beginCommit(record: Uint8Array = utf8('record')): void {
    this.#pendingResult = new Promise((resolve) => {
      this.#deliver = resolve;
    });
    this.engine.commit(1, { changes: new Map([['tree', this.store.freeze(this.engine.memory)]]), record });
  }

  async finishCommit(): Promise<DiskResult | null> {
    if (this.#pendingResult === null) return null;
    const result = await this.#pendingResult;
    this.#pendingResult = null;
    this.engine.settle(result.type === 'done' ? 'done' : 'error');
    if (result.type === 'done') this.store.onCommitted(this.engine.tree('tree'));
    else this.store.thaw();
    return result;
  }

  /** Commits changes directly, bypassing the overlay. */
  async commit(changes: Iterable<Change>): Promise<DiskResult> {
    const outcome = new Promise<DiskResult>((resolve) => {
      this.#deliver = resolve;
    });
    this.engine.commit(1, { changes: new Map([['tree', changes]]), record: utf8('record') });
    const result = await outcome;
    this.engine.settle(result.type === 'done' ? 'done' : 'error');
    return result;
  }

  async beginOrFinishCommit(): Promise<void> {
    if ((await this.finishCommit()) === null) this.beginCommit();
  }

  async close(): Promise<void> {
    await this.finishCommit();
    this.store.close();
    await this.engine.close();
  }
}

describe('an overlay over LMDB', () => {
  it('behaves like a sorted array, including for snapshots and for keys of any length (T1 T3)', async () => {
    const numbers = fc.array(fc.nat({ max: 0xffff }), { maxLength: 300, size: 'max' });
    let runs = 0;
    await fc.assert(
      fc.asyncProperty(numbers, async (list) => {
        const harness = await EngineHarness.open(join(directory, `store-${runs++}`));
        for (const _ of checkOrderedStore(harness.store, list)) await harness.beginOrFinishCommit();
        await harness.close();
      }),
      { numRuns: 60 },
    );
  });
});

describe('a store in LMDB', () => {
  /** Enough changes that the writer needs several steps to queue them. */
  const MANY_CHANGES = 50_000;
  const LONG_KEY = new Uint8Array(60_000).fill(0x61);

  it('keeps the data, commit record and sizes of its last transaction after reopening (R29 T4)', async () => {
    const harness = await EngineHarness.open();
    harness.store.put(utf8('one'), utf8('1'));
    harness.store.put(LONG_KEY, utf8('long'));
    harness.beginCommit(utf8('first'));
    await harness.finishCommit();
    harness.store.put(utf8('two'), utf8('2'));
    await harness.close();
    const reopened = await EngineHarness.open();
    expect(reopened.engine.record).toEqual(utf8('first'));
    expect(reopened.store.size).toBe(2);
    expect(reopened.store.get(LONG_KEY)).toEqual(utf8('long'));
    expect(reopened.store.get(utf8('two'))).toBeUndefined();
    await reopened.close();
  });

  it('leaves no entries behind when long keys are deleted (T3)', async () => {
    const harness = await EngineHarness.open();
    const keys = [1_900, 1_901, 3_800, 20_000].map((length) => LONG_KEY.subarray(0, length));
    for (const key of keys) harness.store.put(key, utf8('x'));
    harness.beginCommit();
    await harness.finishCommit();
    expect(await countEntries(harness)).toBeGreaterThan(4);
    for (const key of keys) expect(harness.store.delete(key)).toBe(true);
    harness.beginCommit();
    await harness.finishCommit();
    expect(await countEntries(harness)).toBe(0);
    await harness.close();
  });

  it('makes a transaction visible only after it has settled (T2)', async () => {
    const harness = await EngineHarness.open();
    const treeBeforeCommit = harness.engine.tree('tree');
    harness.store.put(utf8('key'), utf8('1'));
    harness.beginCommit();
    await new Promise((resolve) => setImmediate(resolve));
    expect(treeBeforeCommit.get(utf8('key'))).toBeUndefined();
    await harness.finishCommit();
    expect(treeBeforeCommit.get(utf8('key'))).toBeUndefined();
    const treeAfterCommit = harness.engine.tree('tree');
    expect(treeAfterCommit.get(utf8('key'))).toEqual(utf8('1'));
    treeBeforeCommit.close();
    treeAfterCommit.close();
    await harness.close();
  });

  it('writes a large transaction atomically, without blocking the event loop (T2)', async () => {
    const harness = await EngineHarness.open();
    // Use the same options as the engine, because both handles share the file's state in this process.
    const options = {
      noSubdir: true,
      maxDbs: 3,
      overlappingSync: false,
      keyEncoding: 'binary',
      encoding: 'binary',
    } as const;
    const reader = open({ path: join(directory, 'store-0-0'), ...options }).openDB('tree', options);
    const observedKeyCounts = new Set<number>();
    function* changes(): Generator<Change> {
      for (let i = 0; i < MANY_CHANGES; i++) {
        if (i % 1_000 === 0) {
          reader.resetReadTxn();
          observedKeyCounts.add(reader.getKeysCount());
        }
        yield { key: utf8(`key ${i}`), bytes: utf8('value'), existed: false };
      }
    }
    let timerTicks = 0;
    const timer = setInterval(() => timerTicks++, 0);
    expect(await harness.commit(changes())).toEqual({ type: 'done' });
    clearInterval(timer);
    reader.resetReadTxn();
    expect([...observedKeyCounts, reader.getKeysCount()]).toEqual([0, MANY_CHANGES]);
    expect(timerTicks).toBeGreaterThan(1);
    await reader.close();
    await harness.close();
  });

  it("changes nothing if iterating over a transaction's changes throws (T2)", async () => {
    const harness = await EngineHarness.open();
    function* changes(): Generator<Change> {
      for (let i = 0; i < MANY_CHANGES; i++) yield { key: utf8(`key ${i}`), bytes: utf8('value'), existed: false };
      throw new Error('this change is broken');
    }
    expect(await harness.commit(changes())).toMatchObject({ type: 'error', code: 'EIO' });
    expect(harness.engine.record).toBeNull();
    await harness.close();
    expect(await countEntries(harness)).toBe(0);
  });

  it('rejects non-LMDB files, stores of another owner, and databases with unknown tables (T7)', async () => {
    await writeFile(join(directory, 'text'), 'x'.repeat(10_000));
    await expect(EngineHarness.open(join(directory, 'text'))).rejects.toMatchObject({ code: 'CorruptStore' });
    const ownStore = await EngineHarness.open();
    await ownStore.close();
    await expect(EngineHarness.open(undefined, 'another')).rejects.toMatchObject({
      code: 'ForeignStore',
      message: expect.stringContaining('belongs to me, not to another'),
    });
    const path = join(directory, 'foreign');
    const foreignDatabase = open({ path, noSubdir: true });
    await foreignDatabase.put('key', 'value');
    await foreignDatabase.close();
    await expect(EngineHarness.open(path)).rejects.toMatchObject({ code: 'ForeignStore' });
  });
});

async function countEntries(harness: EngineHarness): Promise<number> {
  await harness.finishCommit();
  const path = join(directory, 'store-0-0');
  const root = open({ path, noSubdir: true, readOnly: true, keyEncoding: 'binary', encoding: 'binary' });
  let count = 0;
  for (const name of ['tree', 'tree long']) {
    count += root.openDB(name, { keyEncoding: 'binary', encoding: 'binary' }).getKeysCount();
  }
  await root.close();
  return count;
}
