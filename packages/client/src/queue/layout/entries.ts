/** The two stored parts of a job: its payload, which only its steps change, and its scheduling entry, which moves between key prefixes. */

import { MAX_ERROR_LENGTH } from '../../recipes/shared/error-text.ts';
import { type Condition, del, key, type Operation, put } from '../../store/operations.ts';
import type { Entry, FinishedStep, Priority } from '../../store/types.ts';
import type { QueueKeys } from './keys.ts';
import { extractSortKey, parseDueMs, parseTimestamp } from './sort-keys.ts';

/** Longer ids and group keys are hashed, so that they cannot make a worker's transaction too large (Q10 in SPEC.md). */
const MAX_NAME_LENGTH = 512;
/** An entry records its payload's size only if the payload has at least this length. */
export const SMALL_PAYLOAD_BYTES = 10_000;
/**
 * Payloads of at least this length are padded to reserve space for an error message. As a result, `add` immediately
 * rejects a job that would later be too large to dead-letter.
 */
const LARGE_PAYLOAD_BYTES = 200_000;
const PADDING_BYTES = 14 * MAX_ERROR_LENGTH;

export const OUTCOME_UNKNOWN_ADVICE = 'The job may have been added. With an id, it can safely be added again.';

/** The options of `add` that are stored with a job, and kept if it is dead-lettered. */
export interface StoredJobOptions {
  /** The group key. Jobs with the same key share a concurrency limit. */
  readonly key?: string | undefined;
  /** The option `concurrency`. `atOnce` is the stored field name. Default: 1. */
  readonly atOnce?: number | undefined;
  readonly priority?: Exclude<Priority, 'normal'> | undefined;
}

export interface Payload extends StoredJobOptions {
  /** The job's id. It is stored in the payload only if it is too long to be part of the payload's storage key. */
  readonly id: string;
  /**
   * The tracing span in which the job was added, in W3C Trace Context format, or the steps once the job has begun one.
   * They share this field, because the previous release copies no unknown field into a dead letter, or back.
   */
  readonly trace?: string | StoredSteps | undefined;
  readonly value: unknown;
}

export interface StoredSteps {
  /** The span in which the job was added. */
  readonly parent?: string | undefined;
  /** The job's first sort key, which starts its idempotency keys. `retry` gives the job a new path, but keeps this. */
  readonly origin: string;
  readonly steps: readonly FinishedStep[];
}

export function hasBegunSteps(trace: Payload['trace']): trace is StoredSteps {
  return typeof trace === 'object';
}

export interface NewJob extends Omit<Payload, 'value'> {
  readonly sortKey: string;
  /** The value as JSON. */
  readonly json: string;
  /** As in `JobEntry`. Workers that have not been upgraded search the payloads for it. */
  readonly turn?: string | undefined;
}

/** Everything that workers need to schedule a job without reading its payload. */
export interface JobEntry {
  readonly sortKey: string;
  /** The job's unique path (JOB in `keys.ts`), made of its encoded id and its original sort key. */
  readonly job: string;
  readonly priority?: StoredJobOptions['priority'];
  /** GROUP in `keys.ts`: the job's `key` option, encoded. */
  readonly group?: string | undefined;
  /** The concurrency limit of the job's group. Default: 1. */
  readonly limit?: number | undefined;
  /** Whether the job holds one of its group's concurrency slots. */
  readonly isAdmitted?: true | undefined;
  /** When the job joined its group's backlog. Set when the job gets a slot, and cleared if its sort key changes. */
  readonly joinedMs?: number | undefined;
  /** Replaces `isAdmitted` while the group's slots are a list of names (see `migrations/slot-lists.ts`). */
  readonly turn?: string | undefined;
  /** The number of attempts used so far. */
  readonly attempt?: number | undefined;
  /** The number of attempts that ended with the loss of the worker. */
  readonly crashes?: number | undefined;
  /**
   * Whether a worker died while holding this job. The job is then never prefetched, so that its next start counts as an
   * attempt (Q3 in SPEC.md).
   */
  readonly isSuspect?: true | undefined;
  readonly hasError?: true | undefined;
  /** The approximate payload size. It is set for payloads with steps, and for those of at least `SMALL_PAYLOAD_BYTES`. */
  readonly bytes?: number | undefined;
}

export function encodeName(name: string): string {
  const encoded = encodeURIComponent(name);
  if (encoded.length <= MAX_NAME_LENGTH) return encoded;
  // Two rounds of FNV-1a with different multipliers. `#` marks a hashed name, because URI encoding escapes any other.
  let [first, second] = [0x811c9dc5, 0x811c9dc5];
  for (let index = 0; index < encoded.length; index++) {
    first = Math.imul(first ^ encoded.charCodeAt(index), 0x01000193);
    second = Math.imul(second ^ encoded.charCodeAt(index), 0x5bd1e995);
  }
  return `${encoded.slice(0, MAX_NAME_LENGTH)}#${(first >>> 0).toString(36)}.${(second >>> 0).toString(36)}`;
}

