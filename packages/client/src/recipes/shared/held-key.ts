import { type Condition, createdAt } from '../../store/operations.ts';
import type { Lease } from '../../store/types.ts';
import { checkedSignal } from '../../support/checked-signal.ts';
import { ClientError } from '../../support/error.ts';

/** A key on a lease that stands for something that only its owner may do. */
export class HeldKey {
  /** The revision that created the key, which is higher than that of every earlier owner's key. */
  readonly token: number;
  /** Aborted when the key may be gone, or when one of `endings` is aborted. */
  readonly signal: AbortSignal;
  readonly held: Condition;
  readonly #key: string;
  readonly #lease: Lease;
  readonly #ended = new AbortController();
  readonly #released = new AbortController();
  #isDeleted = false;
  /** Whether `signal` was aborted, or no longer matters. */
  #isSettled = false;

  constructor(name: string, createRevision: number, lease: Lease, abortSources: readonly (AbortSignal | undefined)[]) {
    this.token = createRevision;
    this.held = createdAt(name, createRevision);
    this.#key = name;
    this.#lease = lease;
    // Reading the lease's signal checks the clock.
    this.signal = checkedSignal(this.#ended, () => void (this.#isSettled || lease.lost.aborted));
    for (const ending of [lease.lost, ...abortSources]) {
      const end = (): void => this.#end(ending?.reason);
      ending?.addEventListener('abort', end, { once: true, signal: this.#released.signal });
      if (ending?.aborted === true) end();
    }
  }

  /** Whether somebody else may have taken over. */
  get isLost(): boolean {
    return this.#isDeleted || this.#lease.lost.aborted;
  }

  /** Not aborted by the end of the program's signal or of the store, as `signal` is. */
  get leaseLost(): AbortSignal {
    return this.#lease.lost;
  }

  /** Aborted when the owner needs the key no more, or has lost it. */
  get released(): AbortSignal {
    return this.#released.signal;
  }

  /** Call it when the key was deleted by somebody else. */
  onDeleted(): void {
    this.#isDeleted = true;
    const message = `${this.#key} was deleted, by somebody who revoked its lease or deleted the key. Another process may have its place now.`;
    this.#end(new ClientError('LeaseLost', 'notApplied', message));
  }

  /** Call it before the owner deletes the key. `signal` is no longer aborted. */
  beginRelease(): void {
    this.#isSettled = true;
  }

  onReleased(): void {
    this.#isSettled = true;
    this.#released.abort();
  }

  #end(reason: unknown): void {
    if (this.#isSettled) return;
    // First, because reading `signal.aborted` checks again.
    this.#isSettled = true;
    this.#ended.abort(reason);
    // There is nothing left to keep.
    if (this.isLost) this.#released.abort();
  }
}
