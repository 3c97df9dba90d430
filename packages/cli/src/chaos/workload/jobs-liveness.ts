/// <reference lib="es2024.collection" />
/**
 * Checks the queue's invariant Q8 (packages/client/src/queue/SPEC.md): once faults have ended, no ready job waits more
 * than two seconds while a healthy worker has a free slot.
 *
 * Time is divided into ticks. A tick counts towards a job's waiting time only in a fault-free period, and only if all
 * workers' probes (periodic round trips to the store) were fast. So an overloaded machine reduces the checked time, but
 * cannot cause a failure.
 */
import type { Interval, WorkloadEvent } from './workload.ts';

/** Worker settings are defined here because the check depends on them. */
export const CONCURRENCY = 4;
/** The lease TTL. It is shorter than many faults, so that those faults make leases expire. */
export const TTL_MS = 3_000;
export const RETRY_DELAY_MS = 1_000;
export const PROBE_EVERY_MS = 200;

const MAX_WAIT_MS = 2_000;
const TICK_MS = 50;
/** A probe is slow if it is overdue by more than this. Ticks during a slow probe are not counted. */
const SLOW_PROBE_MS = 100;
/**
 * A probe counts as a fault if it is overdue by more than this. Such a delay may indicate an election, a timeout or a
 * lost lease.
 */
const STALLED_PROBE_MS = 1_000;
/**
 * The grace period after a fault: long enough for leases to expire and for the client's maximum backoff of 2 s to end.
 */
const GRACE_PERIOD_MS = TTL_MS + 3_000;
/** The time allowed for claiming a job. A slot does not count as idle during the `CLAIM_MS` before its job starts. */
const CLAIM_MS = 200;

/**
 * The value of `probe` events. A probe is one round trip over the worker's connection, and is recorded when it ends.
 * `wallMs` is the process's wall clock.
 */
export interface Probe {
  readonly worker: string;
  readonly isOk: boolean;
  readonly wallMs: number;
}

/** The value of `work` events: `invoke` when the worker starts, and `info` when it is asked to stop. */
export interface WorkerRecord {
  readonly worker: string;
  /** Number of attempts that the worker has in flight. */
  readonly running: number;
}

/**
 * The value of `attempt` events: `invoke` at the start, `info` when the handler has returned, and `fail` when it has
 * thrown.
 */
export interface AttemptRecord {
  readonly name: string;
  readonly worker: string;
  readonly token: number;
  readonly wallMs: number;
}

/** The fields of `add` events that this check needs. */
interface AddedJob {
  readonly name: string;
  readonly key?: string | undefined;
  readonly limit?: number | undefined;
  readonly afterMs?: number | undefined;
  readonly wallMs: number;
}

/**
 * The earliest time at which a job may start: `atMs` must have passed, and all wall clocks must have reached
 * `dueWallMs`.
 */
interface Readiness {
  readonly atMs: number;
  readonly dueWallMs: number;
}

interface Attempt {
  readonly worker: string;
  readonly fromMs: number;
  /**
   * When the job became ready again after this attempt. If the worker's process was killed, this is the time of the
   * process's last event.
   */
  retryReadiness: Readiness;
}

interface JobHistory extends AddedJob {
  /** When the job first became ready. Null (unknown) if the add was not acknowledged. */
  initialReadiness: Readiness | null;
  readonly attempts: Attempt[];
}

/** The state of a worker's slots in each tick, starting at `firstTick`. */
interface WorkerSlots {
  readonly worker: string;
  readonly firstTick: number;
  readonly states: readonly ('full' | 'claiming' | 'idle')[];
}

interface Stall extends Interval {
  readonly name: string;
  readonly worker: string;
  /** The part of the interval that counts towards `MAX_WAIT_MS`. */
  readonly countedMs: number;
}

export interface LivenessResult {
  readonly findings: readonly string[];
  readonly checkedMs: number;
  readonly longestWaitMs: number;
}

type Event<Value> = WorkloadEvent & { readonly value: Value };

export function checkLiveness(events: readonly WorkloadEvent[], faultFreePeriods: readonly Interval[]): LivenessResult {
  const jobs = collectJobs(events);
  const ticks = new TickClassifier(events, faultFreePeriods);
  const workers = collectWorkers(events, jobs);
  const groups = Map.groupBy(jobs, ({ key }) => key);
  const waits = jobs.flatMap((job) =>
    findWaits(job, job.key === undefined ? [] : (groups.get(job.key) ?? [])).flatMap(({ toMs, ...readiness }) =>
      workers.flatMap((slots) => findLongestStall(job.name, readiness, toMs, slots, ticks) ?? []),
    ),
  );
  const stalls = waits.filter(({ countedMs }) => countedMs > MAX_WAIT_MS).sort((a, b) => a.fromMs - b.fromMs);
  // One stall of the queue delays many jobs at several workers, and is reported once.
  let reportedUntilMs = 0;
  const findings = stalls.flatMap(({ name, worker, fromMs, toMs, countedMs }) => {
    const isReported = fromMs < reportedUntilMs;
    reportedUntilMs = Math.max(reportedUntilMs, toMs);
    if (isReported) return [];
    return (
      `The job ${name} stalled: it was ready from ${formatSeconds(fromMs)} to ${formatSeconds(toMs)} while ${worker} had a free slot. ` +
      `No fault or slow round trip explains ${formatSeconds(countedMs)} of that.`
    );
  });
  const longestWaitMs = waits.reduce((max, { countedMs }) => Math.max(max, countedMs), 0);
  return { findings, checkedMs: ticks.checkedMs, longestWaitMs };
}

