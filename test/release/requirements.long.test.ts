/** Runs the built packages in a project that has other versions of the optional peers, or none, and on an older Node. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readRepoFile, root } from '@polder/test-support/tree';
import { beforeAll, expect, onTestFinished, test } from 'vitest';

const project = temporaryDirectory();
const modules = join(project, 'node_modules');

beforeAll(() => {
  // The packages are copied, because Node would follow a link, and find the peers of the checkout.
  for (const name of ['core', 'resilience', 'client', 'server', 'testing', 'cli']) {
    const filter = (path: string) => !/[\\/](src|commonjs)$|\.(map|ts)$/.test(path);
    cpSync(join(root, 'packages', name), join(modules, '@polder', name), { recursive: true, filter });
  }
  for (const name of Object.keys(JSON.parse(readRepoFile('package.json')).dependencies)) {
    if (/^@(polder|opentelemetry)\//.test(name)) continue;
    mkdirSync(dirname(join(modules, name)), { recursive: true });
    symlinkSync(join(root, 'node_modules', name), join(modules, name), 'junction');
  }
});

function writeFolder(folder: string, files: Record<string, string>): void {
  mkdirSync(folder, { recursive: true });
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
}

function installFake(name: string, version: string, exportedNames: string[] = []): void {
  const exports = { '.': './index.mjs', './*': './index.mjs' };
  writeFolder(join(modules, name), {
    'package.json': JSON.stringify({ name, version, exports }),
    'index.mjs': exportedNames.map((each) => `export class ${each} {}`).join('\n'),
  });
}

function runNode(cwd: string, ...args: string[]) {
  return spawnSync(process.execPath, args, { cwd, encoding: 'utf8', timeout: 120_000 });
}

function errorOf(code: string, cwd = project): string {
  const script = `try { ${code} } catch (error) { console.log(error.code, error.message) } process.exit()`;
  return runNode(cwd, '--input-type=module', '--eval', script).stdout;
}

test.each([
  ['drizzle', 'drizzle-orm', '1.0.0-rc.6', ['DefaultLogger', 'entityKind', 'fillPlaceholders']],
  ['kysely', 'kysely', '0.290.0', ['Kysely', 'SqliteAdapter', 'SqliteIntrospector', 'SqliteQueryCompiler']],
])('only the %s adapter rejects %s %s, and names the version to install', (adapter, name, version, names) => {
  installFake(name, version, names);
  const code = `await import('@polder/server/sqlite'); console.log('loaded'); await import('@polder/server/sqlite/${adapter}')`;
  expect(errorOf(code)).toMatch(new RegExp(`^loaded\nMissingPackage .* ${version} is installed.* ${name}@0\\.\\d+\n$`));
});

test('telemetry rejects an OpenTelemetry API without metrics', () => {
  installFake('@opentelemetry/api', '1.1.0', ['trace', 'context']);
  expect(errorOf("await import('@polder/resilience/opentelemetry')")).toMatch(/^MISCONFIGURED .*Install 1\.3/);
});

test.each([
  ['@electric-sql/pglite', '0.3.0', { pg: '*' }, ''],
  ['wasmoon-lua5.1', null, { ioredis: '*' }, ''],
  ['@sqlite.org/sqlite-wasm', null, {}, "try { new (require('node:sqlite').DatabaseSync)('a.db') } catch {}"],
])('hunt --init asks for %s instead of %s, and leaves no scenario behind', (name, version, dependencies, code) => {
  if (version !== null) installFake(name, version);
  const service = join(project, 'service');
  writeFolder(service, {
    'package.json': JSON.stringify({ dependencies }),
    'server.js': `${code}\nrequire('node:http').createServer((_, response) => response.end()).listen(8080);`,
  });
  const { status, stderr } = runNode(service, join(modules, '@polder/cli/bin/polder.js'), 'hunt', '--init');
  expect(stderr).toContain(`npm install --save-exact ${name}@`);
  expect(status).toBe(2);
  expect(readdirSync(service).toSorted()).toEqual(['package.json', 'server.js']);
});

test.each(['core/clocks', 'resilience', 'client', 'server', 'testing'])(
  '@polder/%s refuses to load on Node 26.14',
  (name) => {
    const code = `Object.defineProperty(process.versions, 'node', { value: '26.14.0' }); await import('@polder/${name}')`;
    expect(errorOf(code)).toMatch(/^UnsupportedNode Polder needs Node 26\.15/);
  },
);
