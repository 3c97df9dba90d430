import { type Condition, key, NO_LEASE, type Operation, put } from '../store/operations.ts';
import type { BasicStore, GetResult, TxnResult } from '../store/types.ts';
import { ClientError, misused } from '../support/error.ts';
import { type CallContext, retryTransient } from './calls.ts';
import { Cursor } from './cursor.ts';
import { checkRaise, raiseRevision } from './revision.ts';

/** Marks a store as the target of a copy. It is neither copied nor compared, and deleted at the end. */
export const MARK = 'polder/copy';

/**
 * The store that a copy writes to. A write whose answer was lost may still take effect much later, and would then replace newer data. So
 * every write requires the current value of the mark, which changes before each comparison and disappears at the end.
 */
export class Target {
  readonly store: BasicStore;
  readonly #context: CallContext;
  #mark = '';

  constructor(context: CallContext, store: BasicStore) {
    this.#context = context;
    this.store = store;
  }

  /** Makes sure that the target has no data of others, and that it is another cluster than the source. */
  async claim(source: BasicStore, mayReplace: boolean): Promise<void> {
    let { entry } = await this.#get(this.store);
    if (entry === null) {
      if (!mayReplace && !(await this.#isEmpty())) {
        const text = 'The target has keys already. Copy into an empty cluster.';
        throw misused(`${text} If its keys are not needed, allow the copy to replace them (--replace).`);
      }
      const mark = put(MARK, crypto.randomUUID());
      await this.#txn([key(MARK).isAbsent()], [mark]);
      ({ entry } = await this.#get(this.store));
    }
    this.#mark = entry?.text ?? '';
    if ((await this.#get(source)).entry?.text !== this.#mark) return;
    await this.release();
    throw misused('The source and the target are the same cluster. Give two different ones.');
  }

  /** From now on, no earlier write can take effect any more. */
  async endEarlierWrites(): Promise<void> {
    const next = crypto.randomUUID();
    await this.#txn([key(MARK).is(this.#mark)], [put(MARK, next)]);
    if ((await this.#get(this.store)).entry?.text !== next) throw replaced();
    this.#mark = next;
  }

  /** Returns false if one of the conditions does not hold. */
  async write(when: readonly Condition[], operations: readonly Operation[]): Promise<boolean> {
    const { succeeded } = await this.#txn([key(MARK).is(this.#mark), ...when], operations);
    if (!succeeded && when.length === 0) throw replaced();
    return succeeded;
  }

  async checkRaise(wanted: number): Promise<void> {
    checkRaise((await this.#get(this.store)).revision, wanted);
  }

  async raiseRevision(wanted: number, onProgress: (revision: number) => void): Promise<void> {
    const write = async (): Promise<number> => {
      const { succeeded, revision } = await this.#txn([key(MARK).is(this.#mark)], [put(MARK, this.#mark)]);
      if (!succeeded) throw replaced();
      return revision;
    };
    await raiseRevision((await this.#get(this.store)).revision, wanted, write, onProgress);
  }

  /** Resolves with the revision. */
  async release(): Promise<number> {
    const { signal } = this.#context;
    return (await retryTransient(this.#context, () => this.store.delete(MARK, { signal }))).revision;
  }

  /** Keys with a lease belong to programs that already use the target. */
  async #isEmpty(): Promise<boolean> {
    const cursor = new Cursor(this.#context, this.store);
    while (await cursor.fill()) {
      if (cursor.entry?.lease === NO_LEASE) return false;
      cursor.advance();
    }
    return true;
  }

  #get(store: BasicStore): Promise<GetResult> {
    const { signal } = this.#context;
    return retryTransient(this.#context, () => store.get(MARK, { signal }));
  }

  #txn(when: readonly Condition[], then: readonly Operation[]): Promise<TxnResult> {
    const { signal } = this.#context;
    return retryTransient(this.#context, () => this.store.txn(when, then, [], { signal }));
  }
}

function replaced(): ClientError {
  const text = 'Another copy to the same target has begun, or its key polder/copy was deleted.';
  return new ClientError('Conflict', 'unknown', `${text} Let only one copy run at a time.`);
}
