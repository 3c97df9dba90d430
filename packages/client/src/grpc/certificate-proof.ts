/** An HTTP client sends `PROOF_HEADER` to authenticate as the user named in its TLS client certificate. */
import type { TLSSocket } from 'node:tls';

export const PROOF_HEADER = 'polder-certificate-proof';

const PROOF_BYTES = 32;

/**
 * Returns the value for `PROOF_HEADER`: the TLS channel binding (RFC 9266), which only the two ends of the connection
 * know. A certificate alone is not enough, because a proxy or browser presents its certificate even for requests that
 * come from third parties (downstream clients, web pages). Those third parties cannot forge this header. The socket
 * must have finished its handshake.
 */
export function certificateProof(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial(PROOF_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}
