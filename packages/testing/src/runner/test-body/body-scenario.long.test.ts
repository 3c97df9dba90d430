import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { seconds, simulate } from '@polder/testing';
import { beforeEach, describe, expect, test, vi } from 'vitest';

/**
 * Writes `source` to a `node:test` file, and simulates the test named `fullName` in that file. Returns the error, or
 * "passed". The empty function passed to `simulate` below is a placeholder: the real test body is in `source`.
 */
async function simulateTestFile(source: string, options: object = {}, fullName = 'it'): Promise<string> {
  const out = temporaryDirectory();
  const filePath = join(out, 'own.test.mjs');
  const imports = `import assert from 'node:assert/strict'; import test, * as runner from 'node:test'; import { simulate, postgres } from '@polder/testing';`;
  await writeFile(filePath, `${imports} import { readFile, writeFile } from 'node:fs/promises';\n${source}`);
  const errorSpy = vi.spyOn(console, 'error').mockImplementation(() => {});
  const outcome = simulate(() => {}, { out, seeds: 5, ...options })({ name: 'it', fullName, filePath });
  return outcome
    .then(
      () => 'passed',
      ({ code, message }) => `${code}: ${message}`,
    )
    .finally(() => errorSpy.mockRestore());
}

describe.each([1])('a describe.each suite, which the simulator skips', () => {
  test('still runs in the real process', () => expect(process.env['MEMBER']).toBeUndefined());
});

describe('a simulated test body under Vitest', () => {
  const calls: string[] = [];
  beforeEach(() => void calls.push('hook'));

  test(
    "has virtual time, a fresh disk, its own copy of the file, and Vitest's matchers and mocks",
    simulate(
      async () => {
        expect.assertions(8);
        expect(() => expect(1).toMatchSnapshot()).toThrow('toMatchSnapshot is not simulated');
        vi.spyOn(globalThis, 'fetch').mockResolvedValue(new Response('mocked'));
        expect(await (await fetch('http://localhost')).text()).toBe('mocked');
        expect(() => expect.poll(() => 1)).toThrow('expect.poll is not simulated');
        const onWake = vi.fn();
        await new Promise((done) => setTimeout(done, 3_600_000)).then(onWake);
        await expect(readFile('left-over')).rejects.toThrow('ENOENT');
        await writeFile('left-over', '');
        expect(onWake).toHaveBeenCalledOnce();
        expect([calls, process.env['ROLE']]).toEqual([['hook'], 'test']);
        expect(() => vi.useFakeTimers()).toThrow('vi.useFakeTimers is not simulated');
      },
      { seeds: 3, env: { ROLE: 'test' }, timeoutUs: seconds(3_601) },
    ),
  );
});

test('a failed assertion is reported as a violation, with its source line, events and seed', async () => {
  const outcome = await simulateTestFile(`test('it', simulate(async () => {
    await writeFile('count', '0');
    const add = async () => writeFile('count', String(Number(await readFile('count', 'utf8')) + 1));
    await Promise.all([add(), add()]);
    assert.equal(await readFile('count', 'utf8'), '2');
  }));`);
  expect(outcome).toMatch(
    /^RuleBroken: The test fails with seed \d: .*AssertionError.*'1' !== '2' \(.*own\.test\.mjs:6\)/s,
  );
  expect(outcome).toMatch(/writes `1` to count.*POLDER_SEED=\d node /s);
});

test.each([
  [
    'a failed assertion and a listener for uncaught errors',
    `process.on('unhandledRejection', () => {}).on('uncaughtException', () => {}); assert.fail('lost')`,
    /lost/,
  ],
  [
    'a promise that never settles',
    'await new Promise(() => setInterval(() => {}, 1000))',
    /has not ended after 60000 ms/,
  ],
  [
    'a listener that hides an error thrown in a timer',
    `process.on('uncaughtException', () => {}); setTimeout(() => assert.fail('hidden'))`,
    /hidden/,
  ],
  [
    'an async task that fails after the body has returned',
    `readFile(import.meta.filename).then(() => assert.fail('late'))`,
    /late/,
  ],
  ['an exit without an error', 'process.exit(0)', /^RuleBroken/],
  ['a rejection that nobody awaits', `Promise.reject(new Error('floating'))`, /floating/],
])('a simulated test fails if it has %s', async (_, body, expected) => {
  expect(await simulateTestFile(`test('it', simulate(async () => { ${body} }));`)).toMatch(expected);
});

