/**
 * Parks the idle workers that a queue does not need, because each job sends two events to every worker that watches the
 * ready index. A parked worker has no shard and claims nothing. Parked workers wait in line. The first few watch the
 * index, and unpark when jobs are left waiting. The others read it whenever the line moves, so a burst reaches all of
 * them in two steps. They also poll, in case all workers ahead of them have failed (Q13 in SPEC.md).
 */
import { LinkedController } from '../../support/linked-controller.ts';
import type { Alarm } from '../alarm.ts';
import { pollScheduler, startScheduler } from '../maintenance/scheduler.ts';
import type { Candidate, ReadyIndex } from './ready-index.ts';
import type { WorkerScope } from './registry.ts';
import type { Demand } from './selection.ts';

const MIN_ACTIVE_WORKERS = 4;
const WATCHING_POSITIONS = 2;
/** Each position adds this to the polling interval, so the polls of a line grow only with the logarithm of its length. */
const POLL_MS_PER_POSITION = 1_000;
/** The least time between two reads while the line moves. */
const MIN_POLL_MS = 100;
/** A job is left waiting if it is still ready after this many claims could have taken it. */
const UNPARK_AFTER_CLAIMS = 4;
const MAX_UNPARK_DELAY_MS = 400;
/** A worker that has been busy for this long leaves new jobs to idle ones, until those have had time to unpark. */
const BUSY_AFTER_MS = 50;
const YIELD_MS = MAX_UNPARK_DELAY_MS + MIN_POLL_MS;
/**
 * Parking and unparking send an event to every worker. So the time for which a worker stays active doubles whenever it
 * was parked for less than `MAX_ACTIVE_MS`.
 */
const MIN_ACTIVE_MS = 500;
const MAX_ACTIVE_MS = 16_000;

type State = 'active' | 'watching' | 'polling';

export class Parking {
  readonly #scope: WorkerScope;
  readonly #index: ReadyIndex;
  readonly #alarm: Alarm;
  #state: State = 'active';
  /** When the worker last parked or unparked, by the monotonic clock. */
  #sinceMs: number;
  #activeMs = MIN_ACTIVE_MS;
  #lastPoll = { atMs: 0, position: 0, isRecheck: false };
  /** When to look whether the jobs that the last poll found are still waiting. */
  #recheckAtMs = Number.POSITIVE_INFINITY;
  #scheduler: LinkedController;

  /** Also starts the scheduler. It does not run while the worker polls, because it has a watch too. */
  constructor(scope: WorkerScope, index: ReadyIndex, alarm: Alarm) {
    this.#scope = scope;
    this.#index = index;
    this.#alarm = alarm;
    this.#sinceMs = this.#nowMs();
    this.#scheduler = this.#startScheduler(scope.registration.heldKey.token);
  }

  get isParked(): boolean {
    return this.#state !== 'active';
  }

