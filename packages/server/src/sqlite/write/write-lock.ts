/**
 * Lets one member at a time execute a batch of transactions. The leader grants the lock in FIFO order. The lock is only
 * an optimization: if two members believe that they hold it, the first batch in the log wins and the other member
 * retries.
 */
import { randomInt } from 'node:crypto';
import type { LockFrame } from './frames.ts';

/** A lock request expires unless its member renews it within this time. */
const EXPIRY_MS = 5_000;

/** The leader's side of the lock. */
export class LockGrantor {
  readonly #send: (to: number, frame: LockFrame) => void;
  /** The requests by member, in FIFO order. The first one holds the lock. */
  readonly #requests = new Map<number, { readonly requestId: number; readonly renewedAtMs: number }>();

  constructor(send: (to: number, frame: LockFrame) => void) {
    this.#send = send;
  }

  onRequest(member: number, requestId: number, nowMs: number): void {
    if (this.#requests.get(member)?.requestId !== requestId) this.#requests.delete(member);
    this.#requests.set(member, { requestId, renewedAtMs: nowMs });
    this.#grant();
  }

  onRelease(member: number, requestId: number): void {
    if (this.#requests.get(member)?.requestId !== requestId) return;
    this.#requests.delete(member);
    this.#grant();
  }

  expire(nowMs: number, isConnected: (member: number) => boolean): void {
    for (const [member, { requestId, renewedAtMs }] of this.#requests) {
      if (nowMs - renewedAtMs > EXPIRY_MS || !isConnected(member)) this.onRelease(member, requestId);
    }
  }

  clear(): void {
    this.#requests.clear();
  }

  #grant(): void {
    const [first] = this.#requests;
    if (first !== undefined) this.#send(first[0], { type: 'LockGrant', requestId: first[1].requestId });
  }
}

/**
 * A member's side of the lock. It also serves as the local mutex for the shadow (the private copy of the database on
 * which transactions run). Unlike the cluster-wide lock, that mutex is required for safety.
 */
export class WriteLock {
  readonly #sendToLeader: (frame: LockFrame) => void;
  /** The local queue. The first waiter has requested the lock from the leader, or holds it. */
  readonly #waiters: { readonly requestId: number; readonly grant: () => void }[] = [];
  /** The work that `runIfIdle` is running under the local mutex, or null. */
  #localWork: Promise<void> | null = null;
  /** Starts at a random value, so that a grant for an earlier incarnation is ignored. */
  #nextRequestId = randomInt(2 ** 40);

  constructor(sendToLeader: (frame: LockFrame) => void) {
    this.#sendToLeader = sendToLeader;
  }

  /** Runs `work` while holding the lock. Throws the signal's reason if it aborts before the lock is granted. */
  async withLock<Result>(signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiter = { requestId: this.#nextRequestId++, grant: resolve };
    const onAbort = (): void => reject(signal.reason);
    signal.addEventListener('abort', onAbort);
    if (this.#waiters.push(waiter) === 1) this.renew();
    try {
      await promise;
      if (this.#localWork !== null) await this.#localWork;
      return await work();
    } finally {
      signal.removeEventListener('abort', onAbort);
      const position = this.#waiters.indexOf(waiter);
      this.#waiters.splice(position, 1);
      if (position === 0) {
        this.#sendToLeader({ type: 'LockRelease', requestId: waiter.requestId });
        this.renew();
      }
    }
  }

  /**
   * Runs `work` under the local mutex only, so `work` must not produce a batch for the log. Does nothing if this
   * member holds or is waiting for the cluster-wide lock.
   */
  async runIfIdle(work: () => Promise<void>): Promise<void> {
    if (this.#waiters.length > 0 || this.#localWork !== null) return;
    const running = work().finally(() => {
      this.#localWork = null;
    });
    this.#localWork = running.catch(() => undefined);
    await running;
  }

  /** Sends or renews the lock request. Must be called regularly, and when the leader changes. */
  renew(): void {
    const [first] = this.#waiters;
    if (first !== undefined) this.#sendToLeader({ type: 'LockRequest', requestId: first.requestId });
  }

  onGrant(requestId: number): void {
    const [first] = this.#waiters;
    if (first?.requestId === requestId) first.grant();
  }
}
