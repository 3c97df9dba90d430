import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import type { Terminal } from '../../terminal.ts';
import { type InitFlags, init } from './init.ts';
import { startOf } from './start.ts';

let folder: string;
beforeEach(() => {
  folder = temporaryDirectory();
});

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

async function found(flags: Partial<InitFlags> = {}) {
  let out = '';
  const terminal = { data: (text: string) => void (out = text) } as Terminal;
  await init({ init: true, json: true, ...flags }, terminal, folder);
  const json = JSON.parse(out);
  const routes: string[] = json.routes.map(
    ({ method, path, body }: Record<string, string>) => `${method} ${path}${body ? ` ${JSON.stringify(body)}` : ''}`,
  );
  return { ...json, routes: routes.sort(), text: readFileSync(join(folder, json.scenario), 'utf8') };
}

test.each([
  ['node server.js', { file: 'server.js', args: [], env: {} }],
  ['cross-env A="b c" B=$HOME node -r ./hook.js server --port 81', { args: ['--port', '81'], env: { A: 'b c' } }],
  ['tsc && node --enable-source-maps dist/main.js | pino-pretty', { file: 'src/main.ts' }],
  ['tsx watch src/main.ts', { file: 'src/main.ts' }],
  ['A=1 npm run other', { file: 'src/main.ts', env: { A: '1' } }],
  ['npm start', { file: 'server.js', origin: 'guessed by its name' }],
])('finds the program of the script "%s"', (start, expected) => {
  const scripts = { start, other: 'nodemon src/main.ts' };
  write({ 'package.json': JSON.stringify({ scripts }), 'server.js': '', 'hook.js': '', 'src/main.ts': '' });
  expect(startOf(folder)).toMatchObject(expected);
});

test('finds the port and the routes of a plain server', async () => {
  write({
    'server.js': `const { PORT = 8080 } = process.env;
      require('http').createServer((req, res) => {
        // if (req.url === '/old') return;
        if (req.method === 'DELETE' && req.url.startsWith('/items/')) return;
        if (req.url === '/count') { if (req.method === 'POST') { const { amount } = JSON.parse(text); } }
        switch (pathname) { case '/health': return; }
      }).listen(PORT);`,
  });
  const { port, routes, text } = await found();
  expect([port, ...routes]).toEqual([8080, 'DELETE /items/:id', 'GET /health', 'POST /count {"amount":1}']);
  expect(text).toContain("env: () => ({ PORT: '8080' })");
});

test('follows the routers of Express into other files, and takes no call of a client for a route', async () => {
  write({
    'package.json': '{"scripts": {"start": "PORT=4000 node bin/www"}}',
    'bin/www': "#!/usr/bin/env node\nvar port = normalize(process.env.PORT || '3000'); require('../app').listen(port);",
    'app.js': `const users = require('./users'); const api = express.Router();
      api.get('/ping', pong); api.use('/users', users); app.use('/api', api);
      axios.post('/elsewhere', {}); cache.get('/key'); app.get('*', fallback);`,
    'users/index.js': `router.post('/', (req, res) => save(req.body.name)); router.route('/:id').get(show).delete(drop);`,
  });
  expect(await found()).toMatchObject({
    program: 'bin/www',
    port: 4000,
    routes: ['DELETE /api/users/:id', 'GET /api/ping', 'GET /api/users/:id', 'POST /api/users {"name":"a"}'],
  });
});

test('reads the plugins and schemas of Fastify in TypeScript', async () => {
  write({
    'src/index.ts': `import { config } from './config.js'; import { orders } from './orders.js';
      app.register(orders, { prefix: '/v1' });
      app.register(async (admin: App) => { admin.route({ method: ['GET', 'PUT'], url: '/flag' }); }, { prefix: '/admin' });
      await app.listen({ port: config.port });`,
    'src/config.ts': 'export const config = { limitMs: 5000, port: Number(process.env.HTTP_PORT ?? 4100) };',
    'src/orders.ts': `export const orders = async (app: App) =>
      app.post<Order>('/orders', { schema: { body: { properties: { n: { type: 'integer' } } } } }, order);`,
  });
  const { port, routes, text } = await found();
  expect([port, ...routes]).toEqual([4100, 'GET /admin/flag', 'POST /v1/orders {"n":1}', 'PUT /admin/flag {}']);
  expect(text).toContain("HTTP_PORT: '4100'");
});

test('overwrites no file, and writes nothing where there is no service', async () => {
  await expect(found()).rejects.toThrow('has no service');
  await expect(found({ init: 'nowhere.js' })).rejects.toThrow('nowhere.js does not exist');
  expect(existsSync(join(folder, 'polder.scenario.mjs'))).toBe(false);
  write({ 'a b.js': `app.get("/it's", show)`, 'polder.scenario.mjs': 'mine', 'test/keep': '' });
  await expect(found({ init: 'a b.js' })).rejects.toThrow('exists already');
  expect(readFileSync(join(folder, 'polder.scenario.mjs'), 'utf8')).toBe('mine');
  const { text } = await found({ init: 'a b.js', scenario: 'test/first.mjs' });
  expect(text).toContain("new URL('../a%20b.js'");
  expect(text).toContain(`path: "/it's"`);
});
