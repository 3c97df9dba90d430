/**
 * The messages between replicas. The host adds the store ID, the membership epoch, and the data directory IDs of the
 * sender and the receiver. A member gets a new data directory ID when it loses its disk. A tag is the timestamp that
 * orders the versions of a key. A response echoes the `operation` ID and the `round` number of its request.
 */
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { HybridTime, VectorClock } from '../clocks/index.ts';
import { bool, list, messages, oneOf, orNull, pair, record, string, u32, varint } from '../consensus/codecs.ts';
import { MAX_LIST_LENGTH } from '../consensus/entry-codec.ts';
import { STRIPE_COUNT } from './stripes.ts';
import { HYBRID_TIME, TAG, type Tag, VECTOR_CLOCK, VERSION, type Version } from './version.ts';

/**
 * A position in a peer's change feed. `life` is the feed ID: if it differs from the feed's current ID, the peer has
 * restarted and the cursor is invalid.
 */
export interface Cursor {
  readonly life: number;
  /** The position in the feed. */
  readonly at: number;
}

/**
 * The newest version of each key in a page, tombstones included. `through` is the key at which the page ends, or null
 * on the last page.
 */
export interface KeyPage {
  readonly versions: readonly Version[];
  readonly through: string | null;
}

/** The half-open time range [`from`, `to`). It is unbounded if `to` is null. */
export interface TimeRange {
  readonly from: HybridTime;
  readonly to: HybridTime | null;
}

/**
 * The last membership epoch in which the sender counted towards quorums: the current epoch (`now`), the previous one
 * (`before`), an older one (`earlier`), or none (`never`).
 */
const PARTICIPATIONS = ['never', 'now', 'before', 'earlier'] as const;
export type Participation = (typeof PARTICIPATIONS)[number];

export type StripeChecksums = readonly [stripe: number, checksum: number][];

export type RegisterMessage =
  /**
   * Announces the sender's data directory ID. Retransmitted until the peer responds with `bound`. `initial` is the
   * checksum of the data that the store was seeded with. `proof` is the nonce from a `prove` message, or 0.
   */
  | { readonly type: 'join'; readonly initial: number; readonly proof: number }
  /**
   * Asks the receiver to resend its `join` with the nonce `proof`. Sent if the `join` named a different data directory
   * ID from the one on record.
   */
  | { readonly type: 'prove'; readonly proof: number }
  /** Acknowledges a `join`: the sender has durably recorded the joining member's data directory ID. */
  | { readonly type: 'bound'; readonly joined: Participation }
  /** Requests the newest version of a key. */
  | { readonly type: 'query'; readonly operation: number; readonly round: number; readonly key: string }
  | {
      readonly type: 'queried';
      readonly operation: number;
      readonly round: number;
      readonly version: Version | null;
      /** The tag that a new write must exceed. */
      readonly floor: Tag | null;
      /** Whether the sender counts in the current epoch's quorums. */
      readonly votes: boolean;
      /** The data directory ID of each member, as the sender knows it. */
      readonly bindings: readonly number[];
    }
  /** Requests the next page of keys after the key `after`, each with its newest version. */
  | {
      readonly type: 'list';
      readonly operation: number;
      readonly round: number;
      readonly prefix: string;
      readonly after: string | null;
    }
  | {
      readonly type: 'listed';
      readonly operation: number;
      readonly round: number;
      readonly page: KeyPage;
      /** Whether the sender counts in the current epoch's quorums. */
      readonly votes: boolean;
      /** The data directory ID of each member, as the sender knows it. */
      readonly bindings: readonly number[];
    }
  /** Asks the receiver to store this version, unless it already has a newer one. */
  | { readonly type: 'store'; readonly operation: number; readonly round: number; readonly version: Version }
  | {
      readonly type: 'stored';
      readonly operation: number;
      readonly round: number;
      /** The sender's newest durable version. Null unless it is newer than the version in the `store` request. */
      readonly newer: Version | null;
      /** Whether the sender counts in the current epoch's quorums. */
      readonly votes: boolean;
      /** The data directory ID of each member, as the sender knows it. */
      readonly bindings: readonly number[];
    }
  /** A write at the `eventual` or `causal` consistency level. It is retransmitted until acknowledged. */
  | { readonly type: 'push'; readonly version: Version }
  | { readonly type: 'pushed'; readonly origin: string; readonly sequence: number }
  /** A write at the `weak` consistency level. It is sent once. */
  | { readonly type: 'weak'; readonly version: Version }
  /** Requests the versions that changed after `cursor`, except those covered by the vector clock `seen`. */
  | {
      readonly type: 'pull';
      readonly seen: VectorClock;
      /** The data directory ID of each member, as the sender knows it. */
      readonly bindings: readonly number[];
      readonly cursor: Cursor;
      readonly wallMs: number;
      readonly joined: Participation;
    }
  /** The response to `pull`: one page of the sender's change feed. */
  | {
      readonly type: 'delta';
      readonly from: Cursor;
      readonly next: Cursor;
      readonly versions: readonly Version[];
      /** Set only in the last page: a member with all pages has everything that this vector covers. */
      readonly vector: VectorClock | null;
      /** The highest tag of the tombstones that the sender has garbage-collected. */
      readonly collected: Tag | null;
      readonly joined: Participation;
      /** The `wallMs` of the `pull` message, echoed back. */
      readonly askedMs: number;
      /** The sender's wall-clock time. */
      readonly wallMs: number;
    }
  /** The checksum of each stripe that has keys. The receiver sends its versions of the stripes that differ. */
  | {
      readonly type: 'sums';
      readonly durable: StripeChecksums;
      readonly weak: StripeChecksums;
      /** A checksum of the sender's buckets. */
      readonly buckets: number;
      /** Always true. It tells a peer that has not written its `upgrade` record yet to do so. */
      readonly isUpgraded: boolean;
    }
  /** Versions that the receiver may lack. `collected` is as in `delta`. `range` and `wants` are unused. */
  | {
      readonly type: 'repair';
      readonly range: TimeRange;
      readonly collected: Tag | null;
      readonly wants: boolean;
      readonly versions: readonly Version[];
    }
  /** A response to `repair`: the sender has deleted this value, and has already collected its tombstone. */
  | { readonly type: 'deleted'; readonly key: string; readonly tag: Tag };

