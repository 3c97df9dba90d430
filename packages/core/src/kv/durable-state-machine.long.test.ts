import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { ByteWriter, equalBytes, utf8 } from '../base/bytes.ts';
import type { Entry } from '../consensus/replica.ts';
import { encodeVersionUpgrade } from '../consensus/rules-version.ts';
import type { StateMachine } from '../consensus/state-machine.ts';
import { encodeKvRequest } from './codec.ts';
import { DurableKvStateMachine } from './durable-state-machine.ts';
import { LARGE_VALUE_BYTES } from './large-values.ts';
import { LARGE_VALUES_TREE } from './open-store.ts';
import type { KvRequest, KvResult } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

const FIRST_STORE = 'store-0-0';
const LEASE = 2n ** 62n;

/**
 * Builds a log entry. The pseudo-request `'raise'` upgrades to state machine version 3, which stores large values in a
 * separate tree.
 */
function entry(index: number, request: KvRequest | 'raise'): Entry {
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  return { term: 3, index, origin, command: request === 'raise' ? encodeVersionUpgrade(3) : encodeKvRequest(request) };
}

function put(index: number, key = `k${index % 7}`): Entry {
  return entry(index, { type: 'put', key: utf8(key), value: utf8(`v${index}`) });
}

function serialize(machine: StateMachine<KvResult, KvRequest, KvResult>): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

function open(storage: MemoryStorage, store = FIRST_STORE): DurableKvStateMachine {
  const machine = new DurableKvStateMachine({ storage, maxOverlayBytes: 100_000 });
  machine.open(1, store);
  completeIo(machine, storage, 'done');
  return machine;
}

function completeIo(machine: DurableKvStateMachine, storage: MemoryStorage, outcome: 'done' | 'error'): void {
  storage.deliver(outcome);
  machine.settle(outcome);
}

/** Streams the peer's snapshot (index 4, term 3) into a staging store, and flushes after each chunk. */
function stageSnapshot(machine: DurableKvStateMachine, storage: MemoryStorage, peer: KvStateMachine): void {
  const source = peer.openSnapshot();
  machine.stage(3, 'store-4-3');
  completeIo(machine, storage, 'done');
  for (let bytes = source.read(50); bytes.length > 0; bytes = source.read(50)) {
    machine.staging.write(bytes);
    machine.flushStage(4);
    completeIo(machine, storage, 'done');
    expect(machine.stagedBytes).toBe(0);
  }
  machine.finishStage(5, 3);
  completeIo(machine, storage, 'done');
}

function largeValue(text: string): Uint8Array {
  return utf8(text.padEnd(LARGE_VALUE_BYTES, '.'));
}

const requests: fc.Arbitrary<KvRequest> = fc.oneof(
  fc.record({
    type: fc.constant('put' as const),
    key: fc.constantFrom('a', 'b', 'c', 'd').map(utf8),
    value: fc.oneof(fc.string({ maxLength: 4 }).map(utf8), fc.string({ maxLength: 4 }).map(largeValue)),
    prevKv: fc.boolean(),
    lease: fc.constantFrom(0n, 0n, LEASE),
  }),
  fc.record({ type: fc.constant('leaseGrant' as const), id: fc.constant(LEASE), ttlSeconds: fc.constant(2) }),
  fc.record({ type: fc.constant('leaseRevoke' as const), id: fc.constant(LEASE) }),
  fc.record({
    type: fc.constant('deleteRange' as const),
    key: fc.constantFrom('a', 'b', 'c').map(utf8),
    rangeEnd: fc.constantFrom('', 'd').map(utf8),
  }),
  fc.record({ type: fc.constant('compact' as const), revision: fc.integer({ min: 1, max: 20 }) }),
);

const steps = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: requests },
    { weight: 1, arbitrary: fc.constant('raise' as const) },
    { weight: 3, arbitrary: fc.constantFrom('checkpoint', 'done', 'error', 'crash') },
  ),
  { maxLength: 60, size: 'max' },
);

