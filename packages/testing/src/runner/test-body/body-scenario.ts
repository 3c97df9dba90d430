/**
 * Turns a test body into a scenario. A closure cannot be moved into the simulator. Instead, each run reloads the test
 * file as a simulated program, finds the test by its title, and calls its body.
 */
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { PolderError } from '@polder/core/base/internal';
import {
  hasOccurred,
  type ProtocolTypes,
  type Scenario,
  scenario,
  seconds,
  TEST_BODY_RULE,
} from '@polder/core/simulation/internal';
import type { Harness, LoadOptions } from '../../node/modules/application.ts';
import type { Loader } from '../../node/modules/loader.ts';
import { loadToolchain } from '../../node/modules/toolchain.ts';
import type { Exports } from '../../node/not-simulated.ts';
import { type ProgramOptions, programWithHarness } from '../../node/program.ts';
import { withRealGlobals } from '../../runtime/globals.ts';
import { play } from '../run.ts';
import { BODY_FAULTS, type BodyFault, FaultInjector, MAX_PAUSE_US, type ResponseCounts } from './fault-injector.ts';
import { warnAboutHooks } from './hook-warning.ts';
import { type TestBody, TestCollector } from './runner-stubs.ts';

/** Options for running a test body. */
export interface BodyOptions extends Omit<LoadOptions, 'starts'>, Pick<ProgramOptions, 'hosts' | 'print'> {
  /** The body's `process.env`. */
  readonly env?: Readonly<Record<string, string>>;
  /** Virtual time within which the body must end, not counting an injected pause. Default: 60 s. */
  readonly timeoutUs?: number;
  /** Runs before the body in each seed, without faults. Unlike a test runner's hook, it runs only in the simulator. */
  readonly fixture?: () => unknown;
  /**
   * Each seed injects at most one of these faults, until the body ends or calls `stopFaults`. Default: none.
   * - `pause`: the code that waits for a response gets it up to 65 s late, while other connections continue. The
   *   Polder leases that its machine has at that moment are not renewed meanwhile.
   * - `lostResponse`: the server handles a request, but the client gets `ECONNRESET`.
   */
  readonly faults?: readonly BodyFault[];
}

export const BODY_OPTIONS = [
  'hosts',
  'env',
  'replace',
  'preload',
  'cwd',
  'print',
  'timeoutUs',
  'fixture',
  'faults',
] as const;

/** Returns what is wrong with the options, or null. */
export function findInvalidBodyOption({ timeoutUs = 1, fixture, faults = [] }: BodyOptions): string | null {
  if (!Number.isSafeInteger(timeoutUs) || timeoutUs < 1)
    return `\`timeoutUs\` is ${timeoutUs}. Use a positive integer, such as seconds(60)`;
  if (fixture !== undefined && typeof fixture !== 'function')
    return `\`fixture\` has the type ${typeof fixture}. Pass a function, without calling it`;
  if (!Array.isArray(faults) || !faults.every((fault) => BODY_FAULTS.includes(fault)))
    return `\`faults\` is ${inspect(faults)}. Use an array with any of the names ${inspect(BODY_FAULTS)}`;
  return null;
}

/** Where a test is declared. */
export interface TestLocation {
  readonly path: string;
  readonly fullName: string;
  readonly isVitest: boolean;
}

const BODY_MEMBER = 1;
const TEST_ENDED = 'the end of the test';
/** Time that the programs in the `hosts` option get to start up before the body begins. */
const HOST_STARTUP_US = seconds(1);
/** How long unawaited work may continue after the body, so that its errors are reported. */
const GRACE_US = seconds(1);

