import { createReleaseHandle, type ReleaseHandle } from '../base/listeners.ts';
import { checkPolicies, misconfigured } from '../base/options.ts';
import { createRejection, type Outcome } from '../base/outcome.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { Call, type Work } from './call.ts';
import type { Frame } from './frame.ts';
import {
  type AnyPolicy,
  buildFrame,
  type RequiredOptionsOf,
  Runner,
  type RunOptionName,
  type RunOptionsArgs,
  type ServiceSettings,
  type SubstituteOf,
} from './policy.ts';
import { type PipelineCounters, type PipelineEvent, Reporter } from './reporter.ts';
import { ADMITTED, type Stage } from './stage.ts';

export interface PipelineInspection {
  readonly name: string;
  readonly isolated: boolean;
  readonly inFlight: number;
  readonly counters: PipelineCounters;
  /** The policies, outermost first. */
  readonly policies: readonly {
    readonly kind: string;
    readonly name: string;
    readonly state: Readonly<Record<string, unknown>>;
  }[];
}

/** An ordered list of policies around the calls to one target. Create one per target and reuse it. */
export class Pipeline<Substitute = never, RequiredOptions extends RunOptionName = never> extends Runner<
  Substitute,
  RequiredOptions
> {
  readonly name: string;
  readonly policies: readonly AnyPolicy[];
  readonly #frame: Frame;
  readonly #reporter: Reporter;
  readonly #admissionStages: readonly Stage[];
  readonly #runtime: Runtime;
  #isolationCount = 0;

  constructor(name: string, policies: readonly [AnyPolicy, ...AnyPolicy[]], service?: ServiceSettings) {
    super();
    checkPolicies(name, policies);
    const runtime = policies[0].runtime;
    if (policies.some((policy) => policy.runtime !== runtime)) {
      throw misconfigured(`The policies of "${name}" have different runtimes. Use the same one for all.`);
    }
    if (new Set(policies).size < policies.length) {
      throw misconfigured(`The pipeline "${name}" has the same policy twice. Create a second one.`);
    }
    this.name = name;
    this.policies = policies;
    this.#runtime = runtime;
    this.#reporter = new Reporter(name);
    this.#frame = buildFrame(policies, runtime, this.#reporter, service);
    this.#admissionStages = collectAdmissionStages(policies);
  }

  override run<T>(work: Work<T>, ...options: RunOptionsArgs<RequiredOptions>): Promise<T | Substitute> {
    if (this.#isolationCount > 0) return Promise.reject(this.#createIsolatedError(true));
    return super.run(work, ...options);
  }

  override tryRun<T>(work: Work<T>, ...options: RunOptionsArgs<RequiredOptions>): Promise<Outcome<T | Substitute>> {
    if (this.#isolationCount > 0) return Promise.resolve({ ok: false, error: this.#createIsolatedError(false) });
    return super.tryRun(work, ...options);
  }

  /**
   * Rejects new calls with ISOLATED until every handle that this method returned has been released. Calls in flight
   * continue.
   */
  isolate(): ReleaseHandle {
    this.#isolationCount++;
    return createReleaseHandle(() => {
      this.#isolationCount--;
    });
  }

  /**
   * Acquires a slot from the pipeline's breakers, bulkheads and limits, without waiting. Use this for streams and
   * custom loops. When done, call `succeed()` or `fail(error)` on the slot. If you only release the slot, the policies
   * record neither a success nor a failure.
   */
  tryAcquire(): SlotResult {
    if (this.#isolationCount > 0) return { ok: false, error: this.#createIsolatedError(false), [Symbol.dispose]() {} };
    return tryAcquireSlot(this.#admissionStages, this.#runtime, this.#reporter);
  }

  /** Subscribes to the pipeline's events. */
  subscribe(listener: (event: PipelineEvent) => void): ReleaseHandle {
    return this.#reporter.listeners.subscribe(listener);
  }

  counters(): PipelineCounters {
    return this.#reporter.counters();
  }

  inspect(): PipelineInspection {
    const counters = this.counters();
    return {
      name: this.name,
      isolated: this.#isolationCount > 0,
      inFlight: counters.calls - counters.succeeded - counters.failed,
      counters,
      policies: this.policies.map((policy) => ({ kind: policy.kind, name: policy.name, state: policy.inspect() })),
    };
  }

  protected frame(): Frame {
    return this.#frame;
  }

  #createIsolatedError(withStack: boolean): Error {
    this.#reporter.recordRejection('ISOLATED');
    return createRejection(
      'ISOLATED',
      `"${this.name}" is isolated. Release the handle that isolate() returned.`,
      undefined,
      withStack,
    );
  }
}

/**
 * Composes policies into a pipeline.
 *
 * @param name Identifies the pipeline in errors, telemetry and `inspect()`.
 * @param policies One or more policies, outermost first: the first sees a call first and its outcome last. They must
 *   have the same runtime, and none may appear twice.
 */
export function pipeline<const Policies extends readonly [AnyPolicy, ...AnyPolicy[]]>(
  name: string,
  ...policies: Policies
): Pipeline<SubstituteOf<Policies[number]>, RequiredOptionsOf<Policies[number]>> {
  return new Pipeline(name, policies);
}

function collectAdmissionStages(policies: readonly AnyPolicy[]): Stage[] {
  const stages: Stage[] = [];
  for (const policy of policies) {
    const part = policy.createPart(stages.length);
    if (part.type === 'stage' && part.gate) stages.push(part.stage);
  }
  return stages;
}

/** Both variants are disposable, so that `using slot = pipeline.tryAcquire()` always works. */
export type SlotResult = Slot | RejectedSlot;

export interface RejectedSlot extends Disposable {
  readonly ok: false;
  readonly error: unknown;
}

/**
 * A slot acquired with `tryAcquire`. The first call to `succeed`, `fail` or `release` frees the slot; later calls are
 * ignored.
 */
export class Slot implements Disposable {
  readonly ok = true;
  readonly #stages: readonly Stage[];
  readonly #call: Call;
  #isFreed = false;

  constructor(stages: readonly Stage[], call: Call) {
    this.#stages = stages;
    this.#call = call;
  }

  /** Frees the slot and reports a success. */
  succeed(value?: unknown): void {
    if (this.#isFreed) return;
    this.#call.succeed(value);
    this.#free();
  }

  /** Frees the slot and reports a failure. */
  fail(error: unknown): void {
    if (this.#isFreed) return;
    this.#call.fail(error);
    this.#free();
  }

  /** Frees the slot without reporting a success or a failure. */
  release(): void {
    if (this.#isFreed) return;
    // `handleEvent` is the call's abort listener, so this counts as a cancellation by the caller.
    this.#call.handleEvent();
    this.#free();
  }

  [Symbol.dispose](): void {
    this.release();
  }

  #free(): void {
    this.#isFreed = true;
    leaveStages(this.#stages, this.#stages.length, this.#call);
  }
}

/** Enters the admission stages in order. If a stage rejects the call, unwinds the stages already entered. */
export function tryAcquireSlot(stages: readonly Stage[], runtime: Runtime, reporter: Reporter): SlotResult {
  const call = new Call(runtime, reporter, undefined, false);
  call.immediate = true;
  reporter.calls++;
  for (const [depth, stage] of stages.entries()) {
    if (stage.enter(call) === ADMITTED) continue;
    const error = call.error;
    leaveStages(stages, depth, call);
    return { ok: false, error, [Symbol.dispose]() {} };
  }
  call.begin();
  return new Slot(stages, call);
}

function leaveStages(stages: readonly Stage[], enteredCount: number, call: Call): void {
  for (let depth = enteredCount; depth > 0; depth--) stages[depth - 1]?.leave(call);
  call.count();
}
