import { describe, expect, it } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { utf8 } from '../base/bytes.ts';
import { randomAt, scaleRandom } from '../base/random.ts';
import type { Entry } from '../consensus/replica.ts';
import { encodeKvRequest } from './codec.ts';
import { Compaction } from './compaction.ts';
import { DurableKvStateMachine } from './durable-state-machine.ts';
import type { KvRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';
import { VersionedStore } from './versioned-store.ts';
import { VersionsHash } from './versions-hash.ts';

const KEYS = 'abcdefgh';
const SLOW_STEP_BYTES = 300;

/** Creates two stores with the same random history. The slow one compacts only one or two versions per step. */
function createStores(seed: number): readonly [slow: VersionedStore, fast: VersionedStore] {
  const stores = [new VersionedStore(undefined, new Compaction(SLOW_STEP_BYTES)), new VersionedStore()] as const;
  for (let n = 0; n < 60; n++) {
    const key = utf8(KEYS[scaleRandom(randomAt(seed, 0, 0, n), KEYS.length)] as string);
    for (const store of stores) {
      const previous = store.get(key);
      if (previous !== undefined && randomAt(seed, 1, 0, n) % 3 === 0) store.delete(previous);
      else store.put(key, utf8(`${n}`));
      store.commit();
      if (n === 20) store.compact(15);
    }
  }
  return stores;
}

function computeHash(store: VersionedStore): number {
  const hash = new VersionsHash(store.view(), store.revision);
  while (hash.read(1_000));
  return hash.value;
}

describe('a compaction', () => {
  it('removes versions in steps, with no visible effect on reads (K6, K18)', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const [slow, fast] = createStores(seed);
      for (const store of [slow, fast]) store.compact(40);
      let steps = 1;
      do {
        for (const revision of [40, 45, 60]) {
          const costsBefore = [slow, fast].map((store) => store.scannedBytes);
          const results = [slow, fast].map((store) => store.range(utf8('a'), null, revision, 0));
          const [slowCost, fastCost] = [slow, fast].map((store, i) => store.scannedBytes - (costsBefore[i] as number));
          expect([results[0], slowCost], `seed ${seed}`).toEqual([results[1], fastCost]);
        }
        expect(computeHash(slow), `seed ${seed}`).toBe(computeHash(fast));
        steps++;
      } while (slow.continueCompaction());
      expect(steps).toBeGreaterThan(10);
      expect([slow.past.size, slow.sizeBytes], `seed ${seed}`).toEqual([fast.past.size, fast.sizeBytes]);
    }
  });

  it('continues after a restart, and never changes a snapshot (K11)', () => {
    const storage = new MemoryStorage();
    const log: Entry[] = [];
    const reference = new KvStateMachine();
    const open = (): DurableKvStateMachine => {
      const machine = new DurableKvStateMachine({ storage });
      machine.open(1, 'store-0-0');
      // Complete the pending disk operation, and report its result to the state machine.
      storage.deliver('done');
      machine.settle('done');
      return machine;
    };
    let machine = open();
    const apply = (request: KvRequest): void => {
      const origin = { member: 1, boot: 1, sequence: log.length + 1, acknowledgedThrough: log.length };
      const entry = { term: 1, index: log.length + 1, origin, command: encodeKvRequest(request) };
      log.push(entry);
      for (const target of [machine, reference]) target.apply(entry);
    };
    for (let n = 0; n < 12_000; n++) apply({ type: 'put', key: utf8(`${n % 10}`), value: utf8('v') });
    apply({ type: 'compact', revision: 12_000 });
    const bytes = reference.openSnapshot().rest();
    expect(reference.versions.past.size).toBeLessThan(20);
    expect(machine.versions.past.size).toBeGreaterThan(5_000);
    machine.checkpoint(2, 1);
    storage.deliver('done');
    machine.settle('done');
    machine = open();
    while (machine.continueCompaction());
    expect(machine.versions.past.size).toBe(reference.versions.past.size);
    expect(machine.sizeBytes()).toBe(reference.sizeBytes());
    expect(machine.openSnapshot().rest()).toEqual(bytes);
  });
});
