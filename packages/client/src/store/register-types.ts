import type { DurationWithUnit } from '../support/duration.ts';
import type { Bytes, Entry, RequestOptions } from './types.ts';

export type ConsistencyLevel = 'weak' | 'eventual' | 'causal' | 'strong';

export interface RegisterReadOptions extends RequestOptions {
  /** Default: `eventual`, or `causal` in a session. */
  readonly level?: ConsistencyLevel | undefined;
  /**
   * The level at which a strong request is served without a majority: after half of the timeout, or at once if the member
   * knows that it has none. With `eventual`, a write with `copies` then settles for fewer.
   */
  readonly degradeTo?: Exclude<ConsistencyLevel, 'strong'> | undefined;
}

export interface RegisterWriteOptions extends RegisterReadOptions {
  /** The value expires this long after the write. Strong writes cannot expire. Default: never. */
  readonly ttl?: DurationWithUnit | undefined;
  /** How many members must hold an eventual or causal write before it is acknowledged. Default: a majority, or 1 if `level` is given. */
  readonly copies?: number | 'majority' | undefined;
}

export interface RegisterEntry extends Pick<Entry, 'key' | 'bytes' | 'text' | 'json'> {
  /** Identifies the write that stored the value. */
  readonly tag: string;
  /** The time that was left at the read, or null if the value never expires. */
  readonly ttlMs: number | null;
}

/** How a request was served. */
export interface RegisterResult {
  readonly level: ConsistencyLevel;
  /** Whether `degradeTo` was used: the level is lower than requested, or fewer members hold the write. */
  readonly isDegraded: boolean;
  /** The IDs of the members that took part. */
  readonly reached: readonly number[];
  /** The member had every durable write older than this, or null if it knows no such bound. */
  readonly stalenessMs: number | null;
  /** Continues the session with `session(token)`. Null unless the request was causal or part of a session. */
  readonly token: string | null;
}

export interface RegisterListOptions extends RegisterReadOptions {
  /** Called before the entries of each page, with how it was served. */
  readonly onPage?: ((result: RegisterResult) => void) | undefined;
}

/** The state of the registers at one member. */
export interface RegisterMemberStatus {
  /** The member's client address, or null for a member in this process. */
  readonly address: string | null;
  /** `joining` means that the member does not count in majorities yet. */
  readonly state: string;
  /** The number of keys, including tombstones. */
  readonly records: number;
  readonly tombstones: number;
  readonly liveBytes: number;
  /** How many writes the member has from each origin, which is `member#directory`. */
  readonly vector: Readonly<Record<string, number>>;
  readonly stalenessMs: number | null;
  /** A peer is `away` if it has not answered for three seconds. */
  readonly peers: readonly { readonly name: string; readonly id: number; readonly away: boolean }[];
  readonly isInMinority: boolean;
  readonly clock: 'trusted' | 'ahead' | 'behind';
}

/** The leaderless store of a Polder cluster (docs/guides/registers.md). All methods fail with a `ClientError`. */
export interface Registers {
  /**
   * `entry` is null if the key is missing or has expired.
   *
   * @param key At most 4,096 bytes of UTF-8, including the connection's `prefix`.
   * @param options The consistency level, and the call's timeout and abort signal.
   */
  read(key: string, options?: RegisterReadOptions): Promise<RegisterResult & { readonly entry: RegisterEntry | null }>;
  /**
   * Creates or overwrites a register.
   *
   * @param key At most 4,096 bytes of UTF-8, including the connection's `prefix`.
   * @param value Bytes, or a string, which is stored as UTF-8. At most 1 MiB.
   * @param options The consistency level, copies and expiry, and the call's timeout and abort signal.
   */
  write(key: string, value: Bytes, options?: RegisterWriteOptions): Promise<RegisterResult>;
  /**
   * Deletes a register.
   *
   * @param key At most 4,096 bytes of UTF-8, including the connection's `prefix`.
   * @param options The consistency level and copies, and the call's timeout and abort signal.
   */
  delete(key: string, options?: Omit<RegisterWriteOptions, 'ttl'>): Promise<RegisterResult>;
  /**
   * Reads the concurrent values of a key in a `siblings` bucket, latest first.
   *
   * @param key At most 4,096 bytes of UTF-8, including the connection's `prefix`.
   * @param options The consistency level, and the call's timeout and abort signal.
   */
  siblings(
    key: string,
    options?: RegisterReadOptions,
  ): Promise<RegisterResult & { readonly siblings: readonly RegisterEntry[] }>;
  /**
   * Replaces the siblings of a key with the result of `merge`. Updates of one key through one connection take turns.
   * The timeout applies to that wait, the read and the write.
   *
   * @param key A key in a `siblings` bucket.
   * @param merge Called once with the siblings (none, one or several). Returns the new value, or null to delete them. A
   *   retry may store its result twice, so merging a value with itself must change nothing.
   * @param options The consistency level, copies and expiry, and the call's timeout and abort signal.
   */
  update(
    key: string,
    merge: (siblings: readonly RegisterEntry[]) => Bytes | null | Promise<Bytes | null>,
    options?: RegisterWriteOptions,
  ): Promise<RegisterResult>;
  /**
   * Yields the values under a prefix in key order, one entry for each sibling.
   *
   * @param span The keys to list. Registers support only a prefix, not `from` and `to`.
   * @param options The consistency level, a page callback, an abort signal, and the timeout for each page.
   */
  entries(
    span: {
      /** The start of the keys. An empty string selects all keys. */
      readonly prefix: string;
    },
    options?: RegisterListOptions,
  ): AsyncIterable<RegisterEntry>;
  /**
   * Reads a prefix every second, causally by default, and yields its entries at first and whenever they have changed.
   * `isOld` marks entries from a member that is cut off from the majority, and the last entries while no member
   * answers.
   *
   * @param span The keys to follow. Each poll reads all of them, so keep them few. None may have several siblings.
   * @param options The consistency level, the timeout for each page, and a signal that ends the iteration.
   */
  follow(
    span: {
      /** The start of the keys. An empty string selects all keys. */
      readonly prefix: string;
    },
    options?: RegisterReadOptions,
  ): AsyncIterable<ReadonlyMap<string, RegisterEntry> & { readonly isOld: boolean }>;
  /**
   * Returns the state of the member that this client uses.
   *
   * @param options The call's timeout and abort signal.
   */
  status(options?: RequestOptions): Promise<RegisterMemberStatus>;
  /**
   * Continues a session, or begins one. It sends nothing, and needs no closing.
   *
   * @param token The `token` of a session or of a result, which may come from another process. Omit it or pass null to
   *   begin a new session.
   */
  session(token?: string | null): RegisterSession;
}

/** Calls that see their own earlier writes and reads, at whichever member serves them. */
export interface RegisterSession extends Omit<Registers, 'session' | 'status'> {
  /** Everything that the session has seen so far. It is URL-safe, so it fits in a cookie. */
  readonly token: string;
}
