import { type Command, Option } from 'commander';
import { CONNECTION_FLAGS_HEADING, withExitCodes } from '../command-help.ts';
import { integerParser } from '../integer-flag.ts';
import { isUserNameWithColon } from './clients.ts';
import { DEFAULT_TIMEOUT_MS } from './locate.ts';

const MAX_TIMEOUT_MS = 600_000;

export function timeoutOption(description = 'time limit in milliseconds'): Option {
  return new Option('--timeout-ms <n>', description)
    .argParser(integerParser(1, MAX_TIMEOUT_MS))
    .default(DEFAULT_TIMEOUT_MS);
}

/** Adds a command that talks to a running cluster, with the flags that `locateCluster` reads. */
export function clusterCommand(parent: Command, nameAndArguments: string): Command {
  const command = parent
    .command(nameAndArguments)
    .optionsGroup(CONNECTION_FLAGS_HEADING)
    .option('--endpoints <list>', 'host:port,host:port (default: the cluster started last on this machine)')
    .option('--data <dir>', 'data directory of "polder up"')
    .option('--cacert <file>', "CA certificate that verifies https:// endpoints (default: Node's trusted CAs)")
    .option('--cert <file>', 'client certificate')
    .option('--key <file>', 'private key of the client certificate')
    .option('--user <name[:password]>', 'user name, if authentication is on')
    .option('--password-file <file>', 'file that contains the password (or set POLDER_PASSWORD)')
    .optionsGroup('Options:')
    .hook('preAction', async () => {
      if (await isUserNameWithColon(command.opts())) command.setOptionValue('allowsColonInName', true);
    });
  return withExitCodes(command, {
    0: 'done',
    1: 'failed',
    2: 'wrong usage',
    3: 'no cluster found, or no member answers',
  });
}
