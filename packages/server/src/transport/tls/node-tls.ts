import type { Socket } from 'node:net';
import type * as Tls from 'node:tls';

/**
 * Loads `node:tls` lazily. It costs 5 MB and a fifth of the startup time, and members without certificates do not need
 * it.
 */
export function nodeTls(): typeof Tls {
  return process.getBuiltinModule('node:tls');
}

export function isEncrypted(socket: Socket): socket is Tls.TLSSocket {
  return 'encrypted' in socket && socket.encrypted === true;
}