/**
 * Uses the fault-free periods and the probes to classify each tick:
 * - `disturbed`: a fault affected the tick.
 * - `slow`: a probe was late.
 * - `checked`: waiting time in this tick counts towards `MAX_WAIT_MS`.
 */
class TickClassifier {
  readonly #states: ('disturbed' | 'slow' | 'checked')[];
  /** For each tick, the offset of the slowest wall clock from the shared monotonic clock. */
  readonly #clockOffsetsMs: number[];

  constructor(events: readonly WorkloadEvent[], faultFreePeriods: readonly Interval[]) {
    const length = toTick(events.at(-1)?.atMs ?? 0) + 1;
    this.#states = Array.from({ length }, () => 'disturbed');
    this.#clockOffsetsMs = Array.from({ length }, () => Number.POSITIVE_INFINITY);
    for (const { fromMs, toMs } of faultFreePeriods)
      this.#states.fill('checked', toTick(fromMs + GRACE_PERIOD_MS) + 1, toTick(toMs));
    const previousMs = new Map<string, number>();
    for (const { atMs, value } of filterEvents<Probe>(events, 'probe')) {
      const fromMs = previousMs.get(value.worker) ?? atMs;
      previousMs.set(value.worker, atMs);
      const lateMs = atMs - fromMs - PROBE_EVERY_MS;
      for (let tick = toTick(fromMs); tick <= toTick(atMs); tick++) {
        this.#clockOffsetsMs[tick] = Math.min(this.#clockOffsetsMs[tick] as number, value.wallMs - atMs);
        if (lateMs > SLOW_PROBE_MS && this.#states[tick] === 'checked') this.#states[tick] = 'slow';
      }
      if (!value.isOk || lateMs > STALLED_PROBE_MS) {
        this.#states.fill('disturbed', toTick(fromMs), toTick(atMs + GRACE_PERIOD_MS) + 1);
      }
    }
    for (const [tick, offsetMs] of this.#clockOffsetsMs.entries()) {
      if (!Number.isFinite(offsetMs)) this.#states[tick] = 'disturbed';
    }
  }

  get checkedMs(): number {
    return this.#states.filter((state) => state === 'checked').length * TICK_MS;
  }

  stateAt(tick: number): 'disturbed' | 'slow' | 'checked' {
    return this.#states[tick] ?? 'disturbed';
  }

  slowestClockAt(tick: number): number {
    return tick * TICK_MS + (this.#clockOffsetsMs[tick] ?? 0);
  }
}

function collectJobs(events: readonly WorkloadEvent[]): JobHistory[] {
  const jobs = new Map<string, JobHistory>();
  const attempts = new Map<string, Attempt>();
  const lastEventMs = new Map(events.map(({ process, atMs }) => [process, atMs]));
  // The queue may measure a delay from a clock's highest reading, even after that clock was set back.
  const maxWallMs = new Map<string, number>();
  for (const { process, type, f, value, atMs } of events as readonly Event<AddedJob & AttemptRecord>[]) {
    if (f !== 'add' && f !== 'attempt' && f !== 'probe') continue;
    const wallMs = Math.max(value.wallMs, maxWallMs.get(process) ?? value.wallMs);
    maxWallMs.set(process, wallMs);
    const readyAfter = (delayMs = 0): Readiness => ({ atMs, dueWallMs: delayMs === 0 ? 0 : wallMs + delayMs });
    const job = jobs.get(value.name);
    if (f === 'add' && job === undefined) jobs.set(value.name, { ...value, initialReadiness: null, attempts: [] });
    if (f === 'add' && type === 'ok' && job !== undefined) job.initialReadiness = readyAfter(value.afterMs);
    if (f !== 'attempt') continue;
    const id = `${value.worker} ${value.name} ${value.token}`;
    const attempt = attempts.get(id) ?? {
      worker: value.worker,
      fromMs: atMs,
      retryReadiness: { atMs: lastEventMs.get(process) ?? atMs, dueWallMs: 0 },
    };
    attempts.set(id, attempt);
    if (type === 'invoke') job?.attempts.push(attempt);
    else attempt.retryReadiness = readyAfter(type === 'fail' ? RETRY_DELAY_MS : 0);
  }
  return [...jobs.values()];
}

function collectWorkers(events: readonly WorkloadEvent[], jobs: readonly JobHistory[]): WorkerSlots[] {
  const lastProbeMs = new Map(filterEvents<Probe>(events, 'probe').map(({ value, atMs }) => [value.worker, atMs]));
  const attemptsByWorker = Map.groupBy(
    jobs.flatMap(({ attempts }) => attempts),
    ({ worker }) => worker,
  );
  return [...Map.groupBy(filterEvents<WorkerRecord>(events, 'work'), ({ value }) => value.worker)].map(
    ([worker, [start, stop]]) => {
      const firstTick = toTick(start?.atMs ?? 0) + 1;
      const length = Math.max(0, toTick(stop?.atMs ?? lastProbeMs.get(worker) ?? 0) - firstTick);
      const states = Array.from({ length }, (): WorkerSlots['states'][number] => 'idle');
      const attemptsInFlight = states.map(() => 0);
      const toIndex = (ms: number): number => Math.max(0, toTick(ms) - firstTick);
      const attempts = attemptsByWorker.get(worker) ?? [];
      for (const { fromMs } of attempts) states.fill('claiming', toIndex(fromMs - CLAIM_MS), toIndex(fromMs) + 1);
      for (const { fromMs, retryReadiness } of attempts) {
        for (let index = toIndex(fromMs); index <= toIndex(retryReadiness.atMs) && index < length; index++) {
          attemptsInFlight[index] = (attemptsInFlight[index] as number) + 1;
          if ((attemptsInFlight[index] as number) >= CONCURRENCY) states[index] = 'full';
        }
      }
      return { worker, firstTick, states };
    },
  );
}

/** Returns the intervals in which the job waited to start. Jobs that never start are left to the safety check. */
function findWaits(job: JobHistory, group: readonly JobHistory[]): (Readiness & { readonly toMs: number })[] {
  const [firstAttempt] = job.attempts;
  const retries = job.attempts
    .slice(1)
    .map(({ fromMs }, index) => ({ ...(job.attempts[index] as Attempt).retryReadiness, toMs: fromMs }));
  if (firstAttempt === undefined || job.initialReadiness === null) return retries;
  const { atMs, dueWallMs } = job.initialReadiness;
  const freeIntervals = intervalsWithFreeSlot(group, job.limit ?? 1, { fromMs: atMs, toMs: firstAttempt.fromMs });
  return [...freeIntervals.map(({ fromMs, toMs }) => ({ atMs: fromMs, dueWallMs, toMs })), ...retries];
}

/**
 * Returns the parts of `bounds` in which the group had a free slot, but no job started. A group is the set of jobs with
 * the same key. It has `limit` slots, which are separate from the workers' slots. A job occupies a group slot from the
 * start of its first attempt to the end of its last.
 */
function intervalsWithFreeSlot(group: readonly JobHistory[], limit: number, bounds: Interval): Interval[] {
  const changes = group.flatMap(({ attempts }) => {
    const [fromMs = 0, toMs = 0] = [attempts[0]?.fromMs, attempts.at(-1)?.retryReadiness.atMs];
    if (toMs <= bounds.fromMs || fromMs >= bounds.toMs) return [];
    return [
      { atMs: Math.max(fromMs, bounds.fromMs), change: 1 },
      { atMs: Math.min(toMs, bounds.toMs), change: -1 },
    ];
  });
  const intervals: Interval[] = [];
  let [fromMs, usedSlots] = [bounds.fromMs, 0];
  for (const { atMs, change } of [...changes.sort((a, b) => a.atMs - b.atMs), { atMs: bounds.toMs, change: 0 }]) {
    // A job that ends while a slot is already free does not interrupt the wait.
    if (usedSlots >= limit || change >= 0) {
      if (usedSlots < limit) intervals.push({ fromMs, toMs: atMs });
      fromMs = atMs;
    }
    usedSlots += change;
  }
  return intervals;
}

/** Returns the longest interval before `toMs` in which the job was ready and the worker always had a free slot. */
function findLongestStall(
  name: string,
  readiness: Readiness,
  toMs: number,
  slots: WorkerSlots,
  ticks: TickClassifier,
): Stall | null {
  const { worker, firstTick, states } = slots;
  const endTick = Math.min(toTick(toMs), firstTick + states.length);
  let fromTick = Math.max(toTick(readiness.atMs) + 1, firstTick);
  let countedMs = 0;
  let longest: Stall | null = null;
  for (let tick = fromTick; tick < endTick; tick++) {
    const [slotState, tickState] = [states[tick - firstTick], ticks.stateAt(tick)];
    if (slotState === 'full' || tickState === 'disturbed' || ticks.slowestClockAt(tick) < readiness.dueWallMs) {
      [fromTick, countedMs] = [tick + 1, 0];
    } else if (slotState === 'idle' && tickState === 'checked') {
      countedMs += TICK_MS;
      if (longest !== null && countedMs <= longest.countedMs) continue;
      longest = { name, worker, fromMs: fromTick * TICK_MS, toMs: (tick + 1) * TICK_MS, countedMs };
    }
  }
  return longest;
}

export function filterEvents<Value>(events: readonly WorkloadEvent[], f: string): Event<Value>[] {
  return events.filter((event) => event.f === f) as Event<Value>[];
}

function toTick(ms: number): number {
  return Math.floor(ms / TICK_MS);
}

export function formatSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}
