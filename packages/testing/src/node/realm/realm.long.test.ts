/**
 * Tests the isolation of simulated processes. They must share no state, and a run must leave no state behind. No API
 * may expose the real clock or real randomness.
 */
import { writeFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { seconds } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { collectGarbage } from '@polder/test-support/garbage';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';

/** All built-in modules, except those that print a deprecation warning when loaded. */
const MODULES = builtinModules.filter((name) => !/^_|^(?:sys|wasi)$/.test(name));

/**
 * Source code of a function that lists built-in objects as `[path, object]` pairs. It covers all globals and modules,
 * plus their properties and prototypes.
 */
const LIST_BUILTINS_SOURCE = `
  function everything(globals, modules) {
    const found = new Map();
    const visit = (path, value, depth) => {
      if (Object(value) !== value || found.has(value)) return;
      found.set(value, path);
      if (typeof value === 'function') visit(path + '.prototype', /\\b[A-Z]\\w*$/.test(path) && value.prototype, 0);
      if (depth === 0) return;
      for (const key of Object.getOwnPropertyNames(value)) {
        const { value: member } = Object.getOwnPropertyDescriptor(value, key);
        if (typeof member !== 'function' || (/^[A-Z]/.test(key) && member.prototype)) visit(path + '.' + key, member, depth - 1);
      }
    };
    visit('globalThis', globalThis, 0);
    for (const name of globals) if (/^[A-Z]/.test(name) || typeof globalThis[name] === 'object') visit(name, globalThis[name], 1);
    for (const name of modules) visit(name, process.getBuiltinModule(name), 1);
    return [...found].map(([value, path]) => [path, value]);
  }`;
const GLOBAL_NAMES = Object.getOwnPropertyNames(globalThis).filter((name) => !/^_|^[a-z]+Storage$/.test(name));
const LIST_BUILTINS_CALL = `everything(${JSON.stringify(GLOBAL_NAMES)}, ${JSON.stringify(MODULES)})`;

/**
 * Runs `mutationCode` in the first incarnation of member 1. Then evaluates `probeExpression` in four places: that same
 * process (`own`), member 2 (`other`), member 1 after a restart (`next`), and the next run (`nextRun`).
 */
async function observeChange(mutationCode: string, probeExpression: string, { prelude = '', isLate = false } = {}) {
  const source = `${prelude}
    const fs = require('node:fs');
    const isFirst = process.env.CHANGES === process.env.MEMBER && !fs.existsSync('started');
    const name = isFirst ? 'own' : process.env.MEMBER === '2' ? 'other' : 'next';
    fs.writeFileSync('started', '');
    const change = () => { ${mutationCode} };
    if (isFirst) ${isLate ? 'setTimeout(change, 100)' : 'change()'};
    setTimeout(() => console.log(JSON.stringify([name, ${probeExpression}])), 200);
    if (isFirst) setTimeout(() => process.exit(1), 400);`;
  const run = async (mutatingMember: string, faultPhaseUs: number) => {
    const { lines, report } = await runProgram(source, {
      members: 2,
      mayStop: true,
      faultPhaseUs,
      env: () => ({ CHANGES: mutatingMember }),
    });
    expect(report.violation).toBeNull();
    return Object.fromEntries(lines.map((line) => JSON.parse(line.slice(3))));
  };
  const observations: Record<string, unknown> = await run('1', seconds(20));
  observations['nextRun'] = (await run('none', seconds(1))).next;
  return observations;
}

it.each([
  ['assigns', 'object[key] = true'],
  ['defines as non-configurable', 'Object.defineProperty(object, key, { value: true })'],
])('other processes do not see properties that a process %s at startup', async (_title, write) => {
  const prelude = `${LIST_BUILTINS_SOURCE} const key = Symbol.for('tainted'); const tainted = () => ${LIST_BUILTINS_CALL}.filter(([, object]) => Object.hasOwn(object, key)).map(([path]) => path);`;
  const change = `for (const [path, object] of ${LIST_BUILTINS_CALL}) if (Object.isExtensible(object) && path !== 'process.env') ${write};`;
  // Each process has its own proxies of zlib's classes. Those of the first run can be collected after the second.
  for (const source of ["require('node:zlib');", '']) await runProgram(source, { mayStop: true });
  await setImmediate();
  collectGarbage();
  const { own, ...others } = await observeChange(change, 'tainted()', { prelude });
  expect(own).toEqual(
    expect.arrayContaining([
      'Reflect',
      'Symbol',
      'Array.prototype',
      'events',
      'http.STATUS_CODES',
      'net.Socket.prototype',
    ]),
  );
  expect(others).toEqual({ other: [], next: [], nextRun: [] });
  const file = join(temporaryDirectory(), 'real.mjs');
  // Also check the real process. Skip `domain` and `repl`, because loading them would modify this process.
  writeFileSync(file, `${prelude.replaceAll(/"(?:domain|repl)",/g, '')} export default tainted();`);
  expect((await import(pathToFileURL(file).href)).default).toEqual([]);
});

it.each([
  ['Error.stackTraceLimit = 77', 'Error.stackTraceLimit === 77'],
  ['Error.prepareStackTrace = () => 77', 'new Error().stack === 77'],
  ["require('events').defaultMaxListeners = 77", "new (require('events'))().getMaxListeners() === 77"],
  ["require('events').setMaxListeners(77)", "require('events').defaultMaxListeners === 77"],
  [
    "require('stream').setDefaultHighWaterMark(false, 77)",
    "new (require('stream').Readable)().readableHighWaterMark === 77",
  ],
  ["require('util').inspect.defaultOptions = { depth: 77 }", "require('util').inspect.defaultOptions.depth === 77"],
  ['globalThis.added = 76; added++', "typeof added === 'number' && globalThis.added === 77"],
  ['globalThis.Buffer = 77', 'globalThis.Buffer === 77'],
  ['Date.now = () => 77', 'Date.now() === 77'],
  ['Reflect.added = 77', 'Reflect.added === 77'],
  ['Object.defineProperties(Array.prototype, { added: { value: 77 } })', '[].added === 77'],
  [
    "require('diagnostics_channel').subscribe('a', () => {})",
    "require('diagnostics_channel').channel('a').hasSubscribers",
  ],
])('%s affects only its own process, even if it runs long after startup', async (change, probe) => {
  expect(await observeChange(change, probe, { isLate: true })).toEqual({
    own: true,
    other: false,
    next: false,
    nextRun: false,
  });
});

it.each([
  ['Array.prototype.at = () => 77', '[].at(0) === 77'],
  ['delete String.prototype.big', "!('big' in String.prototype)"],
  ["Function('undeclared = 77')()", "typeof undeclared === 'number'"],
])('%s at startup affects only its own process', async (change, probe) => {
  expect(await observeChange(change, probe)).toEqual({ own: true, other: false, next: false, nextRun: false });
});

it('a prototype change made after startup is visible to its process, and is undone after the run', async () => {
  const observations = await observeChange('BigInt.prototype.toJSON = () => 77', "'toJSON' in BigInt.prototype", {
    isLate: true,
  });
  expect(observations).toMatchObject({ own: true, next: false, nextRun: false });
  expect(BigInt.prototype).not.toHaveProperty('toJSON');
});

it('runs a polder.expose callback with the globals of the process that registered it', async () => {
  const seen = new Set<string>();
  const holds = (states: unknown): true => Boolean(seen.add(JSON.stringify(states))) as true;
  await runProgram('globalThis.own = process.env.MEMBER; polder.expose(() => own);', {
    members: 2,
    always: [{ name: 'Seen', holds }],
  });
  expect([...seen].at(-1)).toBe('["1","2"]');
});

it("confines subscribers and hooks to their own process, even for Node's HTTP events", async () => {
  const source = `
    import { createHook, AsyncResource } from 'node:async_hooks';
    import channels from 'node:diagnostics_channel';
    import { createServer } from 'node:http';
    const { MEMBER } = process.env;
    channels.subscribe('http.server.request.start', ({ request }) => console.log('request', request.url));
    createHook({ init: (_id, type) => type.startsWith('OF') && console.log(type) }).enable();
    createServer((_, response) => response.end()).listen(80);
    setTimeout(() => MEMBER === '1' && new AsyncResource('OF1') && fetch('http://member-2/a'), 100);`;
  for (const seed of [1, 2])
    expect((await runProgram(source, { members: 2, seed })).lines).toEqual(['1: OF1', '2: request /a']);
});

describe('the real time and real randomness', () => {
  it.each([
    "new Intl.DateTimeFormat('en').format()",
    "Intl.DateTimeFormat('en').formatToParts().at(-1).value",
    'new (new Date().constructor)()',
    'structuredClone(new Date(0)).constructor.now()',
    "new Function('return Date.now()')()",
    "Function('return this')().Date.now()",
    "(function* () {}).constructor('yield new Date()')().next().value",
    "(() => {}).constructor('return Date.now()')()",
    "new File([], 'a').lastModified",
    "((form) => (form.set('a', new Blob()), form.get('a').lastModified))(new FormData())",
    "performance.timeOrigin + new Event('a').timeStamp",
    'process.report.getReport().header.dumpEventTime',
  ])('are not revealed by %s', async (time) => {
    const { lines, report } = await runProgram(
      `const time = ${time}; console.log(Math.abs(new Date(time) - Date.now()) < 2 * 86_400_000);`,
    );
    expect([report.violation, lines]).toEqual([null, ['1: true']]);
  });

  it('are not revealed by any function, constructor or getter that works without arguments', async () => {
    const source = `${LIST_BUILTINS_SOURCE}
      const { inspect } = require('node:util');
      const attempt = (path, act) => {
        try {
          const result = act();
          if (result instanceof Promise) return void result.catch(() => {});
          result?.on?.('error', () => {});
          console.log(path, inspect(result, { getters: true, showHidden: true, depth: 0 }), Number(result?.timeStamp));
        } catch {}
      };
      // Skip APIs that end the process, or that expose counters of the real process.
      const skipped = /^globalThis|^async_hooks|^process\\.(exit|kill)|^cluster|^RegExp\\.|prototype|Error|getCallSites|AsyncResource|^console\\.group|^console\\.trace/;
      for (const [path, object] of ${LIST_BUILTINS_CALL}) {
        if (!skipped.test(path)) attempt(path, () => new object());
        for (const key of Object.keys(Object.getOwnPropertyDescriptors(object))) {
          if (!skipped.test(path + '.' + key)) attempt(path + '.' + key, () => (typeof object[key] === 'function' ? object[key]() : Number(object[key])));
        }
      }
      console.log('done');`;
    // Strip the output that differs between runs: temporary paths, and zlib's uninitialized buffers.
    const run = async () =>
      (await runProgram(source)).lines.map((line) => line.replaceAll(/\/[^\s']+|_outBuffer: .*/g, ''));
    const first = await run();
    expect(first).toContain('1: done');
    expect(await run()).toEqual(first);
  });
});

it("undoes changes to the simulator's timers and to the constants of node:os", async () => {
  const source = `import os from 'node:os';
    const shared = [Object.getPrototypeOf(setTimeout(() => {})), os.constants.errno];
    console.log(shared.map((each) => each.own).join());
    for (const each of shared) each.own = 1;`;
  for (const seed of [1, 2]) expect((await runProgram(source, { seed })).lines).toEqual(['1: ,']);
});
