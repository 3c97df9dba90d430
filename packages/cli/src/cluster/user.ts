/** The credentials of this process, for clusters with authentication. */
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';

export interface UserOptions {
  /** The user, as NAME or NAME:PASSWORD. */
  readonly user?: string;
  readonly passwordFile?: string;
  /** If true, all of `user` is the name. By default, a colon separates the name from the password. */
  readonly allowsColonInName?: boolean;
}

export interface User {
  readonly name: string;
  readonly password: string;
}

let activeUser: User | null = null;

/** Returns null if no user was given. */
export function currentUser(): User | null {
  return activeUser;
}

export function setUser(options: UserOptions, environment: NodeJS.ProcessEnv): void {
  activeUser = resolveUser(options, environment);
}

/** Reads the user from the flags, or else from the environment. Never prompts for a password. */
export function resolveUser(options: UserOptions, environment: NodeJS.ProcessEnv): User | null {
  const user = readUser(options, environment);
  // Node replaces invalid UTF-8 with U+FFFD. Such input can come from a Latin-1 terminal, for example.
  if (`${user?.name}${user?.password}`.includes('\uFFFD')) {
    throw new CommandError(ExitCode.usage, 'The user or the password is not valid UTF-8. Use a terminal in UTF-8.');
  }
  return user;
}

/** Whether `a:b` is ambiguous: with POLDER_PASSWORD set, it may be user `a` with password `b`, or user `a:b`. */
export function isAmbiguousUser({ user, passwordFile }: UserOptions, environment: NodeJS.ProcessEnv): boolean {
  const text = user ?? environment['POLDER_USER'] ?? '';
  return text.includes(':') && passwordFile === undefined && (environment['POLDER_PASSWORD'] ?? '') !== '';
}

function readUser(options: UserOptions, environment: NodeJS.ProcessEnv): User | null {
  const text = options.user ?? environment['POLDER_USER'] ?? '';
  if (text === '') return null;
  const colon = text.indexOf(':');
  // As in etcdctl, the whole string is the user name if the password is given by a separate flag.
  if (colon >= 0 && options.passwordFile === undefined && options.allowsColonInName !== true)
    return { name: text.slice(0, colon), password: text.slice(colon + 1) };
  const password =
    options.passwordFile === undefined ? environment['POLDER_PASSWORD'] : readPasswordFile(options.passwordFile);
  if (password !== undefined) return { name: text, password };
  const message = `The password of ${text} is missing. Set --password-file or POLDER_PASSWORD.`;
  throw new CommandError(ExitCode.usage, message);
}

function readPasswordFile(file: string): string {
  try {
    return readTextFile(file).replace(/\n$/, '');
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `Cannot read the password file ${file}: ${messageOf(cause)}`, { cause });
  }
}
