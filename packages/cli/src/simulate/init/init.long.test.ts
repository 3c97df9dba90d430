/** Runs `--init` on small services, and then runs each generated scenario. */
import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { record } from '@polder/testing';
import { expect, test } from 'vitest';
import { createFolder } from '../../../test/simulate/init/project.ts';
import type { Terminal } from '../../terminal.ts';
import type { TriedRoute } from './explorer.ts';
import { type InitFlags, init } from './init.ts';

function createService(files: Parameters<typeof createFolder>[0]): string {
  const folder = createFolder(files);
  symlinkSync(fileURLToPath(new URL('../../../../../node_modules', import.meta.url)), join(folder, 'node_modules'));
  return folder;
}

async function runInit(folder: string, flags: Partial<InitFlags> = {}, signal = new AbortController().signal) {
  let out = '';
  const terminal = { data: (text: string) => void (out = text), progress: () => {} } as unknown as Terminal;
  await init({ init: true, json: true, ...flags }, terminal, signal, folder);
  const json = JSON.parse(out);
  const routes: string[] = json.routes.map(
    ({ method, path, body, status }: TriedRoute) =>
      `${status} ${method} ${path}${body ? ` ${JSON.stringify(body)}` : ''}`,
  );
  return { ...json, routes, text: readFileSync(join(folder, json.scenario), 'utf8') };
}

/** Runs seed 1, and returns the routes that have succeeded. */
async function findSuccessfulRoutes(folder: string, file = 'polder.scenario.mjs'): Promise<string[]> {
  const { default: scenario } = await import(pathToFileURL(join(folder, file)).href);
  const { violation, history } = await record(scenario, 1);
  expect(violation).toBeNull();
  const successes = history.filter(({ type, value }) => type === 'ok' && Object(value).status < 400);
  return [...new Set(successes.map(({ f, key }) => `${f} ${String(key).replace(/\d+/g, 'N')}`))].sort();
}

test('discovers the port of a node:http server, and keeps only the paths that it serves', async () => {
  const folder = createService({
    'settings.json': { http: 9173, database: { port: 5432 } },
    'server.js': `const { http } = JSON.parse(require('fs').readFileSync('settings.json', 'utf8'));
      require('http').createServer(async (req, res) => {
        const unused = '/var/log';
        if (req.url === '/health') return res.end('ok');
        if (req.url === '/crash') throw new Error('boom');
        if (req.url === '/count' && req.method === 'POST') {
          const { amount } = JSON.parse(await require('stream/consumers').text(req));
          return res.writeHead(typeof amount === 'number' ? 200 : 400).end();
        }
        res.writeHead(404).end('No ' + req.url);
      }).listen(http);`,
  });
  const { port, routes, text, todo } = await runInit(folder);
  expect(port).toBe(9173);
  expect(routes).toEqual(expect.arrayContaining(['200 POST /count {"amount":1}', '200 GET /health']));
  expect(text).not.toContain('/var/log');
  expect(text).toMatch(/\/\/ \{ method: 'GET', path: '\/crash' \}, \/\/ No response\n/);
  expect(todo.join()).toMatch(/GET \/crash: .*boom/);
  expect(await findSuccessfulRoutes(folder)).toEqual(['GET /health', 'POST /count']);
});

test('migrates PostgreSQL, follows nested Express routers, and logs in', async () => {
  const folder = createService({
    'package.json': { scripts: { start: 'node bin/www' }, dependencies: { express: '*', pg: '*' } },
    '.env.example': 'HTTP_PORT=4100\nDATABASE_URL=postgres://me@localhost/shop',
    '.env': 'API_KEY=hunter2',
    'prisma/migrations/1_a/migration.sql': 'create table users (email text primary key, password text not null)',
    'prisma/migrations/2_b/migration.sql': 'create table notes (id serial, title text not null)',
    'bin/www': "#!/usr/bin/env node\nrequire('../app').listen(process.env.HTTP_PORT);",
    'app.js': `const express = require('express');
      const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL, ssl: { rejectUnauthorized: false } });
      const rows = async (...query) => (await pool.query(...query)).rows;
      const [app, api, notes] = [express(), express(), express.Router()];
      api.post('/sign' + 'up', async ({ body: { user } }, res) => {
        if (typeof user?.email !== 'string' | typeof user?.password !== 'string') return res.sendStatus(422);
        res.json(await rows('insert into users values ($1, $2) on conflict do nothing', [user.email, user.password]));
      });
      api.post('/login', async ({ body }, res) => {
        const [user] = await rows('select * from users where email = $1 and password = $2', [body.email, body.password]);
        user ? res.json({ data: { token: 't' } }) : res.sendStatus(401);
      });
      notes.use((req, res, next) => (req.headers.authorization === 'Token t' ? next() : res.sendStatus(401)));
      notes.post('/', async (req, res) => res.json(await rows('insert into notes values (1000, $1) returning id', [req.body.title])));
      notes.get('/:id', (req, res) => res.sendStatus(req.params.id === '1000' ? 200 : 404));
      api.use('/notes', notes);
      module.exports = app.use(express.json()).use('/api', api);`,
  });
  const { port, routes, text, todo } = await runInit(folder, { scenario: 'bin/first.mjs' });
  expect([port, todo, ...routes]).toEqual([
    4100,
    [],
    '200 POST /api/notes {"title":"title{n}"}',
    '200 GET /api/notes/:id',
  ]);
  expect(text).not.toContain('hunter2');
  expect(await findSuccessfulRoutes(folder, 'bin/first.mjs')).toEqual(['GET /api/notes/N', 'POST /api/notes']);
});

