// Packs all packages as npm would publish them, and installs them into an empty project. Then compiles code against
// their types, runs it, and starts the CLI.
// Usage: node test/release/packages.mjs
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { pack } from '../../scripts/pack.ts';
import { readRepository } from '../../scripts/repository.ts';
import { install } from './install.mjs';
import { checkLoaders, LOADERS } from './loaders.mjs';

// TypeScript 5 still supports the `node10` module resolution that CommonJS projects, such as NestJS apps, use.
const compilers = ['typescript@7.1.2', 'typescript-5@npm:typescript@5.9.3', '@types/node@26.6.13'];
const TIMEOUT_MS = 480_000;

/** `@polder/core` must compile without Node or DOM types. */
const coreTypes = `
import * as core from '@polder/core/internal';
import { checkLinearizable, parseHistory, type HistoryEvent, type Verdict } from '@polder/core/checkers';
import { VectorClock, type Causality } from '@polder/core/clocks';
import { KvStateMachine, encodeKvRequest, type KvRequest } from '@polder/core/kv/internal';
import * as simulation from '@polder/core/simulation';

const request: KvRequest = { type: 'compact', revision: 1, physical: false };
export const bytes: Uint8Array = encodeKvRequest(request);
export const order: Causality = VectorClock.empty.compare(VectorClock.empty);
export const revision: number = new KvStateMachine().revision();
export const verdict: Verdict = checkLinearizable(parseHistory('') satisfies HistoryEvent[]);
// @ts-expect-error: proves that the types do not resolve to \`any\`
export const wrong: string = new KvStateMachine().revision();
export { core, simulation };
`;

const serverTypes = `
import { startMember, type Member } from '@polder/server';
import type { MemberConfig } from '@polder/server/internal';

export const start: (config: MemberConfig) => Promise<Member> = startMember;
export const standalone: Promise<Member> = startMember();
// @ts-expect-error: the directory must be a string
export const wrong = startMember({ dataDirectory: 7 });
`;

const clientTypes = `
import { ClientError, connect, get, key, put, type ConnectOptions, type RemoteStore } from '@polder/client';

export const open = (endpoints: string[], options: ConnectOptions): Promise<RemoteStore> => connect(endpoints, options);
export async function greet(store: RemoteStore): Promise<string> {
  await using lease = await store.lease({ ttl: '10s' });
  const { read } = await store.txn([key('a').isAbsent()], [put('a', 'b', { lease })], [get('a')]);
  return read[0]?.entries[0]?.text ?? '';
}
export const hasUnknownOutcome = (error: unknown): boolean => error instanceof ClientError && error.outcome === 'unknown';
// @ts-expect-error: proves that the types do not resolve to \`any\`
export const wrong = connect([7]);
`;

const testingTypes = `
import { directWorkload, scenario, type RunReport } from '@polder/core/simulation';
import { nodes, record } from '@polder/testing';
import { RpcError, type Node } from '@polder/testing/maelstrom';

export function echo(node: Node): void {
  node.on('echo', async ({ value }) => {
    if (value === undefined) throw new RpcError(12, 'no value');
    await node.save('last', value);
    return { value };
  });
}
const echoing = scenario({ replicas: nodes({ name: 'echo', members: 2, program: echo }) });
export const report: Promise<RunReport> = record(echoing.workload(directWorkload('echo', 'none', ({ fresh }) => ({ f: 'echo', key: '', value: fresh() }))), 1);
// @ts-expect-error: sleep takes a number of milliseconds
export const wrong = (node: Node) => node.sleep('1s');
`;

/**
 * `@polder/resilience` needs AbortSignal, from either Node or DOM types. The `using` declaration also needs
 * `esnext.disposable`.
 */
