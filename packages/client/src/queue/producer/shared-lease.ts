import { type RecipeContext } from '../../recipes/shared/context.ts';
import { grantLease } from '../../recipes/shared/leases.ts';
import type { Lease } from '../../store/types.ts';
import { Moment } from '../../support/clock.ts';
import { unlessAborted } from '../../support/deadline.ts';

/**
 * The maximum number of uses of one lease. When a lease expires, the store deletes all its keys in one step, so the
 * number of keys must be bounded.
 */
const MAX_USES = 1_000;

/** Shares one lease between many keys that should expire at about the same time. */
export class SharedLease {
  readonly #context: RecipeContext;
  readonly #ttlMs: number;
  readonly #reuseWindowMs: number;
  #current: { readonly lease: Promise<Lease>; readonly requestedAt: Moment; uses: number } | null = null;

  /** A lease is reused for up to `reuseWindowMs`, so each key lives for at least `ttlMs - reuseWindowMs`. */
  constructor(context: RecipeContext, ttlMs: number, reuseWindowMs: number) {
    this.#context = context;
    this.#ttlMs = ttlMs;
    this.#reuseWindowMs = reuseWindowMs;
  }

  get(signal: AbortSignal): Promise<Lease> {
    return unlessAborted(this.#getOrGrant(), signal);
  }

  async #getOrGrant(): Promise<Lease> {
    const current = this.#current;
    if (current !== null && current.uses < MAX_USES && current.requestedAt.elapsedMs() < this.#reuseWindowMs) {
      current.uses++;
      return current.lease;
    }
    const lease = grantLease(this.#context, {
      ttlMs: this.#ttlMs,
      keepAlive: false,
      signal: this.#context.closeSignal,
    });
    this.#current = { lease, requestedAt: new Moment(this.#context.clock), uses: 1 };
    lease.catch(() => this.invalidate());
    return lease;
  }

  invalidate(): void {
    this.#current = null;
  }
}