/** Rejects with `InvalidOptions` if the simulator cannot find the body. */
export async function createBodyScenario(test: TestLocation, options: BodyOptions): Promise<Scenario<ProtocolTypes>> {
  const { env = {}, timeoutUs = seconds(60), faults = [], ...programOptions } = options;
  // A host with a `start` method is a simulated service. Any other host runs a program, which needs time to start.
  const hasPrograms = Object.values(options.hosts ?? {}).some((host) => !('start' in Object(host)));
  const delayUs = hasPrograms ? HOST_STARTUP_US : 0;
  const harness = new BodyHarness(
    test.fullName,
    test.isVitest ? await importVitest(test.path) : null,
    delayUs,
    timeoutUs,
  );
  const replicas = await programWithHarness(harness, test.path, {
    ...programOptions,
    members: 1,
    env: () => env,
    operation: () => null,
  });
  // The harness's own timeout fires before this limit.
  const maxPauseUs = faults.includes('pause') ? MAX_PAUSE_US : 0;
  const endCondition = { withinUs: timeoutUs + maxPauseUs + 2 * GRACE_US, holds: hasOccurred(TEST_ENDED) };
  const bodyScenario = scenario({ replicas, faultPhaseUs: delayUs }).eventually('the test ends', endCondition);
  await harness.checkTestExists(() => play(bodyScenario, 1));
  if (faults.length > 0) await harness.enableFaults(faults, () => play(bodyScenario, 1));
  return bodyScenario as never;
}

class BodyHarness implements Harness {
  readonly stubs: Harness['stubs'] = {
    '@polder/testing': (loader) => this.#getCollector(loader).polderExports(),
    'node:test': (loader) => this.#getCollector(loader).nodeTestExports(),
    vitest: (loader) => this.#getCollector(loader).vitestExports(this.#vitest ?? {}),
  };
  readonly #fullName: string;
  readonly #vitest: Exports | null;
  readonly #delayUs: number;
  readonly #timeoutUs: number;
  readonly #collectors = new WeakMap<object, TestCollector>();
  /** Set only during `checkTestExists`. Called with the number of tests whose name matches. */
  #onCollected: ((count: number) => void) | null = null;
  #faults: readonly BodyFault[] = [];
  #expectedResponses: ResponseCounts = new Map();
  #currentRun: { readonly collector: TestCollector; readonly injector: FaultInjector } | null = null;
  #hasWarnedAboutHooks = false;

  constructor(fullName: string, vitest: Exports | null, delayUs: number, timeoutUs: number) {
    this.#fullName = fullName;
    this.#vitest = vitest;
    this.#delayUs = delayUs;
    this.#timeoutUs = timeoutUs;
  }