const resilienceTypes = `
import { breaker, bulkhead, fallback, isResilienceError, pipeline, retry, timeout, type Outcome } from '@polder/resilience';
import { BreakerCore } from '@polder/resilience/cores/internal';
import { simulateFleet } from '@polder/resilience/fleet/internal';
import { prometheusText } from '@polder/resilience/prometheus';
import { VirtualPlatform } from '@polder/resilience/testing';

const users = pipeline('users', timeout('5s'), fallback(() => null), retry(), breaker({ failureRate: 0.5 }), bulkhead(50));
export const value: Promise<Response | null> = users.run((context) => fetch('http://x', { signal: context.signal }));
export const outcome: Promise<Outcome<number | null>> = users.tryRun(() => 1, { signal: new AbortController().signal });
export function acquireSlot() {
  using slot = users.tryAcquire();
  return slot.ok;
}
// @ts-expect-error: proves that the types do not resolve to \`any\`
export const wrong: Promise<string> = users.run(() => 1);
// @ts-expect-error: without a threshold, the breaker would never open
breaker({});
export { BreakerCore, isResilienceError, prometheusText, simulateFleet, VirtualPlatform };
`;

const commonJsScript = `
import { VectorClock } from '@polder/core/clocks';
import { KvStateMachine } from '@polder/core/kv/internal';
import { connect } from '@polder/client';
import { pipeline, retry } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import { startMember, startReplicated } from '@polder/server';
import { nodes } from '@polder/testing';
import { serve } from '@polder/testing/maelstrom';

const found: Record<string, unknown> = { VectorClock, KvStateMachine, connect, pipeline, retry, VirtualPlatform, startMember, startReplicated, nodes, serve };
for (const [name, value] of Object.entries(found)) if (typeof value !== 'function') throw new Error(name + ' is missing');
const revision: number = new KvStateMachine().revision();
// @ts-expect-error: proves that the types do not resolve to \`any\`
const wrong: string = new KvStateMachine().revision();
console.log('CommonJS: ok', typeof revision === typeof wrong);
`;

const resilienceScript = `
import { breaker, bulkhead, pipeline, retry, timeout } from '@polder/resilience';
import { simulateContention } from '@polder/resilience/fleet/internal';
import { VirtualPlatform } from '@polder/resilience/testing';

const users = pipeline('users', timeout('1s'), retry({ baseDelay: 1 }), breaker({ consecutiveFailures: 9 }), bulkhead(5));
let calls = 0;
const value = await users.run(() => { if (++calls < 3) throw new Error('not yet'); return calls; });
if (value !== 3) throw new Error('retry returned the wrong value');
const hung = await timeout(20).tryRun(() => new Promise(() => {}));
if (hung.ok || hung.error.code !== 'TIMEOUT') throw new Error('the timeout did not end a call that hangs');
if (simulateContention(10, 'full', 1).calls < 10) throw new Error('the simulation made too few calls');
if (new VirtualPlatform().now() !== 0) throw new Error('virtual time does not begin at 0');
console.log('resilience runs on', process.version);
`;

/** Checks that the installed package serves the lab without the repository. */
const labScript = `
import { spawn } from 'node:child_process';
import { once } from 'node:events';
const lab = spawn(process.execPath, ['node_modules/polder/bin/polder.js', 'lab'], { stdio: ['ignore', 'pipe', 'ignore'] });
const [url] = await once(lab.stdout, 'data');
const page = await (await fetch(String(url).trim())).text();
lab.kill();
if (!page.includes('<title>Polder lab</title>')) throw new Error('polder lab serves no page');
console.log('polder lab: ok');
`;

/** Checks that members start when the installation directory is read-only. */
const upScript = `
import { spawn, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
const polder = 'node_modules/polder/bin/polder.js';
const env = { ...process.env, XDG_STATE_HOME: process.cwd(), NODE_COMPILE_CACHE: polder + '/none' };
execFileSync('chmod', ['-R', 'a-w', 'node_modules/polder']);
const up = spawn(process.execPath, [polder, 'up', '--base-port=0', '--members', '1', '--data', 'up.data'], { stdio: ['ignore', 'ignore', 'pipe'], env });
const lines = [];
for await (const line of createInterface({ input: up.stderr })) {
  lines.push(line);
  if (line.startsWith('1 member is ready')) up.kill('SIGTERM');
}
if (up.exitCode === null && up.signalCode === null) await once(up, 'exit');
execFileSync('chmod', ['-R', 'u+w', 'node_modules/polder']);
if (up.exitCode !== 0) throw new Error(lines.join('\\n'));
console.log('polder up: ok');
`;

