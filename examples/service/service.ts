/** A box office that sells 100 seats. Three of these processes are the whole deployment. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { ClientError, inProcess, type Job, type ScheduledRun, type Value } from '@polder/client';
import { startMember } from '@polder/server';

const SEATS = 100;
const { MEMBER = '1', HOST = '127.0.0.1', PORT = '8080', DATA = 'data', PEERS = '', PAYMENTS = '' } = process.env;
const { CLUSTER = 'box-office', PEER_SECRET: peerSecret, RESERVATION_MS = '600000' } = process.env;
const members = PEERS.split(',').map((address, index) => {
  const { hostname, port } = new URL(`tcp://${address}`);
  return { name: `m${index + 1}`, id: index + 1, peerHost: hostname, peerPort: Number(port) };
});

const member = await startMember({ cluster: CLUSTER, name: `m${MEMBER}`, members, peerSecret, dataDirectory: DATA });
const store = inProcess(member);
const purchases = store.queue<null>('purchases');
const flags = await openFlags();

/** This is the first read, so it waits until two of the three processes run. */
async function openFlags(): Promise<Value<{ isOpen: boolean }>> {
  const parse = (json: unknown) => ({ isOpen: Object(json).isOpen === true });
  return store.value('flags', { initial: { isOpen: true }, parse }).catch((error: unknown) => {
    if (!(error instanceof ClientError && ['Timeout', 'NoLeader'].includes(error.code))) throw error;
    console.error('There is no majority yet.');
    return openFlags();
  });
}

async function buy(id: string): Promise<[number, string]> {
  if (!flags.value.isOpen) return [403, 'The box office is closed.'];
  await store.rateLimit('purchases', { limit: 600, per: '1m' }).take({ timeout: 0 });
  // The ticket and its job are stored together, and only once. So a customer can send the request again.
  await store.transact(async (t) => {
    if ((await t.get(`books/tickets/${id}`)) !== null) return;
    t.put(`books/tickets/${id}`, 'accepted');
    await purchases.add(null, { id, transaction: t });
  });
  return [202, 'accepted'];
}

async function confirm(id: string): Promise<[number, string]> {
  if (await purchases.send(id, 'confirmation', true)) return [202, 'confirmed'];
  // A finished job takes no messages, so the ticket tells a repeated confirmation from a late one.
  const { entry } = await store.get(`books/tickets/${id}`);
  if (entry === null) return [404, 'unknown'];
  return ['paid', 'refused'].includes(entry.text) ? [202, 'confirmed'] : [409, 'no reservation'];
}

async function charge(id: string, signal: AbortSignal): Promise<'paid' | 'refused'> {
  const { status } = await fetch(`${PAYMENTS}/${id}`, {
    method: 'POST',
    // The key is the ticket's id. The step's own key would change if the job were added again after a restore.
    headers: { 'idempotency-key': id },
    signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]),
  });
  if (status !== 204 && status !== 402) throw new Error(`The payment provider answered with ${status}.`);
  return status === 204 ? 'paid' : 'refused';
}

/** The saga: reserve a seat, wait for the confirmation, charge the card, and free the seat unless it is paid. */
async function purchase(job: Job<null>): Promise<void> {
  const ticket = `books/tickets/${job.id}`;
  const hasSeat = await job.transact('reserve', async (t) => {
    const taken = Number((await t.get('books/taken'))?.text ?? 0);
    if (taken < SEATS) t.put('books/taken', String(taken + 1));
    t.put(ticket, taken < SEATS ? 'reserved' : 'sold out');
    return taken < SEATS;
  });
  if (!hasSeat) return;
  const isConfirmed = await job.receive<true>('confirmation', { timeout: Number(RESERVATION_MS) });
  const outcome = isConfirmed ? await job.step('charge', ({ signal }) => charge(job.id, signal)) : 'expired';
  await job.transact('book', async (t) => {
    if (outcome !== 'paid') t.put('books/taken', String(Number((await t.get('books/taken'))?.text) - 1));
    t.put(ticket, outcome);
  });
}

async function writeReport(run: ScheduledRun): Promise<void> {
  await store.transact(async (t) => {
    t.include(run.held);
    t.put(`books/reports/${run.dueMs}`, (await t.get('books/taken'))?.text ?? '0');
  });
}

async function route({ method, url = '' }: IncomingMessage): Promise<[status: number, body: string]> {
  const [, id, action = ''] = /^\/tickets\/([\w-]{1,64})(\/confirm)?$/.exec(url) ?? [];
  switch (`${method} ${id === undefined ? url : `/tickets/ID${action}`}`) {
    case 'POST /tickets/ID':
      return buy(id as string);
    case 'POST /tickets/ID/confirm':
      return confirm(id as string);
    case 'GET /tickets/ID': {
      const { entry } = await store.get(`books/tickets/${id}`);
      return entry === null ? [404, 'unknown'] : [200, entry.text];
    }
    case 'GET /books': {
      const { entries } = await store.range({ prefix: 'books/' });
      return [200, JSON.stringify(Object.fromEntries(entries.map(({ key, text }) => [key, text])))];
    }
    case 'POST /open':
    case 'POST /close':
      return [200, JSON.stringify(await flags.update((now) => ({ ...now, isOpen: url === '/open' })))];
    case 'POST /backup':
      await member.backup(`${DATA}.backup`);
      return [200, `${DATA}.backup`];
    case 'GET /health':
      return member.health().hasLeader ? [200, 'ok'] : [503, 'no leader'];
    case 'GET /metrics':
      return [200, member.metrics()];
    default:
      return [404, 'not found'];
  }
}

const stop = new AbortController();

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [status, body] = await route(request).catch((error: unknown): [number, string] => {
    if (error instanceof ClientError && error.retryAfterMs !== undefined) {
      response.setHeader('retry-after', Math.ceil(error.retryAfterMs / 1_000));
      return [429, 'There are too many purchases.'];
    }
    console.error(String(error));
    return [503, 'This may or may not have happened. Send it again.'];
  });
  // A connection that a caller keeps busy would hold the server open for ever.
  if (stop.signal.aborted) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'text/plain' }).end(body);
}

const server = createServer((request, response) => void answer(request, response));
await once(server.listen(Number(PORT), HOST), 'listening');
console.log(`m${MEMBER} listens on http://${HOST}:${PORT}`);

const { signal } = stop;
const loops = [
  // A purchase holds a seat, so it never gives up: a dead letter would keep that seat for ever.
  purchases.work(purchase, { concurrency: 4, attempts: Number.MAX_SAFE_INTEGER, retry: () => '5s', signal }),
  store.schedule('report', writeReport, { every: '10s', missed: 'each', graceful: true, signal }),
];
try {
  // A member that stops by itself, for example on a broken disk, ends its process.
  const failure = member.stopped.then((error) => (error === null ? null : Promise.reject(error)));
  await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT'), failure, ...loops]);
} finally {
  stop.abort(); // 1. Start no more jobs, and accept no more connections.
  const finished = Promise.allSettled([once(server.close(), 'close'), ...loops]);
  await Promise.race([finished, once(AbortSignal.timeout(10_000), 'abort')]); // 2. Finish what has begun.
  server.closeAllConnections();
  await store.close(); // 3. Close the store, and then the member.
  await member.close();
}
