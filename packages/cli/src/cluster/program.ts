import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BYZANTINE_FAULTS, type ByzantineFault } from '@polder/core/internal';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { applyPlan, heal, type LinkPlan, parseGroup, planBrokenLink, planPartition } from '../commands/links.ts';
import { collectStatus, explainMissingLeader, formatStatusJson, formatStatusTable } from '../commands/status.ts';
import { CommandError, ExitCode, usageError } from '../exit-code.ts';
import { integerParser } from '../integer-flag.ts';
import { polderCommand } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { readClusterFile } from './cluster-file.ts';
import { clusterCommand, timeoutOption } from './command.ts';
import { MEMBER_ACTIONS, sendControlRequest } from './control.ts';
import { type ClusterFlags, type LocatedCluster, locateCluster } from './locate.ts';
import { fetchStatus, type LinkFault } from './member-http.ts';
import { withMemberNames } from './member-names.ts';
import { unreachableError } from './unreachable.ts';

const RECOVER_TIMEOUT_MS = 120_000;
const POLL_MS = 50;

const STATES_HELP = `
States:
  healthy      reaches a quorum, and keeps up with the leader
  partitioned  cannot reach a quorum, so it cannot accept writes
  joining      waits to be added to the cluster
  unreachable  does not answer: stopped, paused or cut off ("failed" in the JSON)
  refusing     answers, but not to this command ("failed" in the JSON, with "whyRefused")
  no space     rejects writes until there is space ("healthy" in the JSON, with "whyNoSpace")
  corrupt      has a CORRUPT alarm ("healthy" in the JSON, with "whyCorrupt")
  stalled      its disk does not respond ("healthy" in the JSON, with "isDiskStalled")
  no leader    reaches a quorum, but no leader ("healthy" in the JSON)
  behind       has applied over 1,000 entries fewer than another ("healthy" in the JSON)
  slow         is far slower than another ("healthy" in the JSON, with "whySlow")

In the JSON, "condition" has the word of the table.`;

export function addStatus(program: Command, terminal: Terminal): void {
  clusterCommand(program, 'status')
    .description('show the state, role, term and log position of every member')
    .option('--json', 'print JSON')
    .addOption(timeoutOption())
    .addHelpText('after', STATES_HELP)
    .action(async (options: ClusterFlags & { json?: boolean }) => {
      const cluster = locateCluster(options);
      const { rows, timeoutReason } = await collectStatus(cluster);
      terminal.data(options.json ? formatStatusJson(rows) : formatStatusTable(rows));
      const explanation = explainMissingLeader(rows);
      if (explanation !== null) terminal.progress(explanation);
      if (rows.every((row) => row.state === 'failed')) throw await unreachableError(cluster, timeoutReason);
    });
}

const BYZANTINE_MODES_HELP = `
Modes:
  equivocate   sends conflicting messages to different members
  silent       sends no messages
  forge        impersonates other members
  replay       resends old messages
  stale        always repeats its first reply to a client
  slow         as the primary, holds each request until just before the timeout`;

/** Adds the commands that stop members and inject link faults. */
export function addFaults(program: Command, terminal: Terminal): void {
  addMemberFaults(program, terminal);
  addPartitions(program, terminal);
  addLinkDegradation(program, terminal);
  addByzantineFaults(program, terminal);
}

function addMemberFaults(program: Command, terminal: Terminal): void {
  const descriptions = {
    fail: 'kill a member (SIGKILL)',
    recover: 'restart a stopped member with its data, or resume a paused one',
    pause: 'pause a member (SIGSTOP)',
    resume: 'resume a paused member (SIGCONT)',
  };
  for (const action of MEMBER_ACTIONS) {
    clusterCommand(program, `${action} <member>`)
      .description(descriptions[action])
      .action(async (name: string, options: ClusterFlags) => {
        const { local, members } = locateCluster(options);
        if (local === null) {
          throw new CommandError(
            ExitCode.usage,
            `"${action}" controls local processes. Run it on the machine where "polder up" runs, without --endpoints.`,
          );
        }
        await sendControlRequest(local, action, name);
        const member = members.find((each) => each.name === name);
        if (action === 'recover' && member !== undefined) await waitUntilReachable(member, local.directory);
        terminal.progress(`${name}: ${action} done`);
      });
  }
}

/** Waits until a restarted member responds, so that the next command in a script can reach it. */
async function waitUntilReachable({ name, url }: LocatedCluster['members'][number], directory: string): Promise<void> {
  const deadline = performance.now() + RECOVER_TIMEOUT_MS;
  while ((await fetchStatus(url)) === null) {
    const isDead = readClusterFile(directory)?.members.find((each) => each.name === name)?.pid == null;
    if (isDead || performance.now() > deadline)
      throw new CommandError(
        ExitCode.failure,
        `${name} was started, but does not answer. Read ${join(directory, `${name}.log`)}.`,
      );
    await sleep(POLL_MS);
  }
}

