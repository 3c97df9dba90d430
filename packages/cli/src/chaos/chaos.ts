/** `polder chaos`: injects faults into real members, checks the clients' history, and writes a report. */
import { randomInt } from 'node:crypto';
import { basename, join } from 'node:path';
import { CommandError, ExitCode } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import { formatDuration } from '../simulate/duration.ts';
import type { Terminal } from '../terminal.ts';
import { ChaosRun, type LoadContext, type LoadGenerator } from './chaos-run.ts';
import { countFaults, DEFAULT_MEMBER_COUNT, type FaultScript, readScript } from './fault-script.ts';
import { generateFaults } from './random-faults.ts';
import { RegisterLoad } from './register-load.ts';
import { checkRun, formatResultJson, formatResultText, toExitCode } from './result.ts';
import { RunFiles } from './run-files.ts';
import { loadWorkload } from './workload/workload.ts';
import { WorkloadRunner } from './workload/workload-runner.ts';

const DEFAULT_FAULT_COUNT = 30;

export interface ChaosFlags {
  readonly seed?: number;
  readonly faults?: number;
  /** The duration of the run, in milliseconds. */
  readonly for?: number;
  readonly workload?: string;
  readonly members?: number;
  /** The factor by which the fault script's timestamps are multiplied. */
  readonly slowdown?: number;
  readonly out: string;
  readonly json?: boolean;
}

/**
 * Returns the exit code: 0 if the run passes, 1 for a violation, or 2 if the run is inconclusive. Throws a
 * `CommandError` if the run cannot be carried out.
 */
export async function chaos(
  path: string | undefined,
  flags: ChaosFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<ExitCode> {
  const seed = flags.seed ?? randomInt(1_000_000);
  const workload = flags.workload === undefined ? null : await loadWorkload(flags.workload);
  const script = resolveScript(path, flags, seed, workload?.processes ?? 0);
  const slowdown = flags.slowdown ?? script.slowdown;
  const name = path === undefined ? `seed-${seed}` : basename(path).replace(/(\.trace)?\.json$/, '');
  const files = new RunFiles(join(flags.out, name));
  files.writeScript(script, slowdown);
  const seconds = Math.ceil(((script.faults.at(-1)?.atUs ?? 0) * slowdown) / 1_000_000);
  const source = path ?? `seed ${seed}`;
  const planText =
    flags.for === undefined
      ? `${pluralize(countFaults(script), 'fault')} of ${source} in ${seconds} s`
      : `Faults of ${source} for ${formatDuration(flags.for)}`;
  const processesText = workload === null ? '' : ` and the processes of ${workload.name}`;
  terminal.progress(`${planText}, on ${pluralize(script.members, 'member')}${processesText}. Ctrl-C ends the run.`);
  const createLoad = (context: LoadContext): LoadGenerator =>
    workload === null ? new RegisterLoad(context) : new WorkloadRunner(workload, context);
  const options = { script, slowdown, forMs: flags.for, directory: files.membersDirectory, createLoad: createLoad };
  const record = await new ChaosRun(options, terminal, signal).run();
  if (flags.for !== undefined)
    files.writeScript({ ...script, faults: script.faults.slice(0, record.stepsRun) }, slowdown);
  const result = checkRun(record);
  const exitCode = toExitCode(result);
  const { scriptPath, timelinePath, historyPath, eventsPath } = files;
  const json = formatResultJson(result, {
    faults: scriptPath,
    timeline: timelinePath,
    ...(workload === null ? { history: historyPath } : { events: eventsPath }),
  });
  files.writeReport(record, json);
  // After a violation the members' data is kept, because it may show the cause.
  if (exitCode !== ExitCode.failure) files.removeMemberData();
  terminal.data(flags.json === true ? json : formatResultText(result));
  terminal.progress(
    [
      ...(exitCode === ExitCode.failure ? [`Data and logs of the members: ${files.membersDirectory}`] : []),
      `Timeline: ${timelinePath}`,
      workload === null ? `History: ${historyPath}` : `Events of the processes: ${eventsPath}`,
      `To see ${workload === null ? 'them, open these files' : 'the timeline, open it'} in the lab: ${polderCommand()} lab`,
      `To reproduce the faults: ${polderCommand()} chaos ${shellQuote(scriptPath)}${workload === null ? '' : ` --workload ${shellQuote(workload.name)}`}`,
    ].join('\n'),
  );
  return exitCode;
}

function resolveScript(path: string | undefined, flags: ChaosFlags, seed: number, processes: number): FaultScript {
  if (path === undefined) {
    const budget = flags.for === undefined ? { faults: flags.faults ?? DEFAULT_FAULT_COUNT } : { forMs: flags.for };
    return generateFaults(seed, flags.members ?? DEFAULT_MEMBER_COUNT, budget, processes);
  }
  const randomOnlyFlag = (['seed', 'faults', 'for', 'members'] as const).find((flag) => flags[flag] !== undefined);
  if (randomOnlyFlag === undefined) return readScript(path, processes);
  throw new CommandError(
    ExitCode.usage,
    `--${randomOnlyFlag} applies only to random faults. Omit it, or omit ${path}.`,
  );
}
