/**
 * Makes a scenario of a test body. A closure cannot move into the simulator, so each run loads the test's own file as
 * a program, and calls the body that this copy declares under the same title.
 */
import { pathToFileURL } from 'node:url';
import { PolderError } from '@polder/core';
import { counted, type ProtocolTypes, type Scenario, scenario, seconds } from '@polder/core/simulation';
import type { Host } from '../host.ts';
import type { Harness, LoadOptions } from '../node/modules/application.ts';
import type { Loader } from '../node/modules/loader.ts';
import { loadToolchain } from '../node/modules/toolchain.ts';
import { type ProgramOptions, programWith } from '../node/program.ts';
import { TestCollector } from './runner-stand-ins.ts';

/** What a test body runs with. */
export interface BodyOptions extends Omit<LoadOptions, 'starts'>, Pick<ProgramOptions, 'hosts' | 'print'> {
  /** The body's `process.env`. */
  readonly env?: Readonly<Record<string, string>>;
  /** Virtual time within which the body must end. Default: 60 s. */
  readonly timeoutUs?: number;
}

export const BODY_OPTIONS = ['hosts', 'env', 'replace', 'preload', 'cwd', 'print', 'timeoutUs'] as const;

/** Where a test is declared. */
export interface TestLocation {
  readonly path: string;
  readonly fullName: string;
  readonly isVitest: boolean;
}

const RULE = 'The test';
const ENDED = 'the end of the test';
/** The time that hosts with programs of their own have to start before the body does. */
const HEAD_START_US = seconds(1);

export async function bodyScenario(test: TestLocation, options: BodyOptions): Promise<Scenario<ProtocolTypes>> {
  const { env = {}, timeoutUs = seconds(60), ...others } = options;
  const hasPrograms = Object.values(options.hosts ?? {}).some((host) => !('start' in Object(host)));
  const delayUs = hasPrograms ? HEAD_START_US : 0;
  const harness = await harnessOf(test, delayUs, timeoutUs);
  const replicas = await programWith(harness, test.path, {
    ...others,
    members: 1,
    env: () => env,
    operation: () => null,
  });
  // The harness reports a body that takes too long before this limit does.
  const ends = { withinUs: timeoutUs + seconds(1), holds: counted(ENDED) };
  return scenario({ replicas, troubleUs: delayUs }).eventually('the test ends', ends) as never;
}

async function harnessOf(
  { path, fullName, isVitest }: TestLocation,
  delayUs: number,
  timeoutUs: number,
): Promise<Harness> {
  const vitest = isVitest ? await importVitest(path) : {};
  const collectors = new WeakMap<object, TestCollector>();
  const collectorOf = ({ system }: Pick<Loader, 'system'>): TestCollector => {
    if (!collectors.has(system)) collectors.set(system, new TestCollector());
    return collectors.get(system) as TestCollector;
  };
  return {
    standIns: {
      '@polder/testing': (loader) => collectorOf(loader).polderExports(),
      'node:test': (loader) => collectorOf(loader).nodeTestExports(),
      vitest: (loader) => collectorOf(loader).vitestExports(vitest),
    },
    around: async (load, loader, host) => {
      const timedOut = `The test has not ended after ${timeoutUs / 1_000} ms of virtual time. If it is only slow, raise timeoutUs.`;
      host.setTimer(delayUs + timeoutUs, () => host.fail(new PolderError('OutOfTime', timedOut), RULE));
      try {
        if (delayUs > 0) await new Promise<void>((done) => void host.setTimer(delayUs, done));
        if (isVitest && 'describe' in globalThis) declareGlobals(loader, collectorOf(loader).vitestExports(vitest));
        await load();
        await runTest(collectorOf(loader), fullName, host);
      } catch (error) {
        host.fail(error, RULE);
      }
    },
  };
}

/** Vitest's option `globals` has put the real functions on the global object. */
function declareGlobals({ system }: Loader, exports: object): void {
  // From here on, definitions on the real global object are private to the process.
  system.realm.onLoad();
  for (const [name, value] of Object.entries(exports)) {
    if (name in globalThis) Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  }
}

async function runTest({ tests }: TestCollector, fullName: string, host: Host): Promise<void> {
  const [test, ...others] = tests.filter((each) => each.fullName === fullName);
  if (test === undefined || others.length > 0) {
    const problem = `Loading the test file in the simulator declares ${test === undefined ? 'no test' : 'several tests'} "${fullName}"`;
    const remedy = 'Give the test a unique title, pass it `simulate(body)` itself, and use a loop instead of `each`';
    throw new PolderError('InvalidOptions', `${problem}. ${remedy}.`);
  }
  for (const step of test.steps()) await step();
  host.mark(ENDED);
}

/** Imports the copy of Vitest that the test file uses, whose `expect` knows the running test. */
async function importVitest(path: string): Promise<Readonly<Record<string, unknown>>> {
  const file = (await loadToolchain()).resolve(path, 'vitest', 'import');
  return file === null ? {} : import(/* @vite-ignore */ pathToFileURL(file).href);
}
