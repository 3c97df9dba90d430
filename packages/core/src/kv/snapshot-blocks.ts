/** Block layout: length (4 bytes), running CRC-32C over this and all earlier blocks' contents (4 bytes), content. */
import { ByteReader, ByteWriter, concatBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';

const HEADER_BYTES = 8;
/** A sanity limit, many times the maximum size of a request. */
const MAX_CONTENT_BYTES = 64 * 1024 * 1024;

/** Returns the block, and the running checksum to pass as `previousCrc` for the next block. */
export function encodeBlock(
  content: Uint8Array,
  previousCrc: number,
): { readonly block: Uint8Array; readonly crc: number } {
  const crc = crc32c(content, 0, content.length, previousCrc);
  const writer = new ByteWriter(content.length + HEADER_BYTES);
  writer.u32(content.length);
  writer.u32(crc);
  writer.raw(content);
  return { block: writer.take(), crc };
}

/** Splits a byte stream into blocks. It buffers an incomplete block until the rest arrives. */
export class BlockReader {
  #pending: Uint8Array = EMPTY_BYTES;
  #crc = 0;

  /** Whether no incomplete block is buffered. */
  get isEmpty(): boolean {
    return this.#pending.length === 0;
  }

  /** Consumes bytes and calls `onBlock` for each complete block. Throws `MalformedBytes`. */
  write(bytes: Uint8Array, onBlock: (content: Uint8Array) => void): void {
    let rest = this.#pending.length === 0 ? bytes : concatBytes([this.#pending, bytes]);
    while (rest.length >= HEADER_BYTES) {
      const header = new ByteReader(rest);
      const length = header.u32();
      if (length > MAX_CONTENT_BYTES) throw malformedSnapshot('it has a block of an impossible size');
      const end = HEADER_BYTES + length;
      if (rest.length < end) break;
      const content = rest.subarray(HEADER_BYTES, end);
      this.#crc = crc32c(content, 0, length, this.#crc);
      if (header.u32() !== this.#crc) throw malformedSnapshot('its checksum is wrong');
      onBlock(content);
      rest = rest.subarray(end);
    }
    this.#pending = new Uint8Array(rest);
  }

  save(writer: ByteWriter): void {
    writer.bytes(this.#pending);
    writer.u32(this.#crc);
  }

  load(reader: ByteReader): void {
    this.#pending = reader.bytes();
    this.#crc = reader.u32();
  }
}

export function malformedSnapshot(reason: string, advice = 'Use another snapshot.'): PolderError {
  return new PolderError('MalformedBytes', `The snapshot cannot be loaded: ${reason}. ${advice}`);
}
