import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2';
import { constants } from 'node:http2';
import { FrameReader, frameMessage } from './frame.ts';
import type { KeepAlive } from './keep-alive.ts';
import { decodeGrpcMessage, GrpcCode, GrpcError } from './status.ts';

/** The limit is high because the server sends all events of a revision in one message, however large. */
const MAX_RESPONSE_BYTES = 512 * 1024 * 1024;

export interface StreamOptions {
  /** Ends the stream without an error. */
  readonly signal?: AbortSignal;
  readonly metadata?: Readonly<Record<string, string>>;
  /** @internal Sees the headers of the response. An error that it returns ends the stream. */
  readonly checkHeaders?: ((headers: IncomingHttpHeaders) => GrpcError | undefined) | undefined;
}

/** Sends one message and yields the messages that the server sends back. */
export async function* streamCall(
  session: ClientHttp2Session,
  keepAlive: KeepAlive,
  method: string,
  message: Uint8Array,
  { signal, metadata, checkHeaders }: StreamOptions,
): AsyncGenerator<Uint8Array, void, void> {
  if (isAborted(signal)) return;
  const stream = open(session, { ...metadata, ':path': method });
  let status: IncomingHttpHeaders | null = null;
  stream.on('response', (headers) => {
    const error = checkHeaders?.(headers);
    if (error !== undefined) stream.destroy(error);
    else if (headers['grpc-status'] !== undefined) status = headers;
  });
  stream.on('trailers', (headers) => {
    status = headers;
  });
  // Node may report a lost connection after the loop below has ended. Without a listener, that error would crash the
  // process.
  stream.on('error', () => undefined);
  const cancel = (): void => stream.close(constants.NGHTTP2_CANCEL);
  signal?.addEventListener('abort', cancel, { once: true });
  const frames = new FrameReader(MAX_RESPONSE_BYTES);
  const release = keepAlive.hold();
  try {
    stream.write(frameMessage(message));
    for await (const chunk of stream as AsyncIterable<Uint8Array>) {
      keepAlive.onDataReceived();
      yield* frames.push(chunk);
    }
  } catch (cause) {
    if (isAborted(signal)) return;
    checkStatus(status, cause);
  } finally {
    release();
    signal?.removeEventListener('abort', cancel);
    cancel();
  }
  if (!isAborted(signal)) checkStatus(status);
}

function open(session: ClientHttp2Session, headers: OutgoingHttpHeaders): ClientHttp2Stream {
  try {
    return session.request({ ...headers, ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' });
  } catch (cause) {
    throw new GrpcError(GrpcCode.unavailable, 'the connection is closed', { neverSent: true, cause });
  }
}

function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true;
}

function checkStatus(status: IncomingHttpHeaders | null, cause?: unknown): void {
  if (cause instanceof GrpcError) throw cause;
  if (status === null) throw new GrpcError(GrpcCode.unavailable, 'the connection was lost', { cause });
  const code = Number(status['grpc-status']);
  if (code !== GrpcCode.ok) throw new GrpcError(code, decodeGrpcMessage(String(status['grpc-message'] ?? '')));
}
