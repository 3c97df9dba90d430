import { createReleaseHandle, Listeners, type ReleaseHandle } from '../base/listeners.ts';
import {
  checkCallback,
  checkInteger,
  checkOneOf,
  checkRange,
  checkSyncCallback,
  type Duration,
  invalidOption,
  misconfigured,
  toPositiveDurationMs,
  withDefaults,
} from '../base/options.ts';
import type { OutcomePredicate } from '../base/outcome.ts';
import { type Verdict } from '../classify/classify.ts';
import type { Call, PendingResult } from '../pipeline/call.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import {
  ADMITTED,
  type EnterResult,
  type FastPath,
  type LeaveResult,
  PROPAGATE,
  type Stage,
} from '../pipeline/stage.ts';
import { getBodyVerdict, getVerdict } from '../pipeline/verdict.ts';
import {
  type BreakerChange,
  BreakerCore,
  type BreakerMode,
  type BreakerRules,
  type BreakerSnapshot,
  type BreakerState,
  NO_PERMIT,
} from './breaker-core.ts';
import { CountWindow, TimeWindow, type Window } from './window.ts';

export interface SlowCalls {
  /** A call that takes at least this long counts as slow. */
  readonly after: Duration;
  /** Opens when this fraction of the calls is slow. */
  readonly rate: number;
}

interface AnyBreakerOptions extends PolicyOptions {
  /** Opens after N consecutive failures. One of `consecutiveFailures`, `failureRate` and `slow` is required. */
  readonly consecutiveFailures?: number;
  /** Opens when this fraction of the calls fails. */
  readonly failureRate?: number;
  /** Opens when the fraction `rate` of the calls takes longer than `after`. */
  readonly slow?: SlowCalls;
  /** The length of the sliding time window for the rates. Default: 30s. */
  readonly window?: Duration;
  /** Computes the rates over the last N calls, instead of over a time window. */
  readonly calls?: number;
  /**
   * The rate thresholds apply once the window holds at least this many calls. Until then, the breaker opens after this
   * many consecutive failed (or slow) calls, no matter how far apart they are. Default: `min(10, calls)`.
   */
  readonly minimumCalls?: number;
  /**
   * How long the breaker stays open the first time. The duration doubles each time probing fails. Default: 5s, or
   * `maxOpenFor` if that is shorter.
   */
  readonly openFor?: Duration;
  /** The maximum time that the breaker stays open. Default: 10 times `openFor`. */
  readonly maxOpenFor?: Duration;
  /** Maximum jitter added to the open time, as a fraction of that time. Default: 0.2. */
  readonly jitter?: number;
  /** The number of probe calls admitted while half-open. Default: 1. */
  readonly probes?: number;
  /** The number of probes that must succeed. Default: all. */
  readonly successes?: number;
  /**
   * After this time, an unfinished probe is replaced by a new one. Default: `openFor` if that is given, otherwise 30s.
   */
  readonly probeFor?: Duration;
  /**
   * Selects the outcomes that count as failures. By default, an error counts if `isTargetFailure` returns true, and a
   * returned value does not. Inside a `service`, a response such as a 503 is an error.
   */
  readonly on?: OutcomePredicate;
  /** `metrics-only` tracks its state but rejects no call; `forced-closed` never opens. Default: enforcing. */
  readonly mode?: BreakerMode;
  /** Called on each state change. */
  readonly onStateChange?: (change: BreakerChange) => void;
}

/** A breaker opens either on consecutive failures, or on rates over a time or count window. */
type BreakerTrigger =
  | {
      readonly consecutiveFailures: number;
      readonly failureRate?: never;
      readonly slow?: never;
      readonly window?: never;
      readonly calls?: never;
      readonly minimumCalls?: never;
    }
  | ({ readonly consecutiveFailures?: never } & (
      | { readonly failureRate: number }
      | { readonly failureRate?: never; readonly slow: SlowCalls }
    ) &
      ({ readonly calls?: never } | { readonly calls: number; readonly window?: never }));

