import { execFile } from 'node:child_process';
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { scenario, seconds } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it } from 'vitest';
import { play } from '../../runner/run.ts';
import { type ProgramOptions, program } from '../program.ts';

/** Runs the first file twice, checks that the output is the same, and returns it with any violation. */
async function runProject(files: Record<string, string>, options = (_folder: string): Partial<ProgramOptions> => ({})) {
  const folder = realpathSync(temporaryDirectory());
  for (const [name, text] of Object.entries({ 'package.json': '{}', ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line.replace(/^.*? ms, member 1: /, ''));
  const main = join(folder, Object.keys(files)[0] ?? '');
  const replicas = await program(main, { members: 1, operation: () => null, print, ...options(folder) });
  const faultFreeScenario = scenario({ replicas, faultPhaseUs: seconds(1), mayStop: true });
  await play(faultFreeScenario, 1);
  const first = lines.splice(0);
  const { violation } = await play(faultFreeScenario, 1);
  expect(lines).toEqual(first);
  return [...lines, ...(violation === null ? [] : [violation.sentence])].join('\n');
}

describe('TypeScript', () => {
  it('is loaded at run time, with the paths and decorators of tsconfig.json', async () => {
    const output = await runProject({
      'src/main.ts': `import { readdirSync } from 'fs'; import { entities } from '@/registry'; import legacy from './legacy.js';
        for (const name of readdirSync(__dirname + '/entities')) require('./entities/' + name.replace('.ts', ''));
        console.log(entities, legacy, require('./config'), require.main === module);`,
      'tsconfig.json': `{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true, "paths": { "@/*": ["./src/*"] } } }`,
      'src/registry.ts': `export interface Row {} export const entities: string[] = []; export const Entity = (it: Function) => void entities.push(it.name);`,
      'src/entities/user.ts': `import { Entity, Row } from '../registry.js'; @Entity export class User { constructor(private row: Row) {} }`,
      'src/legacy.js': `exports.__esModule = true; exports.default = 'default';`,
      'src/config.ts': `import type { Row } from './registry'; module.exports = 1 as Row;`,
    });
    expect(output).toBe(`[ 'User' ] default 1 true`);
  });

  it('a file is an ES module if it contains `export {}`', async () => {
    expect(await runProject({ 'main.ts': 'console.log(await (1 as number));\nexport {};' })).toBe('1');
  });

  it('a compile error is reported with file and line before any seed runs', async () => {
    await expect(runProject({ 'main.ts': '\nlet a: = 1' })).rejects.toThrow(/Unexpected token \(.*main\.ts:2\)/);
  });
});

describe('the source location of a crash', () => {
  const source = '\n\n\n\nthrow new Error();';
  const map = (fields: object) => JSON.stringify({ version: 3, names: [], mappings: 'AAIA', ...fields });
  const inline = `data:application/json;base64,${btoa(map({ sources: ['../src/main.ts'] }))}`;

  it.each([
    ['a file', 'main.cjs', 'main.map', map({ sources: ['../src/main.ts'] })],
    ['a file with a root', 'main.mjs', 'main.map', map({ sourceRoot: '../src', sources: ['main.ts'] })],
    ['a file of webpack', 'main.cjs', 'main.map', map({ sources: ['webpack://app/./src/main.ts'] })],
    ['a data URL', 'main.mjs', inline, ''],
  ])('follows a source map in %s', async (_, name, link, text) => {
    const code = `throw new Error();\n//# sourceMappingURL=${link}\n`;
    const output = await runProject({ [`dist/${name}`]: code, 'dist/main.map': text, 'src/main.ts': source });
    expect(output).toMatch(/src\/main\.ts:5\)/);
  });

  it.each(['', '{', 'null', map({ sources: ['gone.ts'] }), map({ sources: ['http://['] }), map({ sources: 1 })])(
    'stays in the compiled file if the map is `%s`',
    async (text) => {
      const code = 'throw new Error();\n//# sourceMappingURL=main.map';
      expect(await runProject({ 'main.cjs': code, 'main.map': text })).toMatch(/main\.cjs:1\)/);
    },
  );
});

