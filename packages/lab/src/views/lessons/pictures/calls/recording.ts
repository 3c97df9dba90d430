/**
 * Simulates individual calls from clients to failing services. The services are models; Polder's real policies decide
 * when the clients call.
 */
import { type Backoff, BreakerCore, BulkheadCore, NO_PERMIT, RetryCore } from '@polder/resilience/cores/internal';
import { VirtualPlatform } from '@polder/resilience/testing';
import { type Call, framesUntil, type StateBand, type Timeline, type Track } from '../timeline/timeline.ts';

/** A thundering herd: clients that all fail at the same time, and retry. */
interface HerdSetting extends Pick<Backoff, 'growth' | 'jitter'> {
  readonly type: 'herd';
  readonly seed: number;
}

/**
 * One client, and a service that hangs for a while. With `breaker: 'closes'`, the breaker goes straight from open to
 * closed. With `'probes'`, it passes through half-open.
 */
interface BreakerSetting {
  readonly type: 'caller';
  readonly breaker: 'none' | 'closes' | 'probes';
}

/** A shop whose workers call a payment service and a review service. The latter hangs or has a load spike. */
interface ShopSetting {
  readonly type: 'shop';
  readonly workers: number;
  /** Maximum number of workers that may call the review service concurrently. If absent, there is no bulkhead. */
  readonly reviewLimit?: number;
  readonly fault: 'hangs' | 'spike';
}

/** The scenario that one track of the timeline shows. */
export type Setting = { readonly title: string } & (HerdSetting | BreakerSetting | ShopSetting);

/** One instruction in a lesson's script for this picture. */
export type Cue =
  /** Shows one track per setting, starting at `atSeconds`. */
  | { readonly type: 'begin'; readonly tracks: readonly Setting[]; readonly atSeconds: number }
  | { readonly type: 'run'; readonly untilSeconds: number };

export type Frame = Timeline;

const DURATION_MS = { herd: 18_000, caller: 16_000, shop: 12_000 } as const;

export function recordFrames(pastCues: readonly Cue[], nextCues: readonly Cue[]): Frame[] {
  let frame = pastCues.reduce(applyCue, { tracks: [], untilMs: 0, atMs: 0 });
  if (nextCues.length === 0) return [frame];
  return nextCues.flatMap((cue) => {
    const previousFrame = frame;
    frame = applyCue(frame, cue);
    return cue.type === 'run' ? framesUntil(previousFrame, frame.atMs) : frame;
  });
}

function applyCue(frame: Frame, cue: Cue): Frame {
  if (cue.type === 'run') return { ...frame, atMs: cue.untilSeconds * 1_000 };
  return { ...buildTimeline(cue.tracks), atMs: cue.atSeconds * 1_000 };
}

/** Simulates these tracks, and returns their timeline with the playhead at the end. */
export function buildTimeline(settings: readonly Setting[]): Timeline {
  const untilMs = Math.max(...settings.map(({ type }) => DURATION_MS[type]));
  return { tracks: settings.map(simulateTrack), untilMs, atMs: untilMs };
}

export function simulateTrack(setting: Setting): Track {
  const { title } = setting;
  switch (setting.type) {
    case 'herd':
      return { title, ...simulateHerd(setting) };
    case 'caller':
      return { title, ...simulateCaller(setting) };
    case 'shop':
      return { title, ...simulateShop(setting) };
  }
}

type TrackResult = Omit<Track, 'title'>;
type States = StateBand['states'][number][];

/** Calls `callback` every `intervalMs`, from `fromMs` (inclusive) to `toMs` (exclusive). */
function scheduleEvery(
  clock: VirtualPlatform,
  intervalMs: number,
  [fromMs, toMs]: readonly [number, number],
  callback: () => void,
): void {
  for (let atMs = fromMs; atMs < toMs; atMs += intervalMs) clock.schedule(atMs, callback);
}

const HERD = { clients: 40, maxConcurrency: 10, callMs: 250, crashAtMs: 1_000, restartMs: 2_400 } as const;
const RETRYABLE_FAILURE = {
  retryable: true,
  ambiguous: false,
  idempotent: true,
  retriedWithin: false,
  retryAfterMs: undefined,
  deadline: Infinity,
} as const;

