import { verdictOf } from '../base/classify.ts';
import { complete, type Duration, numberWithin, optionalSyncFunction, positiveDurationMs } from '../base/options.ts';
import type { OutcomePredicate } from '../base/outcome.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, type Departure, HeavyStage, PASSED } from '../pipeline/stage.ts';
import { ThrottleCore } from './throttle-core.ts';

export interface ThrottleOptions extends PolicyOptions {
  /** Requests sent for each one accepted, when the target refuses. Default: 2. */
  readonly ratio?: number;
  /** It judges by the calls of this time. Default: 30s. */
  readonly window?: Duration;
  /** What counts as not accepted. Default: errors for which `isTargetFailure` holds, and no returned value. */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const THROTTLE_DEFAULTS = { ratio: 2, window: '30s', on: undefined } as const;

export class Throttle extends Policy {
  readonly core: ThrottleCore;
  readonly #on: OutcomePredicate | undefined;

  constructor(options: ThrottleOptions = {}) {
    const { ratio, window, on, ...own } = complete('throttle', options, THROTTLE_DEFAULTS);
    super('throttle', own);
    this.core = new ThrottleCore(numberWithin(ratio, 'ratio', 1, 1_000), positiveDurationMs(window, 'window'));
    this.#on = optionalSyncFunction(on, 'on');
  }

  /** @internal */
  override at(depth: number): Part {
    const stage = new ThrottleStage(this.core, this.#on, this.name, depth);
    return { type: 'stage', stage, cancels: false, gate: true };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { refuseProbability: this.core.refuseProbability(this.runtime.now()), refused: this.core.refused };
  }
}

/** Refuses here a share of the calls that an overloaded target would refuse anyway. It always lets some calls through. */
export function throttle(options?: ThrottleOptions): Throttle {
  return new Throttle(options);
}

class ThrottleStage extends HeavyStage {
  readonly #core: ThrottleCore;
  readonly #on: OutcomePredicate | undefined;
  readonly #name: string;
  readonly #depth: number;

  constructor(core: ThrottleCore, on: OutcomePredicate | undefined, name: string, depth: number) {
    super();
    this.#core = core;
    this.#on = on;
    this.#name = name;
    this.#depth = depth;
  }

  override enter(call: Call): Admission {
    if (this.#core.decide(call.runtime.now(), call.runtime.random())) return ADMITTED;
    return call.refuse('THROTTLED', `"${this.#name}" holds calls back while the target refuses many: let it recover`);
  }

  override leave(call: Call): Departure {
    const neverBegan = !call.ok && !call.begun;
    const verdict = neverBegan ? 'ignored' : verdictOf(call, this.#depth, this.#on);
    if (verdict !== 'ignored') this.#core.settle(call.runtime.now(), verdict === 'success');
    return PASSED;
  }
}
