/** Tells the tracer of gRPC calls to a quiet host, whose bytes a story omits. */
import type { ClientHttp2Stream } from 'node:http2';
import { ByteReader } from '@polder/core';
import type { ReportAction } from '../../runtime/host.ts';

/** A compression flag and a 32-bit length precede each message. */
const PREFIX_BYTES = 5;
const WIRE_VARINT = 0;
const WIRE_LENGTH_DELIMITED = 2;

export function reportGrpcCall(stream: ClientHttp2Stream, peer: string, path: string, report: ReportAction): void {
  const line = path.slice(path.lastIndexOf('/') + 1);
  // A client checks its connection with these two calls, which would fill the story.
  let isProbe = line === 'MemberList';
  const observe = (method: 'write' | 'end' | 'push', onMessage: (data: string) => void): void => {
    const original = stream[method];
    stream[method] = ((...args: readonly unknown[]): unknown => {
      const [chunk] = args;
      if (chunk instanceof Uint8Array) {
        const data = [...new Set(listTexts(chunk.subarray(PREFIX_BYTES)))].join(' ');
        isProbe ||= line === 'Range' && method !== 'push' && data === '';
        if (!isProbe) onMessage(data);
      }
      return Reflect.apply(original, stream, args);
    }) as never;
  };
  for (const method of ['write', 'end'] as const)
    observe(method, (data) => report({ type: 'request', action: 'send', peer, line, data }));
  observe('push', (data) => report({ type: 'response', action: 'receive', peer, line, status: 200, data }));
}

/** Returns the printable strings of a protobuf message, such as keys and values, or null if it is no message. */
function listTexts(message: Uint8Array): string[] | null {
  const reader = new ByteReader(message);
  const texts: string[] = [];
  try {
    while (reader.remaining > 0) {
      const wireType = reader.varint() % 8;
      if (wireType === WIRE_VARINT) {
        while (reader.u8() >= 0x80);
        continue;
      }
      if (wireType !== WIRE_LENGTH_DELIMITED) return null;
      const field = reader.bytes();
      const text = Buffer.from(field).toString();
      texts.push(...(/^[^\p{Cc}\ufffd]+$/u.test(text) ? [text] : (listTexts(field) ?? [])));
    }
  } catch {
    return null;
  }
  return texts;
}
