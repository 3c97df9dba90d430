import { type Command, Option } from 'commander';
import { clusterCommand } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { integerParser, withDurationSyntax } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { campaign, type HoldOptions, type LockOptions, lock, observe } from './commands.ts';

const MAX_TTL_SECONDS = 86_400;
/** The longest delay of a Node timer. */
const MAX_DELAY_MS = 2 ** 31 - 1;
/**
 * Flags that are accepted both by `polder lock` and by many other programs. If such a flag were meant for the wrapped
 * command but consumed by `polder lock`, polder would report success without running the command as typed.
 */
const AMBIGUOUS_FLAGS = ['-h', '--help', '--json'];
const SEPARATOR_ADVICE = 'Put -- before a command that has flags: polder lock NAME -- COMMAND ARGUMENTS';

const LOCK_HELP = `
Without a command, prints the lock's key and holds the lock until Ctrl-C. A command runs without a shell, with
ETCD_LOCK_KEY and ETCD_LOCK_REV (a fencing token) in its environment, and is stopped if the lock is lost. Its
exit code becomes that of polder: 128+N after signal N, 127 if it is not found, 126 if it cannot be executed.
It inherits stdin, but cannot open /dev/tty, so sudo and ssh cannot prompt for a password.`;

export function addLockCommands(program: Command, terminal: Terminal, setExitCode: (code: number) => void): void {
  // Without this, polder itself would handle the --version in `polder lock NAME node --version`.
  program.enablePositionalOptions();
  addLock(program, terminal, setExitCode);
  addElect(program, terminal);
}

function addLock(program: Command, terminal: Terminal, setExitCode: (code: number) => void): void {
  const command = sessionCommand(program, 'lock')
    .description('acquire a lock, and hold it while a command runs or until Ctrl-C')
    .argument('<name>', 'name of the lock')
    .argument('[command...]', 'program and arguments; put -- before them if they have flags')
    .option(
      '--timeout-ms <n>',
      'maximum wait for the lock; 0 tries once (default: none)',
      integerParser(0, MAX_DELAY_MS),
    )
    .option('--grace-ms <n>', 'time for the command to exit after a signal', integerParser(0, MAX_DELAY_MS), 5_000)
    .addHelpText('after', LOCK_HELP)
    .showHelpAfterError(SEPARATOR_ADVICE)
    .action(async (name: string, commandLine: string[], options: ClusterFlags & LockOptions) => {
      checkName(name);
      if (commandLine[0] === '') throw new CommandError(ExitCode.usage, 'The command is empty. Name a program to run.');
      setExitCode(await lock(locateCluster(options), name, commandLine, options, terminal));
    });
  rejectAmbiguousFlags(command);
  withExitCodes(command, {
    0: 'done, or stopped as requested',
    1: 'the lock was lost, or the wait for it timed out or was interrupted',
  });
}

function addElect(program: Command, terminal: Terminal): void {
  const listen = new Option('-l, --listen', 'print the key and the proposal of each leader, and do not campaign');
  const command = sessionCommand(program, 'elect')
    .description('campaign in an election and lead until Ctrl-C, or observe the election')
    .argument('<name>', 'name of the election')
    .argument('[proposal]', 'value that observers see while this process leads')
    .option('--timeout-ms <n>', 'maximum wait to be elected (default: none)', integerParser(1, MAX_DELAY_MS))
    .addOption(listen.conflicts('timeoutMs'))
    .action((name: string, proposal: string | undefined, options: ClusterFlags & HoldOptions & { listen?: true }) => {
      checkName(name);
      if ((proposal === undefined) !== (options.listen === true)) {
        throw new CommandError(ExitCode.usage, 'Pass either a proposal (to campaign) or --listen (to observe).');
      }
      return proposal === undefined
        ? observe(locateCluster(options), name, options, terminal)
        : campaign(locateCluster(options), name, proposal, options, terminal);
    });
  withExitCodes(command, {
    0: 'stopped as requested',
    1: 'the leadership was lost, or the wait for it timed out or was interrupted',
  });
}

/** Adds a subcommand with the flags that `lock` and `elect` share. */
function sessionCommand(parent: Command, name: string): Command {
  return clusterCommand(parent, name)
    .option('--json', 'print JSON')
    .option(
      '--ttl <seconds>',
      'time after which a dead holder is replaced',
      withDurationSyntax(integerParser(1, MAX_TTL_SECONDS)),
      10,
    );
}

function checkName(name: string): void {
  if (name === '') throw new CommandError(ExitCode.usage, 'The name is empty. Give a name such as "deploy".');
}

/**
 * Rejects any of `AMBIGUOUS_FLAGS` that follows the wrapped command's name and precedes `--`. Such a flag could belong
 * to either program because, as in etcdctl, polder accepts its own flags anywhere before `--`.
 */
function rejectAmbiguousFlags(command: Command): void {
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (args) => {
    const parsed = parseOptions(args);
    const [name = '', executable] = parsed.operands;
    const polderArgs = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
    const commandIndex = executable === undefined ? -1 : polderArgs.indexOf(executable, polderArgs.indexOf(name) + 1);
    const flag =
      commandIndex < 0 ? undefined : polderArgs.slice(commandIndex).find((arg) => AMBIGUOUS_FLAGS.includes(arg));
    if (flag !== undefined) command.error(`error: ${flag} may belong to polder or to the command`);
    return parsed;
  };
}
