import { crc32 as zlibCrc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, EMPTY_BYTES, equalBytes, utf8 } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32c.ts';
import { encodeVersionUpgrade } from '../../consensus/rules-version.ts';
import { encodeKvRequest } from '../codec.ts';
import { MemoryEngine } from '../memory-engine.ts';
import { KV_TREES, OpenStore } from '../open-store.ts';
import type { KvRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import { VersionsHash } from '../versions-hash.ts';
import { compareHashes } from './hash-verdict.ts';
import { INTEGRITY_RULES } from './rules.ts';

const corruptError = expect.objectContaining({ code: 'CorruptStore' });
const makeKey = (n: number): Uint8Array => utf8(`k${String(n).padStart(2, '0')}`);
const put = (n: number, size = 3): KvRequest => ({ type: 'put', key: makeKey(n), value: new Uint8Array(size).fill(n) });

function open(
  engine = new MemoryEngine(() => undefined),
  supportedVersion = 4,
  integrityRules = INTEGRITY_RULES,
): OpenStore {
  return new OpenStore('store', engine, {
    supportedRules: supportedVersion,
    onDamage: () => undefined,
    integrityRules,
  });
}

function apply(machine: KvStateMachine, request: KvRequest | Uint8Array): unknown {
  const index = machine.appliedIndex() + 1;
  const command = request instanceof Uint8Array ? request : encodeKvRequest(request);
  return machine.apply({
    term: 1,
    index,
    origin: { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 },
    command,
  });
}

function checkpoint(store: OpenStore): void {
  store.commit(1, 1);
  store.settle('done', { index: store.machine.appliedIndex(), term: 1 });
}

function copyEngine(store: OpenStore): MemoryEngine {
  const writer = new ByteWriter();
  (store.engine as MemoryEngine).save(writer);
  const copy = new MemoryEngine(() => undefined);
  copy.load(new ByteReader(writer.finish()));
  return copy;
}

function serialize(machine: KvStateMachine): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

function scrubAll(store: OpenStore): void {
  while (!store.checksummedEngine.scrub(200).isPassComplete);
}

/** Returns a store with entries in all trees. */
function createFilledStore(stateMachineVersion: number): OpenStore {
  const store = open();
  const requests: KvRequest[] = [
    ...Array.from({ length: 40 }, (_, n) => put(2 * n)),
    put(4),
    put(6, 2_048),
    { type: 'leaseGrant', id: 7n, ttlSeconds: 60 },
    { type: 'put', key: makeKey(8), lease: 7n },
    { type: 'deleteRange', key: makeKey(10) },
  ];
  for (const request of [encodeVersionUpgrade(stateMachineVersion), ...requests]) apply(store.machine, request);
  checkpoint(store);
  return store;
}

/** Returns the engine's internal key and value arrays. Modifying one corrupts the store in place. */
function storedArrays(engine: MemoryEngine, trees = KV_TREES): Uint8Array[] {
  const arrays: Uint8Array[] = [];
  for (const name of trees) engine.tree(name).scan(EMPTY_BYTES, null, (...entry) => arrays.push(...entry) > 0);
  return arrays;
}

function flipBit(bytes: Uint8Array, bit: number): void {
  const offset = (bit >> 3) % bytes.length;
  bytes[offset] = (bytes[offset] as number) ^ (1 << (bit & 7));
}

const QUERIES: readonly KvRequest[] = [
  ...Array.from({ length: 82 }, (_, n): KvRequest => ({ type: 'range', key: makeKey(n) })),
  ...[0, 7, 20, 61].flatMap((n): KvRequest[] => {
    const range = { type: 'range', key: makeKey(n), rangeEnd: makeKey(n + 17) } as const;
    return [range, { ...range, countOnly: true }, { ...range, limit: 2 }, { ...range, revision: 30 }];
  }),
  { type: 'leaseGet', id: 7n, keys: true },
  { type: 'leaseList' },
];

/** Returns the queries that succeed with a result other than `expected`. */
function findWrongResults(store: OpenStore, expected: readonly unknown[]): KvRequest[] {
  const stringify = (value: unknown) =>
    JSON.stringify(value, (_, each: unknown) => (typeof each === 'bigint' ? `${each}` : each));
  return QUERIES.filter((query, i) => {
    try {
      return stringify(store.machine.query(query)) !== stringify(expected[i]);
    } catch (error) {
      expect([error, store.damage]).toEqual([corruptError, corruptError]);
      return false;
    }
  });
}

describe('a store with checksums', () => {
  const intactStore = createFilledStore(4);
  const expected = QUERIES.map((query) => intactStore.machine.query(query));

  it('returns correct results or CorruptStore after any bit flip, and its scrub finds the flip (I1 I2 I5)', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.nat(20_000), (arrayIndex, bit) => {
        const engine = copyEngine(intactStore);
        const arrays = storedArrays(engine);
        flipBit(arrays[arrayIndex % arrays.length] as Uint8Array, bit);
        expect(findWrongResults(open(engine), expected)).toEqual([]);
        expect(() => scrubAll(open(engine))).toThrow(corruptError);
      }),
      { numRuns: 400 },
    );
  });

  it('detects a damaged key even when an in-memory index serves lookups of absent keys (I2)', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.nat(23), fc.array(fc.nat(400)), (arrayIndex, bit, indexingSteps) => {
        const store = open(copyEngine(intactStore));
        const model = open(copyEngine(intactStore));
        for (const [i, maxBytes] of indexingSteps.entries()) {
          store.checksummedEngine.buildIndexes(1 + 5 * maxBytes);
          for (const target of [store, model]) apply(target.machine, put(2 * (maxBytes % 40) + (i % 2)));
          checkpoint(store);
        }
        const keys = storedArrays(store.engine as MemoryEngine, ['current']).filter((_, i) => i % 2 === 0);
        const expectedResults = QUERIES.map((query) => model.machine.query(query));
        flipBit(keys[arrayIndex % keys.length] as Uint8Array, bit);
        expect(findWrongResults(store, expectedResults)).toEqual([]);
      }),
    );
  });

  it('would miss a damaged key if a failed lookup did not verify both neighbouring entries (I2)', () => {
    const engine = copyEngine(intactStore);
    flipBit(storedArrays(engine)[20] as Uint8Array, 16);
    expect(findWrongResults(open(engine, 4, { ...INTEGRITY_RULES, verifiesNeighbours: false }), expected)).not.toEqual(
      [],
    );
  });

  it('refuses to open if any bit of its metadata record is flipped (I3)', () => {
    const engine = copyEngine(intactStore);
    const record = engine.record as Uint8Array;
    for (let bit = 0; bit < record.length * 8; bit++) {
      flipBit(record, bit);
      expect(() => open(engine), `bit ${bit}`).toThrow(corruptError);
      flipBit(record, bit);
    }
  });

  it('does not open if a tree has lost a key (I3)', () => {
    const engine = copyEngine(intactStore);
    const changes = new Map([['current', [{ key: makeKey(0), bytes: null, existed: true }]]]);
    engine.restore({ changes, record: engine.record as Uint8Array });
    expect(() => open(engine)).toThrow(corruptError);
  });

  it('puts no damaged value into a snapshot (I1)', () => {
    const engine = copyEngine(intactStore);
    flipBit(storedArrays(engine, ['values'])[1] as Uint8Array, 999);
    expect(() => serialize(open(engine).machine)).toThrow(corruptError);
  });

  it('detects a silently dropped key during a scrub, a snapshot and a hash (I1 I5)', () => {
    const openLossy = (): OpenStore => {
      const engine = copyEngine(intactStore);
      const originalTree = engine.tree.bind(engine);
      engine.tree = (name) => {
        const tree = originalTree(name);
        const scan = tree.scan.bind(tree);
        tree.scan = (from, to, visit) =>
          scan(from, to, (key, value) => equalBytes(key, makeKey(12)) || visit(key, value));
        return tree;
      };
      return open(engine);
    };
    for (const read of [scrubAll, (store: OpenStore) => serialize(store.machine)]) {
      const store = openLossy();
      expect(() => read(store)).toThrow(corruptError);
      expect(store.damage).toEqual(corruptError);
    }
    expect(() => new VersionsHash(openLossy().machine.versions.view(), 1).read(1e9)).toThrow(corruptError);
  });

  it('is rejected by a release that supports only an older state machine version (I4)', () => {
    expect(() => open(copyEngine(intactStore), 3)).toThrow(expect.objectContaining({ code: 'UnsupportedRules' }));
  });

  it('already has checksums when a peer’s snapshot is first flushed (I4)', () => {
    const stagingStore = open();
    const stagedSnapshot = stagingStore.machine.stageSnapshot();
    stagedSnapshot.write(new ByteReader(serialize(intactStore.machine)).bytes());
    checkpoint(stagingStore);
    expect(stagingStore.checksummedEngine.state).toBe('complete');
    stagedSnapshot.install();
    checkpoint(stagingStore);
    expect(findWrongResults(open(copyEngine(stagingStore)), expected)).toEqual([]);
  });
});

