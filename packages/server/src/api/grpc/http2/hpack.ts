/** HPACK header compression (RFC 7541). */
import type { IncomingHttpHeaders } from 'node:http';
import { ErrorCode, Http2Error } from './frames.ts';
import { decodeHuffman } from './huffman.ts';

/** The pseudo-header fields of a request (RFC 9113 §8.3.1). */
const PSEUDO_FIELDS = new Set([':method', ':scheme', ':path', ':authority']);
/** Connection-specific header fields, which HTTP/2 forbids (RFC 9113 §8.2.2). */
const CONNECTION_FIELDS = new Set(['connection', 'keep-alive', 'proxy-connection', 'transfer-encoding', 'upgrade']);

/** The static table of Appendix A, with `_` for a space. Indexes start at 1. */
const STATIC_TABLE = `
  :authority :method=GET :method=POST :path=/ :path=/index.html :scheme=http :scheme=https :status=200 :status=204
  :status=206 :status=304 :status=400 :status=404 :status=500 accept-charset accept-encoding=gzip,_deflate
  accept-language accept-ranges accept access-control-allow-origin age allow authorization cache-control
  content-disposition content-encoding content-language content-length content-location content-range content-type
  cookie date etag expect expires from host if-match if-modified-since if-none-match if-range if-unmodified-since
  last-modified link location max-forwards proxy-authenticate proxy-authorization range referer refresh retry-after
  server set-cookie strict-transport-security transfer-encoding user-agent vary via www-authenticate`
  .trim()
  .split(/\s+/)
  .map((field) => {
    const [name = '', value = ''] = field.replaceAll('_', ' ').split('=');
    return createField(name, value);
  });

/** Default size of the dynamic table. */
const TABLE_BYTES = 4_096;
/** Overhead per table entry (§4.1). */
const FIELD_OVERHEAD_BYTES = 32;
const INTEGER_MAX = 2 ** 28;

interface Field {
  readonly name: string;
  readonly value: string;
  readonly type: 'pseudo' | 'regular' | 'malformed';
}

/** The advertised SETTINGS_MAX_HEADER_LIST_SIZE. Each field counts as its length plus `FIELD_OVERHEAD_BYTES`. */
export const MAX_HEADER_LIST_BYTES = 64 * 1024;

/**
 * Decodes the header blocks of one connection. Blocks must be passed in order, because a block may refer to fields in
 * earlier blocks.
 */
export class HeaderDecoder {
  /** The dynamic table, oldest field first. */
  #dynamicTable: Field[] = [];
  #tableBytes = 0;
  #maxTableBytes = TABLE_BYTES;
  #block: Uint8Array = new Uint8Array(0);
  #offset = 0;

  /**
   * Decodes a header block. If the headers are too large or malformed, returns the `ErrorCode` of the stream error
   * instead. Throws an `Http2Error` if the compression state is broken.
   */
  decode(block: Uint8Array): IncomingHttpHeaders | number {
    this.#block = block;
    this.#offset = 0;
    const headers: Record<string, string> = Object.create(null);
    let headerListBytes = 0;
    let isMalformed = false;
    let sawRegularField = false;
    while (this.#offset < block.length) {
      const field = this.#readField(headerListBytes > 0);
      if (field === null) continue;
      headerListBytes += fieldSize(field);
      // Guard against compression bombs: a small block can reference a large field many times. Past the limit, keep
      // decoding only so that the dynamic table stays in sync.
      if (headerListBytes > MAX_HEADER_LIST_BYTES) continue;
      const { name, value, type } = field;
      const previousValue = headers[name];
      if (type === 'regular') sawRegularField = true;
      else if (type === 'malformed' || sawRegularField || previousValue !== undefined) isMalformed = true;
      headers[name] = previousValue === undefined ? value : `${previousValue}, ${value}`;
    }
    if (headerListBytes > MAX_HEADER_LIST_BYTES) return ErrorCode.enhanceYourCalm;
    return isMalformed ? ErrorCode.protocol : headers;
  }

