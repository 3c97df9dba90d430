import { open, readFile, rename, writeFile } from 'node:fs/promises';
import Fastify from 'fastify';

const saved = await readFile('numbers.json', 'utf8')
  .then(JSON.parse)
  .catch(() => ({ last: 1000 }));
const folder = await open('.');
let queue = Promise.resolve();

async function nextInvoiceNumber() {
  saved.last += 1;
  await writeFile('numbers.new', JSON.stringify(saved));
  await rename('numbers.new', 'numbers.json');
  await folder.sync();
  return saved.last;
}

const app = Fastify();

app.post('/invoices', async () => {
  queue = queue.then(nextInvoiceNumber, nextInvoiceNumber);
  const number = await queue;
  return { number };
});

await app.listen({ port: 3000, host: '0.0.0.0' });