/** Returns the entry of a job that is not stored yet, and the operation that stores its payload. */
export function createJob(
  keys: QueueKeys,
  job: NewJob,
  shouldPad = true,
): { readonly entry: JobEntry; readonly payload: Operation } {
  const { id, sortKey, trace, priority, atOnce, json } = job;
  const encodedId = encodeName(id);
  const metadata = {
    id: encodedId.includes('#') ? id : undefined,
    key: job.key,
    atOnce,
    priority,
    trace,
    turn: job.turn,
  };
  const text = formatJob(metadata, json, shouldPad);
  const entry: JobEntry = {
    sortKey,
    // A generated id equals the sort key, so it is stored only once.
    job: `${encodedId}/${encodedId === sortKey ? '' : sortKey}`,
    priority,
    group: job.key === undefined ? undefined : encodeName(job.key),
    limit: atOnce,
    bytes: text.length < SMALL_PAYLOAD_BYTES ? undefined : text.length,
  };
  return { entry, payload: put(`${keys.payloads}${entry.job}`, text) };
}

/** Serializes `metadata` with an added field `value`, whose content is the already serialized `json`. */
export function formatJob(metadata: object, json: string, shouldPad = true): string {
  const fields = JSON.stringify(metadata).slice(1, -1);
  const text = `{${fields}${fields === '' ? '' : ','}"value":${json}}`;
  return shouldPad && text.length >= LARGE_PAYLOAD_BYTES ? text + ' '.repeat(PADDING_BYTES) : text;
}

export function parsePayload(jobPath: string, stored: Entry): Payload {
  const payload: Partial<Payload> = parseObject<Payload>(stored) ?? { value: new TextDecoder().decode(stored.bytes) };
  return {
    ...payload,
    id: payload.id ?? decodeURIComponent(jobPath.slice(0, jobPath.indexOf('/'))),
    value: payload.value,
  };
}

/**
 * Parses a JSON object. Returns null for any other value, which can occur only if a program wrote the queue's keys
 * directly.
 */
export function parseObject<T>(stored: Entry): Partial<T> | null {
  try {
    const value = stored.json<Partial<T> | null>();
    return typeof value === 'object' ? value : null;
  } catch {
    return null;
  }
}

export function withSortKey(entry: JobEntry, sortKey: string): JobEntry {
  return { ...entry, sortKey, joinedMs: undefined };
}

/** Returns the time at which a job started waiting. Time spent in its group's backlog counts as waiting. */
export function waitingSinceMs({ sortKey, joinedMs }: Pick<JobEntry, 'sortKey' | 'joinedMs'>): number {
  return joinedMs ?? parseTimestamp(sortKey);
}

export function parseOriginalSortKey(jobPath: string): string {
  return extractSortKey(jobPath) || jobPath.slice(0, -1);
}

/**
 * Returns the fields to store in an entry's value. A job without options needs none, because the sort key is part of
 * the entry's key.
 */
export function toStoredFields({ sortKey, job, ...fields }: JobEntry): Partial<JobEntry> {
  return job === `${sortKey}/` ? fields : { ...fields, job };
}

export function fromStoredFields(sortKey: string, fields: Partial<JobEntry> | null): JobEntry {
  return { job: `${sortKey}/`, ...fields, sortKey };
}

export function parseEntry(stored: Entry): JobEntry {
  return fromStoredFields(extractSortKey(stored.key), stored.bytes.length === 0 ? null : parseObject<JobEntry>(stored));
}

export function putEntry(prefix: string, entry: JobEntry): Operation {
  const text = JSON.stringify(toStoredFields(entry));
  return put(`${prefix}${entry.sortKey}`, text === '{}' ? '' : text);
}

/**
 * Stores an entry among the delayed jobs or in the ready index. If the job belongs to a group, it must either be
 * delayed or already hold a slot.
 */
export function putWaiting(keys: QueueKeys, entry: JobEntry): Operation {
  return putEntry(parseDueMs(entry.sortKey) > 0 ? keys.delayed : keys.lane(entry.priority), entry);
}

/** Records a job's new sort key, so that its entry can be found by the job's id. */
export function putNewSortKey(keys: QueueKeys, { job, sortKey }: JobEntry): Operation {
  return put(`${keys.newSortKeys}${job}`, sortKey);
}

export function jobExists(keys: QueueKeys, { job }: JobEntry): Condition {
  return key(`${keys.payloads}${job}`).exists();
}

/** Deletes all keys of a job except its entry. */
export function deleteJob(keys: QueueKeys, { job, sortKey, hasError }: JobEntry): Operation[] {
  const operations = [del(`${keys.payloads}${job}`)];
  if (sortKey !== parseOriginalSortKey(job)) operations.push(del(`${keys.newSortKeys}${job}`));
  if (hasError) operations.push(del(`${keys.errors}${job}`));
  return operations;
}
