/**
 * Cancels a statement when it starts waiting for a lock. The engine (PGlite) runs synchronously, so nothing could
 * release the lock and the wait would spin forever. PostgreSQL reads the clock before each lock wait (`ProcSleep`); on
 * each clock read, `cancelIfWaiting` inspects the backend's `PGPROC` in the engine's memory.
 */
import { assert } from '@polder/core/base/internal';

/** The lock that a statement was about to wait for. */
export type AwaitedLock =
  | { readonly type: 'transaction'; readonly xid: number }
  /** `mode` ranges from 1 (`AccessShareLock`) to 8 (`AccessExclusiveLock`). */
  | { readonly type: 'relation'; readonly oid: number; readonly mode: number }
  | { readonly type: 'other' };

/** The addresses of PostgreSQL's global variables. */
export type Globals = Readonly<
  Record<'MyProc' | 'MyLatch' | 'InterruptPending' | 'QueryCancelPending', { readonly value: number }>
>;

const EXCLUSIVE_LOCK = 7;
const MAX_PGPROC_WORDS = 200;
/** Values of `LockTagType`. */
const LOCKTAG = { relation: 0, transaction: 5 };

export class LockProbe {
  readonly #getMemory: () => ArrayBuffer;
  readonly #globals: Globals;
  /** The address of `MyProc->waitProcLock`, or zero before calibration. In `PGPROC`, `waitLockMode` follows it. */
  #waitFieldAddress = 0;
  /** The contents of `MyProc`, as 32-bit words, before the wait that `calibrate` provokes. */
  #wordsBeforeWait: number[] | null = null;
  #awaitedLock: AwaitedLock | null = null;

  constructor(getMemory: () => ArrayBuffer, globals: Globals) {
    this.#getMemory = getMemory;
    this.#globals = globals;
  }

  /** Locates the wait fields of `PGPROC` by provoking a lock wait, because the layout differs between versions. */
  calibrate(runSql: (sql: string) => void): void {
    runSql(`begin; select pg_advisory_xact_lock(0); prepare transaction 'probe'`);
    this.#wordsBeforeWait = this.#readProcWords();
    runSql('select pg_advisory_xact_lock(0)');
    runSql(`rollback prepared 'probe'`);
    assert(this.#waitFieldAddress !== 0, 'calibration locates the lock wait fields of PGPROC');
  }

  /**
   * Called when PostgreSQL sets a timer. During calibration, this is the `deadlock_timeout` timer, which shows that the
   * lock wait has begun and the wait fields are filled in.
   */
  onTimer(): void {
    const wordsBeforeWait = this.#wordsBeforeWait;
    if (wordsBeforeWait === null) return;
    const words = this.#readProcWords();
    const offset = words.findIndex(
      (word, offset) => word === EXCLUSIVE_LOCK && wordsBeforeWait[offset - 1] === 0 && words[offset - 1] !== 0,
    );
    if (offset > 0) this.#waitFieldAddress = this.#readWord(this.#globals.MyProc.value) + 4 * (offset - 1);
    this.#wordsBeforeWait = null;
    this.#setCancelPending(1);
  }

  cancelIfWaiting(): void {
    const procLock = this.#waitFieldAddress === 0 ? 0 : this.#readWord(this.#waitFieldAddress);
    if (procLock === 0) return;
    // A PROCLOCK starts with a pointer to its LOCK, and a LOCK starts with its LOCKTAG.
    const tagAddress = this.#readWord(procLock);
    const type = (this.#readWord(tagAddress + 12) >>> 16) & 0xff;
    if (type === LOCKTAG.transaction) this.#awaitedLock = { type: 'transaction', xid: this.#readWord(tagAddress) };
    else if (type !== LOCKTAG.relation) this.#awaitedLock = { type: 'other' };
    else
      this.#awaitedLock = {
        type: 'relation',
        oid: this.#readWord(tagAddress + 4),
        mode: this.#readWord(this.#waitFieldAddress + 4),
      };
    this.#setCancelPending(1);
  }

  /**
   * If a statement was cancelled since the last call, returns the lock that it was about to wait for, and resets the
   * probe.
   */
  takeAwaitedLock(): AwaitedLock | null {
    const awaitedLock = this.#awaitedLock;
    this.#awaitedLock = null;
    if (awaitedLock !== null) this.#setCancelPending(0);
    return awaitedLock;
  }

  #setCancelPending(value: number): void {
    const { InterruptPending, QueryCancelPending, MyLatch } = this.#globals;
    const view = new DataView(this.#getMemory());
    for (const address of [InterruptPending.value, QueryCancelPending.value, this.#readWord(MyLatch.value)]) {
      view.setInt32(address, value, true);
    }
  }

  #readProcWords(): number[] {
    return [...new Uint32Array(this.#getMemory(), this.#readWord(this.#globals.MyProc.value), MAX_PGPROC_WORDS)];
  }

  #readWord(address: number): number {
    return new DataView(this.#getMemory()).getUint32(address, true);
  }
}
