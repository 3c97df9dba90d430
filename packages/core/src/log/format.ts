/**
 * The format of a log segment: a header, followed by batches.
 * Each batch records its own position. So recovery cannot be fooled by a misdirected write, or by a stored value that
 * looks like a batch.
 * Each batch also records how much of the log was already durable (`synced`). Recovery uses this to distinguish
 * corruption from a torn tail (SPEC.md L3).
 */
import { assert } from '../base/assert.ts';
import { type ByteWriter, encodeShortLived } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';

const SEGMENT_MAGIC = 0x474c4f50; // 'POLG'
const BATCH_MAGIC = 0x54424f50; // 'POBT'
const VERSION = 1;
export const SEGMENT_HEADER_BYTES = 16;
export const BATCH_HEADER_BYTES = 44;
const HEADER_PLACEHOLDER = new Uint8Array(BATCH_HEADER_BYTES);
/** Keeps offsets within 32 bits. A batch is always far below this limit, because proposals are limited in size. */
export const MAX_SEGMENT_BYTES = 0x40000000;

/** A position in the log. Positions are ordered by segment, then by offset. */
export interface Position {
  readonly segment: number;
  readonly offset: number;
}

export interface BatchHeader {
  readonly segment: number;
  readonly offset: number;
  /** The batch's number. It starts at 1 and continues across restarts. A gap means that a batch is missing. */
  readonly batchSequence: number;
  /** The highest write sequence number in the batch. For debugging only. */
  readonly writeSequence: number;
  /** Everything before this position was durable when the batch was written. */
  readonly synced: Position;
}

export interface Batch extends BatchHeader {
  readonly payload: Uint8Array;
  readonly endOffset: number;
}

export function segmentName(segment: number): string {
  return `log-${segment}.wal`;
}

/** Parses a segment's file name. Returns null if the file is not a segment. */
export function segmentNumber(name: string): number | null {
  const match = /^log-([1-9][0-9]{0,8})\.wal$/.exec(name);
  return match === null ? null : Number(match[1]);
}

export function encodeSegmentHeader(segment: number): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, SEGMENT_MAGIC, true);
  view.setUint32(4, VERSION, true);
  view.setUint32(8, segment, true);
  view.setUint32(12, crc32c(bytes, 0, 12), true);
  return bytes;
}

/** Validates a segment header. Returns `'unknownVersion'` if the header is intact but its format version is unknown. */
export function checkSegmentHeader(bytes: Uint8Array, segment: number): 'good' | 'bad' | 'unknownVersion' {
  if (bytes.length < SEGMENT_HEADER_BYTES) return 'bad';
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0, true) !== SEGMENT_MAGIC) return 'bad';
  if (view.getUint32(12, true) !== crc32c(bytes, 0, 12)) return 'bad';
  if (view.getUint32(4, true) !== VERSION) return 'unknownVersion';
  return view.getUint32(8, true) === segment ? 'good' : 'bad';
}

/** `buffer` is the buffer to encode into, or null to allocate one. */
export function encodeBatch(
  header: BatchHeader,
  writePayload: (writer: ByteWriter) => void,
  buffer: ByteWriter | null = null,
): Uint8Array {
  const write = (writer: ByteWriter): void => {
    writer.raw(HEADER_PLACEHOLDER);
    writePayload(writer);
  };
  if (buffer !== null) write(buffer);
  const bytes = buffer?.take() ?? encodeShortLived(write);
  assert(header.offset + bytes.length <= MAX_SEGMENT_BYTES, 'a batch must fit its segment');
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  view.setUint32(0, BATCH_MAGIC, true);
  view.setUint32(8, bytes.length - BATCH_HEADER_BYTES, true);
  view.setUint32(12, header.segment, true);
  view.setUint32(16, header.offset, true);
  setUint64(view, 20, header.batchSequence);
  setUint64(view, 28, header.writeSequence);
  view.setUint32(36, header.synced.segment, true);
  view.setUint32(40, header.synced.offset, true);
  view.setUint32(4, crc32c(bytes, 8), true);
  return bytes;
}

/** The predicates that recovery relies on. Only tests replace them, to inject bugs. */
export interface LogRules {
  /** Whether a batch is undamaged. */
  readonly checksumHolds: (stored: number, computed: number) => boolean;
  /**
   * Whether the damage is corruption of durable bytes rather than a torn tail (SPEC.md L3). A later batch can prove
   * that the damaged bytes were durable. `proofOffset` is that batch's offset, or null if there is no such batch.
   */
  readonly isCorruptMiddle: (proofOffset: number | null) => proofOffset is number;
}