function addPartitions(program: Command, terminal: Terminal): void {
  clusterCommand(program, 'partition <group> <groups...>')
    .addOption(timeoutOption())
    .description('block the network between groups of members, such as m1,m2 m3,m4,m5')
    .option('--one-way', 'block only messages from earlier groups to later ones')
    .action(async (firstGroup: string, otherGroups: string[], options: ClusterFlags & { oneWay?: boolean }) => {
      const cluster = await withMemberNames(locateCluster(options), [firstGroup, ...otherGroups]);
      const names = cluster.members.map((member) => member.name);
      const groups = [firstGroup, ...otherGroups].map((group) => parseGroup(cluster.toNames(group), names));
      await applyPlan(cluster, planPartition(groups, options.oneWay ?? false));
      terminal.progress(
        `Blocked the network between ${[firstGroup, ...otherGroups].join(' | ')}. To undo: ${polderCommand()} heal`,
      );
    });
  clusterCommand(program, 'break <member> <peer>')
    .addOption(timeoutOption())
    .description('break the link between two members, so that others must relay their messages')
    .action(async (member: string, peer: string, options: ClusterFlags) => {
      const cluster = await withMemberNames(locateCluster(options), [member, peer]);
      const names = cluster.members.map(({ name }) => name);
      const [first = '', second = '', ...others] = parseGroup(cluster.toNames(`${member},${peer}`), names);
      if (others.length > 0) throw usageError('A link has two ends. Name two members, such as: polder break m1 m2');
      await applyPlan(cluster, planBrokenLink(first, second));
      terminal.progress(`Broke the link between ${first} and ${second}. To undo: ${polderCommand()} heal`);
    });
  clusterCommand(program, 'heal')
    .addOption(timeoutOption())
    .description('end all network faults: partition, break, slow and lossy')
    .action(async (options: ClusterFlags) => {
      const { healedMembers, silentMembers } = await heal(locateCluster(options));
      terminal.progress(`Healed the links of ${healedMembers.join(', ')}.`);
      for (const name of silentMembers)
        terminal.progress(`${name} does not respond, and keeps its faults. Run the command again when it does.`);
    });
}

function addLinkDegradation(program: Command, terminal: Terminal): void {
  type LinkOptions = ClusterFlags & { delayMs?: number; rate?: number; peer: string; oneWay?: boolean };
  const degrade = async (target: string, options: LinkOptions, fault: Partial<LinkFault> & Pick<LinkFault, 'mode'>) => {
    const cluster = await withMemberNames(
      locateCluster(options),
      options.peer === '*' ? [target] : [target, options.peer],
    );
    const names = cluster.members.map((member) => member.name);
    const name = cluster.toNames(target);
    const peer = cluster.toNames(options.peer);
    // Called only to validate the member names.
    parseGroup(name, names);
    if (peer !== '*') parseGroup(peer, names);
    const direction = options.oneWay === true ? 'out' : 'both';
    const plan: LinkPlan = new Map([[name, [{ peer, direction, ...fault }]]]);
    await applyPlan(cluster, plan);
    terminal.progress(`Done. To undo: ${polderCommand()} heal`);
  };
  const addLinkCommand = (nameAndArguments: string): Command =>
    clusterCommand(program, nameAndArguments)
      .addOption(timeoutOption())
      .option('--peer <name>', 'affect only the link to this member', '*')
      .option('--one-way', 'affect only the messages that the member sends');
  addLinkCommand('slow <member>')
    .description("delay a member's messages")
    .requiredOption('--delay-ms <n>', 'delay in milliseconds', integerParser(0, 60_000))
    .action((name: string, options: LinkOptions) =>
      degrade(name, options, { mode: 'delay', delayMs: options.delayMs ?? 0 }),
    );
  addLinkCommand('lossy <member>')
    .description("drop a fraction of a member's messages")
    .requiredOption('--rate <rate>', 'fraction of messages to drop, from 0 to 1', parseRate)
    .action((name: string, options: LinkOptions) =>
      degrade(name, options, { mode: 'drop', dropRate: options.rate ?? 0 }),
    );
}

function addByzantineFaults(program: Command, terminal: Terminal): void {
  clusterCommand(program, 'corrupt <member>')
    .addOption(timeoutOption())
    .description('make a member of a PBFT cluster Byzantine')
    .addOption(new Option('--mode <mode>', 'Byzantine behaviour').choices(BYZANTINE_FAULTS).default('equivocate'))
    .addHelpText('after', BYZANTINE_MODES_HELP)
    .action(async (target: string, options: ClusterFlags & { mode: ByzantineFault }) => {
      const cluster = await withMemberNames(locateCluster(options), [target]);
      const names = cluster.members.map((member) => member.name);
      const name = cluster.toNames(target);
      parseGroup(name, names);
      const fault: LinkFault = { peer: '*', direction: 'out', mode: 'lie', lie: options.mode };
      await applyPlan(cluster, new Map([[name, [fault]]]));
      terminal.progress(`${name} is now Byzantine (${options.mode}). To undo: ${polderCommand()} heal`);
    });
}

function parseRate(text: string): number {
  const value = /^(0|1|0?\.\d+|1\.0+)$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 0 && value <= 1) return value;
  throw new InvalidArgumentError('It must be from 0 to 1, such as 0.1.');
}
