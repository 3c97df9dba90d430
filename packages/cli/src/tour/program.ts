import type { Command } from 'commander';
import { clusterCommand } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';
import { Tour } from './tour.ts';

export function addTour(program: Command, terminal: Terminal, setExitCode: (code: ExitCode) => void): void {
  const command = clusterCommand(program, 'tour')
    .description('inject faults into a cluster step by step, and check that no data is lost')
    .action(async (options: ClusterFlags) => {
      const { local } = locateCluster(options);
      if (local === null) {
        throw new CommandError(
          ExitCode.usage,
          'The tour controls local processes. Run it on the machine where "polder up" runs, without --endpoints.',
        );
      }
      const passed = await new Tour(local, terminal).run();
      setExitCode(passed ? ExitCode.ok : ExitCode.failure);
    });
  withExitCodes(command, {
    0: 'every step passed',
    1: 'a step failed, or the history has a violation',
    2: 'wrong usage',
  });
}