export const LOG_RULES: LogRules = {
  checksumHolds: (stored, computed) => stored === computed,
  isCorruptMiddle: (proofOffset) => proofOffset !== null,
};

/** Returns the batch at `offset`, or null if there is no complete batch that belongs to this position. */
export function readBatch(bytes: Uint8Array, segment: number, offset: number, rules = LOG_RULES): Batch | null {
  const view = findBatchHeader(bytes, segment, offset);
  if (view === null) return null;
  const endOffset = offset + BATCH_HEADER_BYTES + view.getUint32(8, true);
  if (endOffset > bytes.length) return null;
  if (!rules.checksumHolds(view.getUint32(4, true), crc32c(bytes, offset + 8, endOffset))) return null;
  const synced = { segment: view.getUint32(36, true), offset: view.getUint32(40, true) };
  const payload = bytes.subarray(offset + BATCH_HEADER_BYTES, endOffset);
  return {
    segment,
    offset,
    batchSequence: getUint64(view, 20),
    writeSequence: getUint64(view, 28),
    synced,
    payload,
    endOffset,
  };
}

/** Returns a view of the batch header at `offset`, or null unless it is complete and names this position. */
function findBatchHeader(bytes: Uint8Array, segment: number, offset: number): DataView | null {
  if (bytes.length - offset < BATCH_HEADER_BYTES || bytes[offset] !== (BATCH_MAGIC & 0xff)) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + offset, BATCH_HEADER_BYTES);
  const isInPlace = view.getUint32(12, true) === segment && view.getUint32(16, true) === offset;
  return view.getUint32(0, true) === BATCH_MAGIC && isInPlace ? view : null;
}

/**
 * Looks for proof that the byte at `damagedOffset` had been synced. The proof is a later batch whose `synced` position
 * lies beyond the damage. Returns that batch's offset, or null. Length fields after the damage cannot be trusted, so
 * every offset is tried.
 */
export function findDurabilityProof(bytes: Uint8Array, segment: number, damagedOffset: number): number | null {
  for (let offset = damagedOffset + 1; offset < bytes.length; offset++) {
    const batch = readBatch(bytes, segment, offset);
    if (batch !== null && isBefore({ segment, offset: damagedOffset }, batch.synced)) return offset;
  }
  return null;
}

/**
 * Whether the invalid bytes from `offset` on are only the start of a header or batch. An interrupted append leaves such
 * a tail, whereas damage to sectors does not shorten a file (SPEC.md L12).
 */
export function endsEarly(bytes: Uint8Array, segment: number, offset: number): boolean {
  if (offset === 0) return bytes.length < SEGMENT_HEADER_BYTES;
  const payloadBytes = bytes.length - offset - BATCH_HEADER_BYTES;
  if (payloadBytes < 0) return true;
  const header = findBatchHeader(bytes, segment, offset);
  if (header === null || header.getUint32(8, true) <= payloadBytes) return false;
  // The length field itself may be damaged. Then another batch follows, or this one is intact with the right length.
  for (let later = offset + BATCH_HEADER_BYTES; later < bytes.length; later++)
    if (findBatchHeader(bytes, segment, later) !== null) return false;
  const corrected = new Uint8Array(bytes.subarray(offset));
  new DataView(corrected.buffer).setUint32(8, payloadBytes, true);
  return crc32c(corrected, 8) !== header.getUint32(4, true);
}

export function corruptLogError(segment: number, offset: number, problem: string): PolderError {
  assert(segment > 0 && offset >= 0, 'the position of the corruption is valid');
  return new PolderError(
    'CorruptLog',
    `${segmentName(segment)} at byte ${offset} ${problem}. The log is not used, because acknowledged writes could ` +
      'be lost.',
  );
}

export function isBefore(a: Position, b: Position): boolean {
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset);
}

function setUint64(view: DataView, offset: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a header field must be a non-negative safe integer');
  view.setUint32(offset, value % 0x100000000, true);
  view.setUint32(offset + 4, Math.floor(value / 0x100000000), true);
}

function getUint64(view: DataView, offset: number): number {
  return view.getUint32(offset, true) + view.getUint32(offset + 4, true) * 0x100000000;
}
