/** The start of a connection: TLS negotiation, cancel requests and the startup message. */
import type { Socket } from 'node:net';

export interface StartupHandler {
  /** Wraps a socket in TLS. */
  upgradeToTls(plainSocket: Socket): Socket;
  /** Takes over the socket. `rest` holds the bytes that followed the startup message. */
  onStartup(socket: Socket, parameters: ReadonlyMap<string, string>, rest: Buffer): void;
  onCancel(pid: number): void;
}

/** Without TCP keep-alive, a connection whose peer has lost power would hold its locks forever. */
const KEEP_ALIVE_MS = 1_000;
const STARTUP = { protocol3: 196_608, cancel: 80_877_102, tls: 80_877_103, kerberos: 80_877_104, maxBytes: 10_000 };

export function readStartup(socket: Socket, handler: StartupHandler): void {
  let buffered = Buffer.alloc(0);
  const onData = (bytes: Buffer): void => {
    buffered = Buffer.concat([buffered, bytes]);
    if (buffered.length < 8) return;
    const [length, code] = [buffered.readUInt32BE(0), buffered.readUInt32BE(4)];
    if (length < 8 || length > STARTUP.maxBytes) return void socket.destroy();
    if (buffered.length < length) return;
    const body = buffered.subarray(8, length);
    buffered = buffered.subarray(length);
    if (code === STARTUP.kerberos) return void socket.write('N');
    socket.off('data', onData).off('end', onEnd);
    if (code === STARTUP.tls) return void socket.write('S', () => readStartup(handler.upgradeToTls(socket), handler));
    if (code >> 16 === STARTUP.protocol3 >> 16) return handler.onStartup(socket, parseParameters(body), buffered);
    socket.end();
    if (code === STARTUP.cancel && body.length >= 4) handler.onCancel(body.readInt32BE(0));
  };
  const onEnd = (): void => void socket.end();
  socket.on('data', onData).on('end', onEnd);
  socket.on('error', () => {}).setKeepAlive(true, KEEP_ALIVE_MS);
}

function parseParameters(body: Buffer): ReadonlyMap<string, string> {
  const pairs = [...body.toString().matchAll(/([^\0]+)\0([^\0]*)\0/g)];
  return new Map(pairs.map(([, name = '', value = '']) => [name, value]));
}
