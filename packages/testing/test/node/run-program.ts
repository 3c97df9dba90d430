import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { directWorkload, type FaultSource, type RunReport, scenario, seconds } from '@polder/core/simulation';
import type { NetworkConditions } from '@polder/core/simulation/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { type ProgramOptions, program } from '../../src/node/program.ts';
import { play } from '../../src/runner/run.ts';

interface RunOptions {
  readonly seed: number;
  readonly faultPhaseUs: number;
  /** Whether the program may exit without failing the run. */
  readonly mayStop: boolean;
  /** The source code of additional hosts, by host name. */
  readonly sources: Readonly<Record<string, string>>;
  readonly faults: readonly FaultSource[];
  /** The conditions of the network from the start. */
  readonly weather: NetworkConditions;
}

interface RunOutput {
  /** What the members printed, such as `2: hello`. */
  readonly lines: readonly string[];
  readonly report: RunReport;
}

const dummyWorkload = directWorkload('asking', 'none', () => ({ f: 'ask', key: '', value: null }));

/** Runs a program, and returns its output and the report. Clients run only if `operation` is given. */
export async function runProgram(
  source: string,
  {
    seed = 1,
    faultPhaseUs = seconds(1),
    mayStop = false,
    faults = [],
    sources = {},
    weather,
    ...options
  }: Partial<ProgramOptions & RunOptions> = {},
): Promise<RunOutput> {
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
  const withoutClients = scenario({ replicas, faultPhaseUs, mayStop }).faults(...faults);
  const report = await play(
    options.operation === undefined ? withoutClients : withoutClients.workload(dummyWorkload),
    seed,
    { record: true, onBegin: ({ simulation }) => weather && simulation.setNetworkConditions(weather) },
  );
  return { lines, report };
}