describe('the option replace', () => {
  const native = {
    'main.mjs': `import { hash } from 'fast-hash'; import viaRequire from './b.cjs'; console.log(hash('a'), viaRequire('b'));`,
    'b.cjs': `module.exports = require('fast-hash').hash;`,
    'node_modules/fast-hash/index.js': `module.exports = require('./hash.node');`,
    'node_modules/fast-hash/hash.node': '',
    'stand-in.ts': `export const hash = (text: string) => text.toUpperCase();`,
  };

  it('the error for a native addon suggests the `replace` option', async () => {
    expect(await runProject(native)).toContain(`replace: { 'fast-hash': 'stand-in.js' }`);
  });

  it('substitutes a file for a package, for both import and require', async () => {
    const output = await runProject(native, (folder) => ({ replace: { 'fast-hash': join(folder, 'stand-in.ts') } }));
    expect(output).toBe('A B');
  });

  it('replaces local files and built-in modules, and lets the replacement import the original', async () => {
    const files = {
      'main.mjs': `import { send } from './mail.mjs'; import { execSync } from 'node:child_process'; console.log(send(), execSync());`,
      'mail.mjs': `export const send = () => 'sent';`,
      'wrapped.mjs': `import * as real from './mail.mjs'; export const send = () => 'not ' + real.send();`,
      'exec.cjs': `exports.execSync = () => 'abc123';`,
    };
    const output = await runProject(files, (folder) => ({
      replace: { [join(folder, 'mail.mjs')]: join(folder, 'wrapped.mjs'), child_process: join(folder, 'exec.cjs') },
    }));
    expect(output).toBe('not sent abc123');
  });

  it.each([{ a: 'none.js' }, { './none.js': import.meta.filename }, { a: () => {} }])('rejects %o', async (replace) => {
    const output = runProject({ 'main.js': '' }, () => ({ replace: replace as never }));
    await expect(output).rejects.toMatchObject({ code: 'InvalidArgument' });
  });
});

it('runs preloaded files and packages to completion before the program', async () => {
  const files = {
    'main.cjs': `console.log('main', require.main === module);`,
    'migrate.mjs': `await new Promise((done) => setTimeout(done, 5)); console.log('migrated');`,
    'node_modules/settings/config.js': `console.log('settings');`,
  };
  const output = await runProject(files, (folder) => ({ preload: ['settings/config', join(folder, 'migrate.mjs')] }));
  expect(output).toBe('settings\nmigrated\nmain true');
});

it('names all packages that a program imports and that are not installed', async () => {
  const output = runProject({
    'main.mjs': `import 'one'; import './a.mjs';`,
    'a.mjs': `import 'two'; import('optional');`,
  });
  await expect(output).rejects.toMatchObject({
    code: 'MissingPackage',
    message: expect.stringMatching(/: one, two\.$/),
  });
});

it('starts a process or thread whose file has a computed name', async () => {
  const output = await runProject({
    'main.cjs': `require('child_process').fork(__dirname + '/' + 'child').on('exit', () => new (require('worker_threads').Worker)(__dirname + '/thread.' + 'ts'));`,
    'child.js': `console.log('child', require.main === module);`,
    'thread.ts': `console.log('thread' as string);`,
  });
  expect(output).toBe('child true\nthread');
});

it('rejects nock, because its interceptors would be silently bypassed', async () => {
  const output = await runProject({ 'main.cjs': `const nock = require('nock'); nock.cleanAll(); nock('http://api');` });
  expect(output).toMatch(/nock is not simulated: .* `hosts`/);
});

describe('a pino transport', () => {
  const pino = JSON.stringify(createRequire(import.meta.url).resolve('pino'));

  it('receives lines logged before it is ready, and the last line before an exit', async () => {
    const output = await runProject({
      'main.cjs': `const transport = { targets: [{ target: 'pino/file', options: { destination: 1 } }, { target: './own.mjs', level: 'error', options: { prefix: 'own' } }] };
        const log = require(${pino})({ transport, base: null, timestamp: false });
        log.info('first');
        setTimeout(() => log.flush(() => { log.fatal('last'); process.exit(0); }), 100);`,
      'own.mjs': `import { Writable } from 'node:stream';
        export default ({ prefix }) => new Writable({ write: (line, _, done) => done(void console.log(prefix, JSON.parse(line).msg)) });`,
    });
    expect(output.split('\n').sort()).toEqual(['own last', '{"level":30,"msg":"first"}']);
  });

  it('crashes the program if it fails to start, as in Node', async () => {
    const output = await runProject({
      'main.cjs': `require(${pino})({ transport: { target: './own.cjs' } });`,
      'own.cjs': `module.exports = () => { throw new Error('no token'); };`,
    });
    expect(output).toMatch(/no token .*own\.cjs:1/);
  });
});

it('does not touch the modules that the real process has loaded', async () => {
  const main = `require.cache.trap = { exports: { get value() { throw new Error('read'); } } };
    const { program, play, scenario } = require(${JSON.stringify(createRequire(import.meta.url).resolve('@polder/testing'))});
    program('empty.cjs', { members: 1, operation: () => null }).then((replicas) => play(scenario({ replicas }), 1)).then(({ violation }) => console.log(violation));`;
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'empty.cjs'), '');
  const { stdout } = await promisify(execFile)(process.execPath, ['--eval', main], { cwd });
  expect(stdout).toBe('null\n');
});