describe('a durable state machine', () => {
  it('recovers its last checkpoint after a crash, then behaves like an in-memory machine (R29, T4, LE5)', async () => {
    await fc.assert(
      fc.property(steps, (stepList) => {
        const storage = new MemoryStorage();
        let machine = open(storage);
        const log: Entry[] = [];
        const reference = new KvStateMachine();
        let isWriting = false;
        for (const step of stepList) {
          if (typeof step === 'object' || step === 'raise') {
            log.push(entry(log.length + 1, step));
            expect(machine.apply(log.at(-1) as Entry)).toEqual(reference.apply(log.at(-1) as Entry));
          } else if (step === 'checkpoint' && !isWriting && machine.appliedIndex() > machine.durable.index) {
            machine.checkpoint(2, 3);
            isWriting = true;
          } else if ((step === 'done' || step === 'error') && isWriting) {
            completeIo(machine, storage, step);
            isWriting = false;
          } else if (step === 'crash') {
            storage.crash();
            const { index } = machine.durable;
            machine = open(storage);
            expect(machine.durable).toEqual({ index, term: index === 0 ? 0 : 3 });
            expect(machine.appliedIndex()).toBe(index);
            expect(serialize(machine)).toEqual(serialize(replayInMemory(log.slice(0, index))));
            for (const lostEntry of log.slice(index)) machine.apply(lostEntry);
            isWriting = false;
          }
          expect(equalBytes(serialize(machine), serialize(reference))).toBe(true);
        }
      }),
      { numRuns: 50 },
    );
  });

  it('stages a peer’s snapshot in a separate store, so a crash before adoption keeps the old state (R29, T5)', () => {
    const storage = new MemoryStorage();
    let machine = open(storage);
    machine.apply(put(1));
    machine.checkpoint(2, 3);
    completeIo(machine, storage, 'done');
    const stateBefore = serialize(machine);
    const peer = replayInMemory([1, 2, 3, 4].map((index) => put(index)));
    stageSnapshot(machine, storage, peer);
    expect(serialize(machine)).toEqual(stateBefore);
    storage.crash();
    machine = open(storage);
    expect(serialize(machine)).toEqual(stateBefore);
    expect([...storage.stores.keys()]).toEqual([FIRST_STORE]);

    stageSnapshot(machine, storage, peer);
    machine.adopt();
    expect(serialize(machine)).toEqual(serialize(peer));
    expect(machine.durable).toEqual({ index: 4, term: 3 });
    storage.crash();
    expect(serialize(open(storage, 'store-4-3'))).toEqual(serialize(peer));
    expect([...storage.stores.keys()]).toEqual(['store-4-3']);
  });

  it('finds a lease’s keys in a store that was just opened, or that came from a peer (LE5)', () => {
    const log = [
      entry(1, { type: 'leaseGrant', id: LEASE, ttlSeconds: 2 }),
      entry(2, { type: 'put', key: utf8('leased'), lease: LEASE }),
      put(3),
    ];
    const storage = new MemoryStorage();
    let machine = open(storage);
    for (const logEntry of log) machine.apply(logEntry);
    machine.checkpoint(2, 3);
    completeIo(machine, storage, 'done');
    storage.crash();
    machine = open(storage);
    const leaseWithKey = { response: { lease: { id: LEASE, ttlSeconds: 2, grantedAt: 1 }, keys: [utf8('leased')] } };
    expect(machine.query({ type: 'leaseGet', id: LEASE, keys: true })).toMatchObject(leaseWithKey);

    const otherStorage = new MemoryStorage();
    machine = open(otherStorage);
    stageSnapshot(machine, otherStorage, replayInMemory([...log, put(4)]));
    machine.adopt();
    expect(machine.query({ type: 'leaseGet', id: LEASE, keys: true })).toMatchObject(leaseWithKey);
    machine.apply(entry(5, { type: 'leaseRevoke', id: LEASE }));
    expect([machine.keyCount(), machine.leaseCount()]).toEqual([2, 0]);
  });

  it('applies backpressure when its write buffer (overlay) is full, until a checkpoint empties it (T6)', () => {
    const storage = new MemoryStorage();
    const machine = open(storage);
    let index = 0;
    while (machine.mayApply) machine.apply(put(++index, `key ${index}`));
    expect(machine.overlayBytes).toBeLessThan(120_000);
    machine.checkpoint(2, 3);
    expect(machine.mayApply).toBe(false);
    completeIo(machine, storage, 'done');
    expect(machine.mayApply).toBe(true);
    expect(machine.overlayBytes).toBe(0);
  });

  it('keeps applying entries while writing a checkpoint larger than the overlay limit (T6)', () => {
    const storage = new MemoryStorage();
    const machine = new DurableKvStateMachine({ storage });
    machine.open(1, FIRST_STORE);
    completeIo(machine, storage, 'done');
    const value = new Uint8Array(1024 * 1024);
    let index = 0;
    const fill = (): void => {
      while (machine.mayApply) machine.apply(entry(++index, { type: 'put', key: utf8(`key ${index}`), value }));
    };
    fill();
    machine.checkpoint(2, 3);
    expect(machine.mayApply).toBe(true);
    fill();
    expect(machine.overlayBytes).toBeLessThan(90 * value.length);
    completeIo(machine, storage, 'done');
    expect(machine.mayApply).toBe(true);
  });

  it('rejects a store with an unknown format (T4)', () => {
    const storage = new MemoryStorage();
    storage.stores.set(FIRST_STORE, [{ changes: new Map(), record: new Uint8Array([99]) }]);
    expect(() => open(storage)).toThrow(expect.objectContaining({ code: 'UnknownFormat' }));
  });
});

