/** Stands in for an outside payment provider. It refuses the tickets whose id ends in 3. `GET /` lists its charges. */
import { createServer } from 'node:http';

const { HOST = '127.0.0.1', PORT = '8080' } = process.env;
/** Charges fail with 503 during this span, in milliseconds since the start. */
const { OUTAGE_START_MS = '0', OUTAGE_END_MS = '0' } = process.env;
const startedMs = performance.now();
const ticketsByKey = new Map<string, string>();

createServer(({ method, url = '', headers }, response) => {
  if (method === 'GET') return void response.end(JSON.stringify([...ticketsByKey.values()]));
  const uptimeMs = performance.now() - startedMs;
  const isDown = uptimeMs >= Number(OUTAGE_START_MS) && uptimeMs < Number(OUTAGE_END_MS);
  // Half of the requests in an outage take effect, and only their response is lost.
  if (isDown && Math.random() < 0.5) return void response.writeHead(503).end();
  const isRefused = url.endsWith('3');
  if (!isRefused) ticketsByKey.set(String(headers['idempotency-key']), url.slice(1));
  const status = isRefused ? 402 : 204;
  response.writeHead(isDown ? 503 : status).end();
}).listen(Number(PORT), HOST);
