import type { Command } from 'commander';
import { GROUPS } from './command-groups.ts';
import { createProgram, runCommand } from './run-command.ts';
import type { Terminal } from './terminal.ts';

/** Runs any command and returns its exit code. Prints errors instead of throwing them. */
export function runProgram(args: readonly string[], terminal: Terminal): Promise<number> {
  return runCommand(GROUPS, args, terminal);
}

/**
 * Builds the program, loading only the command group that contains `command`. For an unknown command it loads all
 * groups, so that help and suggestions are complete.
 */
export function buildProgram(
  command: string | undefined,
  terminal: Terminal,
  setExitCode: (code: number) => void,
): Promise<Command> {
  return createProgram(GROUPS, command, terminal, setExitCode);
}
