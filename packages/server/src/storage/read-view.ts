import { assert } from '@polder/core/internal';
import type { Transaction } from 'lmdb';
import { stateReplacedError } from './lmdb-errors.ts';
import type { LmdbFile } from './lmdb-file.ts';

/**
 * A read transaction that several trees share. It ends when the last tree is closed, so that LMDB can reuse the pinned
 * pages.
 */
export class ReadView {
  /** The store's path, for errors. */
  readonly path: string;
  readonly #onEnd: () => void;
  #file: LmdbFile;
  #options: { readonly transaction: Transaction };
  #refCount = 1;
  #hasEnded = false;

  /** Opens a view of the last committed transaction of `file`. */
  constructor(path: string, file: LmdbFile, onEnd: () => void) {
    this.path = path;
    this.#onEnd = onEnd;
    this.#file = file;
    this.#options = beginRead(file);
  }

  get file(): LmdbFile {
    return this.#file;
  }

  /** Options for each read. Throws `StateReplaced` if the store was closed because a newer state replaced it. */
  get options(): { readonly transaction: Transaction } {
    if (!this.#hasEnded) return this.#options;
    throw stateReplacedError();
  }

  /** Switches the view to another file with the same contents. */
  moveTo(file: LmdbFile): void {
    const { transaction } = this.options;
    this.#options = beginRead(file);
    this.#file = file;
    transaction.done();
  }

  retain(): ReadView {
    assert(!this.#hasEnded, 'cannot retain a view that has ended');
    this.#refCount++;
    return this;
  }

  release(): void {
    this.#refCount--;
    if (this.#refCount === 0) this.end();
  }

  /** Ends the transaction, even if trees still use it. Called when the store closes. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#options.transaction.done();
    this.#onEnd();
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }
}

function beginRead({ root }: LmdbFile): { readonly transaction: Transaction } {
  root.resetReadTxn();
  return { transaction: root.useReadTransaction() };
}
