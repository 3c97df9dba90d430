import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Member, OperationError, startMember } from '@polder/server';
import { type MemberConfig, resetPassword } from '@polder/server/internal';
import type { User } from '../cluster/user.ts';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';

const TIMEOUT_MS = 60_000;
const RETRY_MS = 100;

/**
 * Starts the member, changes the password in the whole cluster, and stops the member.
 *
 * `--user a:b` is ambiguous, because a user name may contain a colon. `alternativeUser` is the interpretation in which
 * all of `a:b` is the name. It takes precedence if such a user exists.
 */
export async function resetLostPassword(
  config: MemberConfig,
  requestedUser: User | null,
  terminal: Terminal,
  alternativeUser: User | null = null,
): Promise<void> {
  let user = requestedUser;
  if (user === null || user.password === '') {
    throw new CommandError(ExitCode.usage, 'The new password is missing. Set --password-file or POLDER_PASSWORD.');
  }
  if (/[\r\n]/.test(user.password + (alternativeUser?.password ?? ''))) {
    const message = 'The new password contains a line break, so nothing was changed. Its file must have a single line.';
    throw new CommandError(ExitCode.usage, message);
  }
  checkOwner(config.dataDirectory);
  const member = await startMember({ ...config, logLevel: 'silent' });
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    if (alternativeUser !== null && (await userExists(member, alternativeUser.name, signal))) user = alternativeUser;
    await resetPassword(member, user.name, user.password, signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    const text = `No majority answered (${messageOf(error)}), so the password may not have changed.`;
    throw new CommandError(ExitCode.failure, `${text} Start the other members and try again.`, { cause: error });
  } finally {
    await member.close();
  }
  terminal.progress(`${user.name} has the new password and the root role. Start ${config.name} again.`);
}

/** Whether the user exists. Retries until the newly started member has found the leader. */
async function userExists(member: Member, user: string, signal: AbortSignal): Promise<boolean> {
  for (;;) {
    try {
      const { type } = await member.propose({ type: 'auth', command: { do: 'getUser', user } }, { signal });
      return type !== 'error';
    } catch (error) {
      if (!(error instanceof OperationError) || error.code === 'Stopped' || signal.aborted) throw error;
      await sleep(RETRY_MS);
    }
  }
}

/**
 * Checks that the current OS user owns the data directory. Files created by any other user, including root, would be
 * unreadable to the member later.
 */
function checkOwner(directory: string): void {
  const owner = statSync(directory, { throwIfNoEntry: false })?.uid;
  if (owner === undefined) {
    throw new CommandError(
      ExitCode.usage,
      `The data directory ${directory} does not exist. Use the directory of the stopped member.`,
    );
  }
  if (process.getuid === undefined || process.getuid() === owner) return;
  throw new CommandError(
    ExitCode.usage,
    `${directory} belongs to another user. Run this command as the user who runs the member.`,
  );
}
