/** What a service needs of Polder or of etcd. */
import type { Condition, Operation } from './operations.ts';

export type Bytes = string | Uint8Array;

/** Several keys: those that begin with `prefix`, or those from `from` to before `to`. */
export type Span = { readonly prefix: Bytes } | { readonly from: Bytes; readonly to?: Bytes | undefined };

/** '5s', '200ms', or milliseconds. */
export type Duration = number | string;

export interface RequestOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeout?: Duration | undefined;
}

export interface Entry {
  readonly key: string;
  /** The key as it is stored. Other clients may use keys that are no text, which `key` cannot show exactly. */
  readonly keyBytes: Uint8Array;
  readonly bytes: Uint8Array;
  readonly text: string;
  json<T>(): T;
  /** Revision of the last change. */
  readonly revision: number;
  readonly createRevision: number;
  /** Number of changes since the key was created. */
  readonly version: number;
  /** 0n: none. */
  readonly lease: bigint;
}

/** `revision` is the store's, even if nothing was found: a watch from `revision + 1` misses nothing. */
export interface GetResult {
  readonly entry: Entry | null;
  readonly revision: number;
}

export interface RangeResult {
  readonly entries: readonly Entry[];
  /** Whether the range has more entries than `limit`. */
  readonly more: boolean;
  /** Number of entries in the range, whatever the `limit`. */
  readonly count: number;
  readonly revision: number;
}

/** `isLast`: no further change of this revision follows, so a program can resume after it. */
export type Change =
  | {
      readonly type: 'put';
      readonly key: string;
      readonly keyBytes: Uint8Array;
      readonly revision: number;
      readonly isLast: boolean;
      readonly entry: Entry;
      readonly previous?: Entry;
    }
  | {
      readonly type: 'delete';
      readonly key: string;
      readonly keyBytes: Uint8Array;
      readonly revision: number;
      readonly isLast: boolean;
      readonly previous?: Entry;
    };

export interface Lease extends AsyncDisposable {
  readonly id: bigint;
  /** Aborted before the lease can expire. */
  readonly lost: AbortSignal;
  close(): Promise<void>;
}

/** A place that only one has at a time. */
export interface Held extends AsyncDisposable {
  /** Higher than that of every earlier holder: a fencing token. */
  readonly token: number;
  /** Aborted before the lease can expire. */
  readonly signal: AbortSignal;
  /** For transactions: they have no effect once the place is lost. */
  readonly held: Condition;
  release(): Promise<void>;
}

export interface Value<T> extends AsyncIterable<T>, AsyncDisposable {
  readonly value: T;
  readonly revision: number;
  /** False when no member with a leader has answered for 10 s. */
  readonly isCurrent: boolean;
  update(change: (value: T) => T): Promise<T>;
  close(): Promise<void>;
}

export interface Registration extends AsyncDisposable {
  /** Aborted when another service has taken the id. */
  readonly lost: AbortSignal;
  update(value: unknown): Promise<void>;
  close(): Promise<void>;
}

export interface Job<T> {
  readonly id: string;
  readonly value: T;
  readonly attempt: number;
  /** Higher than that of every earlier attempt: a fencing token. */
  readonly token: number;
  readonly signal: AbortSignal;
  readonly held: Condition;
  /** Completes the job inside a transaction of the program. */
  readonly done: Operation;
  /** Stores how far the job is, for `running`. Any value that JSON can have. */
  report(progress: unknown): Promise<void>;
  /** When the function then returns, the job waits for this long and runs again. That does not use an attempt. */
  postpone(duration: Duration): void;
}

/**
 * How an attempt ended. `again`: it has failed, and the job runs again later. `failed`: the job was given up. `interrupted`: the worker
 * has lost the job or is ending, or the job was postponed or cancelled. `waitedMs`: since the job could begin.
 */
export interface JobEnd<T> {
  readonly id: string;
  readonly value: T;
  readonly attempt: number;
  readonly outcome: 'done' | 'again' | 'failed' | 'interrupted';
  readonly error?: unknown;
  readonly waitedMs: number;
  readonly tookMs: number;
}

interface ConcurrencyAlias {
  /** @deprecated Use `concurrency`. */
  readonly atOnce?: number | undefined;
}

export interface WorkOptions<T = unknown> extends ConcurrencyAlias {
  /** When it is aborted, no new job begins, and `work` resolves after the running ones. */
  readonly signal?: AbortSignal | undefined;
  /** How many jobs run at the same time. Default: 1. */
  readonly concurrency?: number | undefined;
  /** After this many attempts, a job is listed by `failed`. Default: 5. */
  readonly attempts?: number | undefined;
  /** Longest time of an attempt. Then `job.signal` is aborted, and the attempt has failed. Default: no limit. */
  readonly timeout?: Duration | undefined;
  /**
   * Returns how long a job waits after a failed attempt. null: it is given up at once. undefined: as by default, which is 1 s after the
   * first attempt, and then twice as long each time, up to an hour.
   */
  readonly retry?: ((error: unknown, attempt: number) => Duration | null | undefined) | undefined;
  /** Called after each attempt, for logs and alerts. */
  readonly onEnd?: ((end: JobEnd<T>) => void) | undefined;
  /** Others take over the jobs of a worker that was silent for this long. Default: 10 s. */
  readonly ttl?: Duration | undefined;
}

