/** Messages of PostgreSQL's protocol 3: https://www.postgresql.org/docs/current/protocol-message-formats.html */

/** A protocol message. `body` excludes the type byte and the length field. */
export interface Message {
  readonly type: string;
  readonly body: Buffer;
}

/** Builds a message. Strings are NUL-terminated, and numbers are encoded as big-endian 32-bit integers. */
export function message(type: string, ...parts: readonly (string | number | Uint8Array)[]): Message {
  const bytes = parts.map((part) => {
    if (typeof part === 'string') return Buffer.from(`${part}\0`);
    return typeof part === 'number' ? Buffer.from(Int32Array.of(part).buffer).swap32() : part;
  });
  return { type, body: Buffer.concat(bytes) };
}

export function encodeMessages(messages: readonly Message[]): Buffer {
  return Buffer.concat(
    messages.flatMap(({ type, body }) => {
      const header = Buffer.alloc(5, type);
      header.writeInt32BE(4 + body.length, 1);
      return [header, body];
    }),
  );
}

/** Returns the complete messages at the start of these bytes, and the remainder. */
export function parseMessages(bytes: Buffer): { readonly messages: Message[]; readonly rest: Buffer } {
  const messages: Message[] = [];
  let offset = 0;
  while (offset + 5 <= bytes.length) {
    const end = offset + 1 + Math.max(4, bytes.readUInt32BE(offset + 1));
    if (end > bytes.length) break;
    messages.push({ type: String.fromCharCode(bytes[offset] as number), body: bytes.subarray(offset + 5, end) });
    offset = end;
  }
  return { messages, rest: bytes.subarray(offset) };
}

/** Returns the NUL-terminated string at the start of these bytes, and the remainder. */
export function readCString(bytes: Buffer): readonly [string, Buffer] {
  const end = bytes.includes(0) ? bytes.indexOf(0) : bytes.length;
  return [bytes.toString('utf8', 0, end), bytes.subarray(end + 1)];
}

/** Parses the count-prefixed value list of a `DataRow` or `Bind` message. */
export function parseValues(bytes: Buffer): (Buffer | null)[] {
  const values: (Buffer | null)[] = [];
  for (
    let [remaining, offset] = [bytes.length < 2 ? 0 : bytes.readUInt16BE(0), 2];
    remaining > 0 && offset + 4 <= bytes.length;
    remaining--
  ) {
    const length = bytes.readInt32BE(offset);
    values.push(length < 0 ? null : bytes.subarray(offset + 4, offset + 4 + length));
    offset += 4 + Math.max(0, length);
  }
  return values;
}

/** Parses the fields of an error or notice, keyed by type code: `C` is the SQLSTATE and `M` is the message. */
export function parseErrorFields({ body }: Message): Readonly<Record<string, string>> {
  const fields = body.toString().split('\0').filter(Boolean);
  return Object.fromEntries(fields.map((field) => [field[0], field.slice(1)]));
}

/** Builds the error that PostgreSQL sends before it closes a connection. */
export function fatalError(code: string, text: string): Message {
  return errorResponse(code, text, 'FATAL');
}

export function errorResponse(code: string, text: string, severity = 'ERROR'): Message {
  return message('E', `S${severity}`, `V${severity}`, `C${code}`, `M${text}`, '');
}

/** Quotes a string as a SQL literal that is valid regardless of `standard_conforming_strings`. */
export function quoteLiteral(text: string): string {
  return `E'${text.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`;
}

export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
