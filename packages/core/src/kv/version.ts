/** Versions of keys, and how an engine's trees encode them. */
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { decodeLeaseId, encodeLeaseId, LEASE_ID_BYTES, type LeaseId, NO_LEASE } from './lease/lease.ts';
import type { OrderedStore } from './ordered-store.ts';
import type { ValueCodec } from './overlay-store.ts';
import { decodePastKey } from './past-key.ts';

export interface Version {
  readonly key: Uint8Array;
  /** The revision that created the key. In a tombstone, both `createRevision` and `version` are 0. */
  readonly createRevision: number;
  readonly modRevision: number;
  /** The sub-revision. It orders the changes of one transaction, which share `modRevision`. */
  readonly sub: number;
  /**
   * The revision that superseded or deleted this version, or 0 if it is current. In a tombstone, equals `modRevision`.
   */
  readonly endRevision: number;
  readonly version: number;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
  /** The key's lease, or `NO_LEASE` if it has none. Always `NO_LEASE` in a tombstone. */
  readonly lease: LeaseId;
}

/**
 * `current` holds the newest version of each existing key, indexed by that key. `past` holds all other versions and
 * tombstones, indexed by the composite keys defined in past-key.ts.
 */
export interface VersionStores {
  readonly current: OrderedStore<Version>;
  readonly past: OrderedStore<Version>;
}

/**
 * Whether compaction has made the version obsolete. Versions written at `compactedRevision` itself are kept, because a
 * watch may start there.
 */
export function isCompacted({ modRevision, endRevision }: Version, compactedRevision: number): boolean {
  return endRevision !== 0 && endRevision <= compactedRevision && modRevision < compactedRevision;
}

/** The placeholder for a value that is kept in the store of large values. It is recognized by identity. */
export const LARGE_VALUE_PLACEHOLDER = new Uint8Array(0);

const TOMBSTONE = 0;
const VALUE = 1;
/** Kind byte of a version that has a lease. The lease ID precedes the value. */
const LEASED_VALUE = 2;
/** Flag in the kind byte for a version whose value is in the large-value store. */
const LARGE_VALUE_FLAG = 4;
const VERSION_OVERHEAD_BYTES = 100;
/** Encoded versions are slices of this writer's buffer, which is freed only when none of them is referenced. */
const SHARED_WRITER = new ByteWriter(64 * 1024);

/**
 * The codec for current versions. It omits the user's key, which is the tree key. The value comes last, so its length
 * is not stored.
 */
export const CURRENT_VERSION_CODEC: ValueCodec<Version> = {
  encode: (version, writer = SHARED_WRITER) => {
    writer.clear();
    writer.u8(encodeKind(version));
    writer.varint(version.modRevision);
    writer.varint(version.sub);
    writeLiveFields(writer, version);
    return writer.take();
  },
  decode: (key, bytes) => {
    const reader = new ByteReader(bytes);
    const kind = reader.u8();
    if (!isLive(kind)) throw malformedError();
    const modRevision = reader.varint();
    const sub = reader.varint();
    return readLiveFields(reader, kind, { key, modRevision, sub, endRevision: 0 });
  },
  sizeOf,
};

export const PAST_VERSION_CODEC: ValueCodec<Version> = {
  encode: (version, writer = SHARED_WRITER) => {
    writer.clear();
    writer.u8(encodeKind(version));
    writer.varint(version.endRevision - version.modRevision);
    writeLiveFields(writer, version);
    return writer.take();
  },
  decode: (pastKey, bytes) => {
    const { key, main: modRevision, sub } = decodePastKey(pastKey);
    const reader = new ByteReader(bytes);
    const kind = reader.u8();
    const endRevision = modRevision + reader.varint();
    if (isLive(kind)) return readLiveFields(reader, kind, { key, modRevision, sub, endRevision });
    if (kind !== TOMBSTONE) throw malformedError();
    return { key, createRevision: 0, modRevision, sub, endRevision, version: 0, value: null, lease: NO_LEASE };
  },
  sizeOf,
};

function encodeKind({ value, lease }: Version): number {
  if (value === null) return TOMBSTONE;
  return (lease === NO_LEASE ? VALUE : LEASED_VALUE) + (value === LARGE_VALUE_PLACEHOLDER ? LARGE_VALUE_FLAG : 0);
}

function isLive(kind: number): boolean {
  return (kind & ~LARGE_VALUE_FLAG) === VALUE || (kind & ~LARGE_VALUE_FLAG) === LEASED_VALUE;
}

function writeLiveFields(writer: ByteWriter, version: Version): void {
  if (version.value === null) return;
  if (version.lease !== NO_LEASE) writer.raw(encodeLeaseId(version.lease));
  writer.varint(version.createRevision);
  writer.varint(version.version);
  writer.raw(version.value);
}

function readLiveFields(
  reader: ByteReader,
  kind: number,
  { key, modRevision, sub, endRevision }: Pick<Version, 'key' | 'modRevision' | 'sub' | 'endRevision'>,
): Version {
  const lease = (kind & ~LARGE_VALUE_FLAG) === LEASED_VALUE ? decodeLeaseId(reader.raw(LEASE_ID_BYTES)) : NO_LEASE;
  const createRevision = reader.varint();
  const version = reader.varint();
  const value = (kind & LARGE_VALUE_FLAG) === 0 ? reader.rest() : LARGE_VALUE_PLACEHOLDER;
  return { key, createRevision, modRevision, sub, endRevision, version, value, lease };
}

function sizeOf(version: Version): number {
  return VERSION_OVERHEAD_BYTES + version.key.length + (version.value?.length ?? 0);
}

function malformedError(): PolderError {
  return new PolderError(
    'MalformedBytes',
    'The store has a version of unknown kind. Another release of Polder may have written it.',
  );
}