const coreAndServerScript = `
import * as core from '@polder/core/internal';
import { checkLinearizable, parseHistory } from '@polder/core/checkers';
import { VectorClock } from '@polder/core/clocks';
import { KvStateMachine } from '@polder/core/kv/internal';
import * as simulation from '@polder/core/simulation';
import { connect } from '@polder/client';
import { startMember } from '@polder/server';

const event = (index, type, f, value, process) => JSON.stringify({ index, process, type, f, key: 'k', value, time: index });
const history = (read) => [event(0, 'invoke', 'write', 1, 0), event(1, 'ok', 'write', 1, 0),
  event(2, 'invoke', 'read', null, 1), event(3, 'ok', 'read', read, 1)].join('\\n');
const verdict = (read) => checkLinearizable(parseHistory(history(read))).result;
if (verdict(1) !== 'valid' || verdict(null) !== 'invalid') throw new Error('the checker returned the wrong verdict');
if (VectorClock.empty.tick('a').compare(VectorClock.empty) !== 'after') throw new Error('the clock returned the wrong order');
if (new KvStateMachine().keyCount() !== 0) throw new Error('a new state machine has keys');
if (Object.keys(core).length === 0 || Object.keys(simulation).length === 0) throw new Error('empty exports');
const addresses = { name: 'solo', id: 1, peerHost: '127.0.0.1', peerPort: 0, clientHost: '127.0.0.1', clientPort: 0 };
const member = await startMember({ name: 'solo', cluster: 'packed', members: [addresses], dataDirectory: 'solo.data',
  breakable: false, logLevel: 'silent' });
const ready = async () => (await fetch(member.clientUrl + '/readyz')).status === 200;
for (let left = 600; !(await ready()); left--) {
  if (left === 0) throw new Error('the single-member cluster did not become ready');
  await new Promise((resolve) => setTimeout(resolve, 100));
}
const store = await connect([new URL(member.clientUrl).host], { timeout: '60s' });
await store.put('a', 'b');
if ((await store.get('a')).entry?.text !== 'b') throw new Error('the client read the wrong value');
await store.close();
await member.close();
console.log('runs on', process.version);
`;

const testingScript = `
import { crash, directWorkload, scenario } from '@polder/core/simulation';
import { nodes, record } from '@polder/testing';

const program = (node) => node.on('echo', async ({ value }) => {
  await new Promise((resolve) => setTimeout(resolve, 5));
  return { value };
});
const echo = scenario({ replicas: nodes({ name: 'echo', members: 2, program }) })
  .workload(directWorkload('echo', 'none', ({ fresh }) => ({ f: 'echo', key: '', value: fresh() }))).faults(crash());
const [first, second] = [await record(echo, 1), await record(echo, 1)];
if (first.operations.ok < 100 || first.violation !== null) throw new Error('asynchronous members do not answer');
if (first.hash !== second.hash) throw new Error('the same seed produced two different runs');
console.log('asynchronous members run on', process.version);
`;

/** Tests the ORM adapters. It runs last, because the other scripts must work without the optional ORM packages. */
const ormScript = `
import { replicatedSqlite } from '@polder/server/sqlite';
import { drizzle } from '@polder/server/sqlite/drizzle';
import { kysely } from '@polder/server/sqlite/kysely';
import { integer, sqliteTable } from 'drizzle-orm/sqlite-core';

const db = await replicatedSqlite({ dataDirectory: 'orms.data' });
await db.migrate('create table seats (id integer primary key)');
const seats = sqliteTable('seats', { id: integer().primaryKey() });
const add = drizzle(db).namedTransaction('add', (tx, id: number) => tx.insert(seats).values({ id }).returning());
const added: { id: number }[] = await add(7);
// @ts-expect-error: proves that the types do not resolve to \`any\`
const read: { id: string }[] = await kysely<{ seats: { id: number } }>(db).selectFrom('seats').selectAll().execute();
await db.close();
if (JSON.stringify([added, read]) !== '[[{"id":7}],[{"id":7}]]') throw new Error('the ORM adapters returned the wrong rows');
console.log('ORM adapters: ok');
`;

function execute(command, parameters, options) {
  return execFileSync(command, parameters, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
    ...options,
  });
}

const project = temporaryDirectory();
const tarballs = pack(join(project, 'tarballs'), readRepository(process.env));

writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'empty', private: true, type: 'module' }));
install(project, ...tarballs, ...compilers);

function compile(compiler, config) {
  execute(process.execPath, [compiler, '-p', config], { cwd: project, stdio: ['ignore', 'inherit', 'inherit'] });
}

