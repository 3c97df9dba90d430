/**
 * The format of a snapshot, which is the same on disk and on the wire.
 *
 *   header    "PLDS", format (4), index (8), term (8), CRC-32C of these (4)
 *   body      the bytes of the state machine's `openSnapshot`
 *   trailer   CRC-32C of header and body (4)
 *
 * Numbers are little-endian.
 */

import { assert } from '../base/assert.ts';
import { ByteReader, ByteWriter, concatBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';
import { classifySystemError, explainSystemError } from '../base/system-errors.ts';
import {
  bool,
  bytes,
  convertingCodec,
  type FieldSerializer,
  list,
  orNull,
  record,
  SerializableState,
  u32,
  varint,
} from '../consensus/codecs.ts';
import type { SnapshotSource, SnapshotStage } from '../consensus/state-machine.ts';
import { REPLACE_MEMBER_ADVICE } from '../log/index.ts';

/** Identifies a snapshot. An index and a term determine the state uniquely. Also called the snapshot's *name*. */
export interface SnapshotId {
  readonly index: number;
  readonly term: number;
}

export const snapshotNameCodec = record<SnapshotId>({ index: varint, term: varint });
/** Encodes null as index 0, which no snapshot has. */
export const nullableSnapshotNameCodec = convertingCodec<SnapshotId | null, SnapshotId>(
  snapshotNameCodec,
  (name) => name ?? { index: 0, term: 0 },
  (name) => (name.index === 0 ? null : name),
);

/**
 * Receives the bytes of a snapshot. The `pauses` flag signals backpressure: nothing may be written while it is true.
 */
export type SnapshotSink = Pick<SnapshotStage, 'write' | 'whole'> & { readonly pauses?: boolean };

const MAGIC = 0x53444c50;
const FORMAT = 1;
const HEADER_BYTES = 28;
const TRAILER_BYTES = 4;
const UINT32_RANGE = 0x1_0000_0000;

export function snapshotFile(index: number): string {
  return `snapshot-${String(index).padStart(16, '0')}`;
}

/** Encodes a snapshot file piece by piece: it wraps the state's bytes in the header and the trailer. */
export class SnapshotEncoder {
  readonly name: SnapshotId;
  readonly #source: SnapshotSource;
  #crc = 0;
  /** The unread part of the header or trailer. */
  #framing: Uint8Array;
  #isBodyDone = false;

  constructor(name: SnapshotId, source: SnapshotSource) {
    assert(source.index === name.index, 'the source is at the snapshot’s index');
    this.name = name;
    this.#source = source;
    this.#framing = encodeHeader(name);
    this.#crc = crc32c(this.#framing);
  }

  /** See `SnapshotSource.prepare`. */
  prepare(): boolean {
    return this.#source.prepare?.() ?? true;
  }

  /** Returns the next `maxBytes` bytes. The last piece may be shorter, and later calls return an empty array. */
  read(maxBytes: number): Uint8Array {
    let body: Uint8Array = EMPTY_BYTES;
    if (!this.#isBodyDone && this.#framing.length < maxBytes) {
      body = this.#source.read(maxBytes - this.#framing.length);
      this.#crc = crc32c(body, 0, body.length, this.#crc);
      // Fast path: almost all pieces contain only body bytes.
      if (body.length === maxBytes) return body;
    }
    const piece = new ByteWriter(Math.min(maxBytes, this.#framing.length + body.length + TRAILER_BYTES));
    this.#readFraming(piece, maxBytes);
    if (!this.#isBodyDone && piece.length < maxBytes) {
      piece.raw(body);
      if (piece.length < maxBytes) {
        this.#isBodyDone = true;
        this.#framing = encodeTrailer(this.#crc);
        this.#readFraming(piece, maxBytes);
      }
    }
    return piece.finish();
  }

  /** CRC-32C of the header and body. It is final once everything has been read. */
  get checksum(): number {
    return this.#crc;
  }

  #readFraming(piece: ByteWriter, maxBytes: number): void {
    const chunk = this.#framing.subarray(0, maxBytes - piece.length);
    piece.raw(chunk);
    this.#framing = this.#framing.subarray(chunk.length);
  }

  close(): void {
    this.#source.close();
  }

  save(writer: ByteWriter): void {
    const rest = this.#isBodyDone ? EMPTY_BYTES : this.#source.rest();
    encoderStateCodec.encode(writer, {
      name: this.name,
      rest,
      crc: this.#crc,
      framing: this.#framing,
      ended: this.#isBodyDone,
    });
  }

  static load(reader: ByteReader): SnapshotEncoder {
    const { name, rest, crc, framing, ended } = encoderStateCodec.decode(reader);
    const encoder = new SnapshotEncoder(name, new BytesSource(name.index, rest));
    encoder.#crc = crc;
    encoder.#framing = framing;
    encoder.#isBodyDone = ended;
    return encoder;
  }
}

const encoderStateCodec = record({ name: snapshotNameCodec, rest: bytes, crc: u32, framing: bytes, ended: bool });

/**
 * Decodes a snapshot file as it arrives: verifies it and passes the body to the sink. `end` checks that the file is
 * complete.
 */
export class SnapshotDecoder extends SerializableState {
  readonly sink: SnapshotSink;
  #name: SnapshotId | null = null;
  #crc = 0;
  /** Bytes that may belong to the trailer, or an incomplete header. */
  #buffered: Uint8Array = EMPTY_BYTES;

  constructor(sink: SnapshotSink) {
    super();
    this.sink = sink;
  }

  /** The snapshot's index and term, or null until the header has arrived. */
  get name(): SnapshotId | null {
    return this.#name;
  }

  /** Consumes the next bytes of the file. Throws `MalformedBytes`. */
  write(bytes: Uint8Array): void {
    let rest = this.#buffered.length === 0 ? bytes : concatBytes([this.#buffered, bytes]);
    if (this.#name === null && rest.length >= HEADER_BYTES) {
      this.#name = decodeHeader(rest);
      this.#crc = crc32c(rest, 0, HEADER_BYTES);
      rest = rest.subarray(HEADER_BYTES);
    }
    const bodyBytes = this.#name === null ? 0 : Math.max(0, rest.length - TRAILER_BYTES);
    if (bodyBytes > 0) {
      this.#crc = crc32c(rest, 0, bodyBytes, this.#crc);
      this.sink.write(rest.subarray(0, bodyBytes));
    }
    this.#buffered = new Uint8Array(rest.subarray(bodyBytes));
  }

  /** Throws `MalformedBytes` if the file was not complete. */
  end(): void {
    const hasTrailer = this.#name !== null && this.#buffered.length === TRAILER_BYTES;
    if (!hasTrailer || new ByteReader(this.#buffered).u32() !== this.#crc || !this.sink.whole) {
      throw malformedError('it is cut short or damaged');
    }
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    const hasName = field(bool, this.#name !== null);
    const name = field(snapshotNameCodec, this.#name ?? { index: 0, term: 0 });
    this.#name = hasName ? name : null;
    this.#crc = field(u32, this.#crc);
    this.#buffered = field(bytes, this.#buffered);
  }
}

/** A snapshot source backed by a byte array. */
export class BytesSource implements SnapshotSource {
  readonly index: number;
  #bytes: Uint8Array;

  constructor(index: number, bytes: Uint8Array) {
    this.index = index;
    this.#bytes = bytes;
  }

  read(maxBytes: number): Uint8Array {
    const piece = this.#bytes.slice(0, maxBytes);
    this.#bytes = this.#bytes.subarray(piece.length);
    return piece;
  }

  rest(): Uint8Array {
    return this.#bytes.slice();
  }

  close(): void {
    this.#bytes = EMPTY_BYTES;
  }
}

function encodeHeader({ index, term }: SnapshotId): Uint8Array {
  const writer = new ByteWriter(HEADER_BYTES);
  writer.u32(MAGIC);
  writer.u32(FORMAT);
  for (const value of [index, term]) {
    writer.u32(value % UINT32_RANGE);
    writer.u32(Math.floor(value / UINT32_RANGE));
  }
  writer.u32(crc32c(writer.finish()));
  return writer.finish();
}

function encodeTrailer(crc: number): Uint8Array {
  const writer = new ByteWriter(TRAILER_BYTES);
  writer.u32(crc);
  return writer.finish();
}

function decodeHeader(bytes: Uint8Array): SnapshotId {
  const reader = new ByteReader(bytes);
  if (reader.u32() !== MAGIC) throw malformedError('it does not start with a Polder snapshot header');
  if (reader.u32() !== FORMAT)
    throw malformedError('it has the format of another version of Polder', 'Use that version.');
  const [indexLow, indexHigh, termLow, termHigh] = [reader.u32(), reader.u32(), reader.u32(), reader.u32()];
  if (reader.u32() !== crc32c(bytes, 0, HEADER_BYTES - 4)) throw malformedError('its header is damaged');
  return { index: indexHigh * UINT32_RANGE + indexLow, term: termHigh * UINT32_RANGE + termLow };
}

function malformedError(reason: string, advice = 'Use another snapshot.'): PolderError {
  return new PolderError('MalformedBytes', `The snapshot cannot be used: ${reason}. ${advice}`);
}

/** A snapshot whose file is complete and durable. */
export interface StoredSnapshot {
  readonly index: number;
  readonly term: number;
  readonly sizeBytes: number;
  /** One checksum per `chunkBytes` of the file, so that damaged data is never sent to peers (zoo rule R20). */
  readonly checksums: readonly number[];
  readonly chunkBytes: number;
}

export const storedSnapshotCodec = orNull(
  record<StoredSnapshot>({ index: varint, term: varint, sizeBytes: varint, chunkBytes: varint, checksums: list(u32) }),
);

/** Throws `CorruptSnapshot` if the bytes read at `offset` are not those that were written. */
export function checkPiece(snapshot: StoredSnapshot, offset: number, bytes: Uint8Array): void {
  const { index, sizeBytes, chunkBytes, checksums } = snapshot;
  if (bytes.length === 0 && offset < sizeBytes) throw corruptSnapshotError(index);
  for (let position = offset % chunkBytes === 0 ? 0 : bytes.length; position < bytes.length; position += chunkBytes) {
    const end = Math.min(position + chunkBytes, bytes.length);
    if (end - position < chunkBytes && offset + end !== sizeBytes) return;
    if (crc32c(bytes, position, end) !== checksums[(offset + position) / chunkBytes]) throw corruptSnapshotError(index);
  }
}

export function corruptSnapshotError(index: number): PolderError {
  const description = `The file ${snapshotFile(index)} is damaged, so this member has lost a part of its data and stops.`;
  return new PolderError('CorruptSnapshot', `${description} ${REPLACE_MEMBER_ADVICE}`);
}

export function diskError(code: string, message: string): PolderError {
  if (classifySystemError(code, 'write') === 'noResources') {
    const explanation = explainSystemError('noResources');
    return new PolderError(explanation.code, `${message}. ${explanation.remedy}, then restart the member.`);
  }
  const advice = 'Repair the disk, then restart the member.';
  return new PolderError('DiskError', `The disk failed (${code}: ${message}), so this member stops. ${advice}`);
}
