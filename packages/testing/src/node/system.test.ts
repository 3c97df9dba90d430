/** Tests of the Node APIs as a simulated program sees them. */
import { readFile } from 'node:fs/promises';
import { seconds } from '@polder/core/simulation';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../test/node/run-program.ts';

const sorted = (lines: readonly string[]): string[] => [...lines].sort();

describe('time', () => {
  it('follows the virtual clock of the member in every timer and clock API', async () => {
    const { lines } = await runProgram(`
      import { performance } from 'node:perf_hooks';
      import { setInterval, setTimeout as sleep } from 'node:timers/promises';
      import { promisify } from 'node:util';
      const start = Date.now();
      const logElapsed = () => console.log(Date.now() - start, Math.round(performance.now()));
      await sleep(100);
      logElapsed();
      await promisify(setTimeout)(100);
      logElapsed();
      let ticks = 0;
      for await (const _ of setInterval(50)) if (++ticks === 2) break;
      logElapsed();
      const signal = AbortSignal.timeout(100);
      await new Promise((done) => signal.addEventListener('abort', done));
      logElapsed();
      console.log(signal.reason.name, new Date().toISOString().slice(0, 16), new Date(0) instanceof Date);
    `);
    expect(lines).toEqual([
      '1: 100 100',
      '1: 200 200',
      '1: 300 300',
      '1: 400 400',
      '1: TimeoutError 2024-01-01T00:00 true',
    ]);
  });

  it('supports cancelling and refreshing timers', async () => {
    const { lines } = await runProgram(`
      clearTimeout(setTimeout(() => console.log('cancelled'), 10));
      const late = setTimeout(() => console.log('late'), 20);
      setTimeout(() => late.refresh(), 15);
      setTimeout((word) => console.log(word), 30, 'between');
      setImmediate(() => console.log('at once'));
      const repeated = setInterval(() => {
        console.log('again');
        clearInterval(repeated);
      }, 5);
    `);
    expect(lines).toEqual(['1: at once', '1: again', '1: between', '1: late']);
  });

  it('advances even if a program does nothing but yield', async () => {
    const { lines } = await runProgram(
      `
        import { scheduler } from 'node:timers/promises';
        let isOver = false;
        setTimeout(() => (isOver = true), 10);
        const again = () => isOver || setImmediate(again);
        again();
        while (!isOver) await scheduler.yield();
        console.log('over');
      `,
      { faultPhaseUs: seconds(0.02) },
    );
    expect(lines).toEqual(['1: over']);
  });

  it('rejects an aborted wait as Node does, with the reason as the cause', async () => {
    const { lines } = await runProgram(`
      import { setTimeout as sleep } from 'node:timers/promises';
      const logError = ({ name, code, cause }) => console.log(name, code, cause);
      await sleep(100, null, { signal: AbortSignal.abort('before') }).catch(logError);
      const controller = new AbortController();
      setTimeout(() => controller.abort('during'), 10);
      await sleep(100, null, { signal: controller.signal }).catch(logError);
    `);
    expect(lines).toEqual(['1: AbortError ABORT_ERR before', '1: AbortError ABORT_ERR during']);
  });
});

it('derives random numbers from the seed, with different values for each member', async () => {
  const source = `
    import { randomBytes, randomInt } from 'node:crypto';
    console.log(Math.random(), crypto.randomUUID(), randomBytes(3).toString('hex'), randomInt(5, 1_000_000));
  `;
  const first = await runProgram(source, { members: 2 });
  const [firstMemberOutput = '', secondMemberOutput = ''] = first.lines.map((line) => line.slice(3));
  expect(firstMemberOutput).toMatch(/^0\.\d+ \w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12} \w{6} \d+$/);
  expect(firstMemberOutput).not.toBe(secondMemberOutput);
  expect((await runProgram(source, { members: 2 })).lines).toEqual(first.lines);
  expect((await runProgram(source, { members: 2, seed: 2 })).lines).not.toEqual(first.lines);
});

it('gives each member its own globals, modules, arguments and environment', async () => {
  const { lines } = await runProgram(
    `
      import { hostname } from 'node:os';
      globalThis.shared = (globalThis.shared ?? 0) + 1;
      console.log(globalThis.shared, hostname(), process.argv[2], process.env.MEMBER, process.env.MEMBERS, process.env.COLOUR);
    `,
    { members: 2, args: (member) => [`argument-${member}`], env: () => ({ COLOUR: 'red' }) },
  );
  expect(sorted(lines)).toEqual(['1: 1 member-1 argument-1 1 2 red', '2: 1 member-2 argument-2 2 2 red']);
  expect(globalThis).not.toHaveProperty('shared');
});

