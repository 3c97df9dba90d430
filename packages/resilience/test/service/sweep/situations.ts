/** The situations of the sweep: every load meets every kind of server. */

export interface Load {
  readonly kind: 'burst' | 'burst after quick calls' | 'three bursts' | 'steady' | 'workers';
  /** The number of calls that want to run at once. */
  readonly size: number;
  /** How long the server needs for a call. */
  readonly ms: number;
  /** There are this many times `size` calls in all. */
  readonly rounds?: number;
  readonly timeoutMs?: number | null;
}

/** A status, a reset connection, or no answer at all. */
export type Failure = number | 'reset' | 'silence';

interface Server {
  /** Further calls wait in the server's queue. */
  readonly workers?: number;
  /** Further calls get the `refusal`. */
  readonly cap?: number;
  /** Replaces `cap` after one and a half calls' time. */
  readonly laterCap?: number;
  readonly refusal?: Failure;
  readonly errorMs?: number;
  /** The share of the calls that go to a broken route, and get the `breakage`. */
  readonly brokenShare?: number;
  readonly breakage?: Failure;
  /** What every call gets for one call's time. */
  readonly outage?: Failure;
}

export interface Situation extends Server {
  readonly load: Load;
  readonly method: string;
  /** Each call's time differs from `ms` by up to this share. */
  readonly spread: number;
}

const burst = (size: number, ms: number): Load => ({ kind: 'burst', size, ms });
const steady = (size: number, ms: number, rounds: number): Load => ({ kind: 'steady', size, ms, rounds });
const pool = (size: number, ms: number, rounds: number): Load => ({ kind: 'workers', size, ms, rounds });

/** Add a load at the end, because each takes its servers from one random sequence. */
const LOADS: readonly Load[] = [
  burst(150, 200),
  burst(300, 20),
  burst(400, 200),
  burst(500, 1_000),
  burst(600, 500),
  burst(1_000, 200),
  burst(1_000, 1_000),
  burst(400, 1_500),
  burst(1_500, 50),
  { ...burst(600, 200), timeoutMs: 30_000 },
  { ...burst(600, 2_000), timeoutMs: 30_000 },
  { ...burst(400, 200), timeoutMs: 1_000 },
  { ...burst(300, 500), timeoutMs: null },
  { kind: 'burst after quick calls', size: 500, ms: 1_000 },
  { kind: 'three bursts', size: 300, ms: 500, rounds: 3 },
  steady(5, 100, 80),
  steady(25, 500, 50),
  steady(80, 200, 12),
  steady(150, 1_000, 10),
  steady(300, 1_000, 7),
  steady(250, 200, 6),
  pool(20, 50, 30),
  pool(80, 200, 10),
  pool(300, 800, 3),
  pool(600, 500, 2),
];

/** Situations in which some release failed. */
const KNOWN_SITUATIONS: readonly Situation[] = [
  { load: burst(1_000, 200), method: 'POST', spread: 0.1, cap: 200, refusal: 502 },
  { load: burst(1_000, 200), method: 'POST', spread: 0.1, cap: 256, refusal: 'reset' },
  { load: burst(1_000, 200), method: 'GET', spread: 0.1, cap: 256, refusal: 503 },
  { load: burst(400, 200), method: 'GET', spread: 0.1, cap: 50, refusal: 500 },
  { load: { ...burst(600, 200), timeoutMs: 30_000 }, method: 'POST', spread: 0.1, cap: 150, refusal: 502 },
  { load: steady(25, 500, 50), method: 'GET', spread: 0, brokenShare: 0.1, breakage: 500 },
  { load: pool(300, 800, 3), method: 'GET', spread: 0, workers: 100 },
  { load: pool(600, 500, 2), method: 'GET', spread: 0, workers: 200 },
];

const REFUSALS: readonly Failure[] = [502, 503, 500, 'reset', 429];

/** SplitMix32. The committed figures depend on its sequence. */
export function createRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x9e3779b9) >>> 0;
    const mixed = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
    const remixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
    return ((remixed ^ (remixed >>> 16)) >>> 0) / 2 ** 32;
  };
}

type Choose = <const Choice>(choices: readonly Choice[]) => Choice;

function drawServers({ size, ms }: Load, pick: Choose): Partial<Situation>[] {
  const small = size > 100 ? 50 : Math.floor(0.4 * size);
  const medium = size > 100 ? 120 : Math.floor(0.7 * size);
  const large = size > 100 ? Math.min(256, Math.round(0.9 * size)) : Math.floor(0.9 * size);
  const tiny = Math.ceil(small / 2);
  return [
    { spread: 0 },
    { spread: 0.4 },
    { workers: small },
    { workers: medium },
    { cap: small, refusal: pick(REFUSALS) },
    { cap: medium, refusal: pick([429, 503]) },
    { cap: medium, refusal: pick([500, 502, 'reset']) },
    { cap: large, refusal: pick(REFUSALS), method: 'POST' },
    { brokenShare: 0.1, breakage: pick([500, 502, 'reset']) },
    { brokenShare: pick([0.02, 0.3, 0.5]), breakage: pick([500, 500, 'reset']) },
    { brokenShare: pick([0.02, 0.1]), breakage: pick([503, 'silence']) },
    { outage: pick([502, 503, 'reset', 'silence']) },
    pick<Server>([
      { cap: medium, refusal: pick(REFUSALS), brokenShare: 0.02, breakage: 500 },
      { cap: large, laterCap: tiny, refusal: pick(REFUSALS) },
    ]),
    { cap: tiny, refusal: pick([500, 502, 'reset']), errorMs: Math.min(100, ms / 2) },
  ];
}

function describe({ load, method, spread, ...server }: Situation): string {
  const { workers, cap, laterCap, refusal, errorMs, brokenShare, breakage, outage } = server;
  const traits = [
    workers && `queues above ${workers}`,
    cap && `cap ${cap}${laterCap ? `, then ${laterCap}` : ''} (${refusal}${errorMs ? ` after ${errorMs} ms` : ''})`,
    brokenShare && `${100 * brokenShare}% broken (${breakage})`,
    outage && `short outage (${outage})`,
  ].filter(Boolean);
  const calls = `${load.kind} ${load.size}${load.rounds ? `x${load.rounds}` : ''} ${method}`;
  const timeout = load.timeoutMs === undefined ? '' : `, timeout ${load.timeoutMs}`;
  return `${calls} ${load.ms} ms ±${100 * spread}%${timeout}; ${traits.join(', ') || 'unlimited'}`;
}

/** Returns the situations with their names. */
export function listSituations(): [string, Situation][] {
  const random = createRandom(1);
  const pick: Choose = (choices) => choices[Math.floor(random() * choices.length)] as never;
  const drawn = LOADS.flatMap((load) =>
    drawServers(load, pick).map((server) => ({
      load,
      method: pick(['GET', 'POST']),
      spread: pick([0.1, 0.1, 0.4]),
      ...server,
    })),
  );
  return [...drawn, ...KNOWN_SITUATIONS].map((situation) => [describe(situation), situation]);
}
