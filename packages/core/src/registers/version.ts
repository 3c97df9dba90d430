/**
 * One version of one key: its content, its tag (a unique timestamp) and its causal dependencies. A weak version comes
 * from a write at the `weak` consistency level, and is kept only in memory.
 */
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { compareHybridTimes, MAX_PHYSICAL_MS, readHybridTime, writeHybridTime } from '../clocks/hybrid-clock.ts';
import { DottedVersionVectorSet, type HybridTime, type VectorClock } from '../clocks/index.ts';
import { readVectorClock, writeVectorClock } from '../clocks/vector-clock-codec.ts';
import { bounded, bytes } from '../consensus/codecs.ts';
import type { Codec } from '../consensus/replica.ts';

export const MAX_KEY_BYTES = 4_096;
export const MAX_VALUE_BYTES = 1_024 * 1_024;
/** Size at which a page of versions is cut off. Even with one more value of maximum size, the page fits in a frame. */
export const PAGE_BYTES = 1_024 * 1_024;

/** Approximate size of a version without key, value and dependencies. */
const VERSION_OVERHEAD_BYTES = 64;
const DEPENDENCY_BYTES = 24;

/** Identifies a version and orders it among the versions of its key. Two values of a key never share a tag. */
export interface Tag {
  readonly time: HybridTime;
  readonly member: number;
  /** The id of the member's data directory. A wiped member gets a new one (zoo rule G6). */
  readonly incarnation: number;
  /**
   * How many times the member has started on its data directory. Weak writes are not logged, so only this field keeps
   * their tags unique across restarts.
   */
  readonly boot: number;
}

/** Identifies one durable write by its origin (a member's data directory) and a sequence number, which starts at 1. */
export interface Dot {
  readonly origin: string;
  readonly sequence: number;
}

/** One of the concurrent values of a key that keeps siblings. */
export interface Sibling {
  readonly tag: Tag;
  readonly value: Uint8Array;
  /** The value's deadline, as a Unix timestamp. */
  readonly expiresAtMs?: number;
}

export type SiblingSet = DottedVersionVectorSet<Sibling>;

export interface Version {
  readonly key: string;
  readonly tag: Tag;
  /** The write's dot, or null for a weak version, which version vectors do not track. */
  readonly dot: Dot | null;
  /** The writes that the writer's session had seen. Causal reads hide this version until those writes arrive. */
  readonly dependencies: VectorClock;
  /** The value, or null for a tombstone or a version with siblings. */
  readonly value: Uint8Array | null;
  /** All siblings known to the writer, including its own. Null if the key keeps only its latest value. */
  readonly siblings: SiblingSet | null;
  /** The deadline of `value`, as a Unix timestamp. From then on, the version acts as a tombstone. */
  readonly expiresAtMs?: number;
  /** Set if the tag was chosen above the tags of a majority. A strong read need not confirm such a version (REG5). */
  readonly isFromMajority?: true;
}

/** Returns a key as it is after encoding. UTF-8 cannot store a lone surrogate. */
export function toStoredKey(key: string): string {
  return key.replace(/\p{Surrogate}/gu, '\ufffd');
}

/** Returns false for a tombstone, also one of a key with siblings. */
export function hasValue({ value, siblings }: Version): boolean {
  return siblings === null ? value !== null : siblings.values().length > 0;
}

export function isExpired({ expiresAtMs }: Version | Sibling, wallMs: number): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= wallMs;
}

/** Returns the time that an expiring value has left. Expired siblings stay readable, and have 0. */
export function timeLeft({ expiresAtMs }: Version | Sibling, wallMs: number): { readonly ttlMs?: number } {
  return expiresAtMs === undefined ? {} : { ttlMs: Math.max(0, Math.ceil(expiresAtMs - wallMs)) };
}

/** Returns the approximate size of a version in a message or in the log. */
export function sizeOfVersion({ key, value, dependencies, siblings }: Version): number {
  let sizeBytes = VERSION_OVERHEAD_BYTES + key.length + (value?.length ?? 0) + dependencies.size * DEPENDENCY_BYTES;
  for (const sibling of siblings?.values() ?? []) sizeBytes += VERSION_OVERHEAD_BYTES + sibling.value.length;
  return sizeBytes;
}

/** Returns the string that identifies a member's data directory in version vectors. */
export function formatOrigin(member: number, incarnation: number): string {
  return `${member}#${incarnation}`;
}

/** Compares two tags. Null means "no version" and sorts before every tag. */
export function compareTags(a: Tag | null, b: Tag | null): number {
  if (a === null || b === null) return (a === null ? 0 : 1) - (b === null ? 0 : 1);
  const writerOrder = a.member - b.member || a.incarnation - b.incarnation || a.boot - b.boot;
  return compareHybridTimes(a.time, b.time) || writerOrder;
}

export function laterTag(a: Tag | null, b: Tag | null): Tag | null {
  return compareTags(a, b) >= 0 ? a : b;
}

export function covers(vector: VectorClock, dot: Dot): boolean {
  return vector.get(dot.origin) >= dot.sequence;
}

/** Whether the vector covers the version's dot. Always false for a weak version, which has no dot. */
export function coversVersion(vector: VectorClock, { dot }: Version): boolean {
  return dot !== null && covers(vector, dot);
}

