/**
 * Cancels a statement when it begins to wait for a lock. The engine runs synchronously and nobody could release the
 * lock, so it would spin forever. PostgreSQL reads the clock before each such wait (`ProcSleep`), which is when `check`
 * looks at the backend's `PGPROC` in the engine's memory.
 */
import { assert } from '@polder/core/base';

/** The lock that a statement was about to wait for. */
export type AwaitedLock =
  | { readonly type: 'transaction'; readonly xid: number }
  /** `mode` counts from 1, `AccessShareLock`, to 8, `AccessExclusiveLock`. */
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
  readonly #memory: () => ArrayBuffer;
  readonly #globals: Globals;
  /** The address of `MyProc->waitProcLock`, which `waitLockMode` follows. Zero until it is known. */
  #address = 0;
  /** The words of `MyProc` before the wait that `calibrate` provokes. */
  #before: number[] | null = null;
  #awaited: AwaitedLock | null = null;

  constructor(memory: () => ArrayBuffer, globals: Globals) {
    this.#memory = memory;
    this.#globals = globals;
  }

  /** Finds the fields by provoking one wait, because the layout of `PGPROC` differs between versions. */
  calibrate(run: (sql: string) => void): void {
    run(`begin; select pg_advisory_xact_lock(0); prepare transaction 'probe'`);
    this.#before = this.#procWords();
    run('select pg_advisory_xact_lock(0)');
    run(`rollback prepared 'probe'`);
    assert(this.#address !== 0, 'PGlite shows its waits for locks');
  }

  /** Called when PostgreSQL sets a timer. During calibration, that is the `deadlock_timeout` of the provoked wait. */
  onTimer(): void {
    const before = this.#before;
    if (before === null) return;
    const words = this.#procWords();
    const at = words.findIndex((word, at) => word === EXCLUSIVE_LOCK && before[at - 1] === 0 && words[at - 1] !== 0);
    if (at > 0) this.#address = this.#word(this.#globals.MyProc.value) + 4 * (at - 1);
    this.#before = null;
    this.#setCancelPending(1);
  }

  check(): void {
    const procLock = this.#address === 0 ? 0 : this.#word(this.#address);
    if (procLock === 0) return;
    // A PROCLOCK begins with the address of its LOCK, and that with its LOCKTAG.
    const tag = this.#word(procLock);
    const type = (this.#word(tag + 12) >>> 16) & 0xff;
    if (type === LOCKTAG.transaction) this.#awaited = { type: 'transaction', xid: this.#word(tag) };
    else if (type !== LOCKTAG.relation) this.#awaited = { type: 'other' };
    else this.#awaited = { type: 'relation', oid: this.#word(tag + 4), mode: this.#word(this.#address + 4) };
    this.#setCancelPending(1);
  }

  /** Returns the lock for which a statement was cancelled since the last call. */
  take(): AwaitedLock | null {
    const awaited = this.#awaited;
    this.#awaited = null;
    if (awaited !== null) this.#setCancelPending(0);
    return awaited;
  }

  #setCancelPending(value: number): void {
    const { InterruptPending, QueryCancelPending, MyLatch } = this.#globals;
    const view = new DataView(this.#memory());
    for (const at of [InterruptPending.value, QueryCancelPending.value, this.#word(MyLatch.value)]) {
      view.setInt32(at, value, true);
    }
  }

  #procWords(): number[] {
    return [...new Uint32Array(this.#memory(), this.#word(this.#globals.MyProc.value), MAX_PGPROC_WORDS)];
  }

  #word(address: number): number {
    return new DataView(this.#memory()).getUint32(address, true);
  }
}
