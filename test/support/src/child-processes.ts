/** Child processes that do not outlive their parent. */
import { spawnSync } from 'node:child_process';

let hasSetpriv: boolean | undefined;

/**
 * Wraps a command in `setpriv`, so that Linux kills the child when its parent dies, even by SIGKILL. Returns arguments
 * for `spawn`. `setpriv` execs the command, so the child's pid is the command's pid. If `setpriv` is missing, the
 * command is returned unchanged.
 */
export function withParentDeathSignal(command: string, args: readonly string[]): [string, string[]] {
  hasSetpriv ??= spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true']).status === 0;
  return hasSetpriv ? ['setpriv', ['--pdeathsig', 'KILL', command, ...args]] : [command, [...args]];
}
