/**
 * Accepts connections on a port that requires TLS. A plaintext client gets an error message over HTTP or gRPC,
 * whichever it speaks.
 */
import type { Socket } from 'node:net';
import { GrpcCode } from '@polder/client/internal/grpc/status';
import type { Certificates } from '../../transport/tls/certificates.ts';
import { createTlsServer } from '../../transport/tls/server.ts';
import { ServerConnection } from '../grpc/http2/connection.ts';
import { encodeHeaders } from '../grpc/http2/hpack.ts';
import type { ServerStream } from '../grpc/http2/stream.ts';
import { isGrpc } from '../grpc/server.ts';
import { type SniffedProtocol, sniff } from './sniff.ts';

/** Serves a connection with HTTP/2 if `isHttp2` is true, and with HTTP/1.1 otherwise. */
export type ConnectionHandler = (socket: Socket, isHttp2: boolean) => void;

/**
 * ALPN protocols in order of preference. HTTP/2 must come first: a proxy may offer both and then send gRPC regardless
 * of which one was negotiated, and gRPC needs HTTP/2.
 */
const PROTOCOLS = ['h2', 'http/1.1'];
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** How long a plaintext client may take to read the error message. */
const PLAINTEXT_TIMEOUT_MS = 5_000;
const TLS_REQUIRED_MESSAGE = 'This member requires TLS: use https:// and the CA of its certificate (--cacert).';

export function createTlsAcceptor(certificates: Certificates, serve: ConnectionHandler): (socket: Socket) => void {
  const server = createTlsServer(
    { certificates, protocols: PROTOCOLS, handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS },
    (socket) => serve(socket, socket.alpnProtocol === 'h2'),
  );
  return (socket) =>
    sniff(socket, (protocol) => {
      if (protocol === 'tls') server.emit('connection', socket);
      else rejectPlaintext(socket, protocol);
    });
}

/** The response to a plaintext gRPC call. Clients do not retry FAILED_PRECONDITION, so users see the message. */
const GRPC_REJECTION = encodeHeaders({
  ':status': 200,
  'content-type': 'application/grpc',
  'grpc-status': GrpcCode.failedPrecondition,
  'grpc-message': TLS_REQUIRED_MESSAGE,
});

const HTTP_REJECTION = encodeHeaders({ ':status': 400, 'content-type': 'text/plain' });

function rejectStream(stream: ServerStream): void {
  if (isGrpc(stream)) return stream.end(GRPC_REJECTION);
  stream.respond(HTTP_REJECTION);
  stream.write(Buffer.from(`${TLS_REQUIRED_MESSAGE}\n`));
  stream.end();
}

function rejectPlaintext(socket: Socket, protocol: Exclude<SniffedProtocol, 'tls'>): void {
  const timer = setTimeout(() => socket.destroy(), PLAINTEXT_TIMEOUT_MS);
  socket.once('close', () => clearTimeout(timer));
  if (protocol === 'http2') {
    new ServerConnection(socket, { serve: rejectStream, maxStreams: 1 });
    return;
  }
  const head = `HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-type: text/plain\r\n`;
  socket.end(`${head}content-length: ${TLS_REQUIRED_MESSAGE.length + 1}\r\n\r\n${TLS_REQUIRED_MESSAGE}\n`);
  // Drain the request. Otherwise closing would reset the connection, and the client might lose the response.
  socket.resume();
}
