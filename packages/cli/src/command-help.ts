/** Help text and layout shared by all commands. */
import { type Command, Help, type HelpConfiguration } from 'commander';
import type { ExitCode } from './exit-code.ts';

/** The heading of the flags that `clusterCommand` adds. */
export const CONNECTION_FLAGS_HEADING = 'Options to connect:';

/** The examples in `polder --help`. A test runs them verbatim. */
export const EXAMPLES_HELP = `
Examples:
  polder up --members 3                     # run a cluster on this machine, until Ctrl-C
  polder put greeting hello                 # in a second terminal: write a key
  polder zoo --bug r1-commits-by-counting   # inject a bug into simulated Raft, and read how it fails`;

type ExitCodes = Readonly<Partial<Record<ExitCode, string>>>;

/** The additional exit codes of commands that change the cluster or its data. */
export const WRITE_EXIT_CODES: ExitCodes = { 2: 'outcome unknown, or wrong usage' };

const exitCodesByCommand = new WeakMap<Command, ExitCodes>();

/** Lists exit codes at the end of a command's help. A second call adds to the list, or replaces entries. */
export function withExitCodes(command: Command, codes: ExitCodes): Command {
  const existingCodes = exitCodesByCommand.get(command);
  exitCodesByCommand.set(command, { ...existingCodes, ...codes });
  if (existingCodes !== undefined) return command;
  // Subcommands without their own exit codes inherit those of their parent.
  return command.addHelpText('afterAll', ({ command: helpCommand }) =>
    helpCommand === command || !exitCodesByCommand.has(helpCommand) ? exitCodeText(command) : '',
  );
}

function exitCodeText(command: Command): string {
  const lines = Object.entries(exitCodesByCommand.get(command) ?? {}).map(([code, meaning]) => `  ${code}  ${meaning}`);
  return ['', 'Exit codes:', ...lines].join('\n');
}

const defaultHelp = new Help();

/** Changes to commander's help, for `configureHelp`. */
export const HELP_LAYOUT: HelpConfiguration = {
  subcommandTerm: (command) => command.name(),
  optionDescription: (option) => defaultHelp.optionDescription(option).replace(' (default: false)', ''),
  /** Lists a command's own flags before the connection flags. */
  groupItems: (unsorted, visible, getGroup) => {
    const groups = [...defaultHelp.groupItems(unsorted, visible, getGroup)];
    const sortRank = (heading: string): number => (heading === CONNECTION_FLAGS_HEADING ? 1 : 0);
    return new Map(groups.toSorted(([a], [b]) => sortRank(a) - sortRank(b)));
  },
};