export type Priority = 'high' | 'normal' | 'low';

export interface AddOptions extends RequestOptions, ConcurrencyAlias {
  /** With an id, repeating the call within a day adds no second job. */
  readonly id?: string | undefined;
  /** Jobs with the same key run one after the other, in the order in which they were added, by the clocks of their processes. */
  readonly key?: string | undefined;
  /** How many jobs of this key may run at the same time, at most 100. Default: 1. */
  readonly concurrency?: number | undefined;
  /** Workers take a job only when none with a higher priority may begin. Default: `normal`. */
  readonly priority?: Priority | undefined;
  /** The job does not begin earlier. */
  readonly after?: Duration | undefined;
  /** Replaces the waiting job with this `id`. If none waits, the job is added even if the id is known. */
  readonly replace?: boolean | undefined;
  /** What `transact` passes to its function. The job is then stored together with the other writes, or not at all. */
  readonly transaction?: Transaction | undefined;
}

/** One of the jobs of `addAll`. */
export type NewJob<T> = Omit<AddOptions, 'transaction' | keyof RequestOptions> & { readonly value: T };

export interface QueueOptions {
  /** All workers together start at most `limit` attempts in any time of the length `per`. Give every worker the same. */
  readonly rateLimit?: { readonly limit: number; readonly per: Duration } | undefined;
}

