import { createServer } from 'node:net';

export const HOST = '127.0.0.1';

/** The range lies below the ephemeral ports, so that no outgoing connection can take a port after it was found free. */
const FIRST_PORT = 15_000;
const PORT_COUNT = 15_000;

/** Returns the first of `count` consecutive free ports. */
export async function findFreePorts(count: number): Promise<number> {
  for (;;) {
    const first = FIRST_PORT + Math.floor(Math.random() * (PORT_COUNT - count));
    const ports = Array.from({ length: count }, (_, i) => first + i);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}
