import { formatValue, misconfigured } from '../base/options.ts';
import type { Outcome } from '../base/outcome.ts';
import { isResponse } from '../http/response.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { Call, type CallOptions, type Work } from './call.ts';
import { Context } from './context.ts';
import type { Reporter } from './reporter.ts';
import { ADMITTED, FastPath, type LeaveResult, PENDING, PROPAGATE, REJECTED, type Stage } from './stage.ts';

/**
 * A policy that runs its inner policies itself. For example, `hedge` runs them several times concurrently, and
 * `coalesce` runs them once for several callers. A branch splits the pipeline into an outer and an inner `Frame`.
 */
export interface Branch {
  /** The returned promise never rejects. */
  execute(inner: Frame, work: Work<unknown>, call: Call, context: Context): Promise<Outcome<unknown>>;
}

/** The constructor arguments of a frame. */
export interface FrameParts {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly stages: readonly Stage[];
  /** Whether a stage of this frame can cancel a call. */
  readonly canCancel: boolean;
  /** Whether this is the pipeline's outermost frame. Only that frame updates the call metrics. */
  readonly isOutermost: boolean;
  /** The branch that follows the last stage, or null if the work follows directly. */
  readonly next: { readonly branch: Branch; readonly inner: Frame } | null;
}

/**
 * Runs a pipeline's stages in one async function. A call enters each stage, runs the work, and leaves the stages in
 * reverse order. The function awaits only when a stage or the work is asynchronous.
 * A call without options starts on the fast path, which allocates no `Call`. The call stays on that path if every stage
 * admits it and the first attempt succeeds, unless with a response, whose body may yet fail. All other calls go through
 * `#traverse`, which can take over at any depth.
 */
export class Frame {
  readonly #runtime: Runtime;
  readonly #reporter: Reporter;
  readonly #stages: readonly Stage[];
  readonly #canCancel: boolean;
  readonly #hasFastPath: boolean;
  /** Each stage's fast-path state, indexed by depth. The outermost stage has depth 0. */
  readonly #fastPaths: readonly FastPath[];
  /** The fast path of the stage that issues permits (a breaker), if any. A fast-path call can hold only one permit. */
  readonly #permitFastPath: FastPath | null;
  readonly #permitDepth: number;
  readonly #isOutermost: boolean;
  readonly #nextBranch: FrameParts['next'];

  constructor(parts: FrameParts) {
    this.#runtime = parts.runtime;
    this.#reporter = parts.reporter;
    this.#stages = parts.stages;
    this.#canCancel = parts.canCancel;
    const permitStages = parts.stages.filter((stage) => stage.givesPermits === true);
    this.#fastPaths = parts.stages.map((stage) => stage.fastPath ?? new FastPath());
    this.#permitFastPath = permitStages[0]?.fastPath ?? null;
    this.#permitDepth = permitStages[0] === undefined ? -1 : parts.stages.indexOf(permitStages[0]);
    const slowStages = parts.stages.filter((stage) => stage.fastPath === null);
    const stagesAllowFastPath = slowStages.length === 0 && permitStages.length <= 1;
    this.#hasFastPath = stagesAllowFastPath && parts.next === null && parts.isOutermost;
    this.#isOutermost = parts.isOutermost;
    this.#nextBranch = parts.next;
  }