export const REGISTER_MESSAGE_TYPES = [
  'join',
  'bound',
  'query',
  'queried',
  'store',
  'stored',
  'push',
  'pushed',
  'weak',
  'pull',
  'delta',
  // No longer sent. It keeps the numbers of the following types.
  'audit',
  'repair',
  'list',
  'listed',
  'prove',
  'deleted',
  'sums',
] as const;

const PARTICIPATION = oneOf(PARTICIPATIONS);
const BINDINGS = list(varint, MAX_LIST_LENGTH);
const VERSIONS = list(VERSION, MAX_LIST_LENGTH);
const MAYBE_VERSION = orNull(VERSION);
const MAYBE_TAG = orNull(TAG);
const ROUND = { operation: varint, round: varint };
const VOTE = { votes: bool, bindings: BINDINGS };
const CHECKSUMS = list(pair(varint, u32), STRIPE_COUNT);
const CURSOR = record<Cursor>({ life: varint, at: varint });
const RANGE = { from: HYBRID_TIME, to: orNull(HYBRID_TIME) };
export const KEY_PAGE = record<KeyPage>({ versions: VERSIONS, through: orNull(string) });

const MESSAGES = messages<RegisterMessage>(REGISTER_MESSAGE_TYPES, {
  join: { initial: u32, proof: varint },
  prove: { proof: varint },
  bound: { joined: PARTICIPATION },
  query: { ...ROUND, key: string },
  queried: { ...ROUND, version: MAYBE_VERSION, floor: MAYBE_TAG, ...VOTE },
  list: { ...ROUND, prefix: string, after: orNull(string) },
  listed: { ...ROUND, page: KEY_PAGE, ...VOTE },
  store: { ...ROUND, version: VERSION },
  stored: { ...ROUND, newer: MAYBE_VERSION, ...VOTE },
  push: { version: VERSION },
  pushed: { origin: string, sequence: varint },
  weak: { version: VERSION },
  pull: { seen: VECTOR_CLOCK, bindings: BINDINGS, cursor: CURSOR, wallMs: varint, joined: PARTICIPATION },
  delta: {
    from: CURSOR,
    next: CURSOR,
    versions: VERSIONS,
    vector: orNull(VECTOR_CLOCK),
    collected: MAYBE_TAG,
    joined: PARTICIPATION,
    askedMs: varint,
    wallMs: varint,
  },
  repair: { range: record<TimeRange>(RANGE), collected: MAYBE_TAG, wants: bool, versions: VERSIONS },
  deleted: { key: string, tag: TAG },
  sums: { durable: CHECKSUMS, weak: CHECKSUMS, buckets: u32, isUpgraded: bool },
});

export function writeRegisterMessage(writer: ByteWriter, message: RegisterMessage): void {
  MESSAGES.encode(writer, message);
}

/** Throws `MalformedBytes`, or a clock codec's error, if the message cannot be decoded. */
export function readRegisterMessage(reader: ByteReader): RegisterMessage {
  return MESSAGES.decode(reader);
}