describe('large values', () => {
  class Store {
    readonly storage = new MemoryStorage();
    machine = open(this.storage);

    apply(...list: (KvRequest | 'raise')[]): void {
      for (const request of list) this.machine.apply(entry(this.machine.appliedIndex() + 1, request));
    }

    /** Writes a checkpoint, and returns how many large values it wrote across all trees. */
    checkpoint(outcome: 'done' | 'error' = 'done'): number {
      this.machine.checkpoint(2, 3);
      completeIo(this.machine, this.storage, outcome);
      const changes = [...(this.storage.stores.get(FIRST_STORE)?.at(-1)?.changes.values() ?? [])].flat();
      return changes.filter(({ bytes }) => (bytes?.length ?? 0) >= LARGE_VALUE_BYTES).length;
    }

    get largeValueCount(): number {
      return this.storage.engine(FIRST_STORE).tree(LARGE_VALUES_TREE).size;
    }
  }
  const key = utf8('a');
  const putLarge = (text: string): KvRequest => ({ type: 'put', key, value: largeValue(text) });
  const valueAt = ({ machine }: Store, revision: number) =>
    machine.versions.range(key, null, revision, 1).versions[0]?.value;

  it('are written only once, even if their key is later overwritten or deleted (T9)', () => {
    const store = new Store();
    store.apply('raise', putLarge('first'));
    expect(store.checkpoint()).toBe(1);
    store.apply(putLarge('second'));
    expect(store.checkpoint()).toBe(1);
    store.apply({ type: 'deleteRange', key });
    expect(store.checkpoint()).toBe(0);
    store.machine = open(store.storage);
    expect([valueAt(store, 2), valueAt(store, 3)]).toEqual([largeValue('first'), largeValue('second')]);
  });

  it('are removed with their versions, whether or not they reached the disk (T9)', () => {
    const store = new Store();
    store.apply('raise', putLarge('on the disk'));
    store.checkpoint();
    store.apply(putLarge('in a failed checkpoint'));
    store.checkpoint('error');
    store.apply(putLarge('in memory'), putLarge('current'), { type: 'compact', revision: 5 });
    store.checkpoint();
    expect(store.largeValueCount).toBe(1);
    expect(valueAt(store, 5)).toEqual(largeValue('current'));
  });

  it('remain readable from a snapshot that was opened before they were compacted (T9)', () => {
    const store = new Store();
    store.apply('raise', putLarge('first'), putLarge('second'));
    store.checkpoint();
    const [expectedBytes, earlierSnapshot] = [store.machine.openSnapshot().rest(), store.machine.openSnapshot()];
    store.apply(putLarge('third'), { type: 'compact', revision: 4 });
    store.checkpoint();
    expect(earlierSnapshot.rest()).toEqual(expectedBytes);
  });

  it('stay inline until the state machine version is raised, so older releases can read them (T9)', () => {
    const store = new Store();
    store.apply(putLarge('first'), putLarge('second'));
    store.checkpoint();
    expect(store.storage.stores.get(FIRST_STORE)?.some(({ changes }) => changes.has(LARGE_VALUES_TREE))).toBe(false);
    store.apply('raise', putLarge('third'));
    store.checkpoint();
    expect(store.largeValueCount).toBe(1);
    expect([2, 3, 4].map((revision) => valueAt(store, revision))).toEqual(['first', 'second', 'third'].map(largeValue));
  });
});

function replayInMemory(log: readonly Entry[]): KvStateMachine {
  const machine = new KvStateMachine();
  for (const logEntry of log) machine.apply(logEntry);
  return machine;
}

it('finishes a compaction before the next checkpoint, however much the writes have left unwritten', () => {
  const machine = open(new MemoryStorage());
  const value = new Uint8Array(100_000);
  for (let index = 1; index <= 200; index++) machine.apply(entry(index, { type: 'put', key: utf8('a'), value }));
  machine.apply(entry(201, { type: 'compact', revision: 201 }));
  while (machine.continueCompaction());
  expect(machine.sizeBytes()).toBeLessThan(3 * value.length);
});
