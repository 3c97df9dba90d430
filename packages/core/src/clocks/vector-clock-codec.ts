/**
 * Encodes vector clocks as bytes and as JSON. Each clock has one canonical encoding. Both decoders enforce size limits,
 * because their input is untrusted.
 */
import { BYTES, checkArgument, STRING } from '../base/argument-checks.ts';
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { checkMemberId, MAX_MEMBER_ID_BYTES } from './member-id.ts';
import { Membership } from './membership.ts';
import { CLOCK_VALIDATOR, MAX_CLOCK_MEMBERS, VectorClock } from './vector-clock.ts';

/** Maximum length of a clock's JSON. The largest valid clock fits, and parsing time stays bounded. */
export const MAX_CLOCK_TEXT_LENGTH = 2 * MAX_CLOCK_MEMBERS * (MAX_MEMBER_ID_BYTES + 20);

/** Writes the number of members, then the id and count of each in ascending order. Equal clocks give equal bytes. */
export function writeVectorClock(writer: ByteWriter, clock: VectorClock): void {
  const { counts } = clock;
  const ids = clock.membership.encodedIds;
  writer.varint(counts.length);
  for (let slot = 0; slot < counts.length; slot++) {
    writer.bytes(ids[slot] as Uint8Array);
    writer.varint(counts[slot] as number);
  }
}

/**
 * Reads a clock in canonical encoding. Throws `MalformedBytes`, `MalformedClock`, `InvalidMemberId` or `ClockLimit`.
 */
export function readVectorClock(reader: ByteReader): VectorClock {
  const size = reader.varint();
  if (size > MAX_CLOCK_MEMBERS) {
    throw new PolderError('ClockLimit', `received a clock with ${size} members; the limit is ${MAX_CLOCK_MEMBERS}`);
  }
  const recent = recentMemberships[size % recentMemberships.length];
  const cached = recent?.ids.length === size ? recent : EMPTY_MEMBERSHIP;
  /** Stays null while all ids match those of a recently read clock. */
  let ids: string[] | null = null;
  const counts: number[] = [];
  let previousId = '';
  for (let i = 0; i < size; i++) {
    const id = reader.string();
    const count = reader.varint();
    if (ids === null && id !== cached.ids[i]) ids = cached.ids.slice(0, i);
    if ((ids !== null && id <= previousId) || count === 0) {
      throw new PolderError(
        'MalformedClock',
        'received a malformed clock: ids must be in ascending order and counts must be above 0',
      );
    }
    ids?.push(id);
    counts.push(count);
    previousId = id;
  }
  return VectorClock.ofMembership(ids === null ? cached : internMembership(ids), counts);
}

/**
 * A cache of recently decoded memberships, indexed by size. Consecutive clocks usually have the same members, so they
 * can share one `Membership`.
 */
const recentMemberships: (Membership | undefined)[] = Array.from({ length: 16 });
const EMPTY_MEMBERSHIP = new Membership([]);

/** `ids` must be sorted. Throws `InvalidMemberId`. */
function internMembership(ids: readonly string[]): Membership {
  const membership = new Membership(ids);
  const slot = ids.length % recentMemberships.length;
  const cached = recentMemberships[slot];
  if (cached?.equals(membership) === true) return cached;
  for (const id of ids) checkMemberId(id);
  recentMemberships[slot] = membership;
  return membership;
}

export function encodeVectorClock(clock: VectorClock): Uint8Array {
  checkArgument(CLOCK_VALIDATOR, clock, 'clock', 'encodeVectorClock(clock)');
  const writer = new ByteWriter(8 + clock.size * 20);
  writeVectorClock(writer, clock);
  return writer.finish();
}

/**
 * Decodes a clock. Throws the same errors as `readVectorClock`, and also rejects trailing bytes. `membershipHint` is a
 * clock that probably has the same members, such as the receiver's own clock. If the members match, no id is decoded
 * and both clocks share their membership.
 */
export function decodeVectorClock(bytes: Uint8Array, membershipHint?: VectorClock): VectorClock {
  checkArgument(BYTES, bytes, 'bytes', 'decodeVectorClock(encodeVectorClock(clock))');
  if (membershipHint !== undefined)
    checkArgument(CLOCK_VALIDATOR, membershipHint, 'membershipHint', 'decodeVectorClock(bytes, ownClock)');
  const fastResult = membershipHint === undefined ? null : decodeWithMembership(bytes, membershipHint.membership);
  if (fastResult !== null) return fastResult;
  const reader = new ByteReader(bytes);
  const clock = readVectorClock(reader);
  reader.end();
  return clock;
}

/**
 * Fast path for a clock with exactly these members. For any other input it returns null, and the caller falls back to
 * `readVectorClock`.
 */
function decodeWithMembership(bytes: Uint8Array, membership: Membership): VectorClock | null {
  const ids = membership.encodedIds;
  const cursor = { offset: 0 };
  if (readVarint(bytes, cursor) !== ids.length) return null;
  const counts: number[] = [];
  for (let slot = 0; slot < ids.length; slot++) {
    const id = ids[slot] as Uint8Array;
    if (readVarint(bytes, cursor) !== id.length) return null;
    for (let i = 0; i < id.length; i++) if (bytes[cursor.offset++] !== id[i]) return null;
    const count = readVarint(bytes, cursor);
    if (count <= 0) return null;
    counts.push(count);
  }
  return cursor.offset === bytes.length ? VectorClock.ofMembership(membership, counts) : null;
}

/** Returns −1 if there is no safe integer at this position. */
function readVarint(bytes: Uint8Array, cursor: { offset: number }): number {
  let value = 0;
  let scale = 1;
  for (let i = 0; i < 8; i++) {
    const byte = bytes[cursor.offset++];
    if (byte === undefined) return -1;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return Number.isSafeInteger(value) ? value : -1;
    scale *= 0x80;
  }
  return -1;
}

/** Reads `{"id": count, …}`. Throws `MalformedClock`, `InvalidMemberId` or `ClockLimit`. */
export function parseVectorClock(json: string): VectorClock {
  checkArgument(STRING, json, 'json', 'parseVectorClock(clock.toString())');
  if (json.length > MAX_CLOCK_TEXT_LENGTH) {
    throw new PolderError('ClockLimit', `a clock with ${json.length} characters is too long to parse`);
  }
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    throw new PolderError('MalformedClock', 'the vector clock is not JSON. Expected {"id": count, …}', {
      cause,
    });
  }
  return VectorClock.fromJson(value);
}
