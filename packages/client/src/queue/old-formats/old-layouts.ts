/** Reads the jobs of the layouts that `old-keys.ts` describes. */

import {
  type Condition,
  createdAt,
  del,
  get,
  getWithLimits,
  key,
  type Operation,
  put,
  when,
} from '../../store/operations.ts';
import type { BasicStore, Entry } from '../../store/types.ts';
import type { CallScope } from '../call-scope.ts';
import { markerKey, parseWorkerName } from '../layout/claims.ts';
import { type Payload, parseObject } from '../layout/payloads.ts';
import { extractSortKey, formatTime, parseTimestamp } from '../layout/sort-keys.ts';
import { chunk, isUnchanged } from '../layout/transactions.ts';
import { OldKeys } from './old-keys.ts';
import { readInPages } from './pages.ts';

const FIRST_LAYOUT_JOBS_PER_READ = 32;
const FIRST_LAYOUT_PARTS = ['value', 'progress', 'claim', 'delay', 'tick'];
const JOB_PAGES = { maxSize: 250 };
/** The end of a waiting job's key, after its lane or its group. Other keys belong to a queue named `NAME/lines`. */
const SORT_KEY = /^\d{15}[-_+][^/]*$/;

interface FirstLayoutProgress {
  readonly attempt: number;
  readonly error: string;
  /** The remainder of a long delay after the current tick. */
  readonly leftMs: number;
}

export interface OldJob extends Payload {
  readonly turn?: string | undefined;
  readonly attempt?: number | undefined;
  readonly crashes?: number | undefined;
  readonly error?: string | undefined;
}

export interface FoundJob {
  readonly job: OldJob;
  readonly sortKey: string;
  readonly isInBacklog?: boolean;
  /** Where the job is stored. */
  readonly prefix: string;
  readonly bytes: number;
  /** They hold as long as nobody else has moved the job. */
  readonly conditions: readonly Condition[];
  readonly removal: readonly Operation[];
}

/**
 * Yields the jobs in pages, each of which the caller must remove before it asks for the next. The holders of a group's
 * slots come before its backlog, and the backlog is in order.
 */
export async function* readOldJobs(scope: CallScope): AsyncGenerator<FoundJob[], void, void> {
  const { store } = scope.context;
  const old = new OldKeys(scope.keys);
  yield* readClaims(store, old);
  for (const lane of old.lanes) {
    for await (const page of readInPages(store, lane, JOB_PAGES))
      yield page.filter((stored) => SORT_KEY.test(stored.key.slice(lane.length))).map(parseWaitingJob);
  }
  for await (const page of readInPages(store, old.backlog, JOB_PAGES)) {
    yield page
      .filter((stored) => SORT_KEY.test(stripSegment(old.backlog, stored.key)) && isJob(parseValue(stored)))
      .map((stored) => {
        const call = `${old.calls}${stored.key.slice(old.backlog.length)}`;
        return { ...parseWaitingJob(stored), isInBacklog: true, removal: [del(stored.key), del(call)] };
      });
  }
  yield* readFirstLayout(scope, old.firstLayout);
}

function parseWaitingJob(stored: Entry): FoundJob {
  const sortKey = extractSortKey(stored.key);
  const value = parseValue(stored);
  return {
    job: isJob(value) ? value : { id: sortKey, value },
    sortKey,
    prefix: stored.key,
    bytes: stored.bytes.length + 16 * stored.key.length,
    conditions: [isUnchanged(stored.key, stored)],
    removal: [del(stored.key)],
  };
}

/** Returns the unfinished jobs of claim lists. `entries` must have all keys of those lists. */
export function parseClaims(entries: readonly Entry[]): FoundJob[] {
  const names = new Set(entries.map((entry) => entry.key));
  return entries.filter(isClaimList).flatMap((list) =>
    list.json<[sortKey: string, job: OldJob][]>().flatMap(([sortKey, job], position) => {
      const marker = markerKey(list.key, position);
      if (names.has(marker)) return [];
      return {
        // The list does not record which jobs started, so each is charged an attempt.
        job: { ...job, attempt: (job.attempt ?? 0) + 1, crashes: (job.crashes ?? 0) + 1 },
        sortKey,
        prefix: list.key,
        bytes: 3 * JSON.stringify(job).length + 16 * list.key.length,
        conditions: [createdAt(list.key, list.createRevision), key(marker).isAbsent()],
        removal: [put(marker, '')],
      };
    }),
  );
}

function isClaimList(stored: Entry): boolean {
  return stored.key.endsWith('/');
}

