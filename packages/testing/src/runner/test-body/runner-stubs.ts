/**
 * Stubs that replace the test runner and `@polder/testing` when a test file is loaded inside the simulator. Loading the
 * file collects its tests and hooks, but does not run them.
 */
import { milliseconds, seconds } from '@polder/core/simulation/internal';
import { NotSimulated } from '../../node/not-simulated.ts';

export type TestBody = () => unknown;
type Hook = (context: object, done: (error?: unknown) => void) => unknown;

/** What a test is running. `assertions` is the rest of the body after `stopFaults`. */
type Phase = 'idle' | 'hooks' | 'fixture' | 'body' | 'assertions';

interface Suite {
  readonly parent: Suite | null;
  readonly title: string;
  readonly before: Hook[];
  readonly after: Hook[];
  /** Nested suites whose callbacks have not run yet. */
  readonly pendingSuites: (readonly [title: string, declare: TestBody])[];
}

export interface CollectedTest {
  /** The titles of the enclosing suites and of the test, joined as in `fullName` of `node:test`. */
  readonly fullName: string;
  /** Runs the fixture and the body between their hooks. */
  readonly run: () => Promise<void>;
}

/** The functions of `vi` that use no timer and no module loader. */
const MOCK_FUNCTIONS = ['fn', 'spyOn', 'mocked', 'isMockFunction', 'clearAllMocks', 'resetAllMocks', 'restoreAllMocks'];

/** Collects the tests of one process. */
export class TestCollector {
  readonly tests: CollectedTest[] = [];
  phase: Phase = 'idle';
  readonly #simulatedBodies = new WeakSet<object>();
  /** The callbacks that the body has passed to `onTestFinished`. */
  readonly #onFinishedCallbacks: TestBody[] = [];
  #isVitest = false;
  #suite: Suite = { parent: null, title: '', before: [], after: [], pendingSuites: [] };

  /** Collects nested tests by running the file's `describe` callbacks, which may be asynchronous. */
  async collect(): Promise<void> {
    const parent = this.#suite;
    for (const [title, declare] of parent.pendingSuites) {
      this.#suite = { parent, title, before: [], after: [], pendingSuites: [] };
      await declare();
      await this.collect();
    }
    this.#suite = parent;
  }

  /**
   * Returns stubs for the exports of `@polder/testing`. Most are no-ops, because scenarios and hosts exist only outside
   * the simulator.
   */
  polderExports(): object {
    const simulate = (body: unknown, options?: { readonly fixture?: TestBody }): unknown => {
      if (typeof body !== 'function') return body;
      const runWithFixture = async (): Promise<void> => {
        this.phase = 'fixture';
        if (options?.fixture !== undefined) await options.fixture();
        this.phase = 'body';
        await body();
      };
      this.#simulatedBodies.add(runWithFixture);
      return runWithFixture;
    };
    const stopFaults = (): void => {
      if (this.phase === 'body') this.phase = 'assertions';
    };
    const stubs = { milliseconds, postgres: NOOP_PROXY, redis: NOOP_PROXY, seconds, simulate, stopFaults };
    return new Proxy(stubs, { get: (_, name) => Reflect.get(stubs, name) ?? Reflect.get(NOOP_PROXY, name) });
  }

