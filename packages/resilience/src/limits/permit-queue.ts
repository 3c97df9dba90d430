import type { Call } from '../pipeline/call.ts';
import { ADMITTED, type EnterResult, type LeaveResult, PROPAGATE, QUEUED, SlowPathStage } from '../pipeline/stage.ts';
import type { Runtime, TimerHandle } from '../runtime/runtime.ts';
import type { RateLimitCore } from './rate-limit-core.ts';

/** A shorter delay could vanish in the rounding of a virtual clock, which would then never advance. */
const MIN_DELAY_MS = 0.001;

/**
 * The stage of a rate limit, shared by all its pipelines. Waiting calls reserve nothing, so the others move up when one
 * leaves. An admitted call holds its permit, and spends it when the work starts. Otherwise calls could gather in the
 * queue of an inner policy, and start all at once.
 */
export class PermitQueue extends SlowPathStage {
  readonly #core: RateLimitCore;
  readonly #maxWaitMs: number;
  readonly #message: string;
  readonly #runtime: Runtime;
  /** The waiting calls in order of arrival, with the end of their `waitFor`. */
  readonly #waiting = new Map<Call, number>();
  #heldCount = 0;
  #timer: TimerHandle | null = null;

  constructor(core: RateLimitCore, maxWaitMs: number, name: string, runtime: Runtime) {
    super();
    this.#core = core;
    this.#maxWaitMs = maxWaitMs;
    this.#message = `"${name}" has reached its rate limit. See error.retryAfterMs for when to retry.`;
    this.#runtime = runtime;
  }

  override enter(call: Call): EnterResult {
    const now = this.#runtime.now();
    const waitMs = this.#core.waitMs(now, this.#heldCount + this.#waiting.size);
    if (waitMs === 0) {
      this.#hold(call);
      return ADMITTED;
    }
    if (call.immediate || waitMs > this.#maxWaitMs) return call.reject('RATE_LIMITED', this.#message, waitMs);
    this.#waiting.set(call, now + this.#maxWaitMs);
    call.waiter = { cancel: () => void (this.#waiting.delete(call) && this.#scheduleNext()) };
    this.#scheduleNext();
    return QUEUED;
  }

  override leave(call: Call): LeaveResult {
    if (call.heldPermits?.at(-1) === this) call.heldPermits.pop()?.spend();
    return PROPAGATE;
  }

  spend(): void {
    this.#heldCount--;
    this.#core.decide(this.#runtime.now(), Infinity);
    if (this.#waiting.size > 0) this.#scheduleNext();
  }

  #hold(call: Call): void {
    this.#heldCount++;
    if (call.heldPermits === null) call.heldPermits = [this];
    else call.heldPermits.push(this);
  }

  #scheduleNext(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#core.backlog = this.#heldCount > 0 ? 0 : this.#waiting.size;
    const [deadline] = this.#waiting.values();
    if (deadline === undefined) return;
    const now = this.#runtime.now();
    // Only held permits can make a call wait longer than was predicted at its arrival.
    const maxDelayMs = this.#heldCount > 0 ? deadline - now : Infinity;
    const delayMs = Math.max(MIN_DELAY_MS, Math.min(this.#core.waitMs(now, this.#heldCount), maxDelayMs));
    this.#timer = this.#runtime.platform.schedule(delayMs, () => this.#admitDue());
  }

  #admitDue(): void {
    const now = this.#runtime.now();
    const isHeldUp = this.#heldCount > 0;
    for (const [call, deadline] of this.#waiting) {
      const waitMs = this.#core.waitMs(now, this.#heldCount);
      if (waitMs > 0 && !(isHeldUp && deadline <= now)) break;
      this.#waiting.delete(call);
      if (waitMs > 0) call.rejectQueued(call.createRejection('RATE_LIMITED', this.#message, waitMs));
      else {
        this.#hold(call);
        call.admit();
      }
    }
    this.#scheduleNext();
  }
}
