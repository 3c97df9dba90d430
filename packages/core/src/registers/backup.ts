/** Turns a store into the first log records of a restored member (REG26). */
import { addToContext, EMPTY_CAUSAL_CONTEXT } from './causal-context.ts';
import { encodeRegisterRecord, type StoreMetadata } from './record.ts';
import type { Store, StoreReader } from './store.ts';

const RECORD_BYTES = 128 * 1_024;

/** The records keep tags, dots, deadlines and the initial data. They omit members, directories and weak values. */
export class RegistersBackup {
  /** The number of keys without a tombstone. */
  readonly keyCount: number;
  readonly #reader: StoreReader;
  /** The versions that were waiting for missing writes. Those writes can never arrive in the new cluster. */
  #undelivered = EMPTY_CAUSAL_CONTEXT;
  #next: 'piece' | 'vector' | 'end' = 'piece';

  constructor(store: Store) {
    this.keyCount = store.durable.size - store.durable.tombstoneCount;
    this.#reader = store.openReader();
  }

  /** Returns the next encoded record, or null after the last. */
  read(): Uint8Array | null {
    if (this.#next === 'end') return null;
    if (this.#next === 'vector') {
      this.#next = 'end';
      return encodeRegisterRecord({ type: 'install', versions: [], vector: this.#undelivered.dots });
    }
    const { standing, uncovered, held, isLast } = this.#reader.read(RECORD_BYTES);
    this.#undelivered = uncovered.reduce(addToContext, this.#undelivered);
    if (isLast) this.#next = 'vector';
    return encodeRegisterRecord({
      type: 'checkpoint',
      at: 0,
      standing: standing && forNewCluster(standing),
      uncovered,
      held,
    });
  }

  close(): void {
    this.#reader.close();
  }
}

function forNewCluster(metadata: StoreMetadata): StoreMetadata {
  return {
    ...metadata,
    bindings: new Map(),
    gone: new Set(),
    membership: null,
    joinedIn: null,
    upgrade: { formerId: null },
  };
}
