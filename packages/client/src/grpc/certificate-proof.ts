/** The header with which an HTTP client asks to be authenticated as the user in its certificate. */
import type { TLSSocket } from 'node:tls';

export const PROOF_HEADER = 'polder-certificate-proof';

const PROOF_BYTES = 32;

/**
 * Returns the TLS channel binding (RFC 9266), which only the two ends of the connection know. A proxy's clients and web
 * pages therefore cannot forge the header, even though the proxy or browser presents a certificate on their behalf. The
 * socket must have finished its handshake.
 */
export function certificateProof(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial(PROOF_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}
