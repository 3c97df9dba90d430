/** Stands in for an outside payment provider. It refuses the tickets whose id ends in 3. `GET /` lists its charges. */
import { createServer } from 'node:http';

const { HOST = '127.0.0.1', PORT = '8080' } = process.env;
const ticketsByKey = new Map<string, string>();

createServer(({ method, url = '', headers }, response) => {
  if (method === 'GET') return void response.end(JSON.stringify([...ticketsByKey.values()]));
  const isRefused = url.endsWith('3');
  if (!isRefused) ticketsByKey.set(String(headers['idempotency-key']), url.slice(1));
  response.writeHead(isRefused ? 402 : 204).end();
}).listen(Number(PORT), HOST);
