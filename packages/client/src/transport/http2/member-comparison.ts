/**
 * Finds out whether slow calls are the fault of their member. While a call waits, the same linearizable read goes to every
 * member. Such a read waits for the peers, and for the disk to catch up with the caller's own write.
 */
import type { Clock } from '../../support/clock.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { RECHECK_MS, SLOW_CALL_MS, SLOW_FACTOR, type SlowSpell } from './call-history.ts';
import type { Endpoint, Endpoints } from './endpoints.ts';
import type { MemberConnection } from './member-connection.ts';

/** A shorter spell is a rush, which reads would only add to. */
const MIN_SPELL_MS = 3_000;
/** The mean of the shortest time between two rounds of reads. */
const ROUND_MS = 250;
/** The same, while no other member looks quicker. Those rounds only wait for a slow leader to hand over. */
const WAITING_ROUND_MS = 1_500;
/** The other members are dialed only after this many slow reads in a row. */
const SUSPICIOUS_READS = 2;
const READ_TIMEOUT_MS = 5_000;
const SAMPLE_COUNT = 7;
/** Long enough for a slow leader to hand over. Until it has, all members are slow. */
const COMPARISON_MS = 20_000;

export interface MemberComparisonOptions {
  readonly clock: Clock;
  readonly endpoints: Pick<Endpoints, 'inDialOrder'>;
  readonly closeSignal: AbortSignal;
  /** Opens a connection that uses the login of `current`. */
  readonly open: (endpoint: Endpoint, current: MemberConnection) => Promise<MemberConnection>;
  readonly onSlowMember: (slow: Endpoint, quick: Endpoint) => void;
}

/** Times the reads of one connection, of which at most one is in flight. */
class ReadTimer {
  readonly samplesMs: number[] = [];
  readonly connection: Promise<MemberConnection>;
  readonly #clock: Clock;
  #sentAtMs: number | null = null;

  constructor(connection: Promise<MemberConnection>, clock: Clock) {
    this.connection = connection;
    this.#clock = clock;
  }

  /** Returns `fallbackMs` until there are enough samples. Rank 0 is the longest. */
  getNthLongestMs(rank: number, fallbackMs: number): number {
    return this.samplesMs.length < SAMPLE_COUNT
      ? fallbackMs
      : (this.samplesMs.toSorted((a, b) => b - a)[rank] as number);
  }

  async sample(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#sentAtMs !== null) return this.#add(nowMs - this.#sentAtMs);
    this.#sentAtMs = nowMs;
    try {
      await (await this.connection).readFirstKey(READ_TIMEOUT_MS, false);
      this.#add(this.#clock.monotonicMs() - nowMs);
    } catch {
      this.#add(READ_TIMEOUT_MS);
    }
    this.#sentAtMs = null;
  }

  #add(ms: number): void {
    if (this.samplesMs.push(Math.min(ms, READ_TIMEOUT_MS)) > SAMPLE_COUNT) this.samplesMs.shift();
  }
}

/** Another member. It is also timed between the slow calls, because these may keep step with its own pauses. */
interface Rival {
  readonly endpoint: Endpoint;
  readonly duringCalls: ReadTimer;
  readonly atRandom: ReadTimer;
}

interface Comparison {
  readonly endpoint: Endpoint;
  readonly own: ReadTimer;
  readonly rivals: readonly Rival[];
  /** Aborting it ends the comparison. */
  readonly controller: AbortController;
}

/** Whether some rival has not been timed yet, or its latest read was far quicker than a recent one of the suspect. */
function mayHaveWinner({ own, rivals }: Comparison): boolean {
  const ownMs = own.samplesMs.length === 0 ? Infinity : Math.max(...own.samplesMs);
  return rivals.some(({ duringCalls }) => SLOW_FACTOR * (duringCalls.samplesMs.at(-1) ?? 0) < ownMs);
}

export class MemberComparison {
  readonly #options: MemberComparisonOptions;
  /** The latest slow calls, and the reads on their connection. */
  #suspect: { spell: SlowSpell; timer: ReadTimer } | null = null;
  #running: Comparison | null = null;
  /** The latest round of reads, and the random factor for the time until the next. */
  #round = { atMs: -Infinity, jitter: 1 };
  /** After a comparison, reads may take `toleratedMs` for a while without causing another. */
  #pause = { toleratedMs: 0, untilMs: -Infinity, lengthMs: 0 };

  constructor(options: MemberComparisonOptions) {
    this.#options = options;
  }

