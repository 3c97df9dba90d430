import { type Command, Option } from 'commander';
import { withExitCodes } from '../command-help.ts';
import type { Terminal } from '../terminal.ts';
import { serve } from './serve.ts';
import { resolveServeConfig, type ServeFlags } from './serve-config.ts';
import { CONFIG_FIELDS, SETTINGS } from './settings.ts';

export function addServeCommand(program: Command, terminal: Terminal): void {
  const command = program.command('serve').description('run one member of a cluster');
  addMemberFlags(command)
    .option('--stop-with-stdin', 'stop when standard input ends', false)
    .addOption(new Option('--list-is-maintained', 'set by polder up').default(false).hideHelp())
    .action(async (options: ServeFlags & { stopWithStdin: boolean; listIsMaintained: boolean }) => {
      await serve(
        resolveServeConfig(options, process.env, (text) => terminal.progress(text)),
        options.stopWithStdin,
        { environment: { isListMaintained: options.listIsMaintained } },
      );
    })
    .addHelpText(
      'after',
      '\nEach flag can also be set in the environment, such as POLDER_CLUSTER for --cluster, or in the --config file.\n' +
        'Flags take precedence over the environment, and the environment over the file.',
    );
  withExitCodes(command, {
    0: 'stopped as requested',
    1: 'failed',
    2: 'wrong usage',
    4: 'stopped because the member was removed from its cluster',
  });
}

/** etcd's name for `--watch-progress-notify-interval` before 3.6. */
const LEGACY_PROGRESS_FLAG = new Option('--experimental-watch-progress-notify-interval <duration>').hideHelp();

/** Adds the flags that configure a member, for "serve" and for other commands that start one. */
export function addMemberFlags(command: Command): Command {
  command.option('--config <file>', `JSON file with any of these fields: ${CONFIG_FIELDS.join(', ')}`);
  for (const { flag, help, type, parseFlag, default: value, memberDefault = value } of Object.values(SETTINGS)) {
    if (flag === undefined) continue;
    const option = new Option(flag, typeof memberDefault === 'string' ? `${help} (default: ${memberDefault})` : help);
    if (type.choices !== undefined) option.choices(type.choices);
    command.addOption(parseFlag === undefined ? option : option.argParser(parseFlag));
  }
  return command.addOption(LEGACY_PROGRESS_FLAG);
}
