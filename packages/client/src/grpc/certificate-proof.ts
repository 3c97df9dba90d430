/** The header with which an HTTP client asks to be authenticated as the user in its certificate. */
import type { TLSSocket } from 'node:tls';

export const PROOF_HEADER = 'polder-certificate-proof';

const PROOF_BYTES = 32;

/**
 * Returns the value for `PROOF_HEADER`: the TLS channel binding (RFC 9266), which only the two ends of the connection
 * know. A proxy presents its certificate on behalf of its clients, and a browser on behalf of web pages, but those
 * clients and pages cannot forge this header. The socket must have finished its handshake.
 */
export function certificateProof(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial(PROOF_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}
