/** Compares the processor time of a request that reads or saves its session, with RegisterStore and with connect-redis. */
import { once } from 'node:events';
import { type AddressInfo, createConnection } from 'node:net';
import { connect } from '@polder/client';
import { RegisterStore, saveFirst } from '@polder/client/express-session';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session, { type Store } from 'express-session';
import { createClient } from 'redis';
import { Cluster } from './kv/cluster.ts';
import { formatQuotient, markdownTable } from './markdown.ts';
import { Redis } from './queue/redis.ts';

/** So many that seconds pass between two requests of one user. */
const USERS = 2_000;
const CONCURRENCY = 16;

/** The rounds of warm-up precede each measurement. In the first, V8 is still compiling. */
const MEASUREMENTS = [
  { name: 'read, cold', path: '/', warmUpRounds: 2 },
  { name: 'read, warm', path: '/', warmUpRounds: 13 },
  { name: 'save', path: '/save', warmUpRounds: 2 },
];

/** The times have the order of `MEASUREMENTS`. */
type Report = Record<'polderMs' | 'redisMs', number[]>;

export async function benchSessions(_progress: unknown, quick: boolean): Promise<Report> {
  const rounds = quick ? 1 : 5;
  const cluster = await Cluster.start({ name: 'polder', members: 3 });
  const polder = await connect(cluster.members.map(({ host, clientPort }) => `${host}:${clientPort}`));
  const polderMs = await measure(new RegisterStore(polder.registers), cluster, rounds);
  await polder.close();
  await cluster.stop();
  const redis = await Redis.start();
  const client = await createClient({ url: `redis://${redis.endpoint}` }).connect();
  const redisMs = await measure(new RedisStore({ client }), redis, rounds);
  await client.close();
  await redis.stop();
  return { polderMs, redisMs };
}

/** Returns the time per request of the web process and the store's servers. It includes the load's own. */
async function measure(store: Store, servers: { cpuMs(): number }, rounds: number): Promise<number[]> {
  const app = express();
  app.use(session({ store, secret: 'bench', resave: false, saveUninitialized: false, cookie: { maxAge: 1_800_000 } }));
  if (store instanceof RegisterStore) app.use(saveFirst);
  app.get('/login', (request, response) => void response.end(Object.assign(request.session, { user: 'ann' }).user));
  app.get('/', (request, response) => void response.end(Reflect.get(request.session, 'user')));
  app.get('/save', (request, response) => {
    response.end(Reflect.get(Object.assign(request.session, { seenAtMs: performance.now() }), 'user'));
  });
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const cookies = Array<string>(USERS).fill('');
  const visitAll = async (path: string): Promise<void> => {
    const users = cookies.keys();
    const { port } = server.address() as AddressInfo;
    await Promise.all(Array.from({ length: CONCURRENCY }, () => visit(port, path, users, cookies)));
  };
  const cpuMs = (): number => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000 + servers.cpuMs();
  };
  try {
    await visitAll('/login');
    const timesMs = [];
    for (const { path, warmUpRounds } of MEASUREMENTS) {
      for (let round = 0; round < warmUpRounds; round++) await visitAll(path);
      const startMs = cpuMs();
      for (let round = 0; round < rounds; round++) await visitAll(path);
      timesMs.push((cpuMs() - startMs) / rounds / USERS);
    }
    return timesMs;
  } finally {
    server.close();
  }
}

/** Uses a bare socket, because an HTTP client would cost as much as the server. */
async function visit(port: number, path: string, users: Iterable<number>, cookies: string[]): Promise<void> {
  const socket = createConnection(port, '127.0.0.1').setEncoding('latin1');
  const chunks = socket[Symbol.asyncIterator]();
  for (const user of users) {
    socket.write(`GET ${path} HTTP/1.1\r\nhost: bench\r\ncookie: ${cookies[user]}\r\n\r\n`);
    let text = '';
    while (!/(?:\r\nann|\r\n0\r\n\r\n)$/.test(text)) {
      const { done, value } = await chunks.next();
      if (done) break;
      text += value;
    }
    if (!text.includes('\r\nann')) throw new Error(`A session was lost:\n${text}`);
    cookies[user] ||= /set-cookie: ([^;]*)/i.exec(text)?.[1] ?? '';
  }
  socket.destroy();
}

export function formatSessions({ polderMs, redisMs }: Report): string {
  return markdownTable(
    ['CPU per request', 'Polder, ms', 'connect-redis, ms', 'Polder / connect-redis'],
    MEASUREMENTS.map(({ name }, index) => [
      name,
      ...[polderMs, redisMs].map((timesMs) => timesMs[index]?.toFixed(2) ?? ''),
      formatQuotient(polderMs[index], redisMs[index]),
    ]),
  );
}
