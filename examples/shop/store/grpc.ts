/** A minimal gRPC server on `node:http2`. It reads one request per call, which is all that Polder's client sends. */
import { createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2';
import { GrpcCode, GrpcError } from '@polder/client/grpc/status';

/** A compression flag and a 32-bit length precede each message. */
const PREFIX_BYTES = 5;

export interface Call {
  /** The method name without its service, such as `Range`. */
  readonly method: string;
  readonly request: Uint8Array;
  /** Aborted when the call ends or the client disconnects. */
  readonly signal: AbortSignal;
  readonly send: (response: Uint8Array) => void;
}

/** A call ends when `handle` settles. A thrown `GrpcError` sets the gRPC status; other errors crash the process. */
export function createGrpcServer(handle: (call: Call) => Promise<void> | void): Http2Server {
  return createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    const closeController = new AbortController();
    stream.on('close', () => closeController.abort()).on('error', () => undefined);
    const method = headers[':path']?.split('/').at(-1) ?? '';
    const send = (response: Uint8Array): void => {
      const prefix = Buffer.alloc(PREFIX_BYTES);
      prefix.writeUInt32BE(response.length, 1);
      stream.write(Buffer.concat([prefix, response]));
    };
    void readRequest(stream).then((request) =>
      respond(stream, () => handle({ method, request, signal: closeController.signal, send })),
    );
  });
}

function readRequest(stream: ServerHttp2Stream): Promise<Uint8Array> {
  return new Promise((resolve) => {
    let received = Buffer.alloc(0);
    stream.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < PREFIX_BYTES) return;
      const end = PREFIX_BYTES + received.readUInt32BE(1);
      if (received.length >= end) resolve(received.subarray(PREFIX_BYTES, end));
    });
  });
}

async function respond(stream: ServerHttp2Stream, handle: () => Promise<void> | void): Promise<void> {
  if (stream.closed || stream.destroyed) return;
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  let trailers: Record<string, string> = { 'grpc-status': String(GrpcCode.ok) };
  try {
    await handle();
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    trailers = { 'grpc-status': String(error.code), 'grpc-message': encodeURIComponent(error.message) };
  }
  stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end();
}
