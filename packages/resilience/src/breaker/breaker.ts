import { type Verdict, verdictOf } from '../base/classify.ts';
import { type Hold, hold, Listeners } from '../base/listeners.ts';
import {
  complete,
  type Duration,
  misconfigured,
  numberWithin,
  oneOf,
  optionalFunction,
  optionalSyncFunction,
  positiveDurationMs,
  shown,
  wholeNumber,
} from '../base/options.ts';
import type { OutcomePredicate } from '../base/outcome.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, type Departure, PASSED, type Stage, type Turnstile } from '../pipeline/stage.ts';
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
  /** From how long on a call is slow. */
  readonly after: Duration;
  /** Opens when this share of the calls is slow. */
  readonly rate: number;
}

interface AnyBreakerOptions extends PolicyOptions {
  /** Opens after this many failures in a row. Every breaker needs this, `failureRate` or `slow`. */
  readonly consecutiveFailures?: number;
  /** Opens when this share of the calls fails. */
  readonly failureRate?: number;
  /** Opens when the share `rate` of the calls takes longer than `after`. */
  readonly slow?: SlowCalls;
  /** The rates are those of this time. Default: 30s. */
  readonly window?: Duration;
  /** The rates are those of the last so many calls, instead of those of a time. */
  readonly calls?: number;
  /** Rates need this many calls in the window. With fewer, this many failed (or slow) calls in a row open it, however far apart. Default: 10, or `calls` if that is less. */
  readonly minimumCalls?: number;
  /** How long it stays open at least, the first time. Doubles with each failed probing. Default: 5s, unless you set a shorter `maxOpenFor`. */
  readonly openFor?: Duration;
  /** The longest time open. Default: 10 times `openFor`. */
  readonly maxOpenFor?: Duration;
  /** The time open is stretched by up to this share. Default: 0.2. */
  readonly jitter?: number;
  /** Calls let through while half open. Default: 1. */
  readonly probes?: number;
  /** How many of them must succeed. Default: all. */
  readonly successes?: number;
  /** After this, a probe that has not ended gives its place to another. Default: `openFor` if that is given, otherwise 30s. */
  readonly probeFor?: Duration;
  /** What counts against the target. Default: errors for which `isTargetFailure` holds, and no returned value. */
  readonly on?: OutcomePredicate;
  /** `metrics-only` changes its state but refuses nobody; `forced-closed` never opens. Default: enforcing. */
  readonly mode?: BreakerMode;
  /** Is told each change of state. */
  readonly onStateChange?: (change: BreakerChange) => void;
}

/** When a breaker opens: exactly one of failures in a row, or rates in a window of time or of calls. */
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
  /** While closed, in a row or in the window. Otherwise those that opened it, and the probes that failed since. */
  readonly failures: number;
  /** In a row, or as a share of the window's calls; null when only slow calls open it. */
  readonly threshold: number | null;
  readonly lastFailure: { readonly error: unknown; readonly agoMs: number } | null;
  readonly retryAfterMs: number;
  readonly refused: number;
}

export class Breaker extends Policy {
  readonly core: BreakerCore;
  readonly #on: OutcomePredicate | undefined;
  readonly #listeners = new Listeners<BreakerChange>();
  /** Made once: refusing is what has to be cheap. */
  readonly #refusal: string;
  #holds = 0;
  #lastFailure: unknown = undefined;

