import { type Condition, get, key, NO_LEASE, type Operation, put } from '../store/operations.ts';
import type { BasicStore, Entry, GetResult, TxnResult } from '../store/types.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { Cursor } from './cursor.ts';
import { isJobId, mayBeJobId, PutBuilder } from './job-ids.ts';
import { type CallContext, retryTransient } from './retry.ts';
import { checkRevisionGap, raiseRevision } from './revision.ts';

/**
 * The key that marks a store as the target of a copy (a migration from another cluster), and holds the copy's fencing
 * token. The key is ignored when the two stores are copied or compared, and is deleted when the copy has finished.
 */
export const FENCE_KEY = 'polder/copy';

/**
 * The store that a copy writes to. A write whose response was lost may be applied much later, and would overwrite newer
 * data. So every write is fenced by a token, which is changed each time before the target is compared with the source.
 */
export class Target {
  readonly store: BasicStore;
  readonly puts: PutBuilder;
  readonly #context: CallContext;
  #token = '';

  constructor(context: CallContext, store: BasicStore) {
    this.#context = context;
    this.store = store;
    this.puts = new PutBuilder(context, store);
  }

  /**
   * Creates or reads the fencing token. Throws if the target has unrelated data, or is the same cluster as the source.
   */
  async claim(source: BasicStore, mayReplace: boolean): Promise<void> {
    let { entry } = await this.#readFenceKey(this.store);
    if (entry === null) {
      if (!mayReplace && !(await this.#isEmpty())) {
        const text = 'The target has keys already. Copy into an empty cluster.';
        throw misuseError(`${text} If its keys are not needed, allow the copy to replace them (--replace).`);
      }
      const putToken = put(FENCE_KEY, crypto.randomUUID());
      await this.#txn([key(FENCE_KEY).isAbsent()], [putToken]);
      ({ entry } = await this.#readFenceKey(this.store));
    }
    this.#token = entry?.text ?? '';
    if ((await this.#readFenceKey(source)).entry?.text !== this.#token) return;
    await this.release();
    throw misuseError('The source and the target are the same cluster. Use two different clusters.');
  }

  /** Changes the token, so that no earlier write can be applied any more. */
  async fenceEarlierWrites(): Promise<void> {
    const nextToken = crypto.randomUUID();
    await this.#txn([key(FENCE_KEY).is(this.#token)], [put(FENCE_KEY, nextToken)]);
    if ((await this.#readFenceKey(this.store)).entry?.text !== nextToken) throw fencedError();
    this.#token = nextToken;
  }

  /** Returns false if one of the conditions does not hold. */
  async write(conditions: readonly Condition[], operations: readonly Operation[]): Promise<boolean> {
    const { succeeded } = await this.#txn([key(FENCE_KEY).is(this.#token), ...conditions], operations);
    if (!succeeded && conditions.length === 0) throw fencedError();
    return succeeded;
  }

  /** Reads those of the keys that are ids of jobs in the target. */
  async readJobIds(keys: readonly Uint8Array[]): Promise<Entry[]> {
    const reads = keys.filter(mayBeJobId).map((each) => get(each));
    if (reads.length === 0) return [];
    const { read } = await this.#txn([], reads);
    return read.flatMap(({ entries }) => entries).filter(isJobId);
  }

  async checkRevisionGap(sourceRevision: number): Promise<void> {
    checkRevisionGap((await this.#readFenceKey(this.store)).revision, sourceRevision);
  }

  async raiseRevision(minRevision: number, onProgress: (revision: number) => void): Promise<void> {
    const write = async (): Promise<number> => {
      const { succeeded, revision } = await this.#txn([key(FENCE_KEY).is(this.#token)], [put(FENCE_KEY, this.#token)]);
      if (!succeeded) throw fencedError();
      return revision;
    };
    await raiseRevision((await this.#readFenceKey(this.store)).revision, minRevision, write, onProgress);
  }

  /** Deletes the token, and resolves with the target's revision. */
  async release(): Promise<number> {
    const { signal } = this.#context;
    return (await retryTransient(this.#context, () => this.store.delete(FENCE_KEY, { signal }))).revision;
  }

  /** Whether the target has no keys. Leased keys do not count: they belong to programs that already use the target. */
  async #isEmpty(): Promise<boolean> {
    const cursor = new Cursor(this.#context, this.store);
    while (await cursor.loadPage()) {
      if (cursor.entry?.lease === NO_LEASE) return false;
      cursor.advance();
    }
    return true;
  }

  #readFenceKey(store: BasicStore): Promise<GetResult> {
    const { signal } = this.#context;
    return retryTransient(this.#context, () => store.get(FENCE_KEY, { signal }));
  }

  #txn(conditions: readonly Condition[], operations: readonly Operation[]): Promise<TxnResult> {
    const { signal } = this.#context;
    return retryTransient(this.#context, () => this.store.txn(conditions, operations, [], { signal }));
  }
}

function fencedError(): ClientError {
  const text = 'Another copy to the same target has begun, or its key polder/copy was deleted.';
  return new ClientError('Conflict', 'unknown', `${text} Let only one copy run at a time.`);
}
