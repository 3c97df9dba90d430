/**
 * Hides stale state from callers after a restart. A member starts from its stored state, and
 * learns of later commits only from a quorum. Until the member catches up, reads would miss acknowledged writes, and
 * replayed writes would look like new changes.
 *
 *   underWay ─────► done: a majority has confirmed a read, and everything before it is applied
 *        │
 *        └────────► alone: leaderless for longer than an election takes. Stale reads are then served
 *
 * A member that finds its state corrupt has to catch up again after the repair.
 */
import { type DriverStatus, findConfiguredMember, mayVote, votingSets } from '@polder/core/internal';
import { type Clock } from '../base/clock.ts';
import { abortError, asReadError, noQuorumError, stoppingError, timeoutError } from '../base/errors.ts';
import type { CallOptions } from './calls.ts';

const POLL_INTERVAL_MS = 20;
/** Time allowed for connecting to running peers before concluding that there is no quorum. */
const CONNECT_GRACE_MS = 250;
/**
 * Startup resolves after this time even if the member is still behind, so that the caller regains control and can, for
 * example, close the member.
 */
const STARTUP_TIMEOUT_MS = 10_000;
const NEVER = Number.POSITIVE_INFINITY;

/**
 * `underWay`: catching up, so no reads are served. `alone`: no leader was found, so stale reads are served. `done`:
 * everything that was committed when this member started is applied.
 */
export type CatchUpState = 'underWay' | 'alone' | 'done';

interface StartedHost {
  readonly options: { readonly self: { readonly id: number }; readonly clock: Clock };
  readonly restoreGuard: { readonly isWaiting: boolean };
  status(): DriverStatus;
  /** The connected members. */
  readonly links: { reachable(): readonly number[] };
}

interface CatchUpHooks {
  /** Whether the member has been without a leader for longer than an election takes. */
  readonly isLeaderOverdue: () => boolean;
  /** Starts a linearizable read, and returns its id. */
  readonly startCatchUpRead: () => number;
}

export class CatchUp {
  readonly #host: StartedHost;
  readonly #hooks: CatchUpHooks;
  /** Id of the linearizable read whose completion proves that this member has caught up. 0 until the log is loaded. */
  #readId = 0;
  #startedAtMs = NEVER;
  #hadEntriesAtStart = false;
  #isDone = false;
  #isStopped = false;
  /** Resolves at the next poll. All waiters share it. */
  #nextPollPromise: Promise<void> | null = null;
  #wakeWaiters: () => void = () => undefined;

  constructor(host: StartedHost, hooks: CatchUpHooks) {
    this.#host = host;
    this.#hooks = hooks;
  }

  get state(): CatchUpState {
    if (this.#isDone) return 'done';
    return this.isLeaderOverdue && this.#hasServableState ? 'alone' : 'underWay';
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /**
   * Whether the member has been without a leader for longer than an election takes. Further waiting is then pointless.
   */
  get isLeaderOverdue(): boolean {
    return !this.#isDone && this.#hooks.isLeaderOverdue();
  }

  /** Whether writes committed before this member started are still unapplied. False while a new cluster bootstraps. */
  get isBehind(): boolean {
    if (this.#isDone) return false;
    const { configuration } = this.#host.status();
    return this.#hadEntriesAtStart || findConfiguredMember(configuration, this.#host.options.self.id) === undefined;
  }

  /** Whether the log is loaded, and no write from before the start is left to apply. */
  get hasReplayed(): boolean {
    return this.#startedAtMs !== NEVER && !this.isBehind;
  }

  /**
   * Whether the member has data worth serving. An empty member, or a new one that is not yet a voter, would wrongly
   * report keys as missing.
   */
  get #hasServableState(): boolean {
    const { appliedIndex, configuration, isRepairing, isIndexing = false } = this.#host.status();
    return !isRepairing && !isIndexing && appliedIndex > 0 && mayVote(configuration, this.#host.options.self.id);
  }

  /** Called when the log is loaded. */
  start(): void {
    this.#startedAtMs = this.#host.options.clock.nowMs();
    this.#hadEntriesAtStart = this.#host.status().lastIndex > 0;
    this.#readId = this.#hooks.startCatchUpRead();
  }

  /** Called when the state is found corrupt. The host calls `retryRead` after the repair. */
  reset(): void {
    this.#isDone = false;
    this.#hadEntriesAtStart = true;
  }

  isCatchUpRead(readId: number): boolean {
    return readId === this.#readId;
  }

  /**
   * Reissues the catch-up read. Called when that read fails. Also called when a peer connects, because the earlier
   * request to the leader may have been lost.
   */
  retryRead(): void {
    if (this.#readId !== 0 && !this.#isDone && !this.#host.status().isRepairing)
      this.#readId = this.#hooks.startCatchUpRead();
  }

  /** Called on completion of any read or proposal issued since startup. By then, all earlier commits are applied. */
  markCaughtUp(): void {
    if (this.#isDone || this.#host.status().isRepairing) return;
    this.#isDone = true;
    this.#wakeWaiters();
  }

  stop(): void {
    this.#isStopped = true;
    this.#wakeWaiters();
  }

  /** Resolves when stale reads may be served. Throws `NoLeader`, `Stopped`, `Aborted` or `Timeout`. */
  async wait({ signal, timeoutMs = NEVER }: CallOptions = {}): Promise<void> {
    const deadlineMs = this.#host.options.clock.nowMs() + timeoutMs;
    while (this.state === 'underWay') {
      if (this.#isStopped) throw stoppingError();
      if (signal?.aborted === true) throw abortError(signal, false);
      if (this.#host.options.clock.nowMs() >= deadlineMs) throw asReadError(timeoutError(timeoutMs));
      if (this.isLeaderOverdue && this.#host.status().isIndexing !== true) throw noQuorumError();
      await this.nextPoll();
    }
  }

  /**
   * Resolves when this member has caught up, or as soon as catching up is impossible because too few peers are running.
   * The caller may be about to start those peers.
   */
  async waitAtStartup(timeoutMs?: number): Promise<void> {
    // A single member only replays its own log, which always finishes.
    const isOnlyMember = this.#host.status().configuration.members.length === 1;
    const deadlineMs = this.#host.options.clock.nowMs() + (timeoutMs ?? (isOnlyMember ? NEVER : STARTUP_TIMEOUT_MS));
    while (this.#canCatchUp && this.#host.options.clock.nowMs() < deadlineMs) await this.nextPoll();
  }

  get #canCatchUp(): boolean {
    const { registered, lastIndex, configuration } = this.#host.status();
    // A new member has no state that could be stale.
    if (this.#isDone || this.#isStopped || !registered || lastIndex === 0 || this.isLeaderOverdue) return false;
    if (this.#host.restoreGuard.isWaiting) return false;
    if (this.#host.options.clock.nowMs() < this.#startedAtMs + CONNECT_GRACE_MS) return true;
    const connected = [this.#host.options.self.id, ...this.#host.links.reachable()];
    return votingSets(configuration).every(
      (voters) => 2 * voters.filter((id) => connected.includes(id)).length > voters.length,
    );
  }

  /** Resolves when `state` may have changed. */
  nextPoll(): Promise<void> {
    this.#nextPollPromise ??= new Promise<void>((resolve) => {
      this.#wakeWaiters = resolve;
      this.#host.options.clock.after(POLL_INTERVAL_MS, resolve);
    }).then(() => {
      this.#nextPollPromise = null;
    });
    return this.#nextPollPromise;
  }
}
