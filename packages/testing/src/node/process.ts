import { Console } from 'node:console';
import { EventEmitter } from 'node:events';
import { Readable, Writable } from 'node:stream';
import util from 'node:util';
import type { Clock } from './clock.ts';
import { parseMode, parsePath } from './files/arguments.ts';
import type { Files } from './files/files.ts';
import { getSimulatedPlatform } from './files/host-paths.ts';
import type { ProgramFiles } from './files/program-files.ts';
import { type Exports, NotSimulated, notSimulated, stubMethods } from './not-simulated.ts';
import type { Simulator } from './simulator-global.ts';
import { createProcessReport, createUsageFunctions } from './statistics.ts';

/** How a member's process was started. */
export interface StartOptions {
  readonly file: string;
  /** The real files that the process can see. Default: nothing. */
  readonly programFiles?: ProgramFiles;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The value of `globalThis.polder` inside the program. */
  readonly polder: Simulator;
  /** Called with each line that the program prints. */
  readonly print: (line: string) => void;
}

type Process = EventEmitter & { readonly stdout: Writable; readonly argv: readonly string[] };

const EXECUTABLE = '/usr/bin/node';

/** Methods that only child processes have. */
const CHILD_ONLY_METHODS = ['send', 'disconnect', '_send', '_disconnect'];

/** The base of a simulated `process`. Each method throws `NotSimulated` unless `createProcess` overrides it. */
class StubProcess extends EventEmitter {
  readonly [Symbol.toStringTag] = 'process';
}
for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(process))) {
  if (typeof value !== 'function' || name in EventEmitter.prototype || CHILD_ONLY_METHODS.includes(name)) continue;
  Reflect.set(StubProcess.prototype, name, notSimulated(`process.${name}`));
}
Object.assign(StubProcess.prototype, {
  finalization: stubMethods('process.finalization', process.finalization),
});

/** Creates the `process` object of a member. `Machine` adds `pid`, `exit` and `kill`. */
export function createProcess(clock: Clock, files: Files, { file, args, env, print }: StartOptions): Process {
  const createOutput = (fd: number): Writable => {
    const write = (chunk: Buffer, _encoding: unknown, done: () => void): void => {
      print(String(chunk).replace(/\n$/, ''));
      done();
    };
    return Object.assign(new Writable({ write }), { fd });
  };
  const { kernel } = files;
  const simulatedProcess = Object.assign(new StubProcess(), createCommonProperties(clock), {
    argv: [EXECUTABLE, file, ...args],
    env: createEnv(env),
    exitCode: undefined as number | string | undefined,
    stdin: Object.assign(new Readable({ read: () => {} }), { fd: 0 }),
    stdout: createOutput(1),
    stderr: createOutput(2),
    cwd: () => kernel.cwd(),
    chdir: (path: unknown) => kernel.chdir(parsePath(path, 'directory')),
    umask: (mask?: unknown) => {
      const previousMask = kernel.umask;
      kernel.umask = parseMode(mask, previousMask);
      return previousMask;
    },
    loadEnvFile: (path: unknown = '.env') => {
      const variables = util.parseEnv(files.callSync('readFile', path, 'utf8') as string);
      for (const [name, value] of Object.entries(variables)) simulatedProcess.env[name] ??= String(value);
    },
    emitWarning: (...warningArgs: unknown[]) => {
      const warning = createWarning(warningArgs);
      process.nextTick(() => {
        simulatedProcess.stderr.write(String(warning));
        simulatedProcess.emit('warning', warning);
      });
    },
  });
  return Object.assign(simulatedProcess, { report: createProcessReport(clock, simulatedProcess) });
}

/** Returns the constant properties of `process`, and its time functions. */
function createCommonProperties(clock: Clock) {
  const { allowedNodeEnvironmentFlags, arch, config, features, release, version, versions } = process;
  const returnZero = (): number => 0;
  return {
    ...{ allowedNodeEnvironmentFlags, arch, config, platform: getSimulatedPlatform(), version },
    ...{ features: { ...features }, release: { ...release }, versions: { ...versions } },
    ...{ argv0: 'node', execArgv: [], execPath: EXECUTABLE, title: 'node' },
    ...{ getegid: returnZero, geteuid: returnZero, getgid: returnZero, getuid: returnZero, getgroups: () => [0] },
    ...createUsageFunctions(),
    hasUncaughtExceptionCaptureCallback: () => false,
    hrtime: Object.assign(clock.hrtime.bind(clock), { bigint: () => clock.hrtimeBigint() }),
    nextTick: process.nextTick.bind(process),
    setSourceMapsEnabled: () => {},
    uptime: () => clock.now() / 1_000,
  };
}

/** Creates `process.env`, which converts assigned values to strings as in Node. */
function createEnv(initialEnv: StartOptions['env']): Record<string, string> {
  const set = (values: Record<string, string>, name: string, value: string): boolean => {
    if (name === 'TZ' && canonicalTimeZone(value) !== canonicalTimeZone()) {
      throw new NotSimulated(
        `process.env.TZ = '${value}'`,
        'all members have the time zone in which the simulator was started',
      );
    }
    return Reflect.set(values, `${name}`, `${value}`);
  };
  return new Proxy({ ...initialEnv }, { set });
}

/** Returns the canonical name of a time zone, by default the current one. */
function canonicalTimeZone(timeZone?: string): string | undefined {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone;
  } catch {
    return timeZone;
  }
}

function createWarning([warning, typeOrOptions, code]: readonly unknown[]): Error {
  if (warning instanceof Error) return warning;
  const { type, ...details } =
    typeof typeOrOptions === 'object'
      ? Object(typeOrOptions)
      : { type: typeOrOptions, ...(typeof code === 'string' && { code }) };
  return Object.assign(new Error(String(warning)), { name: typeof type === 'string' ? type : 'Warning' }, details);
}

export function createConsole(clock: Clock, { stdout }: Process): Console {
  const console = new Console({ stdout, colorMode: false });
  const timerStartsMs = new Map<string, number>();
  const timeLog = (label = 'default', ...data: unknown[]): void => {
    const startMs = timerStartsMs.get(label);
    if (startMs !== undefined) console.log('%s: %sms', label, Number((clock.now() - startMs).toFixed(3)), ...data);
  };
  const time = (label = 'default'): void => void timerStartsMs.set(label, timerStartsMs.get(label) ?? clock.now());
  const timeEnd = (label = 'default'): void => {
    timeLog(label);
    timerStartsMs.delete(label);
  };
  // In Node, these methods have an effect only in a debugger.
  const ignore = (): void => {};
  const createTask = () => ({ run: (task: () => unknown) => task() });
  const inspectorMethods = { createTask, profile: ignore, profileEnd: ignore, timeStamp: ignore };
  return Object.assign(console, { Console, time, timeEnd, timeLog }, inspectorMethods);
}

/** Returns `node:util` with a `parseArgs` that reads the simulated process's arguments instead of the real ones. */
export function createUtilModule({ argv }: Process): Exports {
  return { ...util, parseArgs: (options?: object) => util.parseArgs({ args: argv.slice(2), ...options }) };
}