export type BreakerOptions = AnyBreakerOptions & BreakerTrigger;

/** @internal */
export const BREAKER_DEFAULTS = {
  consecutiveFailures: undefined,
  failureRate: undefined,
  slow: undefined,
  window: undefined,
  calls: undefined,
  minimumCalls: undefined,
  openFor: undefined,
  maxOpenFor: undefined,
  jitter: 0.2,
  probes: 1,
  successes: undefined,
  probeFor: undefined,
  on: undefined,
  mode: 'enforcing',
  onStateChange: undefined,
} as const;

export interface BreakerInspection extends Readonly<Record<string, unknown>> {
  readonly state: BreakerState | 'isolated';
  /**
   * While closed: the number of consecutive failures, or of failures in the window. While open or half-open: the number
   * of failures that opened the breaker, plus the number of failed probes.
   */
  readonly failures: number;
  /**
   * The threshold at which the breaker opens: a number of consecutive failures, or a failure rate. Null if only slow
   * calls open it.
   */
  readonly threshold: number | null;
  readonly lastFailure: { readonly error: unknown; readonly agoMs: number } | null;
  readonly retryAfterMs: number;
  /** The number of rejected calls. */
  readonly refused: number;
}

export class Breaker extends Policy {
  readonly core: BreakerCore;
  /** @internal The probes whose results are still arriving, by permit. */
  readonly pendingProbes = new Map<number, PendingResult>();
  readonly #isFailure: OutcomePredicate | undefined;
  readonly #listeners = new Listeners<BreakerChange>();
  /** Built once, because rejecting must be cheap. */
  readonly #openMessage: string;
  #isolationCount = 0;
  #lastFailure: unknown = undefined;

