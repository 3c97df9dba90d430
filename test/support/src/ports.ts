/** Allocates free loopback ports without races between test processes. */
import { createServer, type Server } from 'node:net';
import type { MemberAddresses } from '@polder/server';

/**
 * The lowest port to allocate. It is well below the ports of `polder up` and the ephemeral ranges of Linux and macOS,
 * so that nothing else takes an allocated port before a member listens on it. It is above 10080, the highest port that
 * `fetch` and browsers refuse (https://fetch.spec.whatwg.org/#port-blocking).
 */
const LOWEST_PORT = 10_200;
const PORTS_PER_RANGE = 200;
const RANGE_COUNT = 24;

let rangeStart: Promise<number> | undefined;
let offset = 0;

function tryListen(port: number): Promise<Server | null> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(null));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

/**
 * Claims a port range. A process owns the range for as long as it listens on the first port, so even concurrent test
 * runs do not collide.
 */
async function claimRange(): Promise<number> {
  for (let index = 0; index < RANGE_COUNT; index++) {
    const firstPort = LOWEST_PORT + ((process.pid + index) % RANGE_COUNT) * PORTS_PER_RANGE;
    const lock = await tryListen(firstPort);
    if (lock === null) continue;
    lock.unref();
    return firstPort;
  }
  throw createNoFreePortError(
    `All ${RANGE_COUNT} port ranges from ${LOWEST_PORT} are in use. Run fewer test processes.`,
  );
}

function createNoFreePortError(message: string): Error {
  return Object.assign(new Error(message), { code: 'NoFreePort' });
}

/** Returns the next free port of this process's range. Ports are reused round robin. */
export async function freePort(): Promise<number> {
  rangeStart ??= claimRange();
  const firstPort = await rangeStart;
  for (let attempt = 1; attempt < PORTS_PER_RANGE; attempt++) {
    offset = (offset % (PORTS_PER_RANGE - 1)) + 1;
    const port = firstPort + offset;
    const server = await tryListen(port);
    if (server === null) continue;
    await new Promise((resolve) => server.close(resolve));
    return port;
  }
  throw createNoFreePortError(
    `All ${PORTS_PER_RANGE} ports from ${firstPort} are in use. Stop the servers that earlier tests started.`,
  );
}

/** Returns `m1` to `m<count>` on loopback, each with its own ports for peers and clients. */
export async function loopbackMembers(count: number): Promise<Required<MemberAddresses>[]> {
  const members: Required<MemberAddresses>[] = [];
  for (let id = 1; id <= count; id++) {
    const [peerPort, clientPort] = [await freePort(), await freePort()];
    members.push({ name: `m${id}`, id, peerHost: '127.0.0.1', peerPort, clientHost: '127.0.0.1', clientPort });
  }
  return members;
}