test('only the named test runs, along with the hooks of its enclosing suites', async () => {
  const source = `const seen = []; const note = (name) => () => void seen.push(name); const db = postgres().lostCommit();
    runner.beforeEach(({ name }, done) => setTimeout(() => done(void seen.push(name)), 5));
    runner.after(() => assert.fail(seen.join()));
    test('it', simulate(note('wrong')));
    runner.describe('other', () => { runner.before(note('wrong')); test('it', simulate(note('wrong'))); });
    runner.describe('suite', async () => { await 0; test.concurrent('it', {}, simulate(note('body'))); runner.before(note('inner')); runner.afterEach(note('after')); });`;
  expect(await simulateTestFile(source, {}, 'suite > it')).toContain('AssertionError: it,inner,body,after (');
});

test.each([
  [`test('it', (t) => simulate(() => {})(t));`, 'no test'],
  [`test('it', simulate(() => {})); test('it', simulate(() => {}));`, 'several tests'],
])('`%s` is rejected with an error that says how to fix it', async (source, problem) => {
  expect(await simulateTestFile(source)).toMatch(new RegExp(`^InvalidOptions: .* declares ${problem} "it". Give`));
});

test('host programs finish starting before the body runs', async () => {
  const api = join(temporaryDirectory(), 'api.mjs');
  const listen = `(await import('node:http')).createServer((_, response) => response.end('up')).listen(80)`;
  await writeFile(api, `await new Promise((done) => setTimeout(done, 200)); ${listen}`);
  const source = `test('it', simulate(async () => assert.equal(await (await fetch('http://api')).text(), 'up')));`;
  expect(await simulateTestFile(source, { hosts: { api } })).toBe('passed');
});

test('simulate(body) fails if its options are invalid or it is called outside a test', async () => {
  expect(() => simulate(() => {}, { faults: [] } as never)).toThrow('no option "faults"');
  expect(() => simulate(() => {}, { timeoutUs: 0 })).toThrow('`timeoutUs` is 0');
  await expect(simulate(() => {})()).rejects.toMatchObject({ code: 'InvalidOptions' });
});

test.each([
  `vitest.beforeEach(() => () => { throw new Error('teardown'); }); vitest.test('it', simulate(() => {}));`,
  `vitest.test('it', simulate(() => vitest.onTestFinished(() => { throw new Error('teardown'); })));`,
])('a teardown error in `%s` is a violation', async (source) => {
  const outcome = await simulateTestFile(`import * as vitest from 'vitest'; ${source}`);
  expect(outcome).toMatch(/^RuleBroken: The test fails with seed 1: member 1: Error: teardown/);
});

test("Vitest's globals are replaced while a test file runs in the simulator, and then restored", async () => {
  const out = temporaryDirectory();
  const filepath = join(out, 'globals.test.mjs');
  const source = `import { simulate } from '@polder/testing'; describe('suite', () => test('it', simulate(() => polder.reached('it'))));`;
  await writeFile(filepath, source);
  vi.stubGlobal('describe', describe).stubGlobal('test', test);
  await simulate(() => {}, { out, seeds: 2 })({ task: { name: 'it', suite: { name: 'suite' }, file: { filepath } } });
  expect(Reflect.get(globalThis, 'test')).toBe(test);
  vi.unstubAllGlobals();
});

test('a simulated test does not see singletons that the real process has put on globalThis', async () => {
  const [realCache, singletonKey] = [new Map([['real', true]]), Symbol.for('polder.singleton')];
  vi.stubGlobal('cache', realCache).stubGlobal(singletonKey, realCache);
  const source = `globalThis.cache ??= new Map();
    test('it', simulate(() => {
      assert.deepEqual([cache.size, globalThis.cache.size, Symbol.for('polder.singleton') in globalThis], [0, 0, false]);
      cache.set('simulated', true);
    }));`;
  expect([await simulateTestFile(source), Reflect.get(globalThis, 'cache'), realCache.size]).toEqual([
    'passed',
    realCache,
    1,
  ]);
  vi.unstubAllGlobals();
});
