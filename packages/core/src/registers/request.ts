/**
 * Client requests to the registers (the leaderless key-value store), and their responses. A tag identifies and orders
 * the versions of a key. "Zoo rule" codes refer to the README of the zoo, the collection of injected bugs.
 */
import { type ByteReader, type ByteWriter, utf8 } from '../base/bytes.ts';
import { bytes, json, messages, oneOf, orNull, string, varint } from '../consensus/codecs.ts';
import type { Codec } from '../consensus/replica.ts';
import { MAX_CONTEXT_BYTES } from './causal-context.ts';
import { type Bucket, majoritySize } from './options.ts';
import {
  isAcceptableTime,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
  type Sibling,
  TAG,
  type Tag,
  toStoredKey,
} from './version.ts';

/** The consistency levels, from weakest to strongest. */
export const LEVELS = ['weak', 'eventual', 'causal', 'strong'] as const;
export type Level = (typeof LEVELS)[number];

export const DEFAULT_LEVEL: Level = 'eventual';
export const DEFAULT_TIMEOUT_US = 5_000_000;
const MAX_TIMEOUT_US = 86_400_000_000;

/** The options that every request has. */
export interface RegisterRequestOptions {
  readonly level: Level;
  /**
   * The level that a `strong` request falls back to if no majority responds. With `eventual`, a write with `copies`
   * settles for fewer. Null disables the fallback.
   */
  readonly degradeTo: Exclude<Level, 'strong'> | null;
  readonly timeoutUs: number;
  /** Fails the request early if it cannot begin within this time, so that its client can try another member. */
  readonly maxWaitUs?: number;
  /** The session token. An empty token starts a session. Null does so only at the `causal` level. */
  readonly token: Uint8Array | null;
}

/**
 * Request options for keys that keep siblings (concurrent values). Such keys have no single newest value, so they
 * do not support the `strong` level.
 */
export type SiblingRequestOptions = Omit<RegisterRequestOptions, 'level' | 'degradeTo'> & {
  readonly degradeTo: 'eventual' | null;
};

/** Options of writes below the `strong` level. */
interface WriteOptions {
  /** The value expires this long after the write, by the coordinator's wall clock. */
  readonly ttlMs?: number;
  /** How many voters must hold an eventual or causal write before it is acknowledged. Default: only the coordinator. */
  readonly copies?: number | 'majority';
}

export type RegisterRequest =
  /** A null `value` deletes the key. Set `tag` to retry a strong write whose outcome was unknown (zoo rule G5). */
  | (RegisterRequestOptions &
      WriteOptions & {
        readonly type: 'write';
        readonly key: string;
        readonly value: Uint8Array | null;
        readonly tag: Tag | null;
      })
  | (RegisterRequestOptions & { readonly type: 'read'; readonly key: string })
  /**
   * Writes to a key that keeps siblings. `context` comes from a read and identifies the siblings to replace; an empty
   * context replaces none. A null `value` removes those siblings without adding one.
   */
  | (SiblingRequestOptions &
      WriteOptions & {
        readonly type: 'writeSibling';
        readonly level: 'eventual' | 'causal';
        readonly key: string;
        readonly value: Uint8Array | null;
        readonly context: Uint8Array;
      })
  | (SiblingRequestOptions & {
      readonly type: 'readSiblings';
      readonly level: Exclude<Level, 'strong'>;
      readonly key: string;
    })
  /**
   * Reads all keys that start with `prefix`, in order. A key with siblings yields one entry per sibling, latest first.
   * At the `strong` level, the read is linearizable per key, but is not a snapshot.
   */
  | (RegisterRequestOptions & {
      readonly type: 'range';
      readonly prefix: string;
      readonly limit: number;
      /** Asks for one page, which may be short or empty: the one after this key, or the first if null. */
      readonly after?: string | null;
    });

