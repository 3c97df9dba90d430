/** An LMDB-backed store without a log. The test decides when to checkpoint. */
import { createHash } from 'node:crypto';
import { type DiskResult, encodeVersionUpgrade, PolderError, utf8 } from '@polder/core/internal';
import {
  CHECKSUM_RULES,
  encodeKvRequest,
  KV_TREES,
  type KvRequest,
  LARGE_VALUES_TREE,
  OpenStore,
} from '@polder/core/kv/internal';
import { LmdbEngine, type LmdbEngineOptions } from '../../src/storage/lmdb-engine.ts';

const KEY_COUNT = 300;

export class TestStore {
  readonly engine: LmdbEngine;
  readonly store: OpenStore;
  readonly #resultSink: { deliver: (result: DiskResult) => void };

  private constructor(engine: LmdbEngine, resultSink: { deliver: (result: DiskResult) => void }) {
    this.engine = engine;
    this.#resultSink = resultSink;
    this.store = new OpenStore('store', engine, { supportedRules: CHECKSUM_RULES, onDamage: () => undefined });
  }

  static async open(path: string, overrides: Partial<LmdbEngineOptions> = {}): Promise<TestStore> {
    const resultSink: { deliver: (result: DiskResult) => void } = { deliver: () => undefined };
    const onResult = (_: number, result: DiskResult): void => resultSink.deliver(result);
    const trees = { trees: KV_TREES, lazyTrees: [LARGE_VALUES_TREE] };
    const engine = await LmdbEngine.open({ path, owner: 'test/m1#123456789', ...trees, onResult, ...overrides });
    try {
      return new TestStore(engine, resultSink);
    } catch (error) {
      await engine.close();
      throw error;
    }
  }

  apply(request: KvRequest | Uint8Array): void {
    const { machine } = this.store;
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
    machine.apply({
      term: 1,
      index,
      origin,
      command: request instanceof Uint8Array ? request : encodeKvRequest(request),
    });
  }

  async checkpoint(): Promise<void> {
    const position = { index: this.store.machine.appliedIndex(), term: 1 };
    const result = await new Promise<DiskResult>((resolve) => {
      this.#resultSink.deliver = resolve;
      this.store.commit(1, 1);
    });
    this.store.settle(result.type === 'done' ? 'done' : 'error', position);
    if (result.type === 'error') throw new PolderError(result.code, result.message);
    if (this.store.damage !== null) throw this.store.damage;
  }

  scrub(): void {
    while (!this.store.checksummedEngine.scrub(64 * 1024).isPassComplete);
  }

  /** Returns a hash of the whole state, and of point reads and counts. */
  digest(): string {
    const { machine } = this.store;
    const hash = createHash('sha256');
    for (let n = 0; n < KEY_COUNT; n++) hash.update(machine.versions.get(makeKey(n))?.value ?? 'missing');
    for (let n = 0; n < KEY_COUNT; n += 50)
      hash.update(`${machine.versions.current.count(makeKey(n), makeKey(n + 70))}`);
    const source = machine.openSnapshot();
    hash.update(source.rest());
    source.close();
    return hash.digest('hex');
  }

  async close(): Promise<void> {
    this.store.close();
    await this.engine.close();
  }
}

/** Returns a generator of integers below a bound. */
export function createRandom(seed: number): (bound: number) => number {
  let count = 0;
  return (bound) => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32LE() % bound;
}

/** Returns the nth test key. Some keys exceed LMDB's size limit and share a long prefix (see long-keys.ts). */
function makeKey(n: number): Uint8Array {
  const group = `key/${String(Math.floor(n / 10)).padStart(3, '0')}`;
  return utf8(`${group}/${n % 100 < 3 ? 'x'.repeat(2_000 + 1_000 * (n % 100)) : ''}${n % 10}`);
}

/** Writes random changes to all trees, with a checkpoint after each round. */
export async function fillStore(store: TestStore, seed: number, rounds: number): Promise<void> {
  const random = createRandom(seed);
  store.apply(encodeVersionUpgrade(CHECKSUM_RULES));
  store.apply({ type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
  for (let round = 0; round < rounds; round++) {
    for (let i = 0; i < 100; i++) {
      const [key, kind] = [makeKey(random(KEY_COUNT)), random(30)];
      const value = new Uint8Array(kind === 0 ? 2_048 + random(9_000) : random(120)).fill(i);
      store.apply(
        kind > 25 ? { type: 'deleteRange', key } : { type: 'put', key, value, lease: kind % 5 === 1 ? 7n : 0n },
      );
    }
    if (round % 4 === 3) store.apply({ type: 'compact', revision: store.store.machine.revision() - 50 });
    await store.checkpoint();
  }
}
