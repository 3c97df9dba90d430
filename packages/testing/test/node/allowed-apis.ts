/**
 * Prints, as JSON, the functions and objects of this Node that a simulated program cannot use. Before that, it adds an
 * API named `future` everywhere, as a later Node would. It needs a process of its own, where no simulation has run.
 */
import { writeFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import { join } from 'node:path';
import { scenario, seconds } from '@polder/core/simulation/internal';

const [folder = '', ...refusedModules] = process.argv.slice(2);
const NAMESPACES = ['Atomics', 'Intl', 'Temporal', 'Temporal.Now', 'WebAssembly', 'globalThis'];
const INSTANCES = ['crypto', 'crypto.subtle', 'navigator', 'performance'];
const modules = builtinModules
  .map((name) => name.replace(/^(?:node:)?/, 'node:'))
  .filter((name) => !refusedModules.includes(name));
const resolve = (path: string): object =>
  path.startsWith('node:')
    ? (process.getBuiltinModule(path) as object)
    : path.split('.').reduce((parent, key) => Object(parent)[key], globalThis);

/** The public functions and objects of a namespace, including those of its class. */
function listApis(namespace: object): string[] {
  const prototype = typeof namespace === 'function' ? null : Object.getPrototypeOf(namespace);
  const owners = prototype === null || prototype === Object.prototype ? [namespace] : [namespace, prototype];
  return owners
    .flatMap((owner) => Object.getOwnPropertyNames(owner))
    .filter((key) => !/^(?:_|constructor$|prototype$)/.test(key))
    .filter((key) => Object(Reflect.get(namespace, key)) === Reflect.get(namespace, key));
}

const apis: Record<string, string[]> = {};
for (const path of [...modules, ...NAMESPACES, ...INSTANCES]) {
  const namespace = resolve(path);
  const owner = INSTANCES.includes(path) ? Object.getPrototypeOf(namespace) : namespace;
  const future = { value: () => 'real', configurable: true, enumerable: path !== 'globalThis', writable: true };
  Reflect.defineProperty(owner, 'future', future);
  apis[path] = listApis(namespace);
}

const file = join(folder, 'program.cjs');
writeFileSync(
  file,
  `const isRefused = (api) => api?.name === 'throwNotSimulated';
  const hasOnlyRefused = (api) =>
    Boolean(api) && Object.getPrototypeOf(api) === Object.prototype &&
    Object.values(api).length > 0 && Object.values(api).every(isRefused);
  const unusable = [];
  const unguarded = [];
  for (const [path, keys] of Object.entries(${JSON.stringify(apis)})) {
    const namespace = path.startsWith('node:')
      ? require(path)
      : path.split('.').reduce((parent, key) => parent[key], globalThis);
    for (const key of keys) {
      const api = namespace[key];
      if (key === 'future' && !isRefused(api)) unguarded.push(path);
      if (key !== 'future' && (api === undefined || isRefused(api) || hasOnlyRefused(api))) unusable.push([path, key]);
    }
  }
  if (!isRefused(future)) unguarded.push('future');
  console.log(JSON.stringify({ unusable, unguarded }));`,
);
// Imported late, because the simulator inspects some of Node's objects when it is loaded.
const { program } = await import('../../src/node/program.ts');
const { play } = await import('../../src/runner/run.ts');
const print = (line: string): void => console.log(line.slice(line.indexOf('{')));
const replicas = await program(file, { members: 1, operation: () => null, print });
const { violation } = await play(scenario({ replicas, faultPhaseUs: seconds(0.01) }), 1);
if (violation !== null) throw new Error(violation.sentence);
