import { getVerdict } from '../base/classify.ts';
import { checkRange, checkSyncCallback, type Duration, positiveDurationMs, withDefaults } from '../base/options.ts';
import type { OutcomePredicate } from '../base/outcome.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, type Departure, PASSED, SlowPathStage } from '../pipeline/stage.ts';
import { ThrottleCore } from './throttle-core.ts';

export interface ThrottleOptions extends PolicyOptions {
  /** How many requests to send for each one that an overloaded target accepts. Default: 2. */
  readonly ratio?: number;
  /** The length of the sliding window over which calls are counted. Default: 30s. */
  readonly window?: Duration;
  /**
   * Selects the outcomes that count as rejected by the target. Default: errors for which `isTargetFailure` holds;
   * returned values never count.
   */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const THROTTLE_DEFAULTS = { ratio: 2, window: '30s', on: undefined } as const;

export class Throttle extends Policy {
  readonly core: ThrottleCore;
  readonly #on: OutcomePredicate | undefined;

  constructor(options: ThrottleOptions = {}) {
    const { ratio, window, on, ...policyOptions } = withDefaults('throttle', options, THROTTLE_DEFAULTS);
    super('throttle', policyOptions);
    this.core = new ThrottleCore(checkRange(ratio, 'ratio', 1, 1_000), positiveDurationMs(window, 'window'));
    this.#on = checkSyncCallback(on, 'on');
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

/**
 * Sheds load on the client: rejects a fraction of the calls that an overloaded target would reject anyway. Some calls
 * always pass.
 */
export function throttle(options?: ThrottleOptions): Throttle {
  return new Throttle(options);
}

class ThrottleStage extends SlowPathStage {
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
    return call.reject(
      'THROTTLED',
      `"${this.#name}" is shedding load because the target rejects many calls. Let it recover.`,
    );
  }

  override leave(call: Call): Departure {
    const neverStarted = !call.ok && !call.hasStarted;
    const verdict = neverStarted ? 'ignored' : getVerdict(call, this.#depth, this.#on);
    if (verdict !== 'ignored') this.#core.settle(call.runtime.now(), verdict === 'success');
    return PASSED;
  }
}