/** The service crashes when too many calls are in flight, as if it ran out of memory. */
function simulateHerd({ growth, jitter, seed }: HerdSetting): TrackResult {
  const clock = new VirtualPlatform(seed);
  const backoff = { growth, jitter, baseMs: 1_000, maxMs: 8_000 };
  const retry = new RetryCore({ maxRetries: 100, backoff, maxRetryAfterMs: 0, deadlineMs: Infinity, budget: null });
  const states: States = [{ fromMs: 0, state: 'runs' }];
  const calls: Call[] = [];
  const inFlightCalls = new Set<(outcome: Call['outcome']) => void>();
  const crash = (): void => {
    states.push({ fromMs: clock.now(), state: 'down' });
    clock.schedule(HERD.restartMs, () => states.push({ fromMs: clock.now(), state: 'runs' }));
    for (const finishCall of inFlightCalls) finishCall('failed');
  };
  clock.schedule(HERD.crashAtMs, crash);
  for (let row = 0; row < HERD.clients; row++) {
    const progress = { failures: 0, previousDelayMs: 0 };
    const call = (): void => {
      const fromMs = clock.now();
      const finishCall = (outcome: Call['outcome']): void => {
        if (!inFlightCalls.delete(finishCall)) return;
        calls.push({ row, kind: 'call', fromMs, toMs: clock.now(), outcome });
        if (outcome === 'answered') return;
        const decision = retry.decide(clock.now(), progress, RETRYABLE_FAILURE, () => clock.random());
        if (decision.type === 'retry') clock.schedule(decision.delayMs, call);
      };
      inFlightCalls.add(finishCall);
      if (states.at(-1)?.state === 'down') finishCall('failed');
      else if (inFlightCalls.size > HERD.maxConcurrency) crash();
      else clock.schedule(HERD.callMs, () => finishCall('answered'));
    };
    clock.schedule(HERD.crashAtMs, call);
  }
  clock.advanceSynchronously(DURATION_MS.herd);
  return {
    bands: [{ name: 'service', states }],
    rowGroups: [{ name: 'clients', rowCount: HERD.clients }],
    calls,
    counters: [
      { kind: 'call', outcome: 'answered', text: `of ${HERD.clients} clients got a response` },
      { kind: 'call', outcome: 'failed', text: 'calls failed', singularText: 'call failed' },
    ],
  };
}

const CALLER = {
  gapMs: 300,
  callMs: 150,
  timeoutMs: 1_000,
  hangAtMs: 1_600,
  recoverAtMs: 10_000,
  rowCount: 4,
} as const;
const BREAKER = {
  consecutiveFailures: 3,
  window: null,
  failureRate: Infinity,
  minimumCalls: Infinity,
  slowAfterMs: Infinity,
  slowRate: Infinity,
  openForMs: 3_000,
  maxOpenForMs: 30_000,
  jitter: 0,
  probes: 1,
  successes: 1,
  probeForMs: 5_000,
  mode: 'enforcing',
} as const;

function simulateCaller({ breaker: kind }: BreakerSetting): TrackResult {
  const clock = new VirtualPlatform();
  const states: States = [{ fromMs: 0, state: 'closed' }];
  const breaker = new BreakerCore(
    { ...BREAKER, mode: kind === 'none' ? 'forced-closed' : 'enforcing' },
    () => clock.random(),
    ({ to }) => states.push({ fromMs: clock.now(), state: to }),
  );
  const calls: Call[] = [];
  scheduleEvery(clock, CALLER.gapMs, [0, DURATION_MS.caller], () => {
    const fromMs = clock.now();
    const call = { row: calls.length % CALLER.rowCount, kind: 'call', fromMs } as const;
    if (kind === 'closes' && breaker.state === 'open' && breaker.retryAfterMs(fromMs) === 0) breaker.reset();
    const permit = breaker.decide(fromMs);
    if (permit === NO_PERMIT) {
      calls.push({ ...call, toMs: fromMs, outcome: 'rejected' });
      return;
    }
    const hangs = fromMs >= CALLER.hangAtMs && fromMs < CALLER.recoverAtMs;
    const durationMs = hangs ? CALLER.timeoutMs : CALLER.callMs;
    calls.push({ ...call, toMs: fromMs + durationMs, outcome: hangs ? 'failed' : 'answered' });
    clock.schedule(durationMs, () => breaker.settle(clock.now(), permit, hangs ? 'failure' : 'success', durationMs));
  });
  clock.advanceSynchronously(DURATION_MS.caller);
  const serviceStates: States = [
    { fromMs: 0, state: 'runs' },
    { fromMs: CALLER.hangAtMs, state: 'hangs' },
    { fromMs: CALLER.recoverAtMs, state: 'runs' },
  ];
  return {
    bands: [{ name: 'service', states: serviceStates }, ...(kind === 'none' ? [] : [{ name: 'breaker', states }])],
    rowGroups: [{ name: 'calls', rowCount: CALLER.rowCount }],
    calls,
    counters: [
      { kind: 'call', outcome: 'answered', text: 'answered' },
      { kind: 'call', outcome: 'waiting', text: 'waiting' },
      { kind: 'call', outcome: 'failed', text: 'timed out' },
      { kind: 'call', outcome: 'rejected', text: 'refused at once' },
    ],
  };
}

