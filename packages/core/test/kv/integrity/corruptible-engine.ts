import { compareBytes, EMPTY_BYTES, equalBytes } from '../../../src/base/bytes.ts';
import { isWithin } from '../../../src/kv/bounds.ts';
import { encodeKvRequest } from '../../../src/kv/codec.ts';
import type { Engine, Tree } from '../../../src/kv/engine.ts';
import { MemoryEngine } from '../../../src/kv/memory-engine.ts';
import { OpenStore } from '../../../src/kv/open-store.ts';
import type { KvRequest, KvResult } from '../../../src/kv/request.ts';
import type { KvStateMachine } from '../../../src/kv/state-machine.ts';

export type StoredEntry = readonly [key: Uint8Array, bytes: Uint8Array];

/**
 * Simulates silent corruption: a test can override the entries that reads return, even in trees that are already open.
 * Tree sizes still reflect the real entries.
 */
export class CorruptibleEngine extends MemoryEngine {
  /** For each tree, the entries to return instead of the real ones. */
  readonly overrides = new Map<string, readonly StoredEntry[]>();
  lookupCount = 0;

  constructor() {
    super(() => undefined);
  }

  /** Returns the entries that were really written to a tree. */
  realEntries(name: string): StoredEntry[] {
    const entries: StoredEntry[] = [];
    super.tree(name).scan(EMPTY_BYTES, null, (key, bytes) => entries.push([key, bytes]) > 0);
    return entries;
  }

  /** Overrides one entry, or hides it if `bytes` is null. */
  override(name: string, key: Uint8Array, bytes: Uint8Array | null): void {
    const entries = this.realEntries(name).filter(([each]) => !equalBytes(each, key));
    if (bytes !== null) entries.push([key, bytes]);
    this.overrides.set(
      name,
      entries.sort(([a], [b]) => compareBytes(a, b)),
    );
  }

  override tree(name: string): Tree {
    const real = super.tree(name);
    const visibleTree = (): TreeReader => {
      this.lookupCount++;
      const entries = this.overrides.get(name);
      return entries === undefined ? real : createTreeReader(entries);
    };
    const tree: Tree = {
      size: real.size,
      get: (key) => visibleTree().get(key),
      has: (key) => visibleTree().get(key) !== undefined,
      scan: (...range) => visibleTree().scan(...range),
      scanBackward: (...range) => visibleTree().scanBackward(...range),
      count: (...range) => visibleTree().count(...range),
      skip: (...range) => visibleTree().skip(...range),
      snapshot: () => tree,
      close: () => undefined,
    };
    return tree;
  }
}

type TreeReader = Pick<Tree, 'get' | 'scan' | 'scanBackward' | 'count' | 'skip'>;

function createTreeReader(entries: readonly StoredEntry[]): TreeReader {
  const entriesWithin = (from: Uint8Array, to: Uint8Array | null) =>
    entries.filter(([key]) => isWithin({ from, to }, key));
  return {
    get: (key) => entries.find(([each]) => equalBytes(each, key))?.[1],
    scan: (from, to, visit) => void entriesWithin(from, to).every((entry) => visit(...entry)),
    scanBackward: (from, to, visit) => void entriesWithin(from, to).findLast((entry) => !visit(...entry)),
    count: (from, to) => entriesWithin(from, to).length,
    skip: (from, to, skipCount) => entriesWithin(from, to)[skipCount]?.[0] ?? null,
  };
}

export function open(engine: Engine): OpenStore {
  return new OpenStore('store', engine, { supportedRules: 4, onDamage: () => undefined });
}

export function apply(
  machine: Pick<KvStateMachine, 'appliedIndex' | 'apply'>,
  request: KvRequest | Uint8Array,
): KvResult | null {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  const command = request instanceof Uint8Array ? request : encodeKvRequest(request);
  return machine.apply({ term: 1, index, origin, command });
}

export function checkpoint(store: OpenStore, ...requests: readonly (KvRequest | Uint8Array)[]): void {
  for (const request of requests) apply(store.machine, request);
  store.commit(1, 1);
  store.settle('done', { index: store.machine.appliedIndex(), term: 1 });
}
