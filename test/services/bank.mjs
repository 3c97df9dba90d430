import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const receipts = new Map();
/** Total cents charged, by order. */
const charged = {};
globalThis.polder?.expose(() => ({ charged }));

createServer(async (request, response) => {
  const { reference, order, cents } = await json(request).catch(() => ({}));
  if (reference === undefined) return response.writeHead(400).end();
  if (!receipts.has(reference)) {
    receipts.set(reference, receipts.size + 1);
    charged[order] = (charged[order] ?? 0) + cents;
  }
  response.end(JSON.stringify({ receipt: receipts.get(reference) }));
}).listen(4000);
