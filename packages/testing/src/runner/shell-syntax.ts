/** The syntax of commands that are printed for the user to copy: PowerShell's on Windows, and POSIX elsewhere. */

export function shellQuote(word: string): string {
  if (/^[\w./:@=-]+$/.test(word)) return word;
  return `'${process.platform === 'win32' ? word.replace(/['‘’‚‛]/g, '$&$&') : word.replaceAll("'", `'\\''`)}'`;
}

/** Returns a command line that sets an environment variable for `command` only. */
export function withVariable(name: string, value: number, command: string): string {
  if (process.platform !== 'win32') return `${name}=${value} ${command}`;
  return `$env:${name}=${value}; ${command}; $env:${name}=$null`;
}