  /** Returns null for a dynamic table size update, which must precede all fields. */
  #readField(isAfterField: boolean): Field | null {
    const firstByte = this.#block[this.#offset] as number;
    if (firstByte >= 0x80) return this.#fieldAt(this.#readInteger(7));
    if (firstByte >= 0x40) {
      const field = this.#readLiteral(6);
      this.#addToTable(field);
      return field;
    }
    if (firstByte < 0x20) return this.#readLiteral(4);
    const maxBytes = this.#readInteger(5);
    if (isAfterField) throw compressionError('a table size update follows a field');
    if (maxBytes > TABLE_BYTES) throw compressionError('the table is larger than allowed');
    this.#maxTableBytes = maxBytes;
    this.#evict();
    return null;
  }

  #readLiteral(prefixBits: number): Field {
    const index = this.#readInteger(prefixBits);
    if (index === 0) return createField(this.#readString(), this.#readString());
    const { name, type } = this.#fieldAt(index);
    const value = this.#readString();
    // The name was validated when it entered the table, so reuse its type unless the new value could change the type.
    return type === 'malformed' || name === 'te' || hasLineBreakOrNul(value)
      ? createField(name, value)
      : { name, value, type };
  }

  #fieldAt(index: number): Field {
    const dynamicIndex = index - STATIC_TABLE.length;
    const field =
      dynamicIndex > 0 ? this.#dynamicTable[this.#dynamicTable.length - dynamicIndex] : STATIC_TABLE[index - 1];
    if (field === undefined) throw compressionError(`there is no field ${index}`);
    return field;
  }

  #addToTable(field: Field): void {
    this.#dynamicTable.push(field);
    this.#tableBytes += fieldSize(field);
    this.#evict();
  }

  #evict(): void {
    let evictedCount = 0;
    while (this.#tableBytes > this.#maxTableBytes)
      this.#tableBytes -= fieldSize(this.#dynamicTable[evictedCount++] as Field);
    if (evictedCount > 0) this.#dynamicTable = this.#dynamicTable.slice(evictedCount);
  }

  /** Decodes an integer with an N-bit prefix (§5.1). */
  #readInteger(prefixBits: number): number {
    const prefixMax = 2 ** prefixBits - 1;
    let value = this.#readByte() & prefixMax;
    if (value < prefixMax) return value;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#readByte();
      value += (byte & 0x7f) * scale;
      if (value > INTEGER_MAX) throw compressionError('a number is too large');
      if (byte < 0x80) return value;
    }
  }

  #readByte(): number {
    const byte = this.#block[this.#offset++];
    if (byte === undefined) throw compressionError('unexpected end of input');
    return byte;
  }

  #readString(): string {
    const isHuffman = ((this.#block[this.#offset] ?? 0) & 0x80) !== 0;
    const length = this.#readInteger(7);
    const bytes = this.#block.subarray(this.#offset, this.#offset + length);
    if (bytes.length < length) throw compressionError('unexpected end of input');
    this.#offset += length;
    return isHuffman ? decodeHuffman(bytes) : Buffer.from(bytes.buffer, bytes.byteOffset, length).toString('latin1');
  }
}

function createField(name: string, value: string): Field {
  return { name, value, type: classifyField(name, value) };
}

/** Validates a field by the rules of RFC 9113 §8.2. */
function classifyField(name: string, value: string): Field['type'] {
  if (hasLineBreakOrNul(value)) return 'malformed';
  if (name.startsWith(':')) return PSEUDO_FIELDS.has(name) ? 'pseudo' : 'malformed';
  const isAllowed = name === 'te' ? value === 'trailers' : !CONNECTION_FIELDS.has(name);
  return isAllowed && isFieldName(name) ? 'regular' : 'malformed';
}

/**
 * Accepts visible characters except capital letters and colons. A plain loop is used for speed: a regular expression
 * would cost more than decoding a short field.
 */
function isFieldName(name: string): boolean {
  for (let index = 0; index < name.length; index++) {
    const code = name.charCodeAt(index);
    if (code <= 0x20 || code >= 0x7f || code === 0x3a || (code >= 0x41 && code <= 0x5a)) return false;
  }
  return name !== '';
}

function hasLineBreakOrNul(value: string): boolean {
  return value.includes('\n') || value.includes('\r') || value.includes('\0');
}

function fieldSize({ name, value }: Field): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES;
}

function compressionError(reason: string): Http2Error {
  return new Http2Error(ErrorCode.compression, `a header block is malformed: ${reason}`);
}

/**
 * Encodes headers as plain literals, without indexing or Huffman coding. The result can therefore be reused on any
 * connection.
 */
export function encodeHeaders(headers: Readonly<Record<string, string | number>>): Uint8Array {
  const parts: Buffer[] = [];
  for (const [name, value] of Object.entries(headers)) {
    parts.push(Buffer.from([0]), encodeString(name), encodeString(String(value)));
  }
  return Buffer.concat(parts);
}

function encodeString(text: string): Buffer {
  const bytes = Buffer.from(text, 'latin1');
  const lengthPrefix: number[] = [];
  if (bytes.length < 127) lengthPrefix.push(bytes.length);
  else {
    lengthPrefix.push(127);
    let rest = bytes.length - 127;
    for (; rest >= 128; rest = Math.floor(rest / 128)) lengthPrefix.push((rest % 128) + 128);
    lengthPrefix.push(rest);
  }
  return Buffer.concat([Buffer.from(lengthPrefix), bytes]);
}
