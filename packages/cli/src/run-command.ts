import { readFileSync } from 'node:fs';
import { Command, CommanderError } from 'commander';
import type { CommandGroup } from './cluster-groups.ts';
import { EXAMPLES_HELP, HELP_LAYOUT } from './command-help.ts';
import { rejectForeignCommand } from './command-hints.ts';
import { CommandError, EXIT_CODE_HELP, ExitCode, messageOf } from './exit-code.ts';
import type { Terminal } from './terminal.ts';
import { withEscaping } from './visible-text.ts';

/** Runs the command specified by `args`, and returns its exit code. Prints errors instead of throwing them. */
export async function runCommand(
  groups: readonly CommandGroup[],
  givenArgs: readonly string[],
  output: Terminal,
): Promise<number> {
  const terminal = withEscaping(output);
  const args = expandHelpCommand(givenArgs);
  let exitCode: number = ExitCode.ok;
  try {
    // Node replaces invalid UTF-8 with U+FFFD, which would make different keys look the same.
    if (args.some((arg) => arg.includes('\uFFFD'))) {
      throw new CommandError(ExitCode.usage, 'An argument is not valid UTF-8. Set your terminal or script to UTF-8.');
    }
    rejectForeignCommand(args[0]);
    const program = await createProgram(groups, args[0], terminal, (code) => {
      exitCode = code;
    });
    await program.parseAsync([...args], { from: 'user' }).catch((error: unknown) => {
      if (error instanceof CommanderError && ARGUMENT_ERRORS.includes(error.code))
        terminal.progress(formatUsage(program, args));
      throw error;
    });
    return exitCode;
  } catch (error) {
    // Commander has already printed its message. It reports --help and --version as errors with exit code 0.
    if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
    terminal.progress(`${terminal.style('red', 'error:')} ${messageOf(error)}`);
    return error instanceof CommandError ? error.exitCode : ExitCode.failure;
  }
}

/** Turns `help member add` into `member add --help`, because Commander's help command reads only one word. */
function expandHelpCommand(args: readonly string[]): readonly string[] {
  const [first, ...path] = args;
  const isNested = first === 'help' && path.length > 1 && !path.some((word) => word.startsWith('-'));
  return isNested ? [...path, '--help'] : args;
}

/** After these errors a usage line is printed, because Commander's message does not list the expected arguments. */
const ARGUMENT_ERRORS = ['commander.excessArguments', 'commander.missingArgument'];

function formatUsage(program: Command, args: readonly string[]): string {
  const path = [program];
  for (const arg of args) {
    const next = path.at(-1)?.commands.find((command) => command.name() === arg);
    if (next === undefined) break;
    path.push(next);
  }
  const name = path.map((command) => command.name()).join(' ');
  return `Usage: ${name} ${path.at(-1)?.usage()}. For the options, run: ${name} --help`;
}

/** Commander quotes all of `--option=VALUE`, and the value of a misspelled option may be a secret. */
function hideUnknownOptionValue(message: string): string {
  return message.replace(/^(error: unknown option '[^=]*)=.*'/s, "$1'");
}

function readVersion(): string {
  const file = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  return (JSON.parse(file) as { version: string }).version;
}

/**
 * Builds the program, loading only the command group that contains `command`. For an unknown command it loads all
 * groups, so that help and suggestions are complete.
 */
export async function createProgram(
  groups: readonly CommandGroup[],
  command: string | undefined,
  terminal: Terminal,
  setExitCode: (code: number) => void,
): Promise<Command> {
  const program = new Command('polder')
    .description('A replicated key-value store, and tools to test distributed systems')
    .configureHelp(HELP_LAYOUT)
    .version(readVersion())
    .addHelpText('after', EXAMPLES_HELP)
    .addHelpText('after', EXIT_CODE_HELP)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.data(text.trimEnd()),
      writeErr: (text) => terminal.progress(text.trimEnd()),
      outputError: (text, write) => write(hideUnknownOptionValue(text)),
    });
  const matchingGroups = groups.filter(({ commands }) => command !== undefined && commands.includes(command));
  for (const { heading, load } of matchingGroups.length > 0 ? matchingGroups : groups) {
    program.commandsGroup(heading);
    (await load())(program, terminal, setExitCode);
  }
  program.commandsGroup('Commands for help:').helpCommand('help [command...]', 'show the help of a command');
  return program;
}
