import { type Comparison as Condition, NO_LEASE, type Step } from '../store/operations.ts';
import type { KeyChange } from './comparison.ts';
import type { Target } from './target.ts';

/** Polder and etcd accept 128 conditions, 128 operations and 1.5 MiB per transaction. A large value is sent alone. */
const MAX_BATCH_KEYS = 100;
const MAX_BATCH_BYTES = 1_000_000;
const MAX_IN_FLIGHT = 8;

/**
 * Writes changes in batches, with several transactions in flight. All changes between two flushes must be to distinct
 * keys.
 */
export class BatchWriter {
  /** Number of changes that the target store has acknowledged. */
  writtenCount = 0;
  readonly #target: Target;
  readonly #inFlight = new Set<Promise<void>>();
  #batch: KeyChange[] = [];
  #batchBytes = 0;

  constructor(target: Target) {
    this.#target = target;
  }

  async add(change: KeyChange): Promise<void> {
    const bytes = change.key.length + (change.value?.length ?? 0);
    if (this.#batch.length === MAX_BATCH_KEYS || this.#batchBytes + bytes > MAX_BATCH_BYTES) await this.#send();
    this.#batch.push(change);
    this.#batchBytes += bytes;
  }

  /** Resolves when the target store has acknowledged all changes. */
  async flush(): Promise<void> {
    await this.#send();
    await Promise.all(this.#inFlight);
  }

  async #send(): Promise<void> {
    const batch = this.#batch;
    if (batch.length === 0) return;
    this.#batch = [];
    this.#batchBytes = 0;
    while (this.#inFlight.size >= MAX_IN_FLIGHT) await Promise.race(this.#inFlight);
    const pendingWrite = this.#write(batch).then(() => void this.#inFlight.delete(pendingWrite));
    // Avoid an unhandled rejection. `flush` or the next `#send` throws the error.
    pendingWrite.catch(() => undefined);
    this.#inFlight.add(pendingWrite);
  }

  async #write(batch: readonly KeyChange[]): Promise<void> {
    const isWritten = await this.#commit(batch);
    // A batch fails if a key to be deleted now has a lease. Then write the changes individually, to skip only that key.
    if (!isWritten && batch.length > 1) for (const change of batch) await this.#commit([change]);
    this.writtenCount += batch.length;
  }

  /** Apart from ids, a key is deleted only if it has no lease, because leased keys belong to programs that already use the target. */
  async #commit(batch: readonly KeyChange[]): Promise<boolean> {
    const deletedKeys = batch.filter(({ value }) => value === null).map(({ key }) => key);
    const ids = await this.#target.readJobIds(deletedKeys);
    const conditions = deletedKeys.map((key): Condition => {
      const lease = ids.find(({ keyBytes }) => Buffer.compare(keyBytes, key) === 0)?.lease ?? NO_LEASE;
      return { condition: true, span: { from: key, to: null }, result: 'equal', target: 'lease', value: lease };
    });
    const steps = batch.map(async ({ key, value, putsJobId }): Promise<Step> => {
      if (value === null) return { operation: true, type: 'delete', span: { from: key, to: null } };
      return this.#target.puts.build(key, value, putsJobId);
    });
    return this.#target.write(conditions, await Promise.all(steps));
  }
}