it('gives each member its own sessionStorage, and no localStorage', async () => {
  const { lines } = await runProgram(
    `
      sessionStorage.setItem('starts', Number(sessionStorage.getItem('starts')) + 1);
      globalThis.sessionStorage.other = 5;
      console.log(JSON.stringify(sessionStorage), sessionStorage.length, sessionStorage instanceof Storage, localStorage);
    `,
    { members: 2 },
  );
  expect(sorted(lines)).toEqual([1, 2].map((member) => `${member}: {"starts":"1","other":"5"} 2 true undefined`));
  expect(sessionStorage.length).toBe(0);
});

describe('an API that would act on the real system', () => {
  it.each([
    [`import { execFile } from 'node:child_process';\nexecFile('ls');`, 'node:child_process.execFile', 2],
    [
      `import dns from 'node:dns';\n\nawait dns.promises.lookupService('10.0.0.1', 80);`,
      'node:dns/promises.lookupService',
      3,
    ],
    [`process.on('uncaughtException', () => {});\nrequire('fs').symlinkSync('a', 'b');`, 'node:fs.symlinkSync', 2],
    [`process.report.writeReport();`, 'process.report.writeReport', 1],
    [`process.env.TZ = 'Antarctica/Troll';`, "process.env.TZ = 'Antarctica/Troll'", 1],
    [`Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);`, 'Atomics.wait', 1],
    [`require('zlib').ZipFile.openSync('a.zip', { writable: true });`, 'node:zlib.ZipFile.openSync', 1],
    [`import { createZipArchive } from 'node:zlib';\ncreateZipArchive([]);`, 'node:zlib.createZipArchive', 2],
    [`import { debounce } from 'node:util';\ndebounce(() => {}, 1);`, 'node:util.debounce', 2],
    [`require('worker_threads').locks.request('a', () => {});`, 'node:worker_threads.locks.request', 1],
    [`\nnew EventSource('http://localhost');`, 'EventSource', 2],
  ])('is rejected with its name and the calling line: %s', async (source, name, line) => {
    const { report } = await runProgram(source);
    expect(report.violation).toMatchObject({
      rule: 'No crash',
      sentence: expect.stringMatching(
        new RegExp(`NotSimulated: ${name} is not simulated: .*[\\\\/]program.ts:${line}\\)$`),
      ),
    });
  });

  it('may be imported if it is not called', async () => {
    const { lines } = await runProgram(`
      import * as children from 'node:child_process';
      import { isMainThread } from 'node:worker_threads';
      console.log(typeof children.spawn, isMainThread);
    `);
    expect(lines).toHaveLength(1);
  });
});

