import { checkRange, checkSyncCallback, type Duration, toPositiveDurationMs, withDefaults } from '../base/options.ts';
import type { OutcomePredicate } from '../base/outcome.ts';
import type { Call } from '../pipeline/call.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type EnterResult, type LeaveResult, PROPAGATE, SlowPathStage } from '../pipeline/stage.ts';
import { getBodyVerdict, getVerdict } from '../pipeline/verdict.ts';
import { ThrottleCore } from './throttle-core.ts';

export interface ThrottleOptions extends PolicyOptions {
  /** The ratio of sent to accepted requests above which throttling starts. Default: 2. */
  readonly ratio?: number;
  /** The length of the sliding window over which calls are counted. Default: 30s. */
  readonly window?: Duration;
  /**
   * Selects the outcomes that count as rejected by the target. By default, an error counts if `isTargetFailure` returns
   * true, and a returned value never counts.
   */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const THROTTLE_DEFAULTS = { ratio: 2, window: '30s', on: undefined } as const;

export class Throttle extends Policy {
  readonly core: ThrottleCore;
  readonly #isFailure: OutcomePredicate | undefined;

  constructor(options: ThrottleOptions = {}) {
    const { ratio, window, on, ...policyOptions } = withDefaults('throttle', options, THROTTLE_DEFAULTS);
    super('throttle', policyOptions);
    this.core = new ThrottleCore(checkRange(ratio, 'ratio', 1, 1_000), toPositiveDurationMs(window, 'window'));
    this.#isFailure = checkSyncCallback(on, 'on');
  }

  /** @internal */
  override createPart(depth: number): PipelinePart {
    const stage = new ThrottleStage(this.core, this.#isFailure, this.name, depth);
    return { type: 'stage', stage, cancels: false, gate: true };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { refuseProbability: this.core.rejectionProbability(this.runtime.now()), refused: this.core.refused };
  }
}

/**
 * Sheds load on the client: rejects a fraction of the calls that an overloaded target would reject anyway. Some calls
 * always pass.
 *
 * @param options What counts as a rejection by the target, and when throttling starts.
 */
export function throttle(options?: ThrottleOptions): Throttle {
  return new Throttle(options);
}

class ThrottleStage extends SlowPathStage {
  readonly #core: ThrottleCore;
  readonly #isFailure: OutcomePredicate | undefined;
  readonly #name: string;
  readonly #depth: number;

  constructor(core: ThrottleCore, isFailure: OutcomePredicate | undefined, name: string, depth: number) {
    super();
    this.#core = core;
    this.#isFailure = isFailure;
    this.#name = name;
    this.#depth = depth;
  }

  override enter(call: Call): EnterResult {
    if (this.#core.decide(call.runtime.now(), call.runtime.random())) return ADMITTED;
    return call.reject(
      'THROTTLED',
      `"${this.#name}" is shedding load because the target rejects many calls. Let the target recover.`,
    );
  }

  override leave(call: Call): LeaveResult {
    const neverStarted = !call.ok && !call.hasStarted;
    const verdict = neverStarted ? 'ignored' : getVerdict(call, this.#depth, this.#isFailure);
    const { runtime } = call;
    if (verdict !== 'ignored') this.#core.settle(runtime.now(), verdict === 'success');
    if (verdict === 'success') {
      call.onResultEnd((failure) => {
        if (getBodyVerdict(failure, this.#isFailure) === 'failure') this.#core.reviseAccepted(runtime.now());
      });
    }
    return PROPAGATE;
  }
}