describe('a store without checksums', () => {
  it('gets no checksums until the state machine version allows them and a backfill starts (I4)', () => {
    const store = createFilledStore(3);
    expect(store.planChecksumBackfill(1_000)).toBe(false);
    apply(store.machine, encodeVersionUpgrade(4));
    checkpoint(store);
    expect(store.checksummedEngine.state).toBe('none');
  });

  it('keeps its data through a backfill with writes, scrubs, failed checkpoints and restarts (I4 I5)', async () => {
    const steps = fc.array(fc.tuple(fc.nat(9), fc.nat(90)), { maxLength: 150, size: 'max' });
    await fc.assert(
      fc.property(steps, (stepList) => {
        let store = createFilledStore(3);
        apply(store.machine, encodeVersionUpgrade(4));
        const model = new KvStateMachine();
        model.load(new ByteReader(serialize(store.machine)));
        let isCommitting = false;
        const finishCommit = (outcome: 'done' | 'error'): void => {
          if (isCommitting) store.settle(outcome, { index: 0, term: 1 });
          isCommitting = false;
        };
        for (const [kind, n] of stepList) {
          if (n % 3 === 0) store.checksummedEngine.buildIndexes(1 + n);
          const request: KvRequest =
            kind === 0 ? { type: 'deleteRange', key: makeKey(n) } : put(n, n % 9 === 0 ? 3_000 : n);
          if (kind <= 2) expect(apply(store.machine, request)).toEqual(apply(model, request));
          else if (kind <= 4) store.planChecksumBackfill(1 + 20 * n);
          else if (kind === 5) store.checksummedEngine.scrub(1 + 9 * n);
          else if (isCommitting) finishCommit(n % 4 === 0 ? 'error' : 'done');
          else if (kind === 9) {
            checkpoint(store);
            store = open(copyEngine(store));
          } else {
            store.commit(1, 1);
            isCommitting = true;
          }
        }
        finishCommit('done');
        while (store.planChecksumBackfill(1_000));
        checkpoint(store);
        scrubAll(store);
        expect([store.checksummedEngine.state, store.damage, store.overlayBytes]).toEqual(['complete', null, 0]);
        expect(serialize(open(copyEngine(store)).machine)).toEqual(serialize(model));
      }),
      { numRuns: 60 },
    );
  });
});

it('crc32 matches zlib’s CRC-32, so a storage engine may use either', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 700, size: 'max' }), fc.nat(), (bytes, previousCrc) => {
      fc.pre(bytes.length > 0);
      expect(crc32(bytes, 0, bytes.length, previousCrc)).toBe(zlibCrc32(bytes, previousCrc));
    }),
  );
});

it.each([
  [[5, 5, 5], { type: 'agreed' }],
  [[5, 5], { type: 'incomplete' }],
  [[5, 6, 5], { type: 'mismatch', outliers: [2] }],
  [[5, 6], { type: 'mismatch', outliers: [] }],
  [[5, 6, 7], { type: 'mismatch', outliers: [] }],
])('the hashes %j in a three-member cluster give the verdict %j (I6)', (hashes, verdict) => {
  expect(compareHashes([1, 2, 3], new Map(hashes.map((hash, i) => [i + 1, hash])))).toEqual(verdict);
});
