import type { CommandGroup } from './cluster-groups.ts';
import { runCommand } from './run-command.ts';
import { createProcessTerminal } from './terminal.ts';

/** Runs the command given in `process.argv`, then exits. */
export async function runProcess(groups: readonly CommandGroup[]): Promise<void> {
  // A closed pipe (as in `polder get ... | head`) is not an error. A command that must clean up before exiting adds its
  // own listener.
  process.stdout.on('error', () => {
    if (process.stdout.listenerCount('error') === 1) process.exit(0);
  });
  // A failed write to stderr must not end a command or change its exit code.
  process.stderr.on('error', () => {});

  const exitCode = await runCommand(groups, process.argv.slice(2), createProcessTerminal());
  // Exit explicitly once stdout is flushed. Otherwise idle HTTP connections would keep the process alive for seconds.
  process.stdout.write('', () => process.exit(exitCode));
}
