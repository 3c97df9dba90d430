/**
 * Starts Windows batch files, such as `npm.cmd`. Only cmd.exe can run them, and it parses their arguments as shell
 * syntax, so Node refuses to spawn them (CVE-2024-27980).
 */
import { statSync } from 'node:fs';
import { delimiter, extname, resolve, win32 } from 'node:path';
import { PolderError } from '@polder/core/base/internal';

const BATCH_EXTENSION = /\.(?:bat|cmd)$/i;
/** The extensions that Windows tries for a command, in the default order of PATHEXT. */
const EXTENSIONS = ['.com', '.exe', '.bat', '.cmd'];
/** Even between quotes, cmd.exe expands `%NAME%`, a batch file may expand `!NAME!`, and a line break ends the command. */
const UNQUOTABLE_CHARACTER = /[%!\r\n]/;

/** The arguments of `spawn`. */
export interface Invocation {
  readonly file: string;
  readonly args: readonly string[];
  readonly options: { readonly windowsVerbatimArguments?: true };
}

/**
 * Returns how to spawn a command so that it receives `args` as text. Only a batch file on Windows needs a change. Throws
 * `UnsafeArgument` if cmd.exe would alter an argument.
 */
export function wrapBatchFile(command: string, args: readonly string[]): Invocation {
  const path = process.platform === 'win32' ? findExecutable(command) : undefined;
  if (path === undefined || !BATCH_EXTENSION.test(path)) return { file: command, args, options: {} };
  const commandLine = [path, ...args].map(quoteForBatchFile).join(' ');
  return {
    file: getSystemProgram('cmd.exe'),
    // `/d` skips the registry's AutoRun commands, and `/s` removes exactly the outer quotes.
    args: ['/d', '/s', '/c', `"${commandLine}"`],
    options: { windowsVerbatimArguments: true },
  };
}

/** Returns the full path of one of Windows' own programs, so that no file in the working directory can stand in for it. */
export function getSystemProgram(name: string): string {
  return win32.join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', name);
}

/** Searches as Windows does: first the working directory, unless that is turned off, and then PATH. */
function findExecutable(command: string): string | undefined {
  const { PATH = '', NoDefaultCurrentDirectoryInExePath } = process.env;
  const pathDirectories = PATH.replaceAll('"', '').split(delimiter).filter(Boolean);
  const searchPath = NoDefaultCurrentDirectoryInExePath === undefined ? ['.', ...pathDirectories] : pathDirectories;
  const directories = /[\\/:]/.test(command) ? ['.'] : searchPath;
  const suffixes = EXTENSIONS.includes(extname(command).toLowerCase()) ? [''] : EXTENSIONS;
  return directories
    .flatMap((directory) => suffixes.map((suffix) => resolve(directory, command + suffix)))
    .find(isFile);
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    // PATH may name directories that are missing or unreadable.
    return false;
  }
}

/**
 * Quotes a word for cmd.exe, and for the program to which the batch file passes it on. An inner quote is doubled instead
 * of escaped, so that `&`, `|`, `<`, `>` and `^` stay between quotes however often the line is parsed.
 */
function quoteForBatchFile(word: string): string {
  const [character] = UNQUOTABLE_CHARACTER.exec(word) ?? [];
  if (character !== undefined) {
    throw new PolderError(
      'UnsafeArgument',
      `cmd.exe runs batch files, and would interpret the ${JSON.stringify(character)} in ${JSON.stringify(word)}. ` +
        'Pass the value in an environment variable, or run the program that the batch file starts',
    );
  }
  // Batch files compare their arguments with unquoted words.
  if (/^[\w./:@+\\-]+$/.test(word)) return word;
  // The C runtime halves the backslashes before a quote.
  return `"${word.replace(/\\+(?="|$)/g, '$&$&').replaceAll('"', '""')}"`;
}
