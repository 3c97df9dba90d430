/** The contents of each part's `expected.json`. Archives are never rewritten, so a new field must be optional. */
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import type { JobDetails } from '@polder/client';
import type { MemberOptions, SessionToken } from '@polder/server';
import type { SessionData } from 'express-session';

const MAX_RECORDED_CHARS = 4_000;

/** Replaces a long text with its length and hash. All recorded values and rows pass through this function. */
export function abbreviate(text: string): string {
  if (text.length <= MAX_RECORDED_CHARS) return text;
  return `${text.length}:${createHash('sha256').update(text).digest('base64')}`;
}

/** How to start the members of a store. A data directory opens only under its cluster's and member's names. */
export interface StoreSetup {
  readonly options: Pick<MemberOptions, 'consensus' | 'storage' | 'registers' | 'autoCompactionRetention'> & {
    readonly cluster: string;
  };
  /** Member `mN` has the id N. */
  readonly names: readonly string[];
  /** Present if authentication is enabled. */
  readonly login?: { readonly name: string; readonly password: string };
}

/** A store as etcd's JSON API shows it, with keys and values in base64. */
export interface StoreContents {
  readonly revision: string;
  /** For each key: the key, value, create revision, mod revision, version and lease, separated by spaces. */
  readonly keys: readonly string[];
  /** The keys at some earlier revisions. */
  readonly history: Readonly<Record<string, readonly string[] | 'compacted'>>;
  readonly leases: Readonly<Record<string, { readonly ttl: string; readonly keys: readonly string[] }>>;
  readonly users: Readonly<Record<string, readonly string[]>>;
  readonly roles: Readonly<Record<string, readonly object[]>>;
}

export interface ExpectedStore extends StoreSetup {
  readonly store: StoreContents;
  /** The alarms that were raised when the members stopped. */
  readonly alarms: readonly string[];
}

/** The member stopped with a compaction due, which only its file `auto-compaction` tells. */
export interface ExpectedCompaction extends StoreSetup {
  /** A revision that is older than the retention, but was still readable. */
  readonly outdatedRevision: number;
  /** An earlier revision than the latest, which is within the retention. */
  readonly retainedRevision: number;
}

/** The token was saved while its session's operation was pending. That operation was then executed. */
export interface ExpectedToken<Operation> {
  readonly token: SessionToken;
  readonly operation: Operation;
  /** The revision of a put, or the result of a command. */
  readonly result: number;
}

export type ExpectedStoreToken = StoreSetup & ExpectedToken<{ readonly key: string; readonly value: string }>;

export interface ExpectedRegisters extends StoreSetup {
  /** Values in base64. Null stands for a deleted or expired register. */
  readonly values: Readonly<Record<string, string | null>>;
  readonly siblings: Readonly<Record<string, readonly string[]>>;
  /** The causal token of the writer's session, in base64. */
  readonly token: string;
}

export interface ExpectedSessions extends StoreSetup {
  /** The data of each live session, by its id. */
  readonly live: Readonly<Record<string, SessionData>>;
  /** The data that each session had before its logout. */
  readonly loggedOut: Readonly<Record<string, SessionData>>;
}

export interface ExpectedJob {
  readonly id: string;
  /** JSON. */
  readonly value: string;
  /** The number of the job's next attempt, if the writer knew it. */
  readonly attempt?: number;
}

export interface ExpectedQueue {
  readonly isPaused: boolean;
  /** Jobs that are due, including those of a dead worker. */
  readonly ready: readonly ExpectedJob[];
  readonly delayed: readonly ExpectedJob[];
  readonly failed: readonly (ExpectedJob & { readonly error: string })[];
  /** Sequences of ready jobs' ids. The jobs of each sequence must start in that order. */
  readonly sequences: readonly (readonly string[])[];
}

export interface ExpectedQueues extends StoreSetup {
  readonly prefix: string;
  readonly queues: Readonly<Record<string, ExpectedQueue>>;
}

/** The jobs of the queue `orders` have finished their step `charge`. The job `failed` is dead-lettered. */
export interface ExpectedJobSteps extends StoreSetup {
  /** The step's result, by the job's id. */
  readonly receipts: Readonly<Record<string, string>>;
}

/** The jobs of `workflow-program.ts`. */
export interface ExpectedWorkflows extends StoreSetup {
  /** What `get` returned, without the opaque `handle`, by queue and id. */
  readonly jobs: Readonly<
    Record<'orders' | 'parts' | 'exports', Readonly<Record<string, Omit<JobDetails<string>, 'handle'> | null>>>
  >;
  /** The ids of the unfinished children, by their values. */
  readonly childIds: Readonly<Record<string, string>>;
  /** The key of each step that has started, by `JOB/STEP`. */
  readonly idempotencyKeys: Readonly<Record<string, string>>;
}

/** Uses V8's format, because JSON cannot hold every state. */
export const encodeState = (state: unknown): string => serialize(state).toString('base64');
export const decodeState = (text: string): unknown => deserialize(Buffer.from(text, 'base64'));

export interface ExpectedMachine {
  /** The result of `encodeState`. */
  readonly state: string;
}

export interface ExpectedSkip extends ExpectedMachine {
  /** The skipped entries, which the log still holds. */
  readonly skipEntries: number[];
}

export interface ExpectedSqlite {
  /** The migrations that have run. */
  readonly migrations: readonly string[];
  /** For each query, its rows as JSON arrays. */
  readonly rows: Readonly<Record<string, readonly string[]>>;
  /** A statement that has not run. It inserts into the table `orders`, and must be assigned `nextId`. */
  readonly insert: string;
  readonly nextId: number;
}

export interface ExpectedMigrationFolder {
  /** The contents of the applied files, by file name. Their numbers are multiples of ten. */
  readonly files: Readonly<Record<string, string>>;
  /** The rows of the table `steps`, to which each migration adds its number. */
  readonly steps: readonly string[];
}

export interface ExpectedMigrationList {
  /** The functions that `migrateFunctions` has applied. */
  readonly names: readonly string[];
}

/** The successor `squash` was recorded without running, in place of the migration `first`. */
export interface ExpectedSquash {
  readonly squash: { readonly name: string; readonly sql: string };
}
