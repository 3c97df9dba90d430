/**
 * Checks a run of the `jobs` workload. The safety checks in this file do not depend on deadlines, so a slow machine
 * cannot make them fail.
 */

import { formatCount, pluralize } from '../../format-count.ts';
import { checkLiveness, filterEvents, formatSeconds, type WorkerRecord } from './jobs-liveness.ts';
import type { CompletedRun, WorkloadEvent, WorkloadVerdict } from './workload.ts';

/** The transaction that completes a job also writes a key under this prefix, named after the job. */
export const DONE_PREFIX = 'chaos/done/';
/**
 * The transaction that adds a `transacted` job also writes a key under this prefix, which models a customer's order.
 */
export const ORDERS_PREFIX = 'chaos/orders/';
/**
 * The ways to add a job: without options (`plain`), to a group (`keyed`), with a delay, with a deduplication ID, or in
 * a transaction. The ID makes an add idempotent, so a `deduplicated` add is retried until a member responds.
 */
export const KINDS = ['plain', 'keyed', 'delayed', 'deduplicated', 'transacted'] as const;
/**
 * A run is conclusive only with at least this many completed jobs of each kind, and this many writes under the lock.
 */
const MIN_COMPLETED = 3;
/** A process's jobs stay in FIFO order unless that process's clock is set back by more than about a minute. */
const MAX_CLOCK_REWIND_MS = 59_000;

/**
 * The value of `add` events. `wallMs` is the process's wall clock. For `invoke` events, it is read just before the
 * call. For all other events, it is read just after the call has started.
 */
export interface AddRecord {
  readonly name: string;
  /** `bulk` marks a job that was added with `addAll`. All jobs of one such call have the same `batch`. */
  readonly kind: (typeof KINDS)[number] | 'bulk';
  readonly batch?: string | undefined;
  /** The name of the job's group, if any. */
  readonly key?: string | undefined;
  /** The concurrency limit of the job's group. Default: 1. */
  readonly limit?: number | undefined;
  readonly afterMs?: number | undefined;
  readonly wallMs: number;
}

/**
 * The value of `hold` events: an interval in which the process knew that it held a resource. A resource is the lock, a
 * job, or a slot in a job group.
 */
