/**
 * The entry point of the `polder` CLI. The build bundles this module with all its imports, because a process loads a few
 * large files much faster than hundreds of small ones. Commands that may import a user's scenario are not bundled,
 * because they must share the `@polder/core` modules with the scenario.
 *
 * These did not speed up startup: changing V8's heap size, using fewer threads, disabling the optimizing compiler.
 */
import { CLUSTER_COMMAND_GROUPS } from './cluster-groups.ts';
import { runProcess } from './run-process.ts';

const [, , command = ''] = process.argv;
if (CLUSTER_COMMAND_GROUPS.some(({ commands }) => commands.includes(command))) void runProcess(CLUSTER_COMMAND_GROUPS);
else void import('./main.ts');
