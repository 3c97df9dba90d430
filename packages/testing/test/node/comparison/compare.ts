/**
 * Runs small programs in real Node and in the simulator, and expects the same output from both. The programs of a test
 * file share one simulator setup and a few real processes, so hundreds of programs run in seconds.
 */
import { execFile } from 'node:child_process';
import { mkdir, realpath, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { scenario, seconds } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, expect, it } from 'vitest';
import { program } from '../../../src/node/program.ts';
import { play } from '../../../src/runner/run.ts';

/**
 * The source of one module, or a map from file names to sources. The first file in a map is the entry point. Each
 * program starts in an empty working directory, and must print with `console.log`. Programs share processes, so each
 * must close what it opens and leave no state behind.
 */
export type Source = string | Readonly<Record<string, string>>;

interface Options {
  /** The titles of programs to skip on Windows, where the real Node differs from the POSIX system that is simulated. */
  readonly posixOnly?: readonly string[];
  /** Code, such as imports, that is prepended to each single-module program. */
  readonly prelude?: string;
  /** The number of real processes that run the programs. Raise it if the programs spend much time waiting. */
  readonly processes?: number;
  readonly virtualSeconds?: number;
}

/** The driver for real Node. It starts each program once the event loop is empty, and prints all output as JSON. */
const REAL_DRIVER = `
  import { mkdtempSync } from 'node:fs';
  import { format } from 'node:util';
  import { programs } from './programs.mjs';
  const pending = process.argv.slice(2);
  const printed = {};
  let lines, limit;
  console.log = (...args) => void lines.push(format(...args));
  process.on('uncaughtException', (error) => lines.push('FAILED: ' + error.stack));
  process.on('beforeExit', () => {
    clearTimeout(limit);
    const number = pending.shift();
    if (number === undefined) return;
    lines = printed[number] = [];
    limit = setTimeout(() => process.exit(void lines.push('FAILED: the program does not end')), 30_000).unref();
    process.chdir(mkdtempSync(import.meta.dirname + '/work-'));
    setImmediate(programs[number]);
  });
  process.on('exit', () => process.stdout.write(JSON.stringify(printed)));
`;

const SIMULATED_DRIVER = `
  import { mkdtempSync } from 'node:fs';
  import { programs } from './programs.mjs';
  process.chdir(mkdtempSync(import.meta.dirname + '/work-'));
  await programs[process.env.PROGRAM]();
`;

/** Declares one test for each program. The keys are the titles. */
export function compareWithNode(programs: Readonly<Record<string, Source>>, options: Options = {}): void {
  const { prelude = '', processes = 2, virtualSeconds = 5, posixOnly = [] } = options;
  const sources = Object.values(programs).map((each) =>
    typeof each === 'string' ? { 'main.mjs': `${prelude}\n${each}` } : each,
  );
  let folder = '';
  let realOutput: Readonly<Record<number, readonly string[]>> = {};
  let simulate: (index: number) => Promise<readonly string[]>;

  beforeAll(async () => {
    folder = await realpath(temporaryDirectory());
    await writePrograms(folder, sources);
    simulate = await createSimulatorRunner(folder, virtualSeconds);
    realOutput = await runInNode(folder, sources.length, processes);
  });

  it.for(Object.keys(programs).map((title, index) => [title, index] as const))(
    '%s',
    async ([title, index], { skip }) => {
      skip(process.platform === 'win32' && posixOnly.includes(title), 'the real Node is not on a POSIX system');
      const expected = realOutput[index]?.join('\n') ?? '';
      expect(expected, 'what the real Node prints').not.toMatch(/^$|FAILED: /);
      expect((await simulate(index)).join('\n')).toBe(expected);
    },
  );
}

async function writePrograms(folder: string, sources: readonly Readonly<Record<string, string>>[]): Promise<void> {
  const importers = sources.map((files, index) => `() => import('./${index}/${Object.keys(files)[0]}')`);
  const files = [
    ['programs.mjs', `export const programs = [${importers.join(',\n')}];`],
    ['real.mjs', REAL_DRIVER],
    ['simulated.mjs', SIMULATED_DRIVER],
    ...sources.flatMap((each, index) => Object.entries(each).map(([name, text]) => [`${index}/${name}`, text])),
  ];
  await Promise.all(
    files.map(async ([name = '', text = '']) => {
      await mkdir(dirname(join(folder, name)), { recursive: true });
      await writeFile(join(folder, name), text);
    }),
  );
}

async function runInNode(folder: string, count: number, processes: number) {
  const programIndexes = Array.from({ length: count }, (_, index) => index);
  const workerOutputs = Array.from({ length: processes }, async (_, workerIndex) => {
    const assignedIndexes = programIndexes.filter((index) => index % processes === workerIndex).map(String);
    const env = { MEMBER: '1', MEMBERS: '1' };
    const { stdout } = await promisify(execFile)(process.execPath, [join(folder, 'real.mjs'), ...assignedIndexes], {
      env,
    });
    return JSON.parse(stdout);
  });
  return Object.assign({}, ...(await Promise.all(workerOutputs))) as Record<number, readonly string[]>;
}

async function createSimulatorRunner(folder: string, virtualSeconds: number) {
  let lines: string[] = [];
  let currentProgram = 0;
  const replicas = await program(join(folder, 'simulated.mjs'), {
    members: 1,
    operation: () => null,
    env: () => ({ PROGRAM: String(currentProgram) }),
    print: (line) => void lines.push(line.replace(/^[\d.]+ ms, member 1: /, '')),
  });
  const faultFreeScenario = scenario({ replicas, faultPhaseUs: seconds(virtualSeconds) });
  return async (index: number): Promise<readonly string[]> => {
    lines = [];
    currentProgram = index;
    const { violation } = await play(faultFreeScenario, 1);
    return violation === null ? lines : [...lines, `${violation.rule}: ${violation.sentence}`];
  };
}
