/**
 * Backend HTTP servers on loopback, in their own process. The first is slow, and the second resets each connection. The
 * process exits when its standard input closes.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

const NORMAL_MS = 5;
const SLOW_MS = 500;

const addresses: string[] = [];
for (let index = 0; index < Number(process.argv[2]); index++) {
  const delayMs = index === 0 ? SLOW_MS : NORMAL_MS;
  const server = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
    if (index === 1) request.socket.destroy();
    else setTimeout(() => response.end('ok'), delayMs);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  addresses.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}
console.log(JSON.stringify(addresses));
process.stdin.on('end', () => process.exit()).resume();