/** How a request was served. Part of every successful response. */
export interface RegisterResponseMetadata {
  /** The level achieved. It is lower than requested only if the caller allowed that with `degradeTo`. */
  readonly level: Level;
  /** Set if `degradeTo` was used: the level is lower than requested, or fewer members hold the write. */
  readonly isDegraded?: true;
  /** The members that took part in the request. */
  readonly reached: readonly number[];
  /**
   * A staleness bound: the response reflects all durable writes older than this many milliseconds. It is 0 at the
   * `strong` level. It is null until this member has caught up with every peer after starting.
   */
  readonly stalenessMs: number | null;
  /** The new session token, or null if the request was not part of a session. */
  readonly token: Uint8Array | null;
}

export interface TimeLeft {
  /** The time until the value expires, by the coordinator's clock. Absent if it never does. */
  readonly ttlMs?: number;
}

export interface RegisterEntry extends TimeLeft {
  readonly key: string;
  readonly tag: Tag;
  readonly value: Uint8Array;
}

export type FailureCode =
  /** Fewer than a majority of the voters responded in time. */
  | 'NoMajority'
  /** The read kept finding newer versions, or too many requests are in flight. Retry. */
  | 'Contended'
  /** This member has not caught up with the session token yet. Retry here or at another member. */
  | 'BehindToken'
  /** This member's data directory is new and does not count in quorums yet. */
  | 'NotJoined'
  /** This member's clock differs too much from its peers' clocks. Correct the clock. */
  | 'ClockDrift'
  /** The key's bucket accepts only strong writes. */
  | 'LevelRefused'
  /** The key keeps siblings. Use `readSiblings` and `writeSibling`, which do not support the strong level. */
  | 'SiblingsOnly'
  /** The key keeps only its latest value. Use ordinary reads and writes. */
  | 'NoSiblings'
  /** The key has the maximum number of siblings. Read them, and write one value with the context of that read. */
  | 'SiblingLimit'
  /** The context of a write is damaged, or comes from another key or store. */
  | 'MalformedContext'
  | 'MalformedToken'
  /** The session token was issued by another store. */
  | 'ForeignToken'
  | 'InvalidRequest'
  | 'TimedOut'
  | 'Cancelled'
  /** The member is still reading its log. */
  | 'Starting'
  /** The member's registers have failed permanently; `status().failure` says why. Use another member. */
  | 'Failed'
  /** The retried write is older than a garbage-collected tombstone, so its outcome can no longer be determined. */
  | 'TooLate'
  /** The tag of a retry belongs to a write of another value. */
  | 'TagMismatch'
  /** The key holds only a plain value and its bucket serves siblings, or the reverse. */
  | 'BucketMismatch';

export type RegisterOutcome =
  | (RegisterResponseMetadata & { readonly type: 'written'; readonly tag: Tag })
  /**
   * `value` is null if the key does not exist. `tag` identifies the version that was read, which may be a tombstone.
   */
  | (RegisterResponseMetadata &
      TimeLeft & { readonly type: 'read'; readonly tag: Tag | null; readonly value: Uint8Array | null })
  /** All concurrent values, latest first. A write with this `context` replaces them. */
  | (RegisterResponseMetadata & {
      readonly type: 'siblings';
      readonly siblings: readonly (Sibling & TimeLeft)[];
      readonly context: Uint8Array;
    })
  | (RegisterResponseMetadata & {
      readonly type: 'range';
      readonly entries: readonly RegisterEntry[];
      readonly more: boolean;
      /** If there is `more`: the `after` of the next page. */
      readonly lastKey?: string;
    })
  /** The request is guaranteed to have no effect, now or later. */
  | { readonly type: 'NotApplied'; readonly code: FailureCode; readonly reached: readonly number[] }
  /**
   * The write may have been applied, or may be applied later. Retry it with this tag; a retry without the tag could
   * undo later writes. The tag is null for a sibling write, which never undoes other writes, and for an expiring
   * write, whose retry would get another deadline.
   */
  | {
      readonly type: 'Unknown';
      readonly code: FailureCode;
      readonly reached: readonly number[];
      readonly tag: Tag | null;
    };

export function notApplied(code: FailureCode, reached: readonly number[] = []): RegisterOutcome {
  return { type: 'NotApplied', code, reached };
}

/**
 * Returns the response to a rejected request. If the request retries an earlier write, the outcome of that write stays
 * unknown. An invalid request does not count as a retry.
 */
