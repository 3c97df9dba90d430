/**
 * Lets one member at a time execute a batch of transactions. The leader grants the lock in FIFO order. The lock is only
 * an optimization: if two members believe that they hold it, the first batch in the log wins and the other member
 * retries.
 */
import { randomInt } from 'node:crypto';
import { type Clock } from '../../base/clock.ts';
import { raceDeadline } from '../../base/waiting.ts';
import type { Shadow } from '../pages/shadow.ts';
import type { Frame } from './frames.ts';

/** Bounds of the allowance: how long a member may be silent before its request expires. */
const MIN_ALLOWANCE_MS = 1_000;
const MAX_ALLOWANCE_MS = 120_000;

interface LockRequest {
  readonly requestId: number;
  readonly allowanceMs: number;
}

/** The leader's side of the lock. */
export class LockGrantor {
  readonly #sendGrant: (to: number, requestId: number) => void;
  readonly #defaultAllowanceMs: number;
  /** The requests by member, in FIFO order. The first one holds the lock. */
  readonly #requests = new Map<number, LockRequest & { readonly renewedAtMs: number }>();

  constructor(sendGrant: (to: number, requestId: number) => void, electionTimeoutMs: number) {
    this.#sendGrant = sendGrant;
    this.#defaultAllowanceMs = Math.max(2 * electionTimeoutMs, MIN_ALLOWANCE_MS);
  }

  onRequest(member: number, { requestId, allowanceMs }: LockRequest, nowMs: number): void {
    if (this.#requests.get(member)?.requestId !== requestId) this.#requests.delete(member);
    this.#requests.set(member, { requestId, allowanceMs, renewedAtMs: nowMs });
    this.#grant();
  }

  onRelease(member: number, requestId: number): void {
    if (this.#requests.get(member)?.requestId !== requestId) return;
    this.#requests.delete(member);
    this.#grant();
  }

  expire(nowMs: number, isConnected: (member: number) => boolean): void {
    for (const [member, { requestId, allowanceMs, renewedAtMs }] of this.#requests) {
      // An allowance that was asked for outlasts the connection, because the transport disconnects a blocked process.
      const limitMs = Math.max(allowanceMs, isConnected(member) ? this.#defaultAllowanceMs : 0);
      if (nowMs - renewedAtMs > limitMs) this.onRelease(member, requestId);
    }
  }

  clear(): void {
    this.#requests.clear();
  }

  #grant(): void {
    const [first] = this.#requests;
    if (first !== undefined) this.#sendGrant(first[0], first[1].requestId);
  }
}

/**
 * A member's side of the lock. It also serves as the local mutex for the shadow (the private copy of the database on
 * which transactions run). Unlike the cluster-wide lock, that mutex is required for safety.
 */
export class WriteLock {
  readonly #clock: Clock;
  readonly #sendToLeader: (frame: Frame) => void;
  /** The local queue. The first waiter has requested the lock from the leader, or holds it. */
  readonly #waiters: { readonly requestId: number; readonly grant: (lastIndex: number) => void }[] = [];
  /** The work that `catchUpIfIdle` is running under the local mutex, or null. */
  #localWork: Promise<unknown> | null = null;
  /** Starts at a random value, so that a grant for an earlier incarnation is ignored. */
  #nextRequestId = randomInt(2 ** 40);
  #renewedAtMs = 0;
  /** The longest time between two renewals since work under the lock last succeeded. */
  #longestSilenceMs = 0;

  constructor(clock: Clock, sendToLeader: (frame: Frame) => void) {
    this.#clock = clock;
    this.#sendToLeader = sendToLeader;
  }

  /**
   * Runs `work` while holding the lock. Throws if the signal aborts before the lock is granted. `work` gets the end of
   * the leader's log at the grant, or Infinity if the leader did not say, and returns whether it succeeded. Until it does,
   * this member asks for twice its longest silence, which at least doubles an allowance that was too short.
   */
  async withLock(signal: AbortSignal, work: (lastIndex: number) => Promise<boolean>): Promise<boolean> {
    signal.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<number>();
    const waiter = { requestId: this.#nextRequestId++, grant: resolve };
    if (this.#waiters.push(waiter) === 1) {
      this.#renewedAtMs = this.#clock.nowMs();
      this.renew();
    }
    let hasSucceeded = false;
    try {
      const lastIndex = await raceDeadline(this.#clock, { signal }, promise);
      if (this.#localWork !== null) await this.#localWork;
      hasSucceeded = await work(lastIndex);
      return hasSucceeded;
    } finally {
      const position = this.#waiters.indexOf(waiter);
      this.#waiters.splice(position, 1);
      if (position === 0) {
        this.#measureSilence();
        if (hasSucceeded) this.#longestSilenceMs = 0;
        this.#sendToLeader({ type: 'LockRelease', requestId: waiter.requestId });
        this.renew();
      }
    }
  }

  /**
   * Updates a shadow that is far behind, under the local mutex only, so that other members need not wait for it. Does
   * nothing if this member holds or is waiting for the cluster-wide lock.
   */
  async catchUpIfIdle(shadow: Pick<Shadow, 'isFarBehind' | 'catchUp'>): Promise<void> {
    if (this.#localWork !== null) return void (await this.#localWork);
    if (this.#waiters.length > 0 || !shadow.isFarBehind) return;
    const running = shadow.catchUp().finally(() => {
      this.#localWork = null;
    });
    this.#localWork = running.catch(() => undefined);
    await running;
  }

  /** Sends or renews the lock request. Must be called regularly, and when the leader changes. */
  renew(): void {
    const [first] = this.#waiters;
    if (first === undefined) return;
    this.#measureSilence();
    const allowanceMs = Math.min(Math.ceil(2 * this.#longestSilenceMs), MAX_ALLOWANCE_MS);
    this.#sendToLeader({ type: 'LockRequest', requestId: first.requestId, allowanceMs });
  }

  #measureSilence(): void {
    const nowMs = this.#clock.nowMs();
    this.#longestSilenceMs = Math.max(this.#longestSilenceMs, nowMs - this.#renewedAtMs);
    this.#renewedAtMs = nowMs;
  }

  onGrant(requestId: number, lastIndex: number): void {
    const [first] = this.#waiters;
    if (first?.requestId === requestId) first.grant(lastIndex);
  }
}
