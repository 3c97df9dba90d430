/** Tells the tracer of gRPC calls to a quiet host, whose bytes a story omits. */
import type { ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { unescape as decodePercent } from 'node:querystring';
import { ByteReader } from '@polder/core/base/internal';
import type { ReportAction } from '../../runtime/host.ts';

/** A compression flag and a 32-bit length precede each message. */
const PREFIX_BYTES = 5;
const WIRE_VARINT = 0;
const WIRE_LENGTH_DELIMITED = 2;
/** A client checks its connection with these calls and with a `Range` without a key. They would fill the story. */
const PROBES = ['MemberList', 'Status'];
/** The key of etcd's `TxnResponse.succeeded`. It follows the header, and is omitted if false. */
const SUCCEEDED_KEY = 0x10;
/** The keys that `job.held`, `job.done`, `add` and `transact` put into the program's own transactions. */
export const RECIPE_KEY = /\bqueues\/[^/]+\/(?:\.v3|ids|turns)\/|\bpolder\/once\//;

export function reportGrpcCall(stream: ClientHttp2Stream, peer: string, path: string, report: ReportAction): void {
  const line = path.slice(path.lastIndexOf('/') + 1);
  let isProbe = PROBES.includes(line);
  const reportResponse = (data: string): void => {
    if (!isProbe) report({ type: 'response', action: 'receive', peer, line, status: 200, data });
  };
  const observe = (method: 'write' | 'end' | 'push', onMessage: (message: Uint8Array, text: string) => void): void => {
    const original = stream[method];
    stream[method] = ((...args: readonly unknown[]): unknown => {
      const message = args[0] instanceof Uint8Array ? args[0].subarray(PREFIX_BYTES) : null;
      if (message !== null) onMessage(message, listTexts(message)?.join(' ') ?? '');
      return Reflect.apply(original, stream, args);
    }) as never;
  };
  for (const method of ['write', 'end'] as const)
    observe(method, (_, data) => {
      isProbe ||= line === 'Range' && data === '';
      if (!isProbe) report({ type: 'request', action: 'send', peer, line, data });
    });
  observe('push', (message, text) => reportResponse(line === 'Txn' ? `${describeTxn(message)} ${text}`.trim() : text));
  for (const event of ['response', 'trailers'])
    stream.on(event, ({ 'grpc-status': status = '0', 'grpc-message': message = '' }: IncomingHttpHeaders) => {
      if (status !== '0') reportResponse(`gRPC error ${status}: ${decodePercent(String(message))}`);
    });
}

function describeTxn(response: Uint8Array): string {
  // The header is shorter than 128 bytes, so its key and its length take one byte each.
  return response[2 + (response[1] ?? 0)] === SUCCEEDED_KEY ? '(succeeded)' : '(a condition was false)';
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
      const isText = /^[^\p{Cc}\ufffd]+$/u.test(text);
      // A key precedes its value, which is omitted with it.
      if (isText && texts.length === 0 && RECIPE_KEY.test(text)) return [];
      texts.push(...(isText ? [text] : (listTexts(field) ?? [])));
    }
  } catch {
    return null;
  }
  return texts;
}