export function rejectionOutcome(
  request: RegisterRequest,
  code: FailureCode,
  reached: readonly number[] = [],
): RegisterOutcome {
  const tag = code === 'InvalidRequest' || code === 'TagMismatch' ? null : getRetryTag(request);
  return tag === null ? notApplied(code, reached) : { type: 'Unknown', code, reached, tag };
}

/** Returns the tag of the write that a request retries, or null if it is not a retry. */
export function getRetryTag(request: RegisterRequest): Tag | null {
  return request.type === 'write' ? request.tag : null;
}

export function isWrite(
  request: RegisterRequest,
): request is Extract<RegisterRequest, { type: 'write' | 'writeSibling' }> {
  return request.type === 'write' || request.type === 'writeSibling';
}

function isValidTimeout(timeoutUs: number): boolean {
  return Number.isSafeInteger(timeoutUs) && timeoutUs > 0 && timeoutUs <= MAX_TIMEOUT_US;
}

// `oneOf` encodes a value as its index in the list. `undefined` marks an index that is not valid for the field.
const COMMON_FIELDS = {
  level: oneOf(LEVELS),
  degradeTo: oneOf(['weak', 'eventual', 'causal', undefined, null]),
  timeoutUs: varint,
  token: orNull(bytes),
};
const SIBLING_FIELDS = { ...COMMON_FIELDS, degradeTo: oneOf([undefined, 'eventual', undefined, undefined, null]) };

const EXTENSION_NAMES = ['ttlMs', 'copies', 'after', 'maxWaitUs'] as const;
type WithoutExtensions<Request> = Request extends unknown ? Omit<Request, (typeof EXTENSION_NAMES)[number]> : never;
/** This byte and the optional fields precede a request that has any. Other requests keep the bytes of saved traces. */
const HAS_EXTENSIONS = 0x80;
const EXTENSIONS = json<object>();

const REQUEST_MESSAGES = messages<WithoutExtensions<RegisterRequest>>(
  ['write', 'read', 'range', 'writeSibling', 'readSiblings'],
  {
    write: { ...COMMON_FIELDS, key: string, value: orNull(bytes), tag: orNull(TAG) },
    read: { ...COMMON_FIELDS, key: string },
    range: { ...COMMON_FIELDS, prefix: string, limit: varint },
    writeSibling: {
      ...SIBLING_FIELDS,
      level: oneOf([undefined, 'eventual', 'causal']),
      key: string,
      value: orNull(bytes),
      context: bytes,
    },
    readSiblings: { ...SIBLING_FIELDS, level: oneOf(['weak', 'eventual', 'causal']), key: string },
  },
);

export function writeRegisterRequest(writer: ByteWriter, request: RegisterRequest): void {
  const names = EXTENSION_NAMES.filter((name) => name in request);
  if (names.length > 0) {
    writer.u8(HAS_EXTENSIONS);
    EXTENSIONS.encode(writer, Object.fromEntries(names.map((name) => [name, Reflect.get(request, name)])));
  }
  REQUEST_MESSAGES.encode(writer, request);
}

/** Throws `MalformedBytes` if the request cannot be decoded. */
export function readRegisterRequest(reader: ByteReader): RegisterRequest {
  const kind = reader.u8();
  if (kind !== HAS_EXTENSIONS) return REQUEST_MESSAGES.decodeRest(kind, reader);
  return { ...EXTENSIONS.decode(reader), ...REQUEST_MESSAGES.decode(reader) };
}

export const REQUEST_CODEC: Codec<RegisterRequest> = { encode: writeRegisterRequest, decode: readRegisterRequest };

// ── checks before a request starts ────────────────────────────────────────────────────────────────────────

const MAX_RANGE_ENTRIES = 10_000;
/** A hundred years. */
const MAX_TTL_MS = 36_500 * 86_400_000;

/** Looks up the policy of a key's bucket. The policy decides which requests the key allows. */
export interface BucketPolicies {
  readonly policyFor: (key: string) => Bucket['admits'];
  /** Whether any key that starts with the prefix keeps siblings. */
  readonly hasSiblings: (prefix: string) => boolean;
}

