import type { Command } from 'commander';
import { clusterCommand } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { WRITE_EXIT_CODES, withExitCodes } from '../command-help.ts';
import { type KvOptions, memberList } from '../commands/kv.ts';
import { integerParser } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { withEscaping } from '../visible-text.ts';
import {
  addMember,
  type MemberOptions,
  promoteMember,
  removeMember,
  replaceMember,
  transferLeadership,
  updateMember,
} from './commands.ts';
import type { JoinOptions } from './joining.ts';

const DEFAULT_TIMEOUT_MS = 60_000;
const MAX_TIMEOUT_MS = 24 * 3_600_000;

const RESUME_HELP = '\nIf this command is interrupted, run it again: it continues where it stopped.';

export function addMemberCommands(program: Command, rawTerminal: Terminal): void {
  // Escapes control characters in the output, because member names and addresses come from the cluster.
  const terminal = withEscaping(rawTerminal);
  const member = program.command('member').description('list, add, remove and replace members');
  withExitCodes(memberCommand(member, 'list', 5_000), { 1: 'failed', 2: 'wrong usage' })
    .description('list the members with their IDs and addresses')
    .action((options: ClusterFlags & KvOptions) => memberList(locateCluster(options), options, terminal));
  memberCommand(member, 'add [name]')
    .description('add a new member as a learner, and promote it once it has caught up')
    .option('--peer-url <url>', 'peer address of a member that you start yourself, with "polder serve --join"')
    .option('--learner', 'keep it as a non-voting learner', false)
    .addHelpText('after', RESUME_HELP)
    .action((name: string | undefined, options: MemberOptions & JoinOptions & { learner: boolean }) =>
      addMember(name, options, terminal),
    );
  memberCommand(member, 'promote <name>')
    .description('promote a learner to voter once caught up')
    .addHelpText('after', RESUME_HELP)
    .action((name: string, options: MemberOptions) => promoteMember(name, options, terminal));
  memberCommand(member, 'remove <name>')
    .description('remove a member; its process stops by itself')
    .addHelpText('after', RESUME_HELP)
    .action((name: string, options: MemberOptions) => removeMember(name, options, terminal));
  memberCommand(member, 'replace <old> [new]')
    .description('replace a member, running or dead, with a new one')
    .option('--peer-url <url>', 'peer address of a member that you have already started, with "polder serve --join"')
    .addHelpText('after', RESUME_HELP)
    .action((oldName: string, name: string | undefined, options: MemberOptions & JoinOptions) =>
      replaceMember(oldName, name, options, terminal),
    );
  memberCommand(member, 'update <name>')
    .description('change the address at which other members reach a member')
    .requiredOption('--peer-url <url>', 'new peer address')
    .action((name: string, options: MemberOptions & { peerUrl: string }) => updateMember(name, options, terminal));
  memberCommand(program, 'transfer [name]', 10_000)
    .description('make another member the leader (default: any voter)')
    .action((name: string | undefined, options: MemberOptions) => transferLeadership(name, options, terminal));
}

function memberCommand(parent: Command, nameAndArguments: string, timeoutMs = DEFAULT_TIMEOUT_MS): Command {
  const command = clusterCommand(parent, nameAndArguments)
    .option('--json', 'print JSON')
    .option('--timeout-ms <n>', 'time limit in milliseconds', integerParser(1, MAX_TIMEOUT_MS), timeoutMs);
  return withExitCodes(command, { ...WRITE_EXIT_CODES, 1: 'rejected, or the new member has not caught up yet' });
}
