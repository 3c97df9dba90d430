/** `polder replay`: runs a saved trace again, and checks whether the violation still occurs. */
import { parseTrace, type Trace } from '@polder/core/simulation';
import { CommandError, ExitCode, messageOf, systemReason } from '../../exit-code.ts';
import { readTextFile } from '../../files/text-file.ts';
import type { Terminal } from '../../terminal.ts';
import { formatShrinkProgress, writeTrace } from '../hunt/findings.ts';
import { ProgressLine } from '../progress-line.ts';
import { BUILT_INS, type ScenarioFlags, type ScenarioSource, sourceOf } from '../scenarios.ts';
import type { ReplayOutcome } from '../threads/jobs.ts';
import { Interrupted, withThreads } from '../threads/worker-thread.ts';
import { type ReplayResult, replayJson, replayText } from './replay-text.ts';

export interface ReplayFlags extends Omit<ScenarioFlags, 'protocol'> {
  readonly shrink?: boolean;
  readonly out?: string;
  readonly json?: boolean;
}

/**
 * Returns 1 for a violation, 0 for none, and 2 if there was no violation but steps of the trace did not occur. Throws a
 * `CommandError` if the trace is invalid or belongs to another scenario.
 */
export async function replay(
  path: string,
  flags: ReplayFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<ExitCode> {
  if (flags.out !== undefined && flags.shrink !== true) {
    throw new CommandError(
      ExitCode.unknown,
      '--out requires --shrink, because it names the file for the shrunk trace.',
    );
  }
  const trace = readTrace(path);
  const source = findScenarioSource(trace, flags);
  const replayed = await play(path, trace, source, flags, terminal, signal);
  const out = replayed.shrunk === null ? null : (flags.out ?? shrunkTracePath(path));
  if (replayed.shrunk !== null && out !== null) writeTrace(out, replayed.shrunk.trace);
  const result: ReplayResult = { path, trace, ...replayed, out };
  terminal.data(flags.json === true ? replayJson(result) : replayText(result));
  if (replayed.report.violation !== null) return ExitCode.failure;
  return replayed.report.unplayed.length === 0 ? ExitCode.ok : ExitCode.unknown;
}

async function play(
  path: string,
  trace: Trace,
  source: ScenarioSource,
  flags: ReplayFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<ReplayOutcome> {
  let progress = '';
  let saved = '';
  const line = new ProgressLine(terminal, () => progress);
  try {
    return await withThreads(1, signal, ([thread]) =>
      (thread as NonNullable<typeof thread>).run<'replay'>(
        { type: 'replay', source, trace, shrink: flags.shrink ?? false },
        (update) => {
          progress = formatShrinkProgress(update);
          const out = flags.out ?? shrunkTracePath(path);
          writeTrace(out, update.best);
          saved = ` The smallest trace so far that violates "${update.best.violation?.rule}" is ${out}.`;
        },
      ),
    );
  } catch (error) {
    const what = error instanceof Interrupted ? 'Interrupted.' : `Cannot run ${path}: ${messageOf(error)}`;
    const savedNote = error instanceof Interrupted && saved === '' ? ` ${path} is unchanged.` : saved;
    throw new CommandError(ExitCode.unknown, what + savedNote, { cause: error });
  } finally {
    line.end();
  }
}

function readTrace(path: string): Trace {
  try {
    return parseTrace(readTextFile(path));
  } catch (cause) {
    throw new CommandError(ExitCode.unknown, `Cannot read ${path}: ${systemReason(cause)}`, { cause });
  }
}

/** Returns the scenario that the flags choose, or else the built-in one that the trace names. */
function findScenarioSource({ scenario }: Trace, flags: ReplayFlags): ScenarioSource {
  if (flags.scenario !== undefined || flags.export !== undefined) return sourceOf(flags);
  const name = BUILT_INS.find((known) => known === scenario);
  if (name !== undefined) return { type: 'builtIn', name };
  throw new CommandError(
    ExitCode.unknown,
    `The trace belongs to scenario "${scenario}", which is not built in. Add its file with --scenario.`,
  );
}

/** Returns `x.shrunk.trace.json` for `x.trace.json`. */
function shrunkTracePath(path: string): string {
  return `${path.replace(/(\.trace)?\.json$/, '')}.shrunk.trace.json`;
}
