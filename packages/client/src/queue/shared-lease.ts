import { type RecipeContext, unlessAborted } from '../recipes/shared/context.ts';
import { granted } from '../recipes/shared/waiter.ts';
import type { Lease } from '../store/types.ts';
import { Moment } from '../support/clock.ts';

/** Uses of one lease. Its end deletes all its keys in one step. */
const SHARED_BY = 1_000;

/** A lease for many keys that end at about the same time. */
export class SharedLease {
  readonly #context: RecipeContext;
  readonly #ttlMs: number;
  readonly #usedForMs: number;
  #current: { readonly lease: Promise<Lease>; readonly since: Moment; uses: number } | null = null;

  /** Each key lives for at least `ttlMs - usedForMs`. */
  constructor(context: RecipeContext, ttlMs: number, usedForMs: number) {
    this.#context = context;
    this.#ttlMs = ttlMs;
    this.#usedForMs = usedForMs;
  }

  get(signal: AbortSignal): Promise<Lease> {
    return unlessAborted(this.#newest(), signal);
  }

  async #newest(): Promise<Lease> {
    const current = this.#current;
    if (current !== null && current.uses < SHARED_BY && current.since.elapsedMs() < this.#usedForMs) {
      current.uses++;
      return current.lease;
    }
    const lease = granted(this.#context, { ttlMs: this.#ttlMs, isRenewed: false, signal: this.#context.closing });
    this.#current = { lease, since: new Moment(this.#context.clock), uses: 1 };
    lease.catch(() => this.forget());
    return lease;
  }

  forget(): void {
    this.#current = null;
  }
}