const compiler = join(project, 'node_modules', 'typescript', 'bin', 'tsc');
const baseCompilerOptions = { module: 'nodenext', target: 'es2023', strict: true, noEmit: true };
for (const [name, source, types, ...libs] of [
  ['core', coreTypes, []],
  ['resilience', resilienceTypes, ['node'], 'esnext.disposable'],
  ['resilience-dom', resilienceTypes, [], 'esnext.disposable', 'dom'],
  ['client', clientTypes, ['node'], 'esnext.disposable'],
  ['server', serverTypes, ['node']],
  ['testing', testingTypes, ['node']],
]) {
  writeFileSync(join(project, `${name}.ts`), source);
  const compilerOptions = { ...baseCompilerOptions, lib: ['es2023', ...libs], types };
  writeFileSync(join(project, `tsconfig.${name}.json`), JSON.stringify({ compilerOptions, files: [`${name}.ts`] }));
  compile(compiler, `tsconfig.${name}.json`);
}
console.log('types: ok');

const commonJsDir = join(project, 'commonjs');
mkdirSync(commonJsDir);
writeFileSync(join(commonJsDir, 'package.json'), JSON.stringify({ name: 'commonjs', private: true }));
writeFileSync(join(commonJsDir, 'main.ts'), commonJsScript);
const olderCompiler = join(project, 'node_modules', 'typescript-5', 'bin', 'tsc');
const resolutions = { commonjs: 'node10', node16: 'node16' };
for (const [module, moduleResolution] of Object.entries(resolutions)) {
  const lib = ['es2023', 'esnext.disposable'];
  const compilerOptions = {
    module,
    moduleResolution,
    outDir: module,
    target: 'es2022',
    lib,
    strict: true,
    skipLibCheck: true,
    types: ['node'],
  };
  writeFileSync(join(commonJsDir, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['main.ts'] }));
  compile(olderCompiler, commonJsDir);
}

function runPrograms() {
  const node = process.execPath;
  const execOptions = { cwd: project };
  for (const module of Object.keys(resolutions))
    process.stdout.write(execute(node, [join(commonJsDir, module, 'main.js')], execOptions));

  for (const [name, source] of [
    ['run-resilience.mjs', resilienceScript],
    ['run-testing.mjs', testingScript],
    ['run.mjs', coreAndServerScript],
    ['run-lab.mjs', labScript],
    ['run-up.mjs', upScript],
  ]) {
    writeFileSync(join(project, name), source);
    process.stdout.write(execute(node, [name], execOptions));
  }

  // In these READMEs, a comment in the first sample states its expected output.
  for (const name of ['core', 'server', 'testing']) {
    const readme = readFileSync(join(project, 'node_modules', '@polder', name, 'README.md'), 'utf8');
    const [, sample] = /```js\n(.*?)```/s.exec(readme);
    const [, expectedOutput] = /console\.log.*\/\/ ([^:\n]+)/.exec(sample);
    writeFileSync(join(project, 'sample.mjs'), sample);
    const output = execute(node, ['sample.mjs'], execOptions).trim();
    if (output !== expectedOutput)
      throw new Error(`The sample in the README of ${name} printed "${output}" instead of "${expectedOutput}"`);
  }
  console.log('READMEs: ok');

  const help = execute(node, [join(project, 'node_modules', 'polder', 'bin', 'polder.js'), '--help'], execOptions);
  if (!help.includes('polder')) throw new Error('polder --help printed no usage');
  console.log('polder --help: ok');
}

runPrograms();

const { devDependencies } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
install(project, ...LOADERS, ...['drizzle-orm', 'kysely'].map((name) => `${name}@${devDependencies[name]}`));
writeFileSync(join(project, 'orms.ts'), ormScript);
// Drizzle's declarations refer to the drivers of other databases, which are not installed.
const ormOptions = { ...baseCompilerOptions, noEmit: false, skipLibCheck: true, types: ['node'] };
writeFileSync(join(project, 'tsconfig.orms.json'), JSON.stringify({ compilerOptions: ormOptions, files: ['orms.ts'] }));
compile(compiler, 'tsconfig.orms.json');
process.stdout.write(execute(process.execPath, ['orms.js'], { cwd: project }));
checkLoaders(project, execute);