  constructor(options: BreakerOptions) {
    const given = complete<AnyBreakerOptions, typeof BREAKER_DEFAULTS>('breaker', options, BREAKER_DEFAULTS);
    super('breaker', given);
    this.core = new BreakerCore(rulesOf(given), this.runtime.random, (change) => this.#listeners.emit(change));
    this.#on = optionalSyncFunction(given.on, 'on');
    this.#refusal = `"${this.name}" is open, or half open with its probes under way: try again after retryAfterMs`;
    const onStateChange = optionalFunction(given.onStateChange, 'onStateChange');
    if (onStateChange !== undefined) this.#listeners.subscribe(onStateChange);
  }

  /** Refuses every call with ISOLATED, in every pipeline, until each hold has been released. */
  isolate(): Hold {
    this.#holds++;
    this.core.setIsolated(true);
    return hold(() => {
      this.#holds--;
      this.core.setIsolated(this.#holds > 0);
    });
  }

  /** Now, without changing anything. */
  get state(): BreakerInspection {
    const now = this.runtime.now();
    const { core } = this;
    const { consecutiveFailures, failureRate } = core.rules;
    const threshold = consecutiveFailures === Infinity ? failureRate : consecutiveFailures;
    const failedMs = core.lastFailureMs;
    return {
      state: core.isolated ? 'isolated' : core.state,
      failures: core.failures(now),
      threshold: threshold === Infinity ? null : threshold,
      lastFailure: failedMs === null ? null : { error: this.#lastFailure, agoMs: now - failedMs },
      retryAfterMs: core.retryAfterMs(now),
      refused: core.refused,
    };
  }

  override inspect(): BreakerInspection {
    return this.state;
  }

  /** Closed, and everything forgotten. */
  reset(): void {
    this.core.reset();
  }

  snapshot(): BreakerSnapshot {
    return this.core.snapshot(this.runtime.now());
  }

  hydrate(snapshot: BreakerSnapshot): void {
    checkSnapshot(snapshot);
    this.core.hydrate(this.runtime.now(), snapshot);
  }

  subscribe(listener: (change: BreakerChange) => void): Hold {
    return this.#listeners.subscribe(listener);
  }

  /** @internal */
  override at(depth: number): Part {
    const stage = new BreakerStage(this, depth);
    return { type: 'stage', stage, cancels: false, gate: true };
  }

  /** @internal */
  get judgesValues(): boolean {
    return this.#on !== undefined;
  }

  /** @internal */
  judge(call: Call, depth: number): Verdict {
    const verdict = verdictOf(call, depth, this.#on);
    if (verdict === 'failure') this.#lastFailure = call.ok ? call.value : call.error;
    return verdict;
  }

  /** @internal */
  refuse(call: Call, now: number): Admission {
    if (this.core.isolated) return call.refuse('ISOLATED', `"${this.name}" is isolated: release the hold on it`);
    const after = this.core.retryAfterMs(now);
    return call.refuse('CIRCUIT_OPEN', this.#refusal, after);
  }
}

/** Stops calling what keeps failing, and finds out with few calls when it works again. */
export function breaker(options: BreakerOptions): Breaker {
  return new Breaker(options);
}

class BreakerStage implements Stage {
  /** Null when a predicate has to see each value, or each call has to be timed. */
  readonly turnstile: Turnstile | null;
  readonly givesPermits = true;
  readonly #breaker: Breaker;
  readonly #core: BreakerCore;
  readonly #depth: number;
  readonly #timesCalls: boolean;
  /** Reading the clock is dear beside all else here. */
  readonly #timesSuccesses: boolean;

  constructor(owner: Breaker, depth: number) {
    const { core } = owner;
    this.#breaker = owner;
    this.#core = core;
    this.#depth = depth;
    this.#timesCalls = core.rules.slowAfterMs !== Infinity;
    this.#timesSuccesses = this.#timesCalls || (core.rules.window?.timed ?? false);
    this.turnstile = this.#timesCalls || owner.judgesValues ? null : core.turnstile;
  }

  leaveLight(permit: number): void {
    this.#core.settle(this.#timesSuccesses ? this.#breaker.runtime.now() : 0, permit, 'success', 0);
  }

  enter(call: Call): Admission {
    const closed = this.#core.turnstile.permit;
    if (closed >= 0 && !this.#timesCalls) {
      call.notes[this.#depth] = closed;
      return ADMITTED;
    }
    const now = call.runtime.now();
    const permit = this.#core.decide(now);
    if (permit === NO_PERMIT) return this.#breaker.refuse(call, now);
    const note: number | TimedNote = this.#timesCalls ? { permit, startedMs: now } : permit;
    call.notes[this.#depth] = note;
    return ADMITTED;
  }

  leave(call: Call): Departure {
    const note = call.notes[this.#depth] as number | TimedNote;
    let verdict: Verdict = 'ignored';
    try {
      verdict = this.#breaker.judge(call, this.#depth);
    } finally {
      const now = verdict === 'success' && !this.#timesSuccesses ? 0 : call.runtime.now();
      if (typeof note === 'number') this.#core.settle(now, note, verdict, 0);
      else this.#core.settle(now, note.permit, verdict, now - note.startedMs);
    }
    return PASSED;
  }
}

interface TimedNote {
  readonly permit: number;
  readonly startedMs: number;
}

/** No rate reaches it. */
const NEVER = Infinity;
const OPEN_FOR_MS = 5_000;
/** Longer than the first time open: a probe of a slow target must be able to end. */
const PROBE_FOR_MS = 30_000;

type Given = ReturnType<typeof complete<AnyBreakerOptions, typeof BREAKER_DEFAULTS>>;

function rulesOf(options: Given): BreakerRules {
  const { openForMs, maxOpenForMs } = timesOpen(options);
  const probes = wholeNumber(options.probes, 'probes', 1);
  const successes = wholeNumber(options.successes ?? probes, 'successes', 1);
  if (successes > probes) throw misconfigured(`successes is ${successes} of ${probes} probes: it could never close`);
  const { consecutiveFailures, failureRate, slow } = options;
  if (slow !== undefined) complete('slow', slow, { after: undefined, rate: undefined });
  if ((consecutiveFailures === undefined) === (failureRate === undefined && slow === undefined)) {
    throw misconfigured('a breaker needs either consecutiveFailures, or failureRate or slow: set one of them');
  }
  refuseWithoutEffect(options as object as Readonly<Record<string, unknown>>);
  return {
    consecutiveFailures:
      consecutiveFailures === undefined ? NEVER : wholeNumber(consecutiveFailures, 'consecutiveFailures', 1),
    window: windowOf(options),
    failureRate: failureRate === undefined ? NEVER : rate(failureRate, 'failureRate'),
    minimumCalls: minimumOf(options),
    slowAfterMs: slow === undefined ? NEVER : positiveDurationMs(slow.after, 'slow.after'),
    slowRate: slow === undefined ? NEVER : rate(slow.rate, 'slow.rate'),
    openForMs,
    maxOpenForMs,
    jitter: numberWithin(options.jitter, 'jitter', 0, 1),
    probes,
    successes,
    probeForMs: positiveDurationMs(options.probeFor ?? options.openFor ?? PROBE_FOR_MS, 'probeFor'),
    mode: oneOf(options.mode, 'mode', ['enforcing', 'metrics-only', 'forced-closed']),
  };
}

function refuseWithoutEffect(options: Readonly<Record<string, unknown>>): void {
  const trigger = options['consecutiveFailures'] === undefined ? 'calls' : 'consecutiveFailures';
  const unused = trigger === 'calls' ? ['window'] : ['window', 'calls', 'minimumCalls'];
  const given = options[trigger] === undefined ? undefined : unused.find((name) => options[name] !== undefined);
  if (given !== undefined) throw misconfigured(`${given} has no effect beside ${trigger}: leave one of them out`);
}

function timesOpen({ openFor, maxOpenFor }: Given): Pick<BreakerRules, 'openForMs' | 'maxOpenForMs'> {
  const mostMs = maxOpenFor === undefined ? null : positiveDurationMs(maxOpenFor, 'maxOpenFor');
  const openForMs =
    openFor === undefined ? Math.min(OPEN_FOR_MS, mostMs ?? OPEN_FOR_MS) : positiveDurationMs(openFor, 'openFor');
  const maxOpenForMs = mostMs ?? openForMs * 10;
  if (maxOpenForMs >= openForMs) return { openForMs, maxOpenForMs };
  throw misconfigured(`maxOpenFor is ${maxOpenForMs} ms, which is less than openFor, ${openForMs} ms`);
}

function windowOf(options: Given): Window | null {
  if (options.consecutiveFailures !== undefined) return null;
  if (options.calls === undefined) return new TimeWindow(positiveDurationMs(options.window ?? '30s', 'window'));
  // It remembers each call in one byte.
  return new CountWindow(wholeNumber(numberWithin(options.calls, 'calls', 1, 1e9), 'calls', 1));
}

function minimumOf(options: Given): number {
  if (options.consecutiveFailures !== undefined) return 1;
  const minimum = wholeNumber(options.minimumCalls ?? 10, 'minimumCalls', 1);
  if (options.calls === undefined || minimum <= options.calls) return minimum;
  if (options.minimumCalls === undefined) return options.calls;
  throw misconfigured(`minimumCalls is ${minimum} of the last ${options.calls} calls: it could never open`);
}

/** A share above 0, of which 0 would open the breaker at the first call. */
function rate(value: number, option: string): number {
  if (typeof value === 'number' && value > 0 && value <= 1) return value;
  throw misconfigured(`${option} is ${shown(value)}: give a share above 0, up to 1`);
}

/** Throws MISCONFIGURED unless the value, which may come from a file, is a whole snapshot. */
export function checkSnapshot(snapshot: BreakerSnapshot): void {
  if (typeof snapshot !== 'object' || snapshot === null || snapshot.version !== 1) {
    throw misconfigured('This is not a snapshot of a breaker, or it is of another version: drop it.');
  }
  oneOf(snapshot.state, 'state', ['closed', 'open', 'half-open']);
  wholeNumber(snapshot.openings, 'openings', 0);
  numberWithin(snapshot.remainingMs, 'remainingMs', 0, Number.MAX_VALUE);
  wholeNumber(snapshot.consecutive, 'consecutive', 0);
}
