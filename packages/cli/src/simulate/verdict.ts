import { CommandError, ExitCode, messageOf } from '../exit-code.ts';

/**
 * Runs a command whose exit code 1 is a verdict, such as "violation found". Any error exits with 2 instead, so that a
 * script cannot take it for a result.
 */
export async function runForVerdict(run: () => ExitCode | Promise<ExitCode>): Promise<ExitCode> {
  try {
    return await run();
  } catch (cause) {
    throw new CommandError(ExitCode.unknown, messageOf(cause), { cause });
  }
}
