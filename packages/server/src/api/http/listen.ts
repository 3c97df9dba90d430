import type { Server } from 'node:net';
import { PolderError } from '@polder/core/internal';

/** Starts the server on this address. Throws `PortInUse` or `CannotListen`. */
export function listen(server: Server, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const address = `${host}:${port}`;
      const error =
        cause.code === 'EADDRINUSE'
          ? new PolderError(
              'PortInUse',
              `${address} is in use. Stop the process that uses it, or choose another port.`,
              {
                cause,
              },
            )
          : new PolderError('CannotListen', `cannot listen on ${address}: ${cause.message}`, { cause });
      reject(error);
    });
    server.listen(port, host, () => resolve());
  });
}
