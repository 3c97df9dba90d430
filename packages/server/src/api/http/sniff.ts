/** Recognizes the protocol of a connection by its first bytes. */
import type { Socket } from 'node:net';

export type SniffedProtocol = 'tls' | 'http2' | 'http1';

const HTTP2_PREFACE = 'PRI * HTTP/2.0';
/** First byte of a TLS connection. HTTP begins with a letter. */
const HANDSHAKE_RECORD = 0x16;
const SNIFF_TIMEOUT_MS = 10_000;

/** Peeks at the first bytes of a connection, and calls `onProtocol` with the connection paused. */
export function sniff(socket: Socket, onProtocol: (protocol: SniffedProtocol) => void): void {
  let received: Buffer<ArrayBufferLike> = Buffer.alloc(0);
  const timer = setTimeout(() => socket.destroy(), SNIFF_TIMEOUT_MS);
  const cancelTimeout = (): void => clearTimeout(timer);
  socket.once('close', cancelTimeout);
  const onData = (chunk: Buffer): void => {
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    const protocol = detectProtocol(received);
    if (protocol === null) return;
    cancelTimeout();
    socket.off('close', cancelTimeout);
    socket.off('data', onData);
    socket.pause();
    socket.unshift(received);
    onProtocol(protocol);
  };
  socket.on('data', onData);
}

/** Returns null if more bytes are needed. */
function detectProtocol(received: Buffer): SniffedProtocol | null {
  if (received[0] === HANDSHAKE_RECORD) return 'tls';
  const length = Math.min(received.length, HTTP2_PREFACE.length);
  if (received.toString('latin1', 0, length) !== HTTP2_PREFACE.slice(0, length)) return 'http1';
  return length < HTTP2_PREFACE.length ? null : 'http2';
}
