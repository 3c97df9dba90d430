/**
 * The keys of the queue's two earlier layouts. `old-jobs.ts` moves their jobs into today's layout, and `slot-lists.ts`
 * converts the slots of their groups.
 *
 * The first layout (0.1.0) has the keys `queues/NAME/jobs/ID/PART`, where NAME is not encoded:
 * - `value`: the job's payload.
 * - `progress`: attempts so far, and how long the job must still wait.
 * - `claim`: attached to the lease of the worker that runs the job.
 * - `delay`: attached to a lease that expires when the job may start.
 * - `tick`: attached to a lease that expires after one step of a long delay.
 *
 * In the second layout (0.2.0), a job is one key that moves between prefixes below `queues/NAME/`:
 * - `due/SORT_KEY`: a job that is ready or delayed. It is in `next/` instead if it holds a slot of its group, and in
 *   `high/` or `low/` if it has that priority.
 * - `lines/GROUP/SORT_KEY`: a job in the backlog of its group.
 * - `turns/GROUP`: the names of the group's slots in use, separated by commas. A job holds its slot's name in `turn`.
 * - `calls/GROUP/NAME`: the slot with that name is free again, or the job with that sort key has joined the backlog.
 * - `workers/WORKER`: a worker's registration.
 * - `taken/WORKER/NUMBER/`: a list of claimed jobs. Below it, the key `POSITION` marks a job of the list as ended.
 *
 * Releases up to 0.8.0 convert a job only when a worker is about to claim it, and keep its `turn`.
 */
import type { Condition } from '../../store/operations.ts';
import type { Span } from '../../store/types.ts';
import type { QueueKeys } from '../layout/keys.ts';
import { isEmpty } from '../layout/transactions.ts';

export class OldKeys {
  readonly firstLayout: string;
  /** The prefixes of ready and delayed jobs. */
  readonly lanes: readonly string[];
  readonly backlog: string;
  readonly calls: string;
  readonly workers: string;
  readonly claims: string;

  constructor({ name, releasedSlots }: QueueKeys) {
    const root = `queues/${encodeURIComponent(name)}/`;
    this.firstLayout = `queues/${name}/jobs/`;
    this.lanes = ['high', 'next', 'due', 'low'].map((lane) => `${root}${lane}/`);
    this.backlog = `${root}lines/`;
    this.calls = releasedSlots;
    this.workers = `${root}workers/`;
    this.claims = `${root}taken/`;
  }

  /** The ranges of the lanes. A sort key starts with a digit, unlike the keys of a queue named `NAME/low`. */
  get laneSpans(): Span[] {
    return this.lanes.map((lane) => ({ from: `${lane}0`, to: `${lane}:` }));
  }

  /** Conditions that hold if all jobs are in today's layout. */
  get hasNoJobs(): Condition[] {
    const spans = [this.claims, this.backlog, this.firstLayout].map((prefix) => ({ prefix }));
    return [...this.laneSpans, ...spans].map(isEmpty);
  }

  get prefixes(): string[] {
    return [this.firstLayout, ...this.lanes, this.backlog, this.calls, this.workers, this.claims];
  }

  /** `groupKey` is the option `key` of `add`. */
  hasNoBacklog(groupKey: string): Condition {
    return isEmpty({ prefix: `${this.backlog}${encodeURIComponent(groupKey)}/` });
  }
}

/** Whether the keys under `FOLDER/SEGMENT/` may be the dead letters or ids of a stored queue named `NAME/FOLDER`. */
export function mayBeNestedQueue(segment: string): boolean {
  return segment === 'failed' || segment === 'ids';
}

/** Releases up to 0.3.0 write the process id of a sort key in lower case. Their job ids expire only with their leases. */
export function isOldSortKey(sortKey: string): boolean {
  return /[a-z]/.test(sortKey.slice(-8));
}
