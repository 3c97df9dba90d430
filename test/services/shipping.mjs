import { setTimeout as sleep } from 'node:timers/promises';
import Fastify from 'fastify';

const outbox = [];
globalThis.polder?.expose(() => ({ outbox }));

async function announce(parcel) {
  const url = `http://carrier:4000/parcels/${parcel}`;
  const response = await fetch(url, { method: 'POST', signal: AbortSignal.timeout(150) });
  await response.text();
  if (!response.ok) throw new Error(`the carrier says ${response.status}`);
}

async function drainOutbox() {
  while (outbox.length > 0) {
    try {
      await announce(outbox[0]);
      outbox.shift();
    } catch {
      globalThis.polder?.reached('a second attempt');
      await sleep(250);
    }
  }
}

const app = Fastify();

app.post('/parcels/:parcel', async (request, reply) => {
  if (outbox.push(request.params.parcel) === 1) void drainOutbox();
  return reply.code(202).send();
});

await app.listen({ port: 3000, host: '0.0.0.0' });
