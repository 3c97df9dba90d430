/** Child processes that do not outlive their parent. */
import { spawnSync } from 'node:child_process';

let hasSetpriv: boolean | undefined;

/**
 * Returns arguments for `spawn` with which Linux kills the child when its parent dies, even by SIGKILL. `setpriv` execs the
 * command, so the pid is the command's own. Where `setpriv` is missing, the command is unchanged.
 */
export function withParentDeathSignal(command: string, args: readonly string[]): [string, string[]] {
  hasSetpriv ??= spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true']).status === 0;
  return hasSetpriv ? ['setpriv', ['--pdeathsig', 'KILL', command, ...args]] : [command, [...args]];
}