  constructor(options: BreakerOptions) {
    const resolved = withDefaults<AnyBreakerOptions, typeof BREAKER_DEFAULTS>('breaker', options, BREAKER_DEFAULTS);
    super('breaker', resolved);
    this.core = new BreakerCore(buildRules(resolved), this.runtime.random, (change) => this.#listeners.emit(change));
    this.#isFailure = checkSyncCallback(resolved.on, 'on');
    this.#openMessage = `"${this.name}" is open, or half-open with all probes in flight. See error.retryAfterMs for when to retry.`;
    const onStateChange = checkCallback(resolved.onStateChange, 'onStateChange');
    if (onStateChange !== undefined) this.#listeners.subscribe(onStateChange);
  }

  /**
   * Rejects every call with ISOLATED, in every pipeline, until all handles returned by `isolate()` have been released.
   */
  isolate(): ReleaseHandle {
    this.#isolationCount++;
    this.core.setIsolated(true);
    return createReleaseHandle(() => {
      this.#isolationCount--;
      this.core.setIsolated(this.#isolationCount > 0);
    });
  }

  /** The current state. Reading it has no side effects. */
  get state(): BreakerInspection {
    const now = this.runtime.now();
    const { core } = this;
    const { consecutiveFailures, failureRate } = core.rules;
    const threshold = consecutiveFailures === Infinity ? failureRate : consecutiveFailures;
    const lastFailureMs = core.lastFailureMs;
    return {
      state: core.isolated ? 'isolated' : core.state,
      failures: core.failures(now),
      threshold: threshold === Infinity ? null : threshold,
      lastFailure: lastFailureMs === null ? null : { error: this.#lastFailure, agoMs: now - lastFailureMs },
      retryAfterMs: core.retryAfterMs(now),
      refused: core.refused,
    };
  }

  override inspect(): BreakerInspection {
    return this.state;
  }

  /** Closes the breaker and clears its counts. */
  reset(): void {
    this.core.reset();
  }

  snapshot(): BreakerSnapshot {
    const snapshot = this.core.snapshot(this.runtime.now());
    const savedAtUnixMs = snapshot.state === 'open' ? this.runtime.platform.unixMs?.() : undefined;
    return savedAtUnixMs === undefined ? snapshot : { ...snapshot, savedAtUnixMs };
  }

  hydrate(snapshot: BreakerSnapshot): void {
    checkSnapshot(snapshot);
    const elapsedMs = Math.max(0, (this.runtime.platform.unixMs?.() ?? 0) - (snapshot.savedAtUnixMs ?? Infinity));
    this.core.hydrate(this.runtime.now(), { ...snapshot, remainingMs: Math.max(0, snapshot.remainingMs - elapsedMs) });
  }

  subscribe(listener: (change: BreakerChange) => void): ReleaseHandle {
    return this.#listeners.subscribe(listener);
  }

  /** @internal Creates this policy's stage for the given depth in a pipeline. */
  override createPart(depth: number): PipelinePart {
    const stage = new BreakerStage(this, depth);
    return { type: 'stage', stage, cancels: false, gate: true };
  }

  /** @internal */
  get hasPredicate(): boolean {
    return this.#isFailure !== undefined;
  }

  /** @internal Returns the call's verdict, and remembers the last failure. */
  classifyCall(call: Call, depth: number): Verdict {
    const verdict = getVerdict(call, depth, this.#isFailure);
    if (verdict === 'failure') this.#lastFailure = call.ok ? call.value : call.error;
    return verdict;
  }

  /**
   * @internal Settles a successful call whose result is still arriving, or returns false for any other. Such a call
   * counts at once, because failures do. Only a probe waits, until its result has ended or is a stream.
   */
  settleIfPending(call: Call, permit: number, durationMs: number): boolean {
    const { core, runtime } = this;
    let finish: ReturnType<BreakerCore['settleProvisionally']> | undefined;
    let pending: PendingResult | null = null;
    let hasEnded = false;
    pending = call.onResultEnd((failure) => {
      hasEnded = true;
      this.pendingProbes.delete(permit);
      let verdict: Verdict = 'ignored';
      try {
        verdict = getBodyVerdict(failure, this.#isFailure);
        if (verdict === 'failure') this.#lastFailure = failure?.error;
      } finally {
        if (finish !== undefined) finish(runtime.now(), failure !== null || pending?.isRead() ? verdict : 'ignored');
        else if (failure === null) finish = core.settleProvisionally(runtime.now(), permit, durationMs);
        else core.settle(runtime.now(), permit, verdict, durationMs);
      }
    });
    if (pending === null || hasEnded) return hasEnded;
    if (core.holdProbe(permit)) this.pendingProbes.set(permit, pending);
    else finish = core.settleProvisionally(runtime.now(), permit, durationMs);
    return true;
  }

  /** @internal */
  reject(call: Call, now: number): EnterResult {
    if (this.core.isolated)
      return call.reject('ISOLATED', `"${this.name}" is isolated. Release the handle that isolate() returned.`);
    const retryAfterMs = this.core.retryAfterMs(now);
    return call.reject('CIRCUIT_OPEN', this.#openMessage, retryAfterMs);
  }
}

/**
 * Creates a circuit breaker: it rejects calls to a failing target, and probes with a few calls until the target
 * recovers.
 *
 * @param options When the breaker opens, and how it recovers. One of `consecutiveFailures`, `failureRate` and `slow` is
 *   required.
 */
export function breaker(options: BreakerOptions): Breaker {
  return new Breaker(options);
}

class BreakerStage implements Stage {
  /** Null if the fast path cannot be used: either the `on` predicate must see each result, or calls must be timed. */
  readonly fastPath: FastPath | null;
  readonly givesPermits = true;
  readonly #breaker: Breaker;
  readonly #core: BreakerCore;
  readonly #depth: number;
  readonly #measuresDuration: boolean;
  /** Whether a success needs a timestamp. Reading the clock costs more than everything else here. */
  readonly #needsSuccessTime: boolean;

  constructor(owner: Breaker, depth: number) {
    const { core } = owner;
    this.#breaker = owner;
    this.#core = core;
    this.#depth = depth;
    this.#measuresDuration = core.rules.slowAfterMs !== Infinity;
    this.#needsSuccessTime = this.#measuresDuration || (core.rules.window?.timed ?? false);
    this.fastPath = this.#measuresDuration || owner.hasPredicate ? null : core.fastPath;
  }

  onFastPathSuccess(permit: number): void {
    this.#core.settle(this.#needsSuccessTime ? this.#breaker.runtime.now() : 0, permit, 'success', 0);
  }

  enter(call: Call): EnterResult {
    const fastPathPermit = this.#core.fastPath.permit;
    if (fastPathPermit >= 0 && !this.#measuresDuration) {
      call.stageState[this.#depth] = fastPathPermit;
      return ADMITTED;
    }
    const now = call.runtime.now();
    for (const probe of this.#breaker.pendingProbes.values()) probe.presumeSuccess();
    const permit = this.#core.decide(now);
    if (permit === NO_PERMIT) return this.#breaker.reject(call, now);
    const state: number | TimedPermit = this.#measuresDuration ? { permit, startedMs: now } : permit;
    call.stageState[this.#depth] = state;
    return ADMITTED;
  }

  leave(call: Call): LeaveResult {
    const state = call.stageState[this.#depth] as number | TimedPermit;
    let verdict: Verdict = 'ignored';
    try {
      verdict = this.#breaker.classifyCall(call, this.#depth);
    } finally {
      const now = verdict === 'success' && !this.#needsSuccessTime ? 0 : call.runtime.now();
      const permit = typeof state === 'number' ? state : state.permit;
      const durationMs = typeof state === 'number' ? 0 : now - state.startedMs;
      const isPending = verdict === 'success' && this.#breaker.settleIfPending(call, permit, durationMs);
      if (!isPending) this.#core.settle(now, permit, verdict, durationMs);
    }
    return PROPAGATE;
  }
}

interface TimedPermit {
  readonly permit: number;
  readonly startedMs: number;
}

/** A threshold that is never reached. */
const NEVER = Infinity;
const DEFAULT_OPEN_FOR_MS = 5_000;
/** Longer than the default open time, so that a probe of a slow target can finish. */
const DEFAULT_PROBE_FOR_MS = 30_000;

type ResolvedOptions = ReturnType<typeof withDefaults<AnyBreakerOptions, typeof BREAKER_DEFAULTS>>;

function buildRules(options: ResolvedOptions): BreakerRules {
  const { openForMs, maxOpenForMs } = resolveOpenTimes(options);
  const probes = checkInteger(options.probes, 'probes', 1);
  const successes = checkInteger(options.successes ?? probes, 'successes', 1);
  if (successes > probes)
    throw misconfigured(
      `successes (${successes}) exceeds probes (${probes}), so the breaker could never close. Lower successes.`,
    );
  const { consecutiveFailures, failureRate, slow } = options;
  if (slow !== undefined) withDefaults('slow', slow, { after: undefined, rate: undefined });
  if ((consecutiveFailures === undefined) === (failureRate === undefined && slow === undefined)) {
    throw misconfigured('A breaker needs either consecutiveFailures, or failureRate or slow. Set one of them.');
  }
  rejectUnusedOptions(options as object as Readonly<Record<string, unknown>>);
  return {
    consecutiveFailures:
      consecutiveFailures === undefined ? NEVER : checkInteger(consecutiveFailures, 'consecutiveFailures', 1),
    window: createWindow(options),
    failureRate: failureRate === undefined ? NEVER : checkRate(failureRate, 'failureRate'),
    minimumCalls: resolveMinimumCalls(options),
    slowAfterMs: slow === undefined ? NEVER : toPositiveDurationMs(slow.after, 'slow.after'),
    slowRate: slow === undefined ? NEVER : checkRate(slow.rate, 'slow.rate'),
    openForMs,
    maxOpenForMs,
    jitter: checkRange(options.jitter, 'jitter', 0, 1),
    probes,
    successes,
    probeForMs: toPositiveDurationMs(options.probeFor ?? options.openFor ?? DEFAULT_PROBE_FOR_MS, 'probeFor'),
    mode: checkOneOf(options.mode, 'mode', ['enforcing', 'metrics-only', 'forced-closed']),
  };
}

function rejectUnusedOptions(options: Readonly<Record<string, unknown>>): void {
  const overridingOption = options['consecutiveFailures'] === undefined ? 'calls' : 'consecutiveFailures';
  const inapplicableOptions = overridingOption === 'calls' ? ['window'] : ['window', 'calls', 'minimumCalls'];
  const ignoredOption =
    options[overridingOption] === undefined
      ? undefined
      : inapplicableOptions.find((name) => options[name] !== undefined);
  if (ignoredOption !== undefined)
    throw misconfigured(`${ignoredOption} has no effect together with ${overridingOption}. Remove one of them.`);
}

function resolveOpenTimes({ openFor, maxOpenFor }: ResolvedOptions): Pick<BreakerRules, 'openForMs' | 'maxOpenForMs'> {
  const maxMs = maxOpenFor === undefined ? null : toPositiveDurationMs(maxOpenFor, 'maxOpenFor');
  const openForMs =
    openFor === undefined
      ? Math.min(DEFAULT_OPEN_FOR_MS, maxMs ?? DEFAULT_OPEN_FOR_MS)
      : toPositiveDurationMs(openFor, 'openFor');
  const maxOpenForMs = maxMs ?? openForMs * 10;
  if (maxOpenForMs >= openForMs) return { openForMs, maxOpenForMs };
  throw misconfigured(`maxOpenFor (${maxOpenForMs} ms) is less than openFor (${openForMs} ms). Raise maxOpenFor.`);
}

function createWindow(options: ResolvedOptions): Window | null {
  if (options.consecutiveFailures !== undefined) return null;
  if (options.calls === undefined) return new TimeWindow(toPositiveDurationMs(options.window ?? '30s', 'window'));
  // The window uses one byte per call.
  return new CountWindow(checkInteger(checkRange(options.calls, 'calls', 1, 1e9), 'calls', 1));
}

function resolveMinimumCalls(options: ResolvedOptions): number {
  if (options.consecutiveFailures !== undefined) return 1;
  const minimum = checkInteger(options.minimumCalls ?? 10, 'minimumCalls', 1);
  if (options.calls === undefined || minimum <= options.calls) return minimum;
  if (options.minimumCalls === undefined) return options.calls;
  throw misconfigured(
    `minimumCalls (${minimum}) exceeds calls (${options.calls}), so the breaker could never open. Lower minimumCalls.`,
  );
}

/** Validates a fraction in (0, 1]. A rate of 0 would open the breaker on the first call. */
function checkRate(value: number, option: string): number {
  if (typeof value === 'number' && value > 0 && value <= 1) return value;
  throw invalidOption(option, value, 'a fraction above 0, up to 1');
}

/** Throws MISCONFIGURED unless the value, which may come from a file, is a valid snapshot. */
export function checkSnapshot(snapshot: BreakerSnapshot): void {
  if (typeof snapshot !== 'object' || snapshot === null || snapshot.version !== 1) {
    throw misconfigured(
      'The breaker snapshot is invalid or from another version. Use a value that snapshot() returned.',
    );
  }
  checkOneOf(snapshot.state, 'state', ['closed', 'open', 'half-open']);
  checkInteger(snapshot.openings, 'openings', 0);
  checkRange(snapshot.remainingMs, 'remainingMs', 0, Number.MAX_VALUE);
  checkInteger(snapshot.consecutive, 'consecutive', 0);
  checkRange(snapshot.savedAtUnixMs ?? 0, 'savedAtUnixMs', 0, Number.MAX_VALUE);
  for (const index of [0, 1]) checkInteger((snapshot.probeResults ?? [0, 0])[index] as number, 'probeResults', 0);
}