  /** Called repeatedly while a slow call waits for its response. */
  onSlowCall(connection: MemberConnection): void {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const { spell } = connection.history;
    if (spell === null || nowMs < spell.sinceMs + MIN_SPELL_MS) return;
    const isWaiting = this.#running !== null && !mayHaveWinner(this.#running);
    if (nowMs < this.#round.atMs + this.#round.jitter * (isWaiting ? WAITING_ROUND_MS : ROUND_MS)) return;
    this.#round = { atMs: nowMs, jitter: 0.5 + clock.random() };
    if (this.#suspect?.spell !== spell) {
      this.#suspect = { spell, timer: new ReadTimer(Promise.resolve(connection), clock) };
      if (this.#running !== null) return this.#running.controller.abort();
    }
    const { timer } = this.#suspect;
    if (this.#running === null && this.#isSuspicious(timer))
      this.#begin(connection, timer.samplesMs.slice(-SUSPICIOUS_READS));
    if (this.#running !== null) void this.#sampleAll(this.#running, isWaiting);
    else if (timer.getNthLongestMs(1, Infinity) <= SLOW_CALL_MS) connection.history.accept(nowMs);
    else void timer.sample();
  }

  async #sampleAll({ own, rivals, controller: { signal } }: Comparison, isWaiting: boolean): Promise<void> {
    const { clock } = this.#options;
    const sample = (timer: ReadTimer): void => void timer.sample().then(() => this.#judge());
    sample(own);
    for (const { duringCalls } of rivals) sample(duringCalls);
    if (isWaiting) return;
    await clock.sleep(2 * ROUND_MS * clock.random(), signal, true);
    if (!signal.aborted) for (const { atRandom } of rivals) sample(atRandom);
  }

  #isSuspicious({ samplesMs }: ReadTimer): boolean {
    const { toleratedMs, untilMs } = this.#pause;
    const limitMs = Math.max(SLOW_CALL_MS, this.#options.clock.monotonicMs() < untilMs ? toleratedMs : 0);
    return samplesMs.length >= SUSPICIOUS_READS && samplesMs.slice(-SUSPICIOUS_READS).every((ms) => ms > limitMs);
  }

  /** The suspect gets a new connection too, because this client's own traffic may fill the old one. */
  #begin(connection: MemberConnection, suspiciousMs: readonly number[]): void {
    const { clock, endpoints, closeSignal, open } = this.#options;
    const others = endpoints.inDialOrder().filter(({ address }) => address !== connection.endpoint.address);
    const createTimer = (endpoint: Endpoint) => new ReadTimer(open(endpoint, connection), clock);
    const own = createTimer(connection.endpoint);
    const rivals = others.map((endpoint) => {
      const duringCalls = createTimer(endpoint);
      return { endpoint, duringCalls, atRandom: new ReadTimer(duringCalls.connection, clock) };
    });
    const controller = new LinkedController(closeSignal);
    this.#running = { endpoint: connection.endpoint, own, rivals, controller };
    void clock.sleep(COMPARISON_MS, controller.signal, true).then(() => {
      controller.release();
      if (!controller.signal.aborted) connection.history.accept(clock.monotonicMs());
      this.#running = null;
      this.#suspect = null;
      this.#beginPause(2 * Math.max(...suspiciousMs, own.getNthLongestMs(SAMPLE_COUNT >> 1, 0)));
      for (const timer of [own, ...rivals.map(({ duringCalls }) => duringCalls)])
        timer.connection.then((each) => each.close()).catch(() => undefined);
    });
  }

  /** The pauses double while the calls stay slow, as they do if the slowness follows this client. */
  #beginPause(toleratedMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const isRepeated = nowMs < this.#pause.untilMs + 2 * COMPARISON_MS;
    const lengthMs = isRepeated ? Math.min(2 * this.#pause.lengthMs, RECHECK_MS) : COMPARISON_MS / 4;
    this.#pause = { toleratedMs, untilMs: nowMs + lengthMs, lengthMs };
  }

  /** Another member wins if all of its reads but one were far quicker than the suspect's median. */
  #judge(): void {
    if (this.#running?.controller.signal.aborted !== false) return;
    const { endpoint, own, rivals, controller } = this.#running;
    const ownMs = own.getNthLongestMs(SAMPLE_COUNT >> 1, 0);
    const isQuick = (timer: ReadTimer): boolean => SLOW_FACTOR * timer.getNthLongestMs(1, Infinity) < ownMs;
    const quick = rivals.find(({ duringCalls, atRandom }) => isQuick(duringCalls) && isQuick(atRandom));
    if (quick === undefined || ownMs <= SLOW_CALL_MS) return;
    controller.abort();
    this.#options.onSlowMember(endpoint, quick.endpoint);
  }
}
