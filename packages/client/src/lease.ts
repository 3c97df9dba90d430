import type { Lease } from './store/types.ts';
import { checkedSignal } from './support/checked-signal.ts';
import { type Clock, Moment, systemClock } from './support/clock.ts';
import { ClientError } from './support/error.ts';

export { Moment } from './support/clock.ts';

/** Share of the lease time after which it is renewed. */
const RENEW_FRACTION = 1 / 3;
/** Share of the lease time after which a keep-alive without an answer is sent again. */
const RETRY_FRACTION = 1 / 10;
/**
 * Share of the lease time after which a lease that was not renewed counts as lost. The rest allows for clocks of different
 * speeds and for programs that react late.
 */
const VALID_FRACTION = 9 / 10;
const CLOSE_TIMEOUT_MS = 2_000;

/** `why`: a sentence part, such as "it was revoked". */
type LossError = (why: string) => Error;

export interface KeepLeaseOptions {
  readonly id: bigint;
  /** The time that the server granted. */
  readonly ttlMs: number;
  /** When the grant was requested. Default: now. */
  readonly asked?: Moment | undefined;
  /**
   * Sends one keep-alive. Resolves with the time that the server granted, or 0 if it has no such lease. It is called again
   * if there is no answer yet, and should then use another connection and member. The answer to an earlier call still
   * counts. `signal` is aborted when no answer is needed any more.
   */
  readonly renew: (signal: AbortSignal) => Promise<number>;
  /** Ends the lease at the server. Resolves also if the server has no such lease. */
  readonly revoke: (signal: AbortSignal) => Promise<void>;
  /** Longest time that `close` waits for `revoke`. Default: 2 s. */
  readonly closeMs?: number | undefined;
  /** Default: the system's. */
  readonly clock?: Clock | undefined;
  /** false: the lease expires when its time is over. Default: true. */
  readonly isRenewed?: boolean | undefined;
  /** Makes the reason of `lost`. Default: a `ClientError`. */
  readonly lossError?: LossError | undefined;
  /**
   * Aborted when the store is closed. The lease is then lost with the signal's reason. It is not revoked, because the work
   * that it protects may still run.
   */
  readonly signal?: AbortSignal | undefined;
}

/** A lease that a server has just granted. */
export type Grant = Pick<KeepLeaseOptions, 'id' | 'ttlMs' | 'renew' | 'revoke'>;

/** Requests a lease and keeps it. */
export async function requestLease(
  options: Omit<KeepLeaseOptions, keyof Grant | 'asked'>,
  grant: () => Promise<Grant>,
): Promise<Lease> {
  const asked = new Moment(options.clock);
  return keepLease({ ...options, asked, ...(await grant()) });
}

/** Renews a lease until it is closed or lost. This does not keep the process alive. */
export function keepLease(options: KeepLeaseOptions): Lease {
  return new ManagedLease(options);
}

class ManagedLease implements Lease {
  readonly id: bigint;
  readonly lost: AbortSignal;
  readonly #options: KeepLeaseOptions;
  readonly #clock: Clock;
  readonly #lossError: LossError;
  readonly #lost = new AbortController();
  /** Aborted when the lease is closed or lost. */
  readonly #ended = new AbortController();
  #ttlMs: number;
  /**
   * When the last keep-alive was sent that the server answered. Nobody knows how long the answer travelled, so the lease
   * counts from here.
   */
  #confirmedAt: Moment;
  #closing: Promise<void> | null = null;

  constructor(options: KeepLeaseOptions) {
    const { id, ttlMs, clock = systemClock, asked = new Moment(clock), isRenewed = true, signal } = options;
    this.id = id;
    this.lost = checkedSignal(this.#lost, () => this.#check());
    this.#options = options;
    this.#clock = clock;
    this.#lossError = options.lossError ?? lost;
    this.#ttlMs = ttlMs;
    this.#confirmedAt = asked;
    const onClose = (): void => this.#lose(signal?.reason);
    signal?.addEventListener('abort', onClose, { once: true });
    this.#ended.signal.addEventListener('abort', () => signal?.removeEventListener('abort', onClose), { once: true });
    if (signal?.aborted === true) onClose();
    void (isRenewed ? this.#keepAlive() : this.#expire());
  }

  /** Deletes the lease's keys. Rejects if no member answers in time; it can then be called again. */
  close(): Promise<void> {
    this.#ended.abort();
    this.#closing ??= this.#revoke().catch((error: unknown) => {
      this.#closing = null;
      throw error;
    });
    return this.#closing;
  }

  /** As `close`, but never rejects. If no member answers, the lease expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close().catch(() => undefined);
  }

  async #revoke(): Promise<void> {
    const { revoke, closeMs = CLOSE_TIMEOUT_MS } = this.#options;
    const over = new AbortController();
    const late = this.#clock.sleep(closeMs, over.signal).then(() => {
      if (over.signal.aborted) return;
      const text = `No member answered within ${closeMs / 1_000} s. The lease expires by itself.`;
      throw new ClientError('NoAnswer', 'unknown', text);
    });
    try {
      await Promise.race([revoke(over.signal), late]);
    } finally {
      over.abort();
    }
  }

  async #expire(): Promise<void> {
    while (!this.#ended.signal.aborted) {
      await this.#clock.sleep(this.#remainingMs(), this.#ended.signal, true);
      this.#check();
    }
  }

  async #keepAlive(): Promise<void> {
    for (;;) {
      const dueMs = this.#ttlMs * RENEW_FRACTION - this.#confirmedAt.elapsedMs();
      if (dueMs > 0) await this.#clock.sleep(dueMs, this.#ended.signal, true);
      // After a pause, renewing a lease that counts as lost would only delay the next holder.
      this.#check();
      if (this.#ended.signal.aborted) return;
      await this.#renew();
    }
  }

  /** Sends keep-alives until one is answered or the lease has ended. */
  async #renew(): Promise<void> {
    const answered = new AbortController();
    const stop = (): void => answered.abort();
    this.#ended.signal.addEventListener('abort', stop, { once: true });
    while (!answered.signal.aborted) {
      void this.#send(answered);
      const leftMs = this.#remainingMs();
      await this.#clock.sleep(Math.min(leftMs, this.#ttlMs * RETRY_FRACTION), answered.signal, true);
      this.#check();
    }
    this.#ended.signal.removeEventListener('abort', stop);
  }

  async #send(answered: AbortController): Promise<void> {
    const asked = new Moment(this.#clock);
    try {
      const ttlMs = await this.#options.renew(answered.signal);
      if (ttlMs <= 0) return this.#lose(this.#lossError('it was revoked or has expired'));
      // Answers may overtake each other.
      if (asked.elapsedMs() < this.#confirmedAt.elapsedMs()) {
        this.#confirmedAt = asked;
        this.#ttlMs = ttlMs;
      }
      answered.abort();
    } catch {
      // No answer. Another keep-alive follows when this one is due to be repeated.
    }
  }

  #remainingMs(): number {
    return this.#ttlMs * VALID_FRACTION - this.#confirmedAt.elapsedMs();
  }

  #check(): void {
    if (!this.#ended.signal.aborted && this.#remainingMs() <= 0)
      this.#lose(this.#lossError('no member renewed it in time'));
  }

  #lose(reason: unknown): void {
    if (this.#ended.signal.aborted) return;
    // First, because reading `lost.aborted` checks again.
    this.#ended.abort();
    this.#lost.abort(reason);
  }
}

function lost(why: string): ClientError {
  return new ClientError(
    'LeaseLost',
    'notApplied',
    `The lease is lost: ${why}. Its keys are deleted, or will be soon.`,
  );
}