  nodeTestExports(): object {
    const test = createTestFunction((title, body) => this.#addTest(title, body));
    const [before, after] = [this.#createHookRegistrar('before'), this.#createHookRegistrar('after')];
    return Object.assign(test, this.#createCommonExports(), {
      before,
      after,
      mock: createAllowlistProxy('mock', {}, []),
    });
  }

  /** Returns stubs for the exports of the running Vitest module. */
  vitestExports(vitestModule: Readonly<Record<string, unknown>>): object {
    const [beforeAll, afterAll] = [this.#createHookRegistrar('before'), this.#createHookRegistrar('after')];
    this.#isVitest = true;
    const onTestFinished = (callback: TestBody): void => void this.#onFinishedCallbacks.push(callback);
    const vi = createAllowlistProxy('vi', Object(vitestModule['vi']), MOCK_FUNCTIONS);
    return {
      ...vitestModule,
      ...this.#createCommonExports(),
      beforeAll,
      afterAll,
      onTestFinished,
      vi,
      vitest: vi,
      expect: wrapExpect(vitestModule['expect']),
    };
  }

  #createCommonExports(): object {
    const test = createTestFunction((title, body) => this.#addTest(title, body));
    const describe = createTestFunction((title, body) => void this.#suite.pendingSuites.push([title, body]));
    return {
      test,
      it: test,
      describe,
      suite: describe,
      beforeEach: this.#createHookRegistrar('before'),
      afterEach: this.#createHookRegistrar('after'),
    };
  }

  #createHookRegistrar(kind: 'before' | 'after'): (hook: Hook) => void {
    return (hook) => void this.#suite[kind].push(hook);
  }

  #addTest(title: string, body: TestBody): void {
    if (!this.#simulatedBodies.has(body)) return;
    const suites: Suite[] = [];
    for (let suite: Suite | null = this.#suite; suite !== null; suite = suite.parent) suites.unshift(suite);
    const fullName = [...suites.slice(1).map((suite) => suite.title), title].join(' > ');
    const context = createAllowlistProxy('context', { name: title, fullName, task: { name: title } }, [
      'name',
      'fullName',
      'task',
    ]);
    const run = async (): Promise<void> => {
      const teardowns: unknown[] = [];
      this.phase = 'hooks';
      for (const hook of suites.flatMap(({ before }) => before)) teardowns.unshift(await callHook(hook, context));
      await body();
      this.phase = 'hooks';
      for (const hook of suites.toReversed().flatMap(({ after }) => after)) await callHook(hook, context);
      // A Vitest hook may return its own teardown.
      for (const teardown of this.#isVitest ? teardowns : []) {
        if (typeof teardown === 'function') await teardown();
      }
      this.phase = 'idle';
      for (const callback of this.#onFinishedCallbacks.toReversed()) await callback();
    };
    this.tests.push({ fullName, run });
  }
}

/** A `node:test` hook with a second parameter finishes when it calls that `done` callback. */
function callHook(hook: Hook, context: object): unknown {
  if (hook.length < 2) return hook(context, () => {});
  return new Promise<void>((resolve, reject) => void hook(context, (error) => (error ? reject(error) : resolve())));
}

/** A no-op proxy: every call and every property returns the proxy itself. It is not thenable. */
const NOOP_PROXY: object = new Proxy(() => {}, {
  apply: () => NOOP_PROXY,
  get: (_, name) => (name === 'then' || typeof name === 'symbol' ? undefined : NOOP_PROXY),
});

/** Returns a function such as `test`, with modifiers such as `test.only` and `test.skipIf(…)`. */
function createTestFunction(add: (title: string, body: TestBody) => void): object {
  const declare = (title: unknown, ...rest: unknown[]): object => {
    const body = rest.find((argument) => typeof argument === 'function');
    if (body !== undefined) add(typeof title === 'function' ? title.name : String(title), body as TestBody);
    return testFunction;
  };
  const testFunction: object = new Proxy(declare, {
    get: (target, name) => {
      if (name in target || name === 'then' || typeof name === 'symbol') return Reflect.get(target, name);
      // Table tests are ignored, because only the real runner knows how their titles are formatted.
      return name === 'each' || name === 'for' ? NOOP_PROXY : testFunction;
    },
  });
  return testFunction;
}

/**
 * Wraps `expect`. Soft assertions become hard ones, so that their failures are reported with a seed and the events of
 * the run. `poll` and snapshots are rejected.
 */
function wrapExpect(realExpect: unknown): unknown {
  if (typeof realExpect !== 'function') return realExpect;
  const overrides: Record<PropertyKey, unknown> = { poll: Reflect.get(createAllowlistProxy('expect', {}, []), 'poll') };
  const wrappedExpect = new Proxy(realExpect, {
    apply: (_, self, args) => withoutSnapshots(Reflect.apply(realExpect, self, args)),
    get: (_, name): unknown =>
      name === 'soft' ? wrappedExpect : Reflect.get(Object.hasOwn(overrides, name) ? overrides : realExpect, name),
  });
  return wrappedExpect;
}

function withoutSnapshots(assertion: object): object {
  const get = (_: object, name: string | symbol): unknown => {
    if (name === 'toMatchSnapshot' || name === 'toThrowErrorMatchingSnapshot') {
      throw new NotSimulated(name, 'each run would store its own snapshot', 'Use `toEqual`');
    }
    const value = Reflect.get(assertion, name);
    return name === 'resolves' || name === 'rejects' ? withoutSnapshots(value) : value;
  };
  return new Proxy(assertion, { get });
}

/** Returns a proxy that exposes the `allowed` members of `real`. Calling any other member throws. */
function createAllowlistProxy(owner: string, real: object, allowed: readonly string[]): object {
  const createRejectingStub = (name: string) => (): never => {
    const remedy = 'Use the options `replace` and `env`, and wait with ordinary timers, which take no real time';
    throw new NotSimulated(`${owner}.${name}`, 'it would act on the test runner', remedy);
  };
  const get = (_: object, name: string | symbol): unknown =>
    typeof name === 'symbol' || allowed.includes(name) ? Reflect.get(real, name) : createRejectingStub(name);
  return new Proxy({}, { get });
}