  /** Follows the line, and returns whether this parked worker should refresh its view of the index now. */
  async beginRefresh(): Promise<boolean> {
    const { linePosition: position, workersAhead } = this.#scope.registration;
    if (workersAhead < MIN_ACTIVE_WORKERS) this.#unpark();
    else this.#enter(position < WATCHING_POSITIONS ? 'watching' : 'polling');
    if (this.#state !== 'polling') return true;
    const hasMoved = position < this.#lastPoll.position;
    if (!hasMoved) this.#lastPoll.position = position;
    const intervalMs = hasMoved ? MIN_POLL_MS : POLL_MS_PER_POSITION * (position - WATCHING_POSITIONS + 1);
    const pollAtMs = this.#lastPoll.atMs + intervalMs;
    if (!this.#isDue(Math.min(pollAtMs, this.#recheckAtMs))) return false;
    this.#lastPoll = { atMs: this.#nowMs(), position, isRecheck: !hasMoved && this.#nowMs() < pollAtMs };
    if (!hasMoved && !this.#lastPoll.isRecheck) await pollScheduler(this.#scope);
    this.#index.reset();
    // The next call sets the alarm for the next poll.
    this.#alarm.wake();
    return true;
  }

  /** Call it after each refresh. */
  unparkIfNeeded(claimLatencyMs: number): void {
    if (!this.isParked) return;
    const neededAtMs = this.#computeNeededAtMs(claimLatencyMs);
    // A steady flow always has some job in the index, so a recheck must not lead to another.
    this.#recheckAtMs = this.#lastPoll.isRecheck ? Number.POSITIVE_INFINITY : neededAtMs;
    if (this.#isDue(neededAtMs)) this.#unpark();
  }

  /** Call it when the worker has no job, and has found none to claim. */
  parkUnlessNeeded(claimLatencyMs: number): void {
    const { rank, linePosition: position } = this.#scope.registration;
    if (rank < MIN_ACTIVE_WORKERS || !this.#index.isLive || !this.#isDue(this.#sinceMs + this.#activeMs)) return;
    if (this.#computeNeededAtMs(claimLatencyMs) <= this.#nowMs()) return this.#alarm.scheduleIn(MIN_ACTIVE_MS);
    this.#sinceMs = this.#nowMs();
    this.#lastPoll = { atMs: this.#sinceMs, position, isRecheck: false };
    this.#enter('watching');
  }

  /**
   * A free slot need not be free capacity. So until the parked workers have had time to come, a worker takes one job,
   * or none if it is busy. Later it prefetches only its share. `busyMs` is null if it runs no job.
   */
  limitDemand({ freeSlots, total }: Demand, busyMs: number | null): Demand {
    const { parkedCount, workerCount } = this.#scope.registration;
    if (parkedCount === 0) return { freeSlots, total };
    const { size, hasMore } = this.#index;
    const mayUnpark = !hasMore && !this.#isDue(getFirstSeenMs(this.#index.lanes().flat()) + YIELD_MS);
    const isBusy = busyMs !== null && (busyMs > BUSY_AFTER_MS || size > 1);
    const share = Math.floor(size / (workerCount + parkedCount));
    const limit = mayUnpark ? Number(!isBusy) : Math.max(freeSlots, share);
    return { freeSlots: Math.min(freeSlots, limit), total: Math.min(total, limit) };
  }

  /** Returns the time from which the jobs in the view need this worker, unless others claim them. */
  #computeNeededAtMs(claimLatencyMs: number): number {
    const { linePosition, workersAhead } = this.#scope.registration;
    const jobs = this.#index.lanes().flat();
    if (jobs.length > workersAhead || this.#index.hasMore) return Number.NEGATIVE_INFINITY;
    if (jobs.length === 0) return Number.POSITIVE_INFINITY;
    // As many workers as there are jobs unpark at a time.
    const delayMs = UNPARK_AFTER_CLAIMS * claimLatencyMs * (1 + Math.floor(linePosition / jobs.length));
    return getFirstSeenMs(jobs) + Math.min(delayMs, MAX_UNPARK_DELAY_MS);
  }

  #unpark(): void {
    const wasBrief = this.#nowMs() - this.#sinceMs < MAX_ACTIVE_MS;
    this.#activeMs = wasBrief ? Math.min(2 * this.#activeMs, MAX_ACTIVE_MS) : MIN_ACTIVE_MS;
    this.#sinceMs = this.#nowMs();
    this.#enter('active');
  }

  #enter(state: State): void {
    const wasPolling = this.#state === 'polling';
    this.#state = state;
    if (wasPolling === (state === 'polling')) return;
    this.#index.mayWatch = wasPolling;
    this.#index.reset();
    this.#scheduler.release();
    this.#scheduler.abort();
    if (wasPolling) this.#scheduler = this.#startScheduler(null);
  }

  #startScheduler(revision: number | null): LinkedController {
    const controller = new LinkedController(this.#scope.signal);
    startScheduler({ ...this.#scope, signal: controller.signal }, revision);
    return controller;
  }

  /** Sets the alarm if the time has not come yet. */
  #isDue(atMs: number): boolean {
    const remainingMs = atMs - this.#nowMs();
    if (remainingMs > 0) this.#alarm.scheduleIn(remainingMs);
    return remainingMs <= 0;
  }

  #nowMs(): number {
    return this.#scope.context.clock.monotonicMs();
  }
}

function getFirstSeenMs(jobs: readonly Candidate[]): number {
  return Math.min(...jobs.map(({ firstSeenMs }) => firstSeenMs));
}