export interface Hold {
  /** The resource that was held. */
  readonly what: string;
  /** Maximum number of concurrent holders. Default: 1. */
  readonly limit?: number | undefined;
  readonly token: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** The value of `write` events: a transaction fenced by the lock's `held` condition. */
export interface WriteRecord {
  readonly token: number;
  readonly revision: number;
}

/** The final state of the store, by job name. */
export interface FinalState {
  readonly doneKeys: ReadonlyMap<string, { readonly version: number; readonly createRevision: number }>;
  /** Jobs that have a key under `ORDERS_PREFIX`. */
  readonly orders: ReadonlySet<string>;
  /** Jobs that are waiting or claimed. */
  readonly queued: ReadonlySet<string>;
  readonly failed: ReadonlySet<string>;
}

type Event<Value> = WorkloadEvent & { readonly value: Value };

export function checkJobs(
  { events, calm: faultFreePeriods }: Pick<CompletedRun, 'events' | 'calm'>,
  finalState: FinalState,
): WorkloadVerdict {
  const eventsNamed = <Value>(f: string): Event<Value>[] => filterEvents(events, f);
  const adds = eventsNamed<AddRecord>('add');
  // Keep the last `add` event of each job. If it is an `invoke`, the process was killed and the outcome is unknown.
  const jobs = [...new Map(adds.map((event) => [event.value.name, event])).values()];
  const writes = eventsNamed<WriteRecord>('write').filter(({ type }) => type === 'ok');
  const completedNames = new Set(eventsNamed<{ name: string }>('done').map(({ value }) => value.name));
  const kinds = [...KINDS, 'bulk'].map((kind) => ({
    kind,
    doneCount: jobs.filter(({ value }) => value.kind === kind && finalState.doneKeys.has(value.name)).length,
  }));
  const countJobs = (...types: string[]): string => formatCount(jobs.filter(({ type }) => types.includes(type)).length);
  const lossEvents = eventsNamed<Hold>('lost');
  const lostLocks = lossEvents.filter(({ value }) => value.what === 'the lock').length;
  const workerStops = eventsNamed<WorkerRecord>('work').filter(({ type }) => type === 'info');
  const liveness = checkLiveness(events, faultFreePeriods);
  return {
    findings: [
      ...jobs.flatMap((job) => checkJob(job, completedNames, finalState) ?? []),
      ...findOverlaps(eventsNamed<Hold>('hold')),
      ...findFencingViolations(writes),
      ...findFifoViolations(adds, finalState),
      ...liveness.findings,
    ],
    summary: [
      `jobs added: ${countJobs('ok')} ok, ${countJobs('fail')} failed, ${countJobs('info', 'invoke')} unknown`,
      `jobs done: ${kinds.map(({ kind, doneCount }) => `${formatCount(doneCount)} ${kind}`).join(', ')}`,
      `${pluralize(writes.length, 'write')} under the lock`,
      `holders were told of ${pluralize(lostLocks, 'lost lock')} and ${pluralize(lossEvents.length - lostLocks, 'lost job')}`,
      `${pluralize(workerStops.length, 'worker')} stopped gracefully, ${formatCount(workerStops.filter(({ value }) => value.running > 0).length)} with jobs in flight`,
      `liveness was checked for ${formatCount(Math.round(liveness.checkedMs / 1_000))} s; the longest wait with a free slot was ${formatSeconds(liveness.longestWaitMs)}`,
    ],
    isEnough:
      writes.length >= MIN_COMPLETED &&
      kinds.every(({ kind, doneCount }) => kind === 'bulk' || doneCount >= MIN_COMPLETED),
  };
}

/**
 * A job must complete exactly once if it was added, never if its add was rejected, and at most once if the outcome is
 * unknown.
 */
function checkJob(
  { type, value }: Event<AddRecord>,
  completedNames: ReadonlySet<string>,
  finalState: FinalState,
): string | null {
  const { name, kind } = value;
  const jobLabel = `The ${kind} job ${name}`;
  const completionCount = finalState.doneKeys.get(name)?.version ?? 0;
  if (completionCount > 1) return `${jobLabel} is duplicated: it was done ${completionCount} times.`;
  if (finalState.failed.has(name)) return `${jobLabel} was dead-lettered.`;
  const isQueued = finalState.queued.has(name);
  if (isQueued && completionCount === 1) return `${jobLabel} is done, and still in the queue.`;
  // Only acknowledged jobs count as stuck: an add with an unknown outcome may land after the last worker exits.
  if (isQueued && type === 'ok') return `${jobLabel} is stuck: it is still in the queue, and no worker did it.`;
  const exists = isQueued || completionCount === 1;
  if (exists && type === 'fail') return `${jobLabel} exists, although adding it failed with "notApplied".`;
  if (exists)
    return kind === 'transacted' && !finalState.orders.has(name) ? `${jobLabel} exists without its order.` : null;
  const wasAdded = type === 'ok' || completedNames.has(name) || finalState.orders.has(name);
  return wasAdded ? `${jobLabel} is lost: it was added, and is neither done nor in the queue.` : null;
}

/** Finds intervals in which a resource had more concurrent holders than its limit allows. */
function findOverlaps(events: readonly Event<Hold>[]): string[] {
  // A holder records the same hold repeatedly with a growing end time, so only its last record is kept.
  const holds = new Map(
    events.map(({ process, value }) => [`${process} ${value.what} ${value.fromMs}`, { process, ...value }]),
  );
  const holdersByResource = new Map<string, (Hold & { readonly process: string })[]>();
  const findings: string[] = [];
  for (const hold of [...holds.values()].sort((a, b) => a.fromMs - b.fromMs)) {
    const { what, limit = 1 } = hold;
    const holders = [...(holdersByResource.get(what) ?? []).filter(({ toMs }) => toMs > hold.fromMs), hold];
    holdersByResource.set(what, holders);
    if (holders.length <= limit) continue;
    const descriptions = holders.map(
      ({ process, token, fromMs, toMs }) =>
        `${process} (token ${token}) from ${formatSeconds(fromMs)} to ${formatSeconds(toMs)}`,
    );
    findings.push(
      `${holders.length === 2 ? 'Two' : holders.length} held ${what} at the same time: ${descriptions.join(', and ')}.`,
    );
  }
  return findings;
}

/** Finds fencing violations: writes whose token is older than the token of an earlier write. */
function findFencingViolations(writes: readonly Event<WriteRecord>[]): string[] {
  let newestToken = 0;
  return writes
    .toSorted((a, b) => a.value.revision - b.value.revision)
    .flatMap(({ process, value: { token, revision } }) => {
      newestToken = Math.max(newestToken, token);
      if (token === newestToken) return [];
      return `${process} wrote under the lock with token ${token} at revision ${revision}, after a holder with token ${newestToken}.`;
    });
}

/**
 * Finds jobs that completed too early. Within a group, a job may overtake at most `limit - 1` earlier jobs.
 * Job A is earlier than job B if A was stored before B's add began, or if A precedes B in a successful `addAll`. If
 * different processes added the two jobs, A must also have the lower wall-clock timestamp. Clocks can be set back, so
 * A's timestamp is the highest reading of its process's clock up to that add.
 */
function findFifoViolations(adds: readonly Event<AddRecord>[], { doneKeys }: FinalState): string[] {
  const groups = new Map<string, (AddRecord & { process: string; revision: number; latestMs: number })[]>();
  const latestWallMs = new Map<string, number>();
  const rewoundProcesses = new Set<string>();
  const findings: string[] = [];
  for (const { process, type, value } of adds) {
    const { name, key, batch, limit = 1, wallMs } = value;
    const latestMs = Math.max(wallMs, latestWallMs.get(process) ?? wallMs);
    latestWallMs.set(process, latestMs);
    if (wallMs < latestMs - MAX_CLOCK_REWIND_MS) rewoundProcesses.add(process);
    const revision = doneKeys.get(name)?.createRevision;
    if (key === undefined || revision === undefined) continue;
    const groupJobs = groups.get(key) ?? [];
    groups.set(key, groupJobs);
    const isEarlier = (other: (typeof groupJobs)[number]): boolean =>
      type === 'invoke'
        ? other.latestMs < wallMs || (other.process === process && !rewoundProcesses.has(process))
        : type === 'ok' && batch !== undefined && other.batch === batch;
    const overtakenJobs = groupJobs.filter((other) => other.revision > revision && isEarlier(other)).slice(-limit);
    if (overtakenJobs.length === limit) {
      const names = overtakenJobs.map((other) => other.name).join(', ');
      findings.push(`The job ${name} was done before ${names}, added earlier to ${key}, whose limit is ${limit}.`);
    }
    if (type === 'ok') groupJobs.push({ ...value, process, revision, latestMs });
  }
  return findings;
}
