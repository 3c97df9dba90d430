/** Converts gRPC messages to and from JSON, using the same descriptors as gRPC server reflection. */
import { create, createFileRegistry, fromBinary, fromJson, type JsonValue, toBinary, toJson } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { defined } from '@polder/core/internal';
import { descriptors } from '../../../generated/descriptors.ts';
import { invalidArgumentError, parseRequest } from './json-request.ts';

const fileDescriptors = descriptors.map(({ base64 }) =>
  fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, 'base64')),
);
const registry = createFileRegistry(create(FileDescriptorSetSchema, { file: fileDescriptors }));

export interface JsonCodec {
  /** Encodes a JSON request. Throws a GrpcError. */
  encodeRequest(json: string): Uint8Array;
  formatResponse(message: Uint8Array): string;
  /** Returns an incremental converter for a long response whose chunks consist of whole fields. */
  createChunkWriter(): JsonChunkWriter;
}

export interface JsonChunkWriter {
  /** Returns the JSON fragment for the next chunk. */
  formatChunk(message: Uint8Array): string;
  /** Returns the closing JSON fragment. */
  end(): string;
}

/** Creates the JSON converters of a method. `path` is the method's path, such as `/etcdserverpb.KV/Range`. */
export function createJsonCodec(path: string): JsonCodec {
  const [, service = '', name = ''] = path.split('/');
  const method = registry.getService(service)?.methods.find((each) => each.name === name);
  const { input, output } = defined(method, 'every served method must have a descriptor');
  return {
    encodeRequest: (json) => {
      const value = parseRequest(input, json);
      try {
        return toBinary(input, fromJson(input, value));
      } catch (cause) {
        throw invalidArgumentError(describeDecodeError(cause));
      }
    },
    formatResponse: (message) => stringify(toJson(output, fromBinary(output, message), { useProtoFieldName: true })),
    createChunkWriter: () =>
      new JsonObjectWriter((message) => toJson(output, fromBinary(output, message), { useProtoFieldName: true })),
  };
}

/** Writes an object whose fields arrive in chunks. A list can continue in the next chunk. */
class JsonObjectWriter implements JsonChunkWriter {
  readonly #parse: (message: Uint8Array) => JsonValue;
  /** Name of the list field that is still open, or null. */
  #openListName: string | null = null;
  #isEmpty = true;

  constructor(parse: (message: Uint8Array) => JsonValue) {
    this.#parse = parse;
  }

  formatChunk(message: Uint8Array): string {
    let text = '';
    for (const [name, value] of Object.entries(this.#parse(message) as Record<string, JsonValue>)) {
      if (name === this.#openListName) {
        text += `,${stringify(value).slice(1, -1)}`;
        continue;
      }
      text += `${this.#nextSeparator()}${stringify(name)}:`;
      this.#openListName = Array.isArray(value) ? name : null;
      text += this.#openListName === null ? stringify(value) : stringify(value).slice(0, -1);
    }
    return text;
  }

  end(): string {
    return `${this.#isEmpty ? '{' : this.#openListName === null ? '' : ']'}}`;
  }

  #nextSeparator(): string {
    const separator = this.#isEmpty ? '{' : this.#openListName === null ? ',' : '],';
    this.#isEmpty = false;
    return separator;
  }
}

/**
 * Returns a message that names only the invalid field. The parser's own message quotes the input, which may be a
 * password that clients would then log.
 */
function describeDecodeError(cause: unknown): string {
  const [, field] =
    /^cannot decode (?:field|message) ([\w.]+) from JSON/.exec(cause instanceof Error ? cause.message : '') ?? [];
  return field === undefined ? 'the request does not match its message type' : `${field} has a value of the wrong type`;
}

/** Escapes characters as Go does, so that the text is harmless inside HTML. */
function stringify(json: JsonValue): string {
  return JSON.stringify(json).replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
