import { checkOrderedStore } from '@polder/test-support/ordered-store-conformance';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { MemoryEngine } from './memory-engine.ts';
import { MemoryStore } from './memory-store.ts';
import type { OrderedStore } from './ordered-store.ts';
import { OverlayStore, type ValueCodec } from './overlay-store.ts';

const bytesCodec: ValueCodec<Uint8Array> = {
  encode: (value) => value,
  decode: (_, bytes) => bytes,
  sizeOf: (value) => value.length,
};

interface Subject {
  readonly store: OrderedStore<Uint8Array>;
  /**
   * Starts a commit, or finishes the one in progress. When finishing, `outcome` 0 means failure, and any other value
   * means success.
   */
  readonly stepCommit: (outcome: number) => void;
}

function checkAgainstModel({ store, stepCommit }: Subject, randomValues: readonly number[]): void {
  for (const outcome of checkOrderedStore(store, randomValues)) stepCommit(outcome);
}

const createMemoryStore = (): Subject => ({ store: new MemoryStore<Uint8Array>(), stepCommit: () => undefined });

/**
 * Creates an overlay whose commits the test drives: first `freeze`, then `onCommitted` on success or `thaw` on failure.
 */
function createOverlay(): Subject & { readonly store: OverlayStore<Uint8Array> } {
  const engine = new MemoryEngine(() => undefined);
  const store = new OverlayStore(engine.tree('t'), bytesCodec);
  let isFrozen = false;
  const stepCommit = (outcome: number): void => {
    if (!isFrozen) engine.commit(1, { changes: new Map([['t', store.freeze()]]), record: utf8('r') });
    else if (outcome === 0) {
      engine.settle('error');
      store.thaw();
    } else {
      engine.settle('done');
      store.onCommitted(engine.tree('t'));
    }
    isFrozen = !isFrozen;
  };
  return { store, stepCommit };
}

const SUBJECTS: [string, () => Subject][] = [
  ['MemoryStore', createMemoryStore],
  ['OverlayStore', createOverlay],
];

describe('an OrderedStore', () => {
  it.each(SUBJECTS)('%s and its snapshots give the same results as a sorted array (T1)', async (_, create) => {
    const numbers = fc.array(fc.nat({ max: 0xffff }), { maxLength: 400, size: 'max' });
    await fc.assert(
      fc.property(numbers, (list) => checkAgainstModel(create(), list)),
      { numRuns: 150 },
    );
  });

  it('a MemoryStore with thousands of keys splits and merges its chunks without a visible effect (T1)', async () => {
    const numbers = fc.array(fc.nat({ max: 0xffff }), { minLength: 5_000, maxLength: 10_000, size: 'max' });
    await fc.assert(
      fc.property(numbers, (list) => checkAgainstModel(createMemoryStore(), list)),
      { numRuns: 3 },
    );
  });
});

describe('an overlay', () => {
  it('freeze() returns each change with a flag for whether the key existed before (T2)', () => {
    const { store, stepCommit } = createOverlay();
    store.put(utf8('kept'), utf8('1'));
    store.put(utf8('gone'), utf8('1'));
    stepCommit(1);
    stepCommit(1);
    store.put(utf8('kept'), utf8('2'));
    store.delete(utf8('gone'));
    store.put(utf8('new'), utf8('1'));
    store.put(utf8('transient'), utf8('1'));
    store.delete(utf8('transient'));
    expect([...store.freeze()]).toEqual([
      { key: utf8('gone'), bytes: null, existed: true },
      { key: utf8('kept'), bytes: utf8('2'), existed: true },
      { key: utf8('new'), bytes: utf8('1'), existed: false },
    ]);
  });

  it('uses memory only for changes that are not yet committed to the underlying tree (T2)', () => {
    const { store, stepCommit } = createOverlay();
    store.put(utf8('key'), new Uint8Array(1_000));
    expect(store.overlayBytes).toBeGreaterThan(1_000);
    stepCommit(1);
    expect(store.activeBytes).toBe(0);
    stepCommit(1);
    expect(store.overlayBytes).toBe(0);
    expect(store.get(utf8('key'))).toEqual(new Uint8Array(1_000));
  });
});
