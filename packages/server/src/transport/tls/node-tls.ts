import type { Socket } from 'node:net';
import type * as Tls from 'node:tls';

/**
 * Loads `node:tls` lazily. The module costs 5 MB and a fifth of the startup time, and only members with certificates
 * need it.
 */
export function loadNodeTls(): typeof Tls {
  return process.getBuiltinModule('node:tls');
}

export function isEncrypted(socket: Socket): socket is Tls.TLSSocket {
  return 'encrypted' in socket && socket.encrypted === true;
}
