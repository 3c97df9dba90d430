import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { direct, type FaultSource, type RunReport, scenario, seconds } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { record } from '../runner/run.ts';
import { type ProgramOptions, program } from './program.ts';

interface Setting {
  readonly seed: number;
  readonly faultPhaseUs: number;
  readonly mayStop: boolean;
  /** The programs of further hosts, by their names. */
  readonly sources: Readonly<Record<string, string>>;
  readonly faults: readonly FaultSource[];
}

interface Lines {
  /** What the members printed, such as `2: hello`. */
  readonly lines: readonly string[];
  readonly report: RunReport;
}

const asking = direct('asking', 'none', () => ({ f: 'ask', key: '', value: null }));

/** Runs a program, without clients unless there is an `operation`. */
export async function linesOf(
  source: string,
  {
    seed = 1,
    faultPhaseUs = seconds(1),
    mayStop = false,
    faults = [],
    sources = {},
    ...options
  }: Partial<ProgramOptions & Setting> = {},
): Promise<Lines> {
  const lines: string[] = [];
  const folder = temporaryDirectory();
  await writeFile(join(folder, 'program.ts'), source);
  const hosts = Object.fromEntries(Object.keys(sources).map((name) => [name, join(folder, `${name}.ts`)]));
  for (const [name, text] of Object.entries(sources)) await writeFile(join(folder, `${name}.ts`), text);
  const print = (line: string): void => void lines.push(line.replace(/^.* ms, member /, ''));
  const replicas = await program(join(folder, 'program.ts'), {
    members: 1,
    operation: () => null,
    print,
    hosts,
    ...options,
  });
  const alone = scenario({ replicas, faultPhaseUs, mayStop }).faults(...faults);
  const report = await record(options.operation === undefined ? alone : alone.workload(asking), seed);
  return { lines, report };
}
