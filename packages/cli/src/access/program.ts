import type { Command } from 'commander';
import { isAmbiguousUser, resolveUser } from '../cluster/user.ts';
import { withExitCodes } from '../command-help.ts';
import { addMemberFlags } from '../serve/program.ts';
import { resolveServeConfig, type ServeFlags } from '../serve/serve-config.ts';
import type { Terminal } from '../terminal.ts';
import { resetLostPassword } from './reset-password.ts';

export function addResetPassword(program: Command, terminal: Terminal): void {
  const command = program
    .command('reset-password')
    .description('reset a lost root password; stop one member first, and run this on its machine')
    .option('--user <name>', 'user to change; created if missing, and given the root role', 'root')
    .option('--password-file <file>', 'file that contains the new password (or set POLDER_PASSWORD)');
  withExitCodes(command, { 0: 'done', 1: 'failed; the password may have changed', 2: 'wrong usage' });
  addMemberFlags(command)
    .addHelpText(
      'after',
      '\nStop one member, then run this command with the flags that you pass to "polder serve". The command starts the member, changes the\n' +
        'password in the whole cluster, and stops the member. A quorum must be running, counting this member.',
    )
    .action(async ({ user, passwordFile, ...flags }: ServeFlags & { user: string; passwordFile?: string }) => {
      const userOptions = { user, ...(passwordFile === undefined ? {} : { passwordFile }) };
      // `--user a:b` may mean user `a` with password `b`, or a user named `a:b`. This is the second interpretation.
      const userWithColon = isAmbiguousUser(userOptions, process.env)
        ? resolveUser({ ...userOptions, allowsColonInName: true }, process.env)
        : null;
      const config = resolveServeConfig(flags, process.env, (text) => terminal.progress(text));
      await resetLostPassword(config, resolveUser(userOptions, process.env), terminal, userWithColon);
    });
}