const SHOP = { gapMs: 400, callMs: 300, faultAtMs: 2_000, spikeGapMs: 80, spikeEndMs: 8_000 } as const;

/** The worker pool is itself a bulkhead, shared by all calls. */
function simulateShop({ workers, reviewLimit = Infinity, fault }: ShopSetting): TrackResult {
  const clock = new VirtualPlatform();
  const [workerPool, reviewBulkhead] = [new BulkheadCore(workers, 0), new BulkheadCore(reviewLimit, 0)];
  const isBusy = Array.from({ length: workers }, () => false);
  const calls: Call[] = [];
  const call = (kind: 'payment' | 'review'): void => {
    const fromMs = clock.now();
    const requiredBulkheads = kind === 'review' ? [reviewBulkhead, workerPool] : [workerPool];
    const acquired: BulkheadCore[] = [];
    const release = (): void => {
      for (const bulkhead of acquired) bulkhead.release();
    };
    if (!requiredBulkheads.every((bulkhead) => bulkhead.tryAcquire() && acquired.push(bulkhead) > 0)) {
      release();
      calls.push({ row: workers + (kind === 'payment' ? 0 : 1), kind, fromMs, toMs: fromMs, outcome: 'rejected' });
      return;
    }
    // Reviews take the first free worker and payments the last, so that they are easy to tell apart in the picture.
    const row = kind === 'review' ? isBusy.indexOf(false) : isBusy.lastIndexOf(false);
    const hangs = kind === 'review' && fault === 'hangs' && fromMs >= SHOP.faultAtMs;
    const durationMs = hangs ? DURATION_MS.shop : SHOP.callMs;
    isBusy[row] = true;
    calls.push({ row, kind, fromMs, toMs: fromMs + durationMs, outcome: 'answered' });
    clock.schedule(durationMs, () => {
      isBusy[row] = false;
      release();
    });
  };
  scheduleEvery(clock, SHOP.gapMs, [0, DURATION_MS.shop], () => call('review'));
  scheduleEvery(clock, SHOP.gapMs, [50, DURATION_MS.shop], () => call('payment'));
  if (fault === 'spike') scheduleEvery(clock, SHOP.spikeGapMs, [SHOP.faultAtMs, SHOP.spikeEndMs], () => call('review'));
  clock.advanceSynchronously(DURATION_MS.shop);
  const healthyState = { fromMs: 0, state: 'runs' } as const;
  return {
    bands: [
      {
        name: 'reviews',
        states: fault === 'hangs' ? [healthyState, { fromMs: SHOP.faultAtMs, state: 'hangs' }] : [healthyState],
      },
    ],
    rowGroups: [
      { name: 'workers', rowCount: workers },
      { name: 'rejected', rowCount: 1 },
      { name: '', rowCount: 1 },
    ],
    calls,
    counters: [
      { kind: 'payment', outcome: 'answered', text: 'payments done', singularText: 'payment done' },
      { kind: 'payment', outcome: 'rejected', text: 'payments refused', singularText: 'payment refused' },
      fault === 'hangs'
        ? { kind: 'review', outcome: 'waiting', text: 'reviews waiting', singularText: 'review waiting' }
        : { kind: 'review', outcome: 'answered', text: 'reviews done', singularText: 'review done' },
      { kind: 'review', outcome: 'rejected', text: 'reviews refused', singularText: 'review refused' },
    ],
  };
}
