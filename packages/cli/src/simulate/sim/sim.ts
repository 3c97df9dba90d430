/** `polder sim`: runs one seed, and prints its events. */
import { randomInt } from 'node:crypto';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { polderCommand } from '../../shell-command.ts';
import type { Terminal } from '../../terminal.ts';
import { formatDuration } from '../duration.ts';
import { drawRun } from '../picture.ts';
import type { BuiltInName } from '../scenarios.ts';
import { Interrupted, withThreads } from '../threads/worker-thread.ts';
import type { SimEvent } from './events.ts';
import { formatEvent } from './sim-text.ts';

export interface SimFlags {
  readonly members: number;
  /** The duration of the fault phase, in simulated milliseconds. */
  readonly for: number;
  readonly seed?: number;
  readonly json?: boolean;
  readonly protocol?: BuiltInName;
}

/** Returns the exit code: 1 if the run has a violation, and 0 otherwise. */
export async function sim(flags: SimFlags, terminal: Terminal, signal: AbortSignal): Promise<ExitCode> {
  const { members, for: faultPhaseMs, json = false } = flags;
  const seed = flags.seed ?? randomInt(1, 1_000_000_000);
  const { protocol } = flags;
  const protocolOption = protocol === undefined ? {} : { protocol };
  const protocolFlag = protocol === undefined ? '' : ` --protocol ${protocol}`;
  const command = `${polderCommand()} sim${protocolFlag} --members ${members} --for ${formatDuration(faultPhaseMs)} --seed ${seed}`;
  terminal.progress(`Running: ${command}`);
  const printEvent = (event: SimEvent): void => terminal.data(json ? JSON.stringify(event) : formatEvent(event));
  try {
    const report = await withThreads(1, signal, ([thread]) =>
      (thread as NonNullable<typeof thread>).run<'narrate'>(
        { type: 'narrate', members, faultPhaseUs: faultPhaseMs * 1_000, seed, ...protocolOption },
        printEvent,
      ),
    );
    if (!json && report.violation !== null) terminal.data(`\n${drawRun(report)}\n`);
    if (!json) terminal.data(`Reproduce it with:\n  ${command}`);
    return report.violation === null ? ExitCode.ok : ExitCode.failure;
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    throw new CommandError(ExitCode.unknown, `Interrupted before the end. To run it again: ${command}`);
  }
}