  /**
   * Does a dry run that only loads the file, to check that the test exists. An error while loading is ignored here,
   * because the real runs report it.
   */
  async checkTestExists(dryRun: () => Promise<unknown>): Promise<void> {
    let count = 1;
    this.#onCollected = (matchCount) => void (count = matchCount);
    await dryRun().finally(() => (this.#onCollected = null));
    if (count === 1) return;
    const problem = `Loading the test file in the simulator declares ${count === 0 ? 'no test' : 'several tests'} "${this.#fullName}"`;
    const remedy =
      'Give the test a unique and constant title, pass `simulate(body)` directly, and do not use subtests or `each`';
    throw new PolderError('InvalidOptions', `${problem}. ${remedy}.`);
  }

  /** Counts the responses of a run without faults, so that later runs can spread their faults evenly over the body. */
  async enableFaults(faults: readonly BodyFault[], dryRun: () => Promise<unknown>): Promise<void> {
    await dryRun();
    this.#faults = faults;
    this.#expectedResponses = this.#currentRun?.injector.responseCounts ?? new Map();
    if (this.#expectedResponses.size === 0)
      console.warn(
        `${this.#fullName}: The body received no response over a connection, so \`faults\` has nothing to hit.`,
      );
  }

  readonly onResponse: NonNullable<Harness['onResponse']> = (connection, receiver) => {
    const phase = this.#currentRun?.collector.phase;
    if (phase === 'body') this.#currentRun?.injector.onResponse(connection, receiver);
    // `watchRealConnections` misses hooks that run after the test, or that use a connection which is already open.
    const isHookUsingHost =
      phase === 'hooks' && receiver.host.member === BODY_MEMBER && connection.peer !== BODY_MEMBER;
    if (!isHookUsingHost || this.#hasWarnedAboutHooks) return;
    this.#hasWarnedAboutHooks = true;
    withRealGlobals(() => warnAboutHooks(`${this.#fullName}: A hook uses one of the test's hosts.`));
  };

  readonly onResult: NonNullable<Harness['onResult']> = (receiver) =>
    this.#currentRun?.collector.phase === 'body' ? this.#currentRun.injector.onResult(receiver) : 0;

  readonly wrapLoad: Harness['wrapLoad'] = async (load, loader, host) => {
    const sleep = (us: number): Promise<void> => new Promise((done) => void host.setTimer(us, done));
    const timeoutMessage = `The test has not ended after ${this.#timeoutUs / 1_000} ms of virtual time. If it is only slow, raise timeoutUs.`;
    const fail = (error: unknown): void => host.fail(error, TEST_BODY_RULE);
    const collector = this.#getCollector(loader);
    const injector = new FaultInjector(host, this.#faults, this.#expectedResponses);
    this.#currentRun = { collector, injector };
    let cancelTimeout = host.setTimer(this.#delayUs + this.#timeoutUs, () => {
      cancelTimeout = host.setTimer(injector.pausedUs, () => fail(new PolderError('OutOfTime', timeoutMessage)));
    });
    try {
      if (this.#delayUs > 0) await sleep(this.#delayUs);
      if (this.#vitest !== null && 'describe' in globalThis)
        declareGlobals(loader, collector.vitestExports(this.#vitest));
      // As under a test runner, an uncaught error fails the test even if the tested code has its own listener.
      loader.system.process.on('uncaughtException', fail).on('unhandledRejection', fail);
      await load();
      await collector.collect();
      const tests = collector.tests.filter(({ fullName }) => fullName === this.#fullName);
      this.#onCollected?.(tests.length);
      if (this.#onCollected === null) {
        await runWithAssertionCount(this.#vitest, () => tests[0]?.run());
        cancelTimeout();
        await sleep(GRACE_US);
      }
      host.mark(TEST_ENDED);
    } catch (error) {
      fail(error);
    }
  };

  #getCollector({ system }: Pick<Loader, 'system'>): TestCollector {
    if (!this.#collectors.has(system)) this.#collectors.set(system, new TestCollector());
    return this.#collectors.get(system) as TestCollector;
  }
}

/** Runs a test and checks `expect.assertions` for this run alone. Vitest would accumulate the count across runs. */
async function runWithAssertionCount(vitest: Exports | null, run: TestBody): Promise<void> {
  const expect = Object(vitest?.['expect']);
  const noAssertionCount = { expectedAssertionsNumber: null, isExpectingAssertions: false };
  expect.setState?.({ ...noAssertionCount, assertionCalls: 0 });
  try {
    await run();
    const { assertionCalls, expectedAssertionsNumber: expected = null, ...state } = expect.getState?.() ?? {};
    if (expected !== null && expected !== assertionCalls) throw state.expectedAssertionsNumberErrorGen();
    if (state.isExpectingAssertions && assertionCalls === 0) throw state.isExpectingAssertionsError;
  } finally {
    expect.setState?.(noAssertionCount);
  }
}

/** Shadows the real functions that Vitest's `globals` option has put on the global object. */
function declareGlobals({ system }: Loader, exports: object): void {
  // After this call, properties defined on the real global object are visible only to this simulated process.
  system.realm.beforeModuleLoad();
  for (const [name, value] of Object.entries(exports)) {
    if (name in globalThis) Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  }
}

/** Imports the same copy of Vitest as the test file does. Only that copy's `expect` is bound to the running test. */
async function importVitest(path: string): Promise<Exports> {
  const file = (await loadToolchain()).resolve(path, 'vitest', 'import');
  return file === null ? {} : import(/* @vite-ignore */ pathToFileURL(file).href);
}
