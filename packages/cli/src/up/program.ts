import { PROTOCOLS } from '@polder/core/internal';
import { type Command, Option } from 'commander';
import { DEFAULT_BASE_PORT, MAX_MEMBERS } from '../cluster/cluster-file.ts';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { integerParser } from '../integer-flag.ts';
import { LOG_LEVELS, readSetting } from '../serve/settings.ts';
import type { Terminal } from '../terminal.ts';
import { type UpFlags, up } from './up.ts';

export function addUpCommand(program: Command, terminal: Terminal, setExitCode: (code: ExitCode) => void): void {
  const command = program
    .command('up')
    .description('start a cluster on this machine, and a web page that shows it; Ctrl-C stops both')
    .option(
      '--members <n>',
      `size of a new cluster, from 1 to ${MAX_MEMBERS} (default: 5)`,
      integerParser(1, MAX_MEMBERS),
    )
    .addOption(
      new Option('--consensus <protocol>', 'consensus protocol of a new cluster (default: raft)').choices(
        Object.keys(PROTOCOLS),
      ),
    )
    .option('--data <dir>', 'data directory, new or from an earlier start (default: POLDER_DATA, else a temporary one)')
    .option(
      '--base-port <port>',
      `first port of a new cluster (two ports per member); 0 picks free ports (default: ${DEFAULT_BASE_PORT} if free, else 0)`,
      integerParser(0, 65_000),
    )
    .option(
      '--auto-replace',
      'let members with a damaged log or a lost directory replace themselves; persists across restarts',
    )
    .addOption(
      new Option(
        '--lab-port <port>',
        'port of the web page on 127.0.0.1; 0 picks a free one (default: 7653, or the next free one)',
      )
        .argParser(integerParser(0, 65_535))
        .conflicts('lab'),
    )
    .option('--no-lab', 'serve no web page')
    .option('--breakable', 'allow fault-injection commands, such as fail and partition', false)
    .option('--tls', 'use TLS between members and with clients; creates certificates in the data directory', false)
    .option('--event-log <dir>', 'write an event log for each member, for "polder trace summary <dir>"')
    .option('--strong-prefix <prefix...>', 'accept only strong writes for registers with this key prefix')
    .option('--siblings-prefix <prefix...>', 'keep all concurrent values of registers with this key prefix')
    .option('--tour', 'run the tour when the members are ready; requires --breakable', false)
    .option('--exit', 'stop after the tour; exit code 0 if it passed, otherwise 1', false)
    .addOption(new Option('--log-level <level>', "level of the members' logs").choices(LOG_LEVELS).default('info'))
    .action(async (options: UpFlags) => {
      if (options.tour && !options.breakable) throw new CommandError(ExitCode.usage, '--tour requires --breakable.');
      setExitCode(await up(withEnvironment(options, process.env), terminal));
    });
  withExitCodes(command, { 0: 'stopped as requested; with --exit: the tour passed', 1: 'failed', 2: 'wrong usage' });
}

/** Fills in the options that `polder serve` also reads from environment variables. */
function withEnvironment(options: UpFlags, environment: NodeJS.ProcessEnv): UpFlags {
  const readVariable = (name: string): string | undefined => (environment[name] === '' ? undefined : environment[name]);
  const data = options.data ?? readVariable('POLDER_DATA');
  const autoReplace = readSetting('autoReplace', options.autoReplace ?? readVariable('POLDER_AUTO_REPLACE'));
  return {
    ...options,
    ...(data === undefined ? {} : { data }),
    ...(typeof autoReplace === 'boolean' ? { autoReplace } : {}),
  };
}