describe('a program runs as in Node:', () => {
  it.each([
    [
      'modules are strict, so they cannot change frozen objects or create globals by mistake',
      `
        import 'node:path';
        const logThrown = (act) => { try { act(); } catch (error) { console.log(error.name); } };
        logThrown(() => { Object.freeze({ a: 1 }).a = 2; });
        logThrown(() => { undeclared = 1; });
      `,
      ['TypeError', 'ReferenceError'],
    ],
    [
      'import.meta.main is true, and import() accepts computed names',
      `
        const { basename } = await import('node:' + 'path');
        await import('a-' + 'package').catch(({ code }) => console.log(code));
        console.log(import.meta.main, basename(import.meta.filename), import.meta.unknown);
      `,
      ['ERR_MODULE_NOT_FOUND', 'true program.ts undefined'],
    ],
    [
      'it reads a blob as a stream of text',
      `console.log((await Array.fromAsync(new Blob(['a', 'é']).textStream())).join(''));`,
      ['aé'],
    ],
    [
      'a histogram records virtual time between calls',
      `
        const histogram = require('perf_hooks').createHistogram();
        histogram.recordDelta();
        setTimeout(() => (histogram.recordDelta(), console.log(Math.round(histogram.max / 1e6))), 200);
      `,
      ['200'],
    ],
    ['require.main is the entry module', `console.log(require.main === module);`, ['true']],
    [
      'an ES module may declare __filename and __dirname, and its strings are not rewritten',
      `
        import { basename, dirname } from 'node:path';
        import { fileURLToPath } from 'node:url';
        const __filename = fileURLToPath(import.meta.url);
        const __dirname = dirname(__filename);
        console.log(basename(__filename), __filename.startsWith(__dirname));
        console.log('é "__dirname", import.meta.url, require.main, import(x)');
      `,
      ['program.ts true', 'é "__dirname", import.meta.url, require.main, import(x)'],
    ],
    [
      'CommonJS modules get __filename and __dirname',
      `
        const { basename } = require('node:path');
        console.log(basename(__filename), __filename.startsWith(__dirname), typeof { __dirname }.__dirname);
      `,
      ['program.ts true string'],
    ],
    [
      'it can handle uncaught exceptions and unhandled rejections',
      `
        process.on('unhandledRejection', (error) => console.log('rejected', error.message));
        process.on('uncaughtException', (error) => console.log('thrown', error.message));
        void Promise.reject(new Error('one'));
        setTimeout(() => { throw new Error('two'); }, 1);
      `,
      ['rejected one', 'thrown two'],
    ],
    [
      'it measures virtual time, and sees no terminal and one CPU',
      `
        import { availableParallelism, cpus } from 'node:os';
        import { isatty } from 'node:tty';
        performance.mark('start');
        setTimeout(() => {
          const { duration } = performance.measure('all', 'start');
          console.log(Math.round(duration), isatty(1), cpus().length, availableParallelism());
        }, 20);
      `,
      ['20 false 1 1'],
    ],
    [
      'it can extend the HTTP classes, and write to stdout by file descriptor',
      `
        import { write } from 'node:fs';
        import { IncomingMessage } from 'node:http';
        write(1, typeof Object.create(IncomingMessage.prototype).unpipe + '\\n', () => console.log('written'));
      `,
      ['function', 'written'],
    ],
  ])('%s', async (_title, source, expected) => {
    const { lines, report } = await runProgram(source);
    expect(report.violation).toBeNull();
    expect(lines).toEqual(expected.map((line) => `1: ${line}`));
  });

  it('it does not see the global undici dispatcher of the real process', async () => {
    const dispatcher = Symbol.for('undici.globalDispatcher.1');
    // Node creates the real dispatcher with the first `Request`.
    expect(new Request('http://localhost').url).toBe('http://localhost/');
    expect(Reflect.get(globalThis, dispatcher)).toBeDefined();
    const { lines } = await runProgram(`console.log(globalThis[Symbol.for('undici.globalDispatcher.1')]);`);
    expect(lines).toEqual(['1: undefined']);
  });
});

it('routes the global `fetch` of scenario clients through the simulated network', async () => {
  const source = `require('node:http').createServer((_, response) => response.end('5')).listen(80);`;
  const { report } = await runProgram(source, { operation: async () => (await fetch('http://localhost/')).text() });
  expect(report.violation).toBeNull();
  expect(report.history).toContainEqual(expect.objectContaining({ type: 'ok', value: '5' }));
});

it('rejects real I/O in scenario clients', async () => {
  const { report } = await runProgram('', { operation: () => readFile('/etc/hosts', 'utf8') });
  expect(report.violation?.sentence).toContain('NotSimulated: fs/promises.readFile is not simulated');
});

it('reports missing packages by name', async () => {
  await expect(runProgram(`import missing from 'not-installed'; missing();`)).rejects.toThrow(
    /not installed: not-installed/,
  );
});

it('stops the member when the program exits', async () => {
  const { lines, report } = await runProgram(`
    setTimeout(() => {
      process.exit(3);
      console.log('Node would not reach this line.');
      throw new Error('Nor this one.');
    }, 10);
  `);
  expect(lines).toEqual([]);
  expect(report.violation).toMatchObject({ rule: 'No stop', sentence: expect.stringContaining('process.exit(3)') });
});

it.each([
  ['exits', 'process.exit(2)', 'No stop'],
  ['throws', 'null.a', 'No crash'],
])('terminates only the simulated member if its uncaughtException listener %s', async (_title, listenerCode, rule) => {
  const { report } = await runProgram(`
    process.on('uncaughtException', () => ${listenerCode});
    process.nextTick(() => { throw new Error('first'); });`);
  expect(report.violation?.rule).toBe(rule);
});

it('lets `exit` listeners finish, and then runs nothing more', async () => {
  const source = `
    process.on('exit', (code) => console.log('exit', code));
    process.exitCode = 4;
    for (;;) process.exit();`;
  expect((await runProgram(source, { mayStop: true })).lines.slice(0, 1)).toEqual(['1: exit 4']);
});
