import { spawnSync } from 'node:child_process';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { redis, seconds, simulate } from '@polder/testing';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';

async function createProject(): Promise<string> {
  const folder = temporaryDirectory();
  await symlink(join(import.meta.dirname, '../../../../../node_modules'), join(folder, 'node_modules'));
  return folder;
}

/**
 * Writes `source` to a `node:test` file, and simulates the test named `fullName` in that file. Returns the error, or
 * "passed". The empty function passed to `simulate` below is a placeholder: the real test body is in `source`.
 */
async function simulateTestFile(source: string, options: object = {}, fullName = 'it'): Promise<string> {
  const out = await createProject();
  const filePath = join(out, 'own.test.mjs');
  const imports = `import assert from 'node:assert/strict'; import test, * as runner from 'node:test'; import { simulate, postgres, stopFaults } from '@polder/testing';`;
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
  expect(() => simulate(() => {}, { members: 2 } as never)).toThrow('no option "members"');
  expect(() => simulate(() => {}, { faults: ['crash'] } as never)).toThrow("`faults` is [ 'crash' ]");
  expect(() => simulate(() => {}, { fixture: {} } as never)).toThrow('`fixture` has the type object');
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

function captureWarnings(): unknown[][] {
  const spy = vi.spyOn(console, 'warn').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return spy.mock.calls;
}

describe('fixtures and hooks', () => {
  let fixtureCalls = 0;
  test(
    'a fixture runs before the body',
    simulate(() => expect(fixtureCalls).toBe(1), { seeds: 2, fixture: () => fixtureCalls++ }),
  );
  test('a fixture never runs in the real process', () => expect(fixtureCalls).toBe(0));

  test.each([
    ['runner.before(clear)', 1],
    ['runner.afterEach(clear)', 1],
    ['runner.afterEach(() => cache.disconnect())', 0],
  ])('`%s` causes %i warnings', async (hook, count) => {
    const warnings = captureWarnings();
    const source = `import Redis from 'ioredis'; const cache = new Redis('cache'); const clear = () => cache.del('a');
      ${hook}; test('it', simulate(clear, { fixture: clear }));`;
    expect(await simulateTestFile(source, { hosts: { cache: redis() }, seeds: 2 })).toBe('passed');
    expect(warnings.filter(([text]) => String(text).includes('`fixture`'))).toHaveLength(count);
  });

  test('a real connection is reported even if its hook fails, so that the test never starts', async () => {
    const cwd = await createProject();
    const source = `import { once } from 'node:events'; import { connect } from 'node:net';
      import { beforeEach, test } from 'node:test'; import { redis, simulate } from '@polder/testing';
      beforeEach(() => once(connect('./missing.sock'), 'connect'));
      test('it', simulate(() => {}, { hosts: { cache: redis() } }));`;
    await writeFile(join(cwd, 'hook.mjs'), source);
    const { stderr } = spawnSync(process.execPath, ['hook.mjs'], { cwd, encoding: 'utf8', timeout: 60_000 });
    expect(stderr).toMatch(/opening a real connection.*`fixture`/);
  });
});

describe('faults', () => {
  test('a pause finds a lock without fencing, and does not count towards the timeout', async () => {
    const createSource = (
      write: string,
    ): string => `import Redis from 'ioredis'; import { setTimeout } from 'node:timers/promises';
      const FENCED = "if redis.call('get', 'lock') == ARGV[1] then return redis.call('set', 'count', ARGV[2]) end";
      const UNLOCK = "if redis.call('get', 'lock') == ARGV[1] then redis.call('del', 'lock') end";
      async function increment(owner) {
        const cache = new Redis('cache');
        while (!(await cache.set('lock', owner, 'PX', 10000, 'NX'))) await setTimeout(1000);
        const count = Number(await cache.get('count')) + 1;
        const written = await ${write};
        await cache.eval(UNLOCK, 0, owner);
        return written ? 1 : 0;
      }
      test('it', simulate(async () => {
        const [a, b] = await Promise.all(['a', 'b'].map(increment));
        assert.equal(Number(await new Redis('cache').get('count')), a + b);
      }));`;
    const options = {
      hosts: { cache: redis() },
      faults: ['pause'],
      seeds: 100,
      timeoutUs: seconds(20),
      shrinkForMs: 0,
    };
    expect(await simulateTestFile(createSource("cache.set('count', count)"), options)).toMatch(/1 !== 2.*pauses for/s);
    expect(await simulateTestFile(createSource('cache.eval(FENCED, 0, owner, count)'), { ...options, seeds: 25 })).toBe(
      'passed',
    );
  });

  test('a lost response finds a retry without an idempotency key, and spares fixture and assertions', async () => {
    const api = join(temporaryDirectory(), 'api.mjs');
    await writeFile(
      api,
      `import { createServer } from 'node:http'; const charges = new Set();
      createServer(({ method, headers }, response) => {
        if (method === 'POST') charges.add(headers.key ?? {});
        response.end(String(charges.size));
      }).listen(80);`,
    );
    const createSource = (headers: string): string => `const count = async () => (await fetch('http://api')).json();
      const charge = async () => (await fetch('http://api', { method: 'POST', headers: ${headers} })).json();
      test('it', simulate(async () => {
        await charge().catch(charge);
        stopFaults();
        assert.equal(await count(), 1);
      }, { fixture: count }));`;
    const options = { hosts: { api }, faults: ['pause', 'lostResponse'], seeds: 40 };
    expect(await simulateTestFile(createSource('{}'), options)).toMatch(/2 !== 1.*loses a response/s);
    expect(await simulateTestFile(createSource("{ key: 'a' }"), options)).toBe('passed');
  });

  test('a body without connections is told that its faults have no effect', async () => {
    const warnings = captureWarnings();
    await simulateTestFile(`test('it', simulate(() => {}));`, { faults: ['pause'] });
    expect(warnings.join()).toContain('nothing to hit');
  });
});

describe('the story of a test with startCluster', () => {
  const tellStory = async (body: string): Promise<string> => {
    const source = `import { startCluster } from '@polder/server';
      test('it', simulate(async () => { const cluster = await startCluster(); ${body} }));`;
    return (await simulateTestFile(source, { seeds: 1 }))
      .replace(/ \([^()]*own\.test\.mjs[^()]*\)/g, '')
      .replace(/\s+/g, ' ');
  };

  test('tells a second cluster from the first', async () => {
    const story = await tellStory(`
      const second = await startCluster({ members: 1 });
      await cluster.fail('m1');
      await second.fail('m1');
      throw new Error('the end');`);
    expect(story).toMatch(/crashes m1(?! of).*crashes m1 of cluster 2/);
  });

  test('shows the calls and jobs of an embedded member, and not its files', async () => {
    const story = await tellStory(`
      const { startMember } = await import('@polder/server');
      const { inProcess } = await import('@polder/client');
      const store = inProcess(await startMember({ cluster: 'shop', dataDirectory: 'data' }));
      await store.put('a', '1');
      await store.queue('mail').add(1, { id: 'letter' });
      await new Promise((resolve) => store.queue('mail').work((job) => job.step('post', () => 7).then(resolve)));
      throw new Error('the end');`);
    expect(story).toMatch(/calls `put\('a', '1'\)` on m1 of shop.*job letter starts attempt 1.*"post"/);
    expect(story).not.toMatch(/data\/|bytes/);
  });

  test('shows the faults, the leaders, and the calls of the store and the registers with their outcomes', async () => {
    const story = await tellStory(`
      const leader = await cluster.leader();
      const session = cluster.client(leader).registers.session();
      await session.write('r', 'old', { level: 'strong' });
      assert.notEqual(session.token, '');
      cluster.partition([leader]);
      await cluster.client(leader).put('a', '1', { timeout: '1s' }).catch(() => {});
      const other = cluster.client(await cluster.leader());
      await other.put('a', '1', { timeout: '1s' });
      await cluster.fail(leader);
      await cluster.recover(leader);
      cluster.heal();
      await other.registers.read('r');
      await cluster.close();
      throw new Error('the end');`);
    const steps = [
      /starts a cluster in its own process, with m1, m2, m3/,
      /m\d becomes the leader in term 1/,
      /calls `session\.write\('r', 'old', \{ level: 'strong' \}\)` on m\d/,
      /partitions the cluster into \[m\d\] \| \[m\d, m\d\]/,
      /sees `put\('a', '1', [^`]*` on m\d fail with Timeout: its outcome is unknown/,
      /m\d becomes the leader in term 2/,
      /calls `put\('a', '1', [^`]*` on m\d again/,
      /crashes m\d.* restarts m\d.* heals the partition/,
      /gets `\{ level: '\w+', isDegraded: false, entry: \{ key: 'r', text: 'old'/,
    ];
    expect(story).toMatch(new RegExp(steps.map(({ source }) => source).join('.*')));
    expect(story.match(/crashes m\d/g)).toHaveLength(1);
  });

  test('keeps an unknown outcome and its retry among many other calls', async () => {
    const story = await tellStory(`
      const put = (name, i) => cluster.client(name).put('key' + i, 'v', { timeout: '1s' }).catch(() => put('m2', i));
      for (let i = 0; i < 200; i++) {
        const call = put('m1', i);
        if (i === 100) await new Promise(setImmediate).then(() => cluster.fail('m1')).then(() => cluster.recover('m1'));
        await call;
      }
      throw new Error('the end');`);
    expect(story).toMatch(
      /put\('key100'[^`]*` on m1 fail with \w+: its outcome is unknown.*put\('key100'[^`]*` on m2 again/,
    );
    expect(story).not.toContain('key50');
  });

  test('comes from a run in which promises settle as they do without a story', async () => {
    const story = await tellStory(`
      const call = cluster.client('m1').registers.status();
      let ticks = 0;
      let isDone = false;
      call.then(() => (isDone = true));
      for (; !isDone && ticks < 1000; ticks++) await null;
      throw new Error('settled after ' + ticks);`);
    const [headline, step] = story.match(/settled after \d+/g) ?? [];
    expect(step).toBe(headline ?? 'a number of ticks');
  });

  test('still reports a rejection that nobody handles', async () => {
    const story = await tellStory(`await cluster.fail('m1'); cluster.client('m1').put('a', '1', { timeout: 10 });`);
    expect(story).toMatch(/fail with \w+: it was not applied.* throws .* The test fails/);
  });
});
