import type { Command } from 'commander';
import { clusterCommand } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { WRITE_EXIT_CODES, withExitCodes } from '../command-help.ts';
import { integerParser, withDurationSyntax } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { grant, keepAlive, type LeaseOptions, list, revoke, show } from './commands.ts';
import { parseLeaseId } from './lease-id.ts';

const MAX_TIMEOUT_MS = 600_000;
const MAX_TTL_SECONDS = 9_000_000_000;

export function addLeaseCommands(program: Command, terminal: Terminal): void {
  const lease = program.command('lease').description('manage leases; a lease deletes its keys when it expires');
  withExitCodes(leaseCommand(lease, 'grant'), WRITE_EXIT_CODES)
    .description('create a lease, and print its ID')
    .argument(
      '<seconds>',
      'time to live, in seconds or as a duration such as 5m',
      withDurationSyntax(integerParser(1, MAX_TTL_SECONDS)),
    )
    .action((seconds: number, options: ClusterFlags & LeaseOptions) =>
      grant(locateCluster(options), seconds, options, terminal),
    );
  withExitCodes(leaseIdCommand(lease, 'revoke'), WRITE_EXIT_CODES)
    .description('end a lease, and delete its keys')
    .action((id: bigint, options: ClusterFlags & LeaseOptions) =>
      revoke(locateCluster(options), id, options, terminal),
    );
  leaseIdCommand(lease, 'keep-alive')
    .description('renew a lease until Ctrl-C')
    .option('--once', 'renew it once')
    .action((id: bigint, options: ClusterFlags & LeaseOptions & { once?: boolean }) =>
      keepAlive(locateCluster(options), id, options, terminal),
    );
  leaseCommand(lease, 'list')
    .description('list the IDs of all leases')
    .action((options: ClusterFlags & LeaseOptions) => list(locateCluster(options), options, terminal));
  leaseIdCommand(lease, 'show')
    .description('show the remaining time of a lease, and its keys')
    .action((id: bigint, options: ClusterFlags & LeaseOptions) => show(locateCluster(options), id, options, terminal));
}

function leaseIdCommand(parent: Command, name: string): Command {
  return leaseCommand(parent, name).argument('<id>', 'lease ID, as printed by "polder lease grant"', parseLeaseId);
}

function leaseCommand(parent: Command, name: string): Command {
  return clusterCommand(parent, name)
    .option('--json', 'print JSON')
    .option('--timeout-ms <n>', 'time limit in milliseconds', integerParser(1, MAX_TIMEOUT_MS), 5_000);
}