  /** If `throws` is true, resolves with the value or rejects with the error. If false, resolves with an `Outcome`. */
  run(work: Work<unknown>, callerOptions: CallOptions | null | undefined, throws: boolean): Promise<unknown> {
    // JavaScript callers may pass null.
    const options = callerOptions ?? undefined;
    const error = this.#isOutermost ? findUsageError(work, options) : null;
    if (error !== null) return throws ? Promise.reject(error) : Promise.resolve({ ok: false, error });
    if (this.#isOutermost) this.#reporter.calls++;
    if (options === undefined && this.#hasFastPath) return this.#enterFastPath(work, throws);
    const call = new Call(this.#runtime, this.#reporter, options, throws);
    const isOpen = call.open();
    return this.#traverse(call, work, 0, isOpen);
  }

  #enterFastPath(work: Work<unknown>, throws: boolean): Promise<unknown> {
    const fastPaths = this.#fastPaths;
    const permit = this.#permitFastPath === null ? 0 : this.#permitFastPath.permit;
    for (let depth = 0; depth < fastPaths.length; depth++) {
      const fastPath = fastPaths[depth] as FastPath;
      if (fastPath.permit < 0 || fastPath.running >= fastPath.limit) {
        const call = this.#createCall(permit, throws);
        return this.#traverse(call, work, depth, true);
      }
      fastPath.running++;
      fastPath.budget?.deposit();
    }
    return this.#runFastPath(work, permit, throws);
  }

  async #runFastPath(work: Work<unknown>, permit: number, throws: boolean): Promise<unknown> {
    const context = new Context(this.#runtime, 1, Infinity, false);
    let call: Call;
    try {
      const value = await work(context);
      if (!isResponse(value)) {
        this.#leaveFastPath(permit);
        return throws ? value : { ok: true, value };
      }
      call = this.#createCall(permit, throws);
      call.succeed(value);
    } catch (error) {
      call = this.#createCall(permit, throws);
      call.fail(error);
    }
    call.context = context;
    call.hasStarted = true;
    return this.#traverse(call, work, this.#stages.length, false);
  }

  #leaveFastPath(permit: number): void {
    const fastPaths = this.#fastPaths;
    for (let depth = fastPaths.length - 1; depth >= 0; depth--) {
      const fastPath = fastPaths[depth] as FastPath;
      fastPath.running--;
      if (fastPath.heedsSuccess || fastPath.permit < 0) this.#stages[depth]?.onFastPathSuccess?.(permit);
    }
    this.#reporter.succeeded++;
  }

  async #traverse(call: Call, work: Work<unknown>, startDepth: number, startByEntering: boolean): Promise<unknown> {
    const stages = this.#stages;
    const innermostDepth = stages.length;
    let depth = startDepth;
    let isEntering = startByEntering;
    for (;;) {
      for (; isEntering && depth < innermostDepth; depth++) {
        const admission = (stages[depth] as Stage).enter(call);
        if (admission !== ADMITTED && (admission === REJECTED || !(await call.waitInQueue()))) break;
      }
      if (isEntering && depth === innermostDepth && call.begin()) {
        try {
          const result = this.#startWork(work, call);
          call.onResult(await (this.#canCancel || call.canCallerCancel ? call.race(result) : result));
        } catch (error) {
          call.failWith(error);
        }
        call.end(this.#nextBranch !== null);
      }
      isEntering = false;
      while (depth > 0 && !isEntering) {
        const leaveResult = leaveStage(stages[--depth] as Stage, call);
        if (leaveResult === PROPAGATE) continue;
        if (leaveResult === PENDING) await call.settlePending();
        else isEntering = call.delayMs === 0 || (await call.sleep());
        if (isEntering && call.preparation !== null) isEntering = await call.prepare(call.preparation);
      }
      if (!isEntering) break;
      call.advanceAttempt();
      depth++;
    }
    call.close();
    if (this.#isOutermost) call.count();
    if (!call.throws) return call.outcome();
    if (call.ok) return call.value;
    throw call.error;
  }

  /** Creates the `Call` for a call that falls back to the slow path. */
  #createCall(permit: number, throws: boolean): Call {
    const call = new Call(this.#runtime, this.#reporter, undefined, throws);
    if (this.#permitDepth >= 0) call.stageState[this.#permitDepth] = permit;
    return call;
  }

  #startWork(work: Work<unknown>, call: Call): unknown {
    const next = this.#nextBranch;
    const context = call.context as Context;
    return next === null ? work(context) : next.branch.execute(next.inner, work, call, context);
  }
}

function findUsageError(work: unknown, options: CallOptions | undefined): Error | null {
  const problem =
    typeof work === 'function' ? findInvalidOption(options) : `work is ${formatValue(work)}, not a function`;
  if (problem === null) return null;
  const usage =
    "run(({ signal }) => query(signal), { signal, idempotent: true, key: 'a', priority: 1, parent: context })";
  return misconfigured(`${problem}. Usage: ${usage}`);
}

const PUBLIC_OPTIONS = ['signal', 'timeout', 'idempotent', 'priority', 'key', 'parent'];
const KNOWN_OPTIONS = new Set([...PUBLIC_OPTIONS, 'once', 'request', 'failover']);

function findInvalidOption(options: CallOptions | undefined): string | null {
  if (options === undefined) return null;
  if (typeof options !== 'object') return `options is ${formatValue(options)}`;
  if ('aborted' in options) return 'options is an AbortSignal';
  // A context may serve as the options, for its signal.
  for (const name in 'remainingMs' in options ? {} : options) {
    if (!KNOWN_OPTIONS.has(name)) return `run has no option "${name}", only ${PUBLIC_OPTIONS.join(', ')}`;
  }
  const { idempotent, key, priority, parent } = options;
  if (typeof (idempotent ?? true) !== 'boolean') return `idempotent is ${formatValue(idempotent)}`;
  if (typeof (key ?? '') === 'object') return `key is ${formatValue(key)}`;
  if (typeof (priority ?? 0) !== 'number' || Number.isNaN(priority)) return `priority is ${formatValue(priority)}`;
  return parent && typeof parent.deadline !== 'number' ? `parent is ${formatValue(parent)}, not a context` : null;
}

/**
 * Leaves a stage. If a user's predicate throws, its error becomes the outcome, so that the call still unwinds through
 * the outer stages.
 */
function leaveStage(stage: Stage, call: Call): LeaveResult {
  try {
    return stage.leave(call);
  } catch (error) {
    call.fail(error);
    return PROPAGATE;
  }
}
