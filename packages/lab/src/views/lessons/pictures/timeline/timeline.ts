/** Shows several simulations, each a `Track`, on one time axis, with the components' states and the calls' outcomes. */

export type State =
  'runs' | 'down' | 'hangs' | 'closed' | 'open' | 'half-open' | 'follows' | 'leads' | 'cut off' | 'leads, cut off';

/** The state history of one component, such as a service. Each state lasts until the next begins. */
export interface StateBand {
  readonly name: string;
  readonly states: readonly { readonly fromMs: number; readonly state: State }[];
}

/** A `rejected` call never started, because a policy did not admit it. */
export type Outcome = 'answered' | 'failed' | 'rejected';

export interface Call {
  /** The call's row index, counted across all groups. */
  readonly row: number;
  /** The service that is called, in tracks with several services. */
  readonly kind: 'call' | 'payment' | 'review';
  readonly fromMs: number;
  readonly toMs: number;
  readonly outcome: Outcome;
  /** Whether this is an acknowledged write that the final check found missing. */
  readonly isLost?: boolean;
}

/** A category of calls that is counted in the track's heading. */
export interface CallCounter {
  readonly kind: Call['kind'];
  readonly outcome: Outcome | 'waiting';
  readonly text: string;
  /** The text for a count of 1, if it differs. */
  readonly singularText?: string;
}

export interface Track {
  readonly title: string;
  readonly bands: readonly StateBand[];
  readonly rowGroups: readonly { readonly name: string; readonly rowCount: number }[];
  readonly calls: readonly Call[];
  readonly counters: readonly CallCounter[];
  /** The result of a test run. */
  readonly verdict?: { readonly atMs: number; readonly text: string; readonly hasViolation: boolean };
}

export interface Timeline {
  readonly tracks: readonly Track[];
  /** The end of the axis. */
  readonly untilMs: number;
  /** The current playback time. Nothing later is drawn. */
  readonly atMs: number;
}

/** Returns the calls that have begun by `atMs`. Calls still in flight get the outcome `waiting`. */
export function callsAt({ calls }: Track, atMs: number): (Omit<Call, 'outcome'> & Pick<CallCounter, 'outcome'>)[] {
  return calls
    .filter(({ fromMs }) => fromMs <= atMs)
    .map((call) => (call.toMs <= atMs ? call : { ...call, toMs: atMs, outcome: 'waiting' }));
}

/** Returns the acknowledged writes that are known to be lost by `atMs`. */
export function lostWritesAt({ calls, verdict }: Track, atMs: number): Call[] {
  return verdict === undefined || atMs < verdict.atMs ? [] : calls.filter(({ isLost }) => isLost === true);
}

export function countAt(track: Track, atMs: number, kind: Call['kind'], outcome: CallCounter['outcome']): number {
  return callsAt(track, atMs).filter((call) => call.kind === kind && call.outcome === outcome).length;
}

/** Returns a counter as the track's heading shows it, such as "1 review waiting". */
export function formatCounter(
  track: Track,
  atMs: number,
  { kind, outcome, text, singularText = text }: CallCounter,
): string {
  const count = countAt(track, atMs, kind, outcome);
  return `${count} ${count === 1 ? singularText : text}`;
}

/** Returns a band's states up to `atMs`. */
export function statesAt({ bands }: Track, name: string, atMs: number): StateBand['states'] {
  return bands.find((band) => band.name === name)?.states.filter(({ fromMs }) => fromMs <= atMs) ?? [];
}

/** The number of animation frames for the whole time axis. */
const FRAME_COUNT = 150;

/** Returns the animation frames from `timeline.atMs` to `toMs`. */
export function framesUntil(timeline: Timeline, toMs: number): Timeline[] {
  const stepMs = timeline.untilMs / FRAME_COUNT;
  const length = Math.max(1, Math.ceil((toMs - timeline.atMs) / stepMs));
  return Array.from({ length }, (_, i) => ({ ...timeline, atMs: Math.min(toMs, timeline.atMs + (i + 1) * stepMs) }));
}
