/**
 * The entry point of the `polder` CLI. The build bundles this module with all its imports, because a process loads a few
 * large files much faster than hundreds of small ones. Commands that may import a user's scenario are not bundled,
 * because they must share the `@polder/core` modules with the scenario.
 *
 * These did not speed up startup: changing V8's heap size, using fewer threads, disabling the optimizing compiler.
 */
import { CLUSTER_COMMAND_GROUPS, type CommandGroup } from './cluster-groups.ts';
import { readCommandIndex } from './command-index.ts';
import { runProcess } from './run-process.ts';

function isNamed(groups: readonly CommandGroup[], word = ''): boolean {
  return groups.some(({ commands }) => commands.includes(word));
}

const args = process.argv.slice(2);
if (isNamed(CLUSTER_COMMAND_GROUPS, args[0])) {
  void runProcess(CLUSTER_COMMAND_GROUPS);
} else {
  const index = readCommandIndex();
  // The command may follow `help` or `--`. After any other word, the arguments belong to a mistyped command.
  const word = args.find((arg) => !arg.startsWith('-') && arg !== 'help');
  void (isNamed(index, word) ? import('./main.ts') : runProcess(index));
}