/** Whether `vector` dominates or equals `other`. */
export function dominatesOrEquals(vector: VectorClock, other: VectorClock): boolean {
  const order = vector.compare(other);
  return order === 'after' || order === 'equal';
}

/** Whether a later tag is possible. A key with the maximum timestamp could never be written again (zoo rule G14). */
function hasSuccessor({ time }: Tag): boolean {
  return time.physicalMs < MAX_PHYSICAL_MS;
}

/**
 * Whether a client may supply this timestamp in a session token, a causal context or a retried write. Only the lower
 * half of the timestamp range is allowed, so that incrementing a timestamp never overflows.
 */
export function isAcceptableTime({ physicalMs }: HybridTime): boolean {
  return physicalMs < MAX_PHYSICAL_MS / 2;
}

export const HYBRID_TIME: Codec<HybridTime> = { encode: writeHybridTime, decode: readHybridTime };
export const VECTOR_CLOCK: Codec<VectorClock> = { encode: writeVectorClock, decode: readVectorClock };

// Tags and versions make up most of the bytes in messages and in the log, so their codecs are handwritten for speed.
// A table-driven codec takes a third longer.

export const TAG: Codec<Tag> = {
  encode: (writer, tag) => {
    writeHybridTime(writer, tag.time);
    writer.varint(tag.member);
    writer.varint(tag.incarnation);
    writer.varint(tag.boot);
  },
  decode: (reader) => {
    const time = readHybridTime(reader);
    const tag = { time, member: reader.varint(), incarnation: reader.varint(), boot: reader.varint() };
    if (hasSuccessor(tag)) return tag;
    throw new PolderError('MalformedBytes', 'A message or log record has a tag with the maximum timestamp.');
  },
};

const TOMBSTONE = 0;
const VALUE = 1;
const SIBLINGS = 2;
// These flags are added to the kind of content. Members set them only under rules version 5.
const HAS_DEADLINE = 4;
const FROM_MAJORITY = 8;

/** The codec for versions. Decoding throws `MalformedBytes` or a clock codec's error. */
export const VERSION: Codec<Version> = {
  encode: (writer, version) => {
    writer.string(version.key);
    TAG.encode(writer, version.tag);
    writer.string(version.dot?.origin ?? '');
    if (version.dot !== null) writer.varint(version.dot.sequence);
    writeVectorClock(writer, version.dependencies);
    writeContent(writer, version);
  },
  decode: (reader) => {
    const key = reader.string();
    const tag = TAG.decode(reader);
    const origin = reader.string();
    const dot = origin === '' ? null : { origin, sequence: reader.varint() };
    const dependencies = readVectorClock(reader);
    const version = readContent(reader, { key, tag, dot, dependencies, value: null, siblings: null });
    if (key.length > MAX_KEY_BYTES || dot?.sequence === 0 || (dot === null && version.siblings !== null)) {
      throw new PolderError('MalformedBytes', 'A version has a combination of fields that no member writes.');
    }
    return version;
  },
};

const VALUE_BYTES_CODEC = bounded(bytes, MAX_VALUE_BYTES);

function writeContent(writer: ByteWriter, { value, siblings, expiresAtMs, isFromMajority }: Version): void {
  const kind = siblings !== null ? SIBLINGS : value !== null ? VALUE : TOMBSTONE;
  const hasDeadline = siblings?.values().some((each) => each.expiresAtMs !== undefined) ?? expiresAtMs !== undefined;
  writer.u8(kind + (hasDeadline ? HAS_DEADLINE : 0) + (isFromMajority ? FROM_MAJORITY : 0));
  if (value !== null) writer.bytes(value);
  if (expiresAtMs !== undefined) writer.varint(expiresAtMs);
  siblings?.write(writer, (sibling) => {
    TAG.encode(writer, sibling.tag);
    writer.bytes(sibling.value);
    if (hasDeadline) writer.varint(sibling.expiresAtMs ?? 0);
  });
}

/** Fills in the content of a version that has none yet. */
function readContent(reader: ByteReader, version: { -readonly [Field in keyof Version]: Version[Field] }): Version {
  const kind = reader.u8();
  if (kind & FROM_MAJORITY) version.isFromMajority = true;
  const hasDeadline = (kind & HAS_DEADLINE) !== 0;
  switch (kind & ~FROM_MAJORITY) {
    case TOMBSTONE:
      return version;
    case VALUE:
    case VALUE + HAS_DEADLINE:
      version.value = VALUE_BYTES_CODEC.decode(reader);
      if (hasDeadline) version.expiresAtMs = reader.varint();
      return version;
    case SIBLINGS:
    case SIBLINGS + HAS_DEADLINE:
      version.siblings = DottedVersionVectorSet.read(reader, () => readSibling(reader, hasDeadline));
      return version;
    default:
      throw new PolderError('MalformedBytes', `A version has content of unknown kind ${kind}.`);
  }
}

function readSibling(reader: ByteReader, hasDeadline: boolean): Sibling {
  const sibling = { tag: TAG.decode(reader), value: VALUE_BYTES_CODEC.decode(reader) };
  const expiresAtMs = hasDeadline ? reader.varint() : 0;
  return expiresAtMs === 0 ? sibling : { ...sibling, expiresAtMs };
}