/** Returns why a request is rejected, or null if it may start. */
export function checkRequest(
  request: RegisterRequest,
  buckets: BucketPolicies & {
    readonly voters: readonly number[];
    readonly store: { isLeftover(key: string): boolean };
  },
): FailureCode | null {
  const keyOrPrefix = request.type === 'range' ? request.prefix : request.key;
  if (isKeyTooLong(keyOrPrefix) || !isValidTimeout(request.timeoutUs)) return 'InvalidRequest';
  if (request.type !== 'range' && toStoredKey(request.key) !== request.key) return 'InvalidRequest';
  if (findWriteOptionsProblem(request, buckets.voters.length) !== null) return 'InvalidRequest';
  switch (request.type) {
    case 'writeSibling':
      if (isValueTooLong(request.value) || request.context.length > MAX_CONTEXT_BYTES) return 'InvalidRequest';
      return buckets.policyFor(keyOrPrefix) === 'siblings' ? null : 'NoSiblings';
    case 'readSiblings':
      return buckets.policyFor(keyOrPrefix) === 'siblings' ? null : 'NoSiblings';
    case 'range':
      if (request.limit < 1 || request.limit > MAX_RANGE_ENTRIES) return 'InvalidRequest';
      return request.level === 'strong' && buckets.hasSiblings(keyOrPrefix) ? 'SiblingsOnly' : null;
    case 'read':
      return buckets.policyFor(keyOrPrefix) === 'siblings' ? 'SiblingsOnly' : null;
    case 'write': {
      const isCleanup = request.value === null && buckets.store.isLeftover(keyOrPrefix);
      return checkWrite(request, isCleanup ? 'any' : buckets.policyFor(keyOrPrefix));
    }
    default:
      return request satisfies never;
  }
}

/** Returns what is wrong with the request's `ttlMs` or `copies`, or null. */
export function findWriteOptionsProblem(request: RegisterRequest, voterCount: number): string | null {
  if (!isWrite(request)) return null;
  const { ttlMs, copies, level, value } = request;
  const isCount = (count: number, max: number): boolean => Number.isInteger(count) && count >= 1 && count <= max;
  if (ttlMs !== undefined && !isCount(ttlMs, MAX_TTL_MS))
    return 'the ttl must be whole milliseconds, from 1 ms to 100 years';
  if (ttlMs !== undefined && value === null) return 'a deletion has no ttl';
  if (ttlMs !== undefined && level === 'strong') return 'a strong write cannot expire. Use level causal with copies';
  if (copies === undefined) return null;
  if (level === 'weak' || level === 'strong') return 'copies needs level eventual or causal';
  if ((request.degradeTo ?? 'eventual') !== 'eventual') return 'a write with copies can degrade only to eventual';
  if (copies === 'majority' || isCount(copies, voterCount)) return null;
  return `copies must be "majority", or from 1 to the number of voters (${voterCount})`;
}

/** Returns how many voters must hold a write below `strong`. It is 1 for any other request. */
export function countNeededCopies(request: RegisterRequest, voters: readonly number[]): number {
  const copies = isWrite(request) ? (request.copies ?? 1) : 1;
  return copies === 'majority' ? majoritySize(voters) : copies;
}

function checkWrite(
  { value, tag, level, degradeTo }: Extract<RegisterRequest, { type: 'write' }>,
  policy: Bucket['admits'],
): FailureCode | null {
  if (isValueTooLong(value)) return 'InvalidRequest';
  // At a weaker level the retried write would get a new tag and undo later writes (zoo rule G5).
  if (tag !== null && (level !== 'strong' || degradeTo !== null || !isAcceptableTime(tag.time)))
    return 'InvalidRequest';
  if (policy === 'siblings') return 'SiblingsOnly';
  return policy === 'strong' && (level !== 'strong' || degradeTo !== null) ? 'LevelRefused' : null;
}

function isValueTooLong(value: Uint8Array | null): boolean {
  return (value?.length ?? 0) > MAX_VALUE_BYTES;
}

/** A UTF-16 unit takes at most three bytes in UTF-8, so most keys can be checked without encoding them. */
function isKeyTooLong(key: string): boolean {
  return key.length * 3 > MAX_KEY_BYTES && utf8(key).length > MAX_KEY_BYTES;
}
