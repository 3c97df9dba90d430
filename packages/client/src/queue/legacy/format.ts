/**
 * The queue's second legacy storage layout, in which each job is one key that moves between prefixes. It is still
 * supported because old and new releases may run side by side during a deployment.
 *
 * Jobs with the same `key` form a group. A group limits its concurrency with slots, and its jobs wait in a backlog
 * until they are admitted to a slot. The keys below `queues/NAME/` are:
 *
 * - `due/SORT_KEY`: a job that is ready or delayed.
 * - `next/SORT_KEY`: a ready or delayed job that holds a group slot.
 * - `high/SORT_KEY` and `low/SORT_KEY`: these replace `due/` and `next/` for a job with high or low priority.
 * - `lines/GROUP/SORT_KEY`: a job in the backlog of its group.
 * - `turns/GROUP`: the names of the group's slots in use, separated by commas. A slot's name is the sort key that its
 *   job had in the backlog.
 * - `calls/GROUP/SORT_KEY`: a wake-up (a request to admit more jobs), written when the job with that sort key joins the
 *   backlog or finishes.
 * - `calls/GROUP/more`: a wake-up for any other reason.
 * - `workers/WORKER`: a worker's registration. WORKER is a hexadecimal ID.
 * - `taken/WORKER/NUMBER/`: a list of claimed jobs. Below it, the key `POSITION` marks the job at that list position
 *   as ended, and `progress/POSITION` holds that job's progress.
 */
import { type Operation, put } from '../../store/operations.ts';
import type { Entry, Span } from '../../store/types.ts';
import type { Payload } from '../entries.ts';
import { extractSortKey, parseDueMs } from '../sort-keys.ts';

export interface LegacyJob extends Payload {
  /** The name of the job's group slot. `turn` is the stored field name. */
  readonly turn?: string | undefined;
  readonly attempt?: number | undefined;
  readonly crashes?: number | undefined;
  readonly error?: string | undefined;
}

export type LegacyClaimList = readonly (readonly [sortKey: string, job: LegacyJob])[];

export class LegacyKeys {
  /** The prefix of ready or delayed jobs that hold no group slot. */
  readonly due: string;
  /** The prefix of ready or delayed jobs that hold a group slot. */
  readonly next: string;
  readonly high: string;
  readonly low: string;
  readonly backlog: string;
  readonly wakeups: string;
  readonly workers: string;
  readonly claims: string;
  /** The jobs of the first layout (`first-layout.ts`). */
  readonly firstLayoutJobs: string;

  /** `root` is the queue's key prefix, which includes the encoded `name`. */
  constructor(name: string, root: string) {
    this.due = `${root}due/`;
    this.next = `${root}next/`;
    this.high = `${root}high/`;
    this.low = `${root}low/`;
    this.backlog = `${root}lines/`;
    this.wakeups = `${root}calls/`;
    this.workers = `${root}workers/`;
    this.claims = `${root}taken/`;
    this.firstLayoutJobs = `queues/${name}/jobs/`;
  }

  get allPrefixes(): readonly string[] {
    return [...this.waitingPrefixes, this.backlog, this.wakeups, this.workers, this.claims, this.firstLayoutJobs];
  }

  /** The prefixes of jobs that are waiting for a worker or for their due time. */
  get waitingPrefixes(): readonly string[] {
    return [this.high, this.next, this.due, this.low];
  }

  /** The key range of all registrations. It ends at `g`, after all hexadecimal IDs, to exclude `workers/paused`. */
  get registrations(): Span {
    return { from: this.workers, to: `${this.workers}g` };
  }

  waitingKey({ turn, priority }: Pick<LegacyJob, 'turn' | 'priority'>, sortKey: string): string {
    return `${this[priority ?? (turn === undefined ? 'due' : 'next')]}${sortKey}`;
  }

  /** Stores a job that has no slot. `text` is the JSON of a `LegacyJob`. */
  add(sortKey: string, { key, priority }: Pick<LegacyJob, 'key' | 'priority'>, text: string | Uint8Array): Operation[] {
    // A delayed job joins its group when it is due.
    if (key === undefined || parseDueMs(sortKey) > 0) return [put(this.waitingKey({ priority }, sortKey), text)];
    return this.joinGroup(sortKey, key, text);
  }

  joinGroup(sortKey: string, groupKey: string, text: string | Uint8Array): Operation[] {
    const group = encodeURIComponent(groupKey);
    return [put(`${this.backlog}${group}/${sortKey}`, text), this.putWakeUp(group, sortKey)];
  }

  /** Releases the job's group slot. It is idempotent. */
  releaseSlot({ key, turn }: LegacyJob): Operation[] {
    return key === undefined || turn === undefined ? [] : [this.putWakeUp(encodeURIComponent(key), turn)];
  }

  putWakeUp(group: string, sortKey: string): Operation {
    return put(`${this.wakeups}${group}/${sortKey}`, '');
  }
}

export function parseLegacyJob(entry: Entry): LegacyJob {
  const value = parseValue(entry);
  const isJob = typeof (value as Partial<LegacyJob> | null)?.id === 'string';
  return isJob ? (value as LegacyJob) : { id: extractSortKey(entry.key), value };
}

/**
 * Parses a value as JSON, or else returns its raw text. Invalid JSON occurs only if a program wrote the queue's keys
 * directly.
 */
export function parseValue(entry: Entry): unknown {
  try {
    return entry.json();
  } catch {
    return new TextDecoder().decode(entry.bytes);
  }
}
