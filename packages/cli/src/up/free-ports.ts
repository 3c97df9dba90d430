import { connect, createServer, type Server } from 'node:net';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';

/**
 * The range to pick ports from. It lies below the ephemeral port ranges of Linux and macOS. Otherwise an outgoing
 * connection could take a port before the member listens on it.
 */
const LOWEST_PORT = 15_000;
const HIGHEST_PORT = 32_000;
const TRIES_PER_PORT = 100;

/** Finds free loopback ports. Each port stays bound until all have been found, so that none is returned twice. */
export async function findFreePorts(count: number): Promise<number[]> {
  const servers = new Map<number, Server>();
  for (let attemptsLeft = count * TRIES_PER_PORT; servers.size < count; attemptsLeft--) {
    if (attemptsLeft === 0)
      throw new CommandError(ExitCode.failure, 'No free ports on 127.0.0.1. Choose some with --base-port.');
    const port = LOWEST_PORT + Math.floor(Math.random() * (HIGHEST_PORT - LOWEST_PORT));
    if (servers.has(port)) continue;
    const server = await bindPort(port).catch(() => null);
    if (server !== null) servers.set(port, server);
  }
  await Promise.all([...servers.values()].map(closeServer));
  return [...servers.keys()];
}

/**
 * Checks each port by binding it and also by connecting to it, because on macOS a loopback bind succeeds even if
 * another process listens on that port on all interfaces.
 */
export async function arePortsFree(ports: readonly number[]): Promise<boolean> {
  for (const port of ports) {
    const server = await bindPort(port).catch(() => null);
    if (server === null) return false;
    await closeServer(server);
    if (await isListening('127.0.0.1', port)) return false;
  }
  return true;
}

/** Uses a port as a mutex between processes. Returns an unlock function, or null if the port is in use. */
export async function lockPort(port: number): Promise<(() => void) | null> {
  const server = await bindPort(port).catch(() => null);
  if (server === null) return null;
  server.on('connection', (socket) => socket.destroy()).unref();
  return () => void server.close();
}

/** Throws if any of the ports is in use. */
export async function assertPortsFree(
  ports: readonly number[],
  formatError: (port: number, reason: string) => string,
): Promise<void> {
  for (const port of ports) {
    try {
      await closeServer(await bindPort(port));
    } catch (cause) {
      throw new CommandError(ExitCode.failure, formatError(port, messageOf(cause)), { cause });
    }
  }
}

/** Whether a process accepts connections on this port. */
export function isListening(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, host, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

function bindPort(port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject);
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
