/** Stands in for payments, shipping and mail. Each call takes 50 ms. It refuses to charge ids that end in 3. */
import { createServer } from 'node:http';

/** The calls that took effect, by idempotency key. */
const effects = new Map<unknown, string>();
globalThis.polder?.expose(() => ({ effects: [...effects.values()] }));
createServer(({ url = '', headers }, response) => {
  const isRefused = /^\/charges\/.*3$/.test(url);
  if (!isRefused) effects.set(headers['idempotency-key'] ?? effects.size, url.slice(1));
  setTimeout(() => response.writeHead(isRefused ? 402 : 204).end(), 50);
}).listen(8080);