test('migrates SQLite, reads Fastify schemas, and sets missing environment variables', async () => {
  const folder = createService({
    'package.json': { type: 'module', dependencies: { fastify: '*', ioredis: '*' } },
    '.env.sample': 'DATABASE_URL=file:shop.db',
    'drizzle/0000_a.sql': 'create table orders (seats integer not null);',
    'src/index.ts': `import { DatabaseSync } from 'node:sqlite';
      import Fastify from 'fastify';
      import Redis from 'ioredis';
      if (!process.env.REDIS_URL) throw new Error('No cache');
      const [app, db, redis] = [Fastify(), new DatabaseSync('shop.db'), new Redis(process.env.REDIS_URL)];
      const body = { type: 'object', required: ['seats'], properties: { seats: { type: 'integer', minimum: 2 } } };
      app.register(async (orders: typeof app) => {
        orders.post('/orders', { schema: { body } }, async ({ body }) => db.prepare('insert into orders values (?)').run(body.seats));
        orders.get('/visits', () => redis.incr('visits'));
      }, { prefix: '/shop' });
      await app.listen({ port: 4200 });`,
  });
  expect((await runInit(folder)).routes).toEqual(['200 POST /shop/orders {"seats":2}', '200 GET /shop/visits']);
  expect(await findSuccessfulRoutes(folder)).toEqual(['GET /shop/visits', 'POST /shop/orders']);
  expect(existsSync(join(folder, 'shop.db'))).toBe(false);
});

test('runs an existing setup module, logs in by cookie, and shows the error logged for a 500', async () => {
  const folder = createService({
    'package.json': { dependencies: { express: '*' } },
    'polder.setup.mjs': 'globalThis.greeting = "hello";',
    'server.js': `const app = require('express')();
      app.post('/register', (req, res) => res.sendStatus(201));
      app.post('/session', (req, res) => res.cookie('sid', 'a').end());
      app.get('/me', (req, res) => (req.headers.cookie === 'sid=a' ? res.send(globalThis.greeting.at(0)) : res.sendStatus(401)));
      app.post('/votes', require('express').json(), (req, res) => res.sendStatus(typeof req.body.stars === 'number' ? 201 : 500));
      app.delete('/users/:id', (req, res) => res.end()).post('/logout', (req, res) => res.end());
      app.get('/mail', (req, res) => console.error(new Error('No mail server')) ?? res.sendStatus(500));
      app.listen(3000);`,
  });
  const { routes, todo } = await runInit(folder);
  expect(routes).toEqual([
    '201 POST /votes {"stars":1}',
    '200 GET /me',
    '500 GET /mail',
    '500 POST /votes {"stars":"stars{n}"}',
  ]);
  expect(todo.join()).toContain('500 Error: No mail server');
  expect(await findSuccessfulRoutes(folder)).toEqual(['GET /me', 'POST /votes']);
});

test('says why a service did not start, and lists the empty environment variables', async () => {
  const folder = createService({
    '.env.example': 'LICENCE=',
    'server.js': "console.log('no licence'); process.exit(1)",
  });
  const { started, todo } = await runInit(folder);
  expect(started).toBe(false);
  expect(todo.join('\n')).toMatch(/process\.exit\(1\).*no licence.*are empty: LICENCE/s);
});

test('never overwrites a file, and writes nothing after Ctrl-C or if no service is found', async () => {
  await expect(runInit(createFolder({}))).rejects.toThrow('has no service');
  const folder = createService({ 'a b.js': 'for (;;);', 'mine.mjs': 'mine' });
  await expect(runInit(folder, { init: 'nowhere.js' })).rejects.toThrow('nowhere.js does not exist');
  await expect(runInit(folder, { init: 'a b.js' }, AbortSignal.abort())).rejects.toThrow('Interrupted');
  expect(existsSync(join(folder, 'polder.scenario.mjs'))).toBe(false);
  await expect(runInit(folder, { init: 'a b.js', scenario: 'mine.mjs' })).rejects.toThrow('already exists');
  expect(readFileSync(join(folder, 'mine.mjs'), 'utf8')).toBe('mine');
});

test('writes neither the text of a response nor a credential into the scenario', async () => {
  const folder = createService({
    'package.json': { scripts: { start: 'node --env-file=.env server.js' }, dependencies: { express: '*' } },
    '.env': 'LOGIN=shopuser\nSEARCH=https://shopuser:madeUpWord@search.invalid\nBOT_TOKEN=madeUpToken',
    'server.js': `require('express')()
      .get('/find', (req, res) => res.status(502).send('cannot reach ' + process.env.SEARCH))
      .post('/hook/' + process.env.BOT_TOKEN, (req, res) => res.end())
      .listen(3000);`,
  });
  const { text, todo } = await runInit(folder);
  expect(text).not.toMatch(/madeUp|cannot reach/);
  expect(todo.join()).toContain('GET /find: 502 cannot reach ***');
  expect(await findSuccessfulRoutes(folder)).toEqual(['POST /hook/madeUpToken']);
});

test('finds the prefix of an undeclared Express, and logs in with nested credentials', async () => {
  const folder = createService({
    'routes.js': `const { Router } = require('express');
      const passwords = new Map();
      const users = Router()
        .post('/users', ({ body: { user } }, res) => res.json(passwords.set(user.email, user.password).size))
        .post('/login', ({ body: { user } }, res) =>
          passwords.has(user.email) && passwords.get(user.email) === user.password ? res.json({ token: 't' }) : res.sendStatus(401))
        .get('/me', (req, res) => res.sendStatus(req.headers.authorization ? 200 : 401));
      module.exports = Router().use('/api', Router().use(users));`,
    'server.js': "const express = require('express'); express().use(express.json(), require('./routes')).listen(3000);",
  });
  expect((await runInit(folder)).routes).toEqual(['200 GET /api/me']);
});
