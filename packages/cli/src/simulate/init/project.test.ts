/** Tests what `polder hunt --init` reads from a project's files. */
import { expect, test } from 'vitest';
import { createFolder } from '../../../test/simulate/init/project.ts';
import { findDatabases, readSchema } from './databases.ts';
import { buildEnvironment, guessVariables, redact } from './environment.ts';
import { Project } from './project.ts';
import { parseDocument, parseOpenApiRoutes } from './routes.ts';
import { findStartCommands } from './start.ts';

const createProject = (files: Parameters<typeof createFolder>[0]): Project => new Project(createFolder(files));
const BOTH_DATABASES = { postgres: true, redis: true };

test.each([
  ['node server.js', { file: 'server.js', args: [], env: {} }],
  ['cross-env A="b c" B=$HOME node -r ./hook.js server --port 81', { args: ['--port', '81'], env: { A: 'b c' } }],
  ['tsc && node --enable-source-maps dist/main.js | pino-pretty', { file: 'src/main.ts' }],
  ['tsx watch src/main.ts', { file: 'src/main.ts' }],
  ['nest start', { file: 'src/main.ts' }],
  ['node .', { file: 'hook.js', origin: 'the script "start"' }],
  ['A=1 npm run other', { file: 'src/main.ts', env: { A: '1' } }],
  ['npm start', { file: 'hook.js', origin: '"main" of package.json' }],
])('finds the entry point of the start script "%s"', (start, expected) => {
  const manifest = { main: 'hook.js', scripts: { start, other: 'nodemon src/main.ts' } };
  const project = createProject({ 'package.json': manifest, 'server.js': '', 'hook.js': '', 'src/main.ts': '' });
  expect(findStartCommands(project)[0]).toMatchObject(expected);
});

test('prefers the compiled program only if decorators need metadata', () => {
  const files = { 'package.json': { scripts: { start: 'nest start' } }, 'src/main.ts': '', 'dist/src/main.js': '' };
  const findEntryPoints = (project: Project): string[] => findStartCommands(project).map(({ file }) => file);
  expect(findEntryPoints(createProject(files))).toEqual(['src/main.ts', 'dist/src/main.js']);
  const tsconfig = '{ "compilerOptions": {\n "emitDecoratorMetadata": true } }';
  expect(findEntryPoints(createProject({ ...files, 'tsconfig.json': tsconfig }))).toEqual([
    'dist/src/main.js',
    'src/main.ts',
  ]);
});

test.each([
  ['prisma/migrations/*/migration.sql', ['prisma/migrations/1_a/migration.sql', 'prisma/migrations/2_b/migration.sql']],
  ['drizzle/*.sql', ['drizzle/0000_a.sql', 'drizzle/0001_b.sql']],
  ['db/migrations/*.up.sql', ['db/migrations/9_a.up.sql', 'db/migrations/10_b.up.sql']],
  ['db/schema.sql', ['db/schema.sql']],
])('finds the SQL files %s', (glob, files) => {
  const project = createProject({
    'package.json': { dependencies: { pg: '*' } },
    'db/migrations/9_a.down.sql': 'drop table a',
    'db/seeds/init.sql': 'insert',
    ...Object.fromEntries(files.map((file) => [file, 'create table a ();\n-- migrate:down\ndrop table a'])),
  });
  const { sqlFiles } = findDatabases(project);
  expect([sqlFiles?.glob, sqlFiles?.files]).toEqual([glob, files]);
  expect(sqlFiles && readSchema(project, sqlFiles)).toEqual(files.map(() => 'create table a ();\n'));
});

test('rewrites addresses to point to the simulated servers, and copies no value from .env', () => {
  const project = createProject({
    '.env.example':
      'DB_HOST=localhost\nDB_PORT=5432\nREDIS_HOST=cache\nMAIL_HOST=mail\nJWT_SECRET=\nPOSTGRES_URL=127.0.0.1:5433',
    '.env': 'STORE=postgresql://admin:hunter2@example.com/live\nAPI_KEY=hunter2\nJWT_SECRET=hunter2',
  });
  expect(buildEnvironment(project, BOTH_DATABASES, {}).overrides).toEqual({
    DB_HOST: 'db',
    JWT_SECRET: expect.stringContaining('simulator'),
    POSTGRES_URL: 'db:5432',
    REDIS_HOST: 'redis',
    STORE: 'postgres://app:app@db:5432/app',
  });
});

test('loads .env if it supplies values missing from .env.example, and redacts those values', () => {
  const project = createProject({ '.env.example': 'KEY=\nMODE=development', '.env': 'KEY=hunter2\nMODE=development' });
  expect(buildEnvironment(project, BOTH_DATABASES, {})).toMatchObject({
    files: ['.env.example', '.env'],
    fileVariables: { KEY: 'hunter2' },
  });
  expect(redact(project, 'Bad key hunter2 in development')).toBe('Bad key *** in development');
});

test('guesses a value for an unset variable only if its name is unambiguous', () => {
  const names = ['DATABASE_URL', 'PGUSER', 'REDIS_URL', 'DEBUG', 'AWS_SECRET_ACCESS_KEY', 'MONGO_DB_URL', 'PORT'];
  expect(Object.keys(guessVariables(names, BOTH_DATABASES))).toEqual(['DATABASE_URL', 'REDIS_URL', 'PORT']);
});

test('builds requests from an OpenAPI document, even with a recursive schema', () => {
  const item = {
    required: ['email', 'size', 'kind', 'code', 'tags'],
    properties: {
      email: { type: 'string', example: 'taken@example.com' },
      size: { type: 'integer', minimum: 5 },
      kind: { enum: ['box'] },
      code: { type: 'string', maxLength: 2 },
      tags: { type: 'array', items: { type: 'string', format: 'date' } },
      parent: { $ref: '#/components/schemas/Item' },
    },
  };
  const requestBody = { content: { 'application/json': { schema: { $ref: '#/components/schemas/Item' } } } };
  const parameters = [{ in: 'query', name: 'page', required: true, schema: { type: 'integer' } }];
  const document = {
    openapi: '3.0.0',
    servers: [{ url: 'https://example.com/v1' }],
    paths: { '/items/{item-id}': { put: { requestBody }, get: { parameters } } },
    components: { schemas: { Item: item } },
  };
  const script = `var options = ${JSON.stringify({ swaggerDoc: document, customOptions: {} }, null, 2)};`;
  const body = { email: 'user{n}@example.com', size: 5, kind: 'box', code: 'xx', tags: ['2024-01-02'] };
  expect(parseOpenApiRoutes(parseDocument(script))).toEqual([
    { method: 'GET', path: '/v1/items/:item_id?page=1' },
    { method: 'PUT', path: '/v1/items/:item_id', body },
  ]);
});

test.each([
  ['node server.js', 'STORAGE=choose-one'],
  ['node --env-file=.env server.js', 'STORAGE=choose-one'],
  ['node --env-file=.env server.js', 'OTHER=1'],
])('prefers .env if the script is "%s" and the example has %s', (start, example) => {
  const project = createProject({
    'package.json': { scripts: { start } },
    '.env.example': example,
    '.env': 'STORAGE=memory',
  });
  expect(buildEnvironment(project, BOTH_DATABASES, {}).fileVariables['STORAGE']).toBe('memory');
});
