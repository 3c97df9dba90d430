import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { decodeStrictUtf8 } from '../../../base/unicode.ts';
import type { HttpRequest } from '../exchange.ts';
import { invalidArgumentError } from './json-request.ts';

const [QUOTE, BACKSLASH, OPEN_BRACE, CLOSE_BRACE] = [0x22, 0x5c, 0x7b, 0x7d];
const WHITESPACE = [0x20, 0x09, 0x0a, 0x0d];
/** The bytes `{`, `[` and `,`. Counting them gives an estimate of the number of values. */
const VALUE_DELIMITERS = [OPEN_BRACE, 0x5b, 0x2c];
/**
 * Maximum number of values in one object. Millions of tiny values would keep the member busy for seconds. Realistic
 * requests stay below a tenth of this limit.
 */
const MAX_VALUES = 50_000;

/**
 * Splits a byte stream into JSON objects, with or without whitespace between them. `JSON.parse` validates them later.
 */
export class JsonSplitter {
  readonly #maxBytes: number;
  #chunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  #depth = 0;
  #valueCount = 0;
  #inString = false;
  #isEscaped = false;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Consumes a chunk and yields each completed object. Throws a GrpcError if a value is not an object or is too large.
   */
  *push(chunk: Uint8Array): Generator<string, void, void> {
    let start = 0;
    for (let offset = 0; offset < chunk.length; offset++) {
      const byte = chunk[offset] as number;
      if (this.#depth === 0 && WHITESPACE.includes(byte)) {
        start = offset + 1;
      } else if (this.#consumeByte(byte)) {
        this.#appendChunk(chunk.subarray(start, offset + 1));
        start = offset + 1;
        yield this.#takeObject();
      }
    }
    this.#appendChunk(chunk.subarray(start));
  }

  end(): void {
    if (this.#bufferedBytes > 0) throw invalidArgumentError('unexpected EOF');
  }

  /** Advances the parser by one byte. Returns whether that byte ends an object. */
  #consumeByte(byte: number): boolean {
    if (this.#inString) {
      if (byte === QUOTE && !this.#isEscaped) this.#inString = false;
      this.#isEscaped = byte === BACKSLASH && !this.#isEscaped;
      return false;
    }
    if (this.#depth === 0 && byte !== OPEN_BRACE) throw invalidArgumentError('a request must be a JSON object');
    if (byte === QUOTE) this.#inString = true;
    if (VALUE_DELIMITERS.includes(byte) && ++this.#valueCount > MAX_VALUES) throw tooLargeError(`${MAX_VALUES} values`);
    if (byte === OPEN_BRACE) this.#depth++;
    if (byte !== CLOSE_BRACE) return false;
    this.#depth--;
    return this.#depth === 0;
  }

  #appendChunk(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#bufferedBytes += bytes.length;
    if (this.#bufferedBytes > this.#maxBytes) throw tooLargeError(`${this.#maxBytes} bytes`);
    this.#chunks.push(bytes);
  }

  #takeObject(): string {
    const json = decodeStrictUtf8(Buffer.concat(this.#chunks));
    this.#chunks = [];
    this.#bufferedBytes = 0;
    this.#valueCount = 0;
    if (json === null) throw invalidArgumentError('the request is not valid UTF-8');
    return json;
  }
}

/**
 * Yields the JSON objects in a request body. Stopping early does not destroy the request, so a response can still be
 * sent.
 */
export async function* readJsonObjects(request: HttpRequest, maxBytes: number): AsyncGenerator<string, void, void> {
  const splitter = new JsonSplitter(maxBytes);
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
    yield* splitter.push(chunk);
  }
  splitter.end();
}

function tooLargeError(limit: string): GrpcError {
  return new GrpcError(GrpcCode.resourceExhausted, `a request may have at most ${limit} of JSON`);
}