export interface BulkOptions {
  /** Only jobs that failed at least this long ago. */
  readonly olderThan?: Duration | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A job as `get` finds it. Times are milliseconds since 1970. */
export interface JobDetails<T> {
  readonly id: string;
  readonly state: 'waiting' | 'delayed' | 'running' | 'failed';
  readonly value: T;
  readonly key?: string | undefined;
  readonly priority?: Priority | undefined;
  /** Attempts that have started. */
  readonly attempt: number;
  /** The error of the last attempt that failed. */
  readonly error?: string | undefined;
  readonly dueMs?: number | undefined;
  readonly startedMs?: number | undefined;
  readonly failedMs?: number | undefined;
  readonly progress?: unknown;
}

export interface Queue<T> {
  /** Resolves when the job is stored. */
  add(value: T, options?: AddOptions): Promise<{ readonly id: string; readonly isNew: boolean }>;
  /** Adds any number of jobs, as fast as the store takes them. Resolves with the number of new ones. After an error, some may be stored. */
  addAll(
    jobs: Iterable<NewJob<T>> | AsyncIterable<NewJob<T>>,
    options?: { readonly signal?: AbortSignal | undefined },
  ): Promise<number>;
  /** Takes jobs and runs `perform` for each, at least once. A job whose function throws begins again later. */
  work(perform: (job: Job<T>) => unknown, options?: WorkOptions<T>): Promise<void>;
  /**
   * Lists the jobs that were given up, by their id, with their last error. `details`: also its stack and causes, if it had some. Without
   * `limit` it reads all; `fromId` begins at that job.
   */
  failed(options?: { readonly fromId?: string | undefined; readonly limit?: number | undefined }): Promise<
    readonly {
      readonly id: string;
      readonly key?: string | undefined;
      readonly value: T;
      readonly error: string;
      readonly details?: string | undefined;
      readonly attempts?: number | undefined;
      /** Milliseconds since 1970. Missing if version 0.2.0 or earlier gave the job up. */
      readonly failedMs?: number | undefined;
    }[]
  >;
  /** Counts the jobs that wait, and those that workers have taken. */
  status(): Promise<{ readonly waiting: number; readonly running: number; readonly isPaused: boolean }>;
  /**
   * Lists waiting jobs, those that begin first at the beginning, and those behind others of their key at the end. `dueMs`: since
   * 1970. `attempt`: how many attempts have begun. `error`: of the last one. Default `limit`: 100.
   */
  waiting(options?: { readonly limit?: number | undefined }): Promise<
    readonly {
      readonly id: string;
      readonly key?: string | undefined;
      readonly priority?: Priority | undefined;
      readonly value: T;
      readonly dueMs: number;
      readonly attempt: number;
      readonly error?: string | undefined;
    }[]
  >;
  /** Lists the jobs that workers have taken. */
  running(): Promise<
    readonly {
      readonly id: string;
      readonly key?: string | undefined;
      readonly value: T;
      readonly attempt: number;
      readonly progress?: unknown;
      /** When a worker claimed the job, in milliseconds since 1970. */
      readonly startedMs?: number | undefined;
    }[]
  >;
  /** Resolves with null if no such job waits, runs or has failed. */
  get(id: string): Promise<JobDetails<T> | null>;
  /** Removes a waiting job. With `running`, also a running one, whose `signal` is aborted. Resolves with false if there is none. */
  cancel(id: string, options?: { readonly running?: boolean | undefined }): Promise<boolean>;
  /** Lets a waiting job begin after this time from now. Resolves with false if no such job waits. */
  reschedule(id: string, options: { readonly after: Duration }): Promise<boolean>;
  /** Lets no worker take a job until `resume`. Jobs can still be added, and running ones end. */
  pause(): Promise<void>;
  resume(): Promise<void>;
  /** Lets a failed job begin again with its first attempt. Resolves with false if no such job has failed. */
  retry(id: string): Promise<boolean>;
  /** Removes a failed job, and frees its id. Resolves with false if no such job has failed. */
  discard(id: string): Promise<boolean>;
  /** Retries failed jobs in the order of their failures. Resolves with their number. After an error, some may have been retried. */
  retryAll(options?: BulkOptions): Promise<number>;
  /** As `retryAll`, but discards them. */
  discardAll(options?: BulkOptions): Promise<number>;
}

/** When a schedule runs: `every` so often, or at the times of a `cron` pattern in a `timeZone` such as `Europe/Amsterdam`. Default: UTC. */
export type ScheduleTimes =
  | { readonly every: Duration; readonly cron?: undefined; readonly timeZone?: undefined }
  | { readonly every?: undefined; readonly cron: string; readonly timeZone?: string | undefined };

export interface ScheduledRun extends Held {
  /** When the run was due, in milliseconds since 1970. If it makes up for several times, the first of them. */
  readonly dueMs: number;
}

export interface RateLimit {
  /** Waits until one more call is allowed. */
  take(options?: RequestOptions): Promise<void>;
}

/** An observer's word that a target is failing. */
export interface BreakerVote {
  readonly observer: string;
  readonly sequence: number;
  readonly forMs: number;
}

export interface BreakerVotes {
  cast(target: string, vote: BreakerVote): Promise<void>;
  withdraw(target: string, observer: string): Promise<void>;
  watch(target: string, listener: (votes: readonly BreakerVote[]) => void): Disposable & { release(): void };
}

export interface Transaction {
  get(key: Bytes): Promise<Entry | null>;
  range(span: Span): Promise<readonly Entry[]>;
  put(key: Bytes, value: Bytes): void;
  delete(key: Bytes): void;
  /**
   * Takes over parts of a `txn`, such as the `held` and `done` of a job. If a condition does not hold, nothing is written, and
   * `transact` fails with `Conflict`.
   */
  include(...parts: readonly (Condition | Operation)[]): void;
}

export interface TxnResult {
  readonly succeeded: boolean;
  readonly revision: number;
  /** One answer for each `get` among the operations that ran. */
  readonly read: readonly RangeResult[];
}

/** The calls that every kind of store has: a remote cluster, or a member in the same process. All recipes use only these. */
export interface BasicStore {
  get(
    key: Bytes,
    options?: RequestOptions & {
      readonly revision?: number | undefined;
      /** Lets any member serve the read from its own state, which may be stale (etcd: serializable). Default: false. */
      readonly allowStale?: boolean | undefined;
      /** @deprecated Use `allowStale`. */
      readonly mayBeOld?: boolean | undefined;
    },
  ): Promise<GetResult>;
  range(
    span: Span,
    options?: RequestOptions & { readonly limit?: number | undefined; readonly revision?: number | undefined },
  ): Promise<RangeResult>;
  put(
    key: Bytes,
    value: Bytes,
    options?: RequestOptions & { readonly lease?: Lease | undefined },
  ): Promise<{ readonly revision: number }>;
  delete(
    which: Bytes | Span,
    options?: RequestOptions,
  ): Promise<{ readonly revision: number; readonly deleted: number }>;
  txn(
    when: readonly Condition[],
    then: readonly Operation[],
    otherwise?: readonly Operation[],
    options?: RequestOptions,
  ): Promise<TxnResult>;
  watch(
    which: Bytes | Span,
    options?: {
      readonly from?: number | undefined;
      readonly previous?: boolean | undefined;
      readonly signal?: AbortSignal | undefined;
      /** Whether the process may end while the watch is open. Default: false. */
      readonly isBackground?: boolean | undefined;
    },
  ): AsyncIterable<Change>;
  /** `isRenewed` false: the lease ends after `ttl`, so its keys are timers at the servers. Default: true. */
  lease(options: { readonly ttl: Duration; readonly isRenewed?: boolean | undefined }): Promise<Lease>;
  close(): Promise<void>;
}

export interface Store extends BasicStore, AsyncDisposable {
  /** Runs `work` on one state of the store and writes what it put, unless something that it read has changed. */
  transact<T>(
    work: (t: Transaction) => Promise<T>,
    options?: RequestOptions & { readonly once?: boolean | undefined },
  ): Promise<T>;
  /**
   * Yields all entries of the span, first at once and then after each change. Registered services stay in their map while the
   * cluster is away, and until they had time to register again; `isOld` is true meanwhile.
   */
  follow(
    span: Span,
    options?: { readonly signal?: AbortSignal | undefined },
  ): AsyncIterable<ReadonlyMap<string, Entry> & { readonly isOld?: boolean }>;
  /**
   * Waits for its turn, first come, first served. The lock ends with its process, `ttl` after the last sign of life (default:
   * 10 s). `timeout` limits the wait; 0 tries once. `holders`: how many may have the lock at a time (default: 1).
   */
  lock(
    name: string,
    options?: RequestOptions & { readonly ttl?: Duration | undefined; readonly holders?: number | undefined },
  ): Promise<Held>;
  /**
   * Runs `work` whenever this process leads, until `work` ends while it leads or `signal` is aborted. `value` is what
   * others see of the leader.
   */
  lead(
    name: string,
    work: (term: Held) => unknown,
    options?: {
      readonly signal?: AbortSignal | undefined;
      readonly ttl?: Duration | undefined;
      readonly value?: string | undefined;
    },
  ): Promise<void>;
  /** Yields the leader, and again after each change. null: nobody leads. */
  leader(
    name: string,
    options?: { readonly signal?: AbortSignal | undefined },
  ): AsyncIterable<{ readonly value: string; readonly token: number } | null>;
  /** Keeps a value at hand that is stored as JSON. `parse` checks it, and `initial` counts while there is none. */
  value<T>(
    key: string,
    options: {
      readonly parse: (json: unknown) => T;
      readonly initial: T;
      /** Called when the stored value is not JSON or `parse` rejects it. The last valid value stays. */
      readonly onInvalid?: ((error: unknown) => void) | undefined;
      /** @deprecated Use `onInvalid`. */
      readonly onRefused?: ((error: unknown) => void) | undefined;
    },
  ): Promise<Value<T>>;
  /** Keeps the entry `services/SERVICE/ID` for others to `follow`, until this process ends. */
  register(
    service: string,
    id: string,
    value: unknown,
    options?: RequestOptions & { readonly ttl?: Duration | undefined },
  ): Promise<Registration>;
  /** Jobs that survive the processes that add and run them. */
  queue<T>(name: string, options?: QueueOptions): Queue<T>;
  /**
   * Runs `work` again and again, in one process at a time. A run that no process was there for, that was interrupted or that
   * failed is made up for once. `onError` gets the errors of failed runs. Default: a warning of the process.
   */
  schedule(
    name: string,
    work: (run: ScheduledRun) => unknown,
    options: ScheduleTimes & {
      readonly signal?: AbortSignal | undefined;
      readonly ttl?: Duration | undefined;
      readonly onError?: ((error: unknown) => void) | undefined;
    },
  ): Promise<void>;
  /** Allows `limit` calls in any time of the length `per`, in all processes together. */
  rateLimit(name: string, options: { readonly limit: number; readonly per: Duration }): RateLimit;
  /** For the option `votes` of `sharedBreaker` in `@polder/resilience`. */
  breakerVotes(): BreakerVotes;
}

export interface ClusterMember {
  readonly id: bigint;
  readonly name: string;
  /** URLs for clients. */
  readonly addresses: readonly string[];
  /** Learners copy the data but do not vote. */
  readonly isLearner: boolean;
}

/** `problem`: why this member cannot be used now. */
export type MemberStatus =
  | { readonly endpoint: string; readonly problem: string }
  | {
      readonly endpoint: string;
      readonly problem?: undefined;
      readonly id: bigint;
      readonly version: string;
      readonly isLeader: boolean;
      readonly isLearner: boolean;
      readonly storedBytes: number;
      /** The member's own revision, which may be behind. */
      readonly revision: number;
    };

/** A store over connections to a cluster. */
export interface RemoteStore extends Store {
  members(options?: RequestOptions): Promise<readonly ClusterMember[]>;
  /** Asks each member that the client knows. Never rejects because of a member. */
  status(): Promise<readonly MemberStatus[]>;
}

/** @deprecated Use `RequestOptions`. */
export type Waiting = RequestOptions;
/** @deprecated Use `GetResult`. */
export type Found = GetResult;
/** @deprecated Use `RangeResult`. */
export type FoundMany = RangeResult;
/** @deprecated Use `TxnResult`. */
export type TxnAnswer = TxnResult;