/** A worker that still runs loses its registration first, as if its lease had expired. */
async function* readClaims(store: BasicStore, old: OldKeys): AsyncGenerator<FoundJob[], void, void> {
  for await (const page of readInPages(store, old.claims, { keysOnly: true })) {
    for (const list of page.filter(isClaimList)) {
      const registration = `${old.workers}${parseWorkerName(old.claims, list.key)}`;
      const { read } = await store.txn([], [del(registration), get({ prefix: list.key })]);
      yield parseClaims(read.flatMap(({ entries }) => entries));
      await store.txn([], [when([createdAt(list.key, list.createRevision)], [del({ prefix: list.key })])]);
    }
  }
}

/** Whether a key has the form of a payload's in the first layout. Other keys belong to a queue named `NAME/jobs`. */
export function isFirstLayoutValue(root: string, stored: Entry): boolean {
  return stripSegment(root, stored.key) === 'value';
}

/** The keys of the job `value` in a stored queue `NAME/jobs`. They have the form of the jobs `failed` and `ids`. */
export function listAmbiguousKeys(root: string): [deadLetterKey: string, idKey: string] {
  return [`${root}failed/value`, `${root}ids/value`];
}

/** Tells the ambiguous keys apart by their values: a dead letter has an error, and a dedup key holds no JSON. */
export function belongsToNestedQueue(root: string, stored: Entry): boolean {
  const [deadLetterKey, idKey] = listAmbiguousKeys(root);
  if (stored.key === idKey) return parseValue(stored) === stored.text;
  if (stored.key !== deadLetterKey) return false;
  const record = parseObject<{ error: unknown; value: unknown }>(stored);
  return typeof record?.error === 'string' && 'value' in record;
}

/** The first layout has no timestamps. Its jobs are ordered by their revisions, and placed before all others. */
async function* readFirstLayout(
  { context: { store, clock }, keys, sortKeys }: CallScope,
  root: string,
): AsyncGenerator<FoundJob[], void, void> {
  const nowMs = clock.wallMs();
  const values: Pick<Entry, 'key' | 'createRevision'>[] = [];
  for await (const page of readInPages(store, root, { keysOnly: true }))
    for (const stored of page) if (isFirstLayoutValue(root, stored)) values.push(stored);
  values.sort((a, b) => a.createRevision - b.createRevision);
  const prefixes = values.map((value) => value.key.slice(0, -'value'.length));
  // The head is read with the jobs, so that concurrent migrations agree on it. The store counts all keys for that.
  let headMs: number | null = null;
  for (const part of chunk(prefixes, FIRST_LAYOUT_JOBS_PER_READ)) {
    const reads = part.map((prefix) => get({ prefix }));
    if (headMs === null) reads.push(getWithLimits({ prefix: keys.lane() }, { limit: 1, keysOnly: true }));
    const { read } = await store.txn([], reads);
    const head = read[part.length]?.entries[0];
    const readyAtMs: number = headMs ?? (head === undefined ? nowMs : parseTimestamp(extractSortKey(head.key)));
    if (head !== undefined) headMs = readyAtMs;
    yield part.flatMap((prefix, index) => {
      const parts = new Map(read[index]?.entries.map((stored) => [stored.key.slice(prefix.length), stored]));
      const [value, progress] = [parts.get('value'), parts.get('progress')];
      if (value === undefined || belongsToNestedQueue(root, value)) return [];
      const state = (progress && parseObject<FirstLayoutProgress>(progress)) ?? {};
      // `+` sorts before the separators of all other sort keys.
      const position = parts.has('delay')
        ? `${formatTime(nowMs + findMaxDelayMs(state))}_`
        : `${formatTime(readyAtMs)}+`;
      const id = decodeURIComponent(prefix.slice(root.length, -1));
      return {
        job: { id, attempt: state.attempt, error: state.error, value: parseValue(value) },
        sortKey: `${position}${formatTime(value.createRevision)}${sortKeys.nextSuffix()}`,
        prefix,
        bytes: value.bytes.length + (progress?.bytes.length ?? 0) + 16 * prefix.length,
        conditions: [isUnchanged(value.key, value)],
        removal: FIRST_LAYOUT_PARTS.map((name) => del(`${prefix}${name}`)),
      };
    });
  }
}

/** The first layout stores a backoff, and the next minute of a delay, only as a lease. So the job waits for all of it. */
function findMaxDelayMs({ attempt = 0, leftMs = 0 }: Partial<FirstLayoutProgress>): number {
  return attempt === 0 ? 60_000 + leftMs : 1.25 * Math.min(3_600_000, 1_000 * 2 ** (attempt - 1));
}

/** Returns what follows the first segment of `name` after `prefix`. */
function stripSegment(prefix: string, name: string): string {
  return name.slice(name.indexOf('/', prefix.length) + 1);
}

function isJob(value: unknown): value is OldJob {
  return typeof (value as Partial<OldJob> | null)?.id === 'string';
}

/** A value is no JSON only if a program wrote the queue's keys directly. It then counts as text. */
function parseValue(stored: Entry): unknown {
  try {
    return stored.json();
  } catch {
    return new TextDecoder().decode(stored.bytes);
  }
}
