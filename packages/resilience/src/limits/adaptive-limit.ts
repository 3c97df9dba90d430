import { classify, type Ending, isTransient } from '../base/classify.ts';
import {
  complete,
  type Duration,
  misconfigured,
  oneOf,
  optionalSyncFunction,
  positiveDurationMs,
  wholeNumber,
} from '../base/options.ts';
import { isResilienceError, type Outcome, type OutcomePredicate } from '../base/outcome.ts';
import { BulkheadStage } from '../bulkhead/bulkhead.ts';
import { BulkheadCore } from '../bulkhead/bulkhead-core.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { type Admission, type Departure, HeavyStage, PASSED } from '../pipeline/stage.ts';
import { AimdLimit, GradientLimit, type LimitAlgorithm, type LimitBounds } from './limit-algorithm.ts';

export interface AdaptiveLimitOptions extends PolicyOptions {
  /** `gradient` follows latency, `aimd` only drops. Default: gradient. */
  readonly algorithm?: 'gradient' | 'aimd';
  /** The first limit. Default: 20, or the nearest that `least` and `most` allow. */
  readonly initial?: number;
  /** The lowest limit. Default: 1. */
  readonly least?: number;
  /** The highest limit. Default: 1,000, or `least` if that is more. */
  readonly most?: number;
  /** Calls that may wait for a slot. Default: 0. */
  readonly queue?: number;
  /** How long they may wait. Default: no limit. */
  readonly queueFor?: Duration;
  /** What counts as dropped by the target, which lowers the limit. Default: errors for which `isTransient` holds, and no returned value. */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const ADAPTIVE_LIMIT_DEFAULTS = {
  algorithm: 'gradient',
  initial: undefined,
  least: 1,
  most: undefined,
  queue: 0,
  queueFor: undefined,
  on: undefined,
} as const;

export class AdaptiveLimit extends Policy {
  readonly algorithm: LimitAlgorithm;
  readonly slots: BulkheadCore;
  readonly #queueForMs: number;
  readonly #on: OutcomePredicate | undefined;

  constructor(options: AdaptiveLimitOptions = {}) {
    const given = complete('adaptiveLimit', options, ADAPTIVE_LIMIT_DEFAULTS);
    super('adaptive-limit', given);
    const bounds = boundsOf(given);
    const algorithm = oneOf(given.algorithm, 'algorithm', ['gradient', 'aimd']);
    this.algorithm = algorithm === 'aimd' ? new AimdLimit(bounds) : new GradientLimit(bounds);
    this.slots = new BulkheadCore(bounds.initial, wholeNumber(given.queue, 'queue', 0));
    this.#queueForMs = given.queueFor === undefined ? Infinity : positiveDurationMs(given.queueFor, 'queueFor');
    this.#on = optionalSyncFunction(given.on, 'on');
  }

  /** @internal */
  override at(depth: number): Part {
    const stage = new AdaptiveStage(this, this.#queueForMs, this.#on, depth);
    return { type: 'stage', stage, cancels: false, gate: true };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    const { limit, running, waiting } = this.slots;
    return { limit, running, waiting };
  }
}

/** Lets as many calls through at a time as do the target good, found out from its latency and its refusals. */
export function adaptiveLimit(options?: AdaptiveLimitOptions): AdaptiveLimit {
  return new AdaptiveLimit(options);
}

function boundsOf(options: Pick<AdaptiveLimitOptions, 'initial' | 'most'> & { readonly least: number }): LimitBounds {
  const least = wholeNumber(options.least, 'least', 1);
  const most = wholeNumber(options.most ?? Math.max(1_000, least), 'most', 1);
  const initial = wholeNumber(options.initial ?? Math.max(least, Math.min(20, most)), 'initial', 1);
  if (least <= initial && initial <= most) return { initial, least, most };
  throw misconfigured(`an adaptive limit needs least <= initial <= most: they are ${least}, ${initial} and ${most}`);
}

/** Taken when a call gets its slot: the time that it spent in our own queue says nothing about the target. */
interface AdaptiveNote {
  readonly running: number;
  readonly startedMs: number;
}

class AdaptiveStage extends HeavyStage {
  readonly #policy: AdaptiveLimit;
  readonly #slots: BulkheadStage;
  readonly #on: OutcomePredicate;
  readonly #depth: number;

  constructor(policy: AdaptiveLimit, queueForMs: number, on: OutcomePredicate | undefined, depth: number) {
    super();
    this.#policy = policy;
    this.#slots = new BulkheadStage(policy.slots, queueForMs, policy.name, (call) => this.#onSlot(call));
    this.#on = on ?? isDrop;
    this.#depth = depth;
  }

  override enter(call: Call): Admission {
    return this.#slots.enter(call);
  }

  #onSlot(call: Call): void {
    const note: AdaptiveNote = { running: this.#policy.slots.running, startedMs: call.runtime.now() };
    call.notes[this.#depth] = note;
  }

  override leave(call: Call): Departure {
    const { running, startedMs } = call.notes[this.#depth] as AdaptiveNote;
    try {
      const dropped = this.#dropped(call);
      if (dropped !== null) {
        this.#policy.algorithm.onSample({ durationMs: call.runtime.now() - startedMs, running, dropped });
        this.#policy.slots.setLimit(this.#policy.algorithm.limit);
      }
    } finally {
      this.#slots.leave(call);
    }
    return PASSED;
  }

  /** Null when the call's end says nothing about the target. */
  #dropped(call: Call): boolean | null {
    const outcome = call.outcome();
    if (!call.ok) {
      const timedOut = isResilienceError(call.error) && call.error.code === 'TIMEOUT';
      if (!call.begun) return null;
      if (call.cancelledOutside(this.#depth)) return timedOut ? true : null;
      // What a policy refused never reached the target.
      if (isResilienceError(call.error) && !timedOut) return null;
    }
    if (this.#on(outcome)) return true;
    return call.ok || WORKED.has(classify(outcome)) ? false : null;
  }
}

/** Errors after which the time that the target took says as much as that of a success. */
const WORKED: ReadonlySet<Ending> = new Set<Ending>(['conflict', 'broken', 'failed']);

function isDrop(outcome: Outcome<unknown>): boolean {
  return !outcome.ok && isTransient(outcome);
}
