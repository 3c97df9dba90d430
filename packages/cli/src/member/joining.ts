/** Adds a new member as a learner, and starts its process if necessary. Each step is idempotent. */
import { clientUrl, readClusterFile } from '../cluster/cluster-file.ts';
import { sendControlRequest } from '../cluster/control.ts';
import { type ClusterFlags, type LocatedCluster, locateCluster, parseEndpoint } from '../cluster/locate.ts';
import { type ConfiguredMember, fetchStatus } from '../cluster/member-http.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { type ClusterView, fetchClusterView } from './cluster-view.ts';
import { MembershipRejection, sendMembershipRequest, UnknownMembershipOutcome } from './membership-call.ts';

const POLL_MS = 50;
const RETRY_MS = 200;
const PASSING_REJECTIONS = ['ChangeUnderWay', 'NoLeader'];
const START_TIMEOUT_MS = 60_000;
const CALL_TIMEOUT_MS = 10_000;

export interface JoinOptions extends ClusterFlags {
  /** The peer address of a process that was started with --join. */
  readonly peerUrl?: string;
  /**
   * The role to reserve. If set, the member can be added before its process responds at `peerUrl`, and gets this role
   * once the process starts. If unset, the process must already be running.
   */
  readonly keepsPlaceFor?: 'voter' | 'learner';
  /** Time limit for the learner to catch up. */
  readonly timeoutMs: number;
}

/**
 * Adds a learner and returns it. If an interrupted run of the command has already added the member, returns that member
 * instead.
 */
export async function joinAsLearner(
  name: string | undefined,
  options: JoinOptions,
  terminal: Terminal,
): Promise<ConfiguredMember> {
  const cluster = locateCluster(options);
  const view = await fetchClusterView(cluster);
  const memberName = name ?? (options.peerUrl === undefined ? `m${view.nextMemberId}` : undefined);
  const existing = view.members.find((member) => member.name === memberName);
  if (existing !== undefined) {
    terminal.progress(`${existing.name} is already a ${existing.isLearner ? 'learner' : 'member'}.`);
    return existing;
  }
  const { host, port } =
    options.peerUrl === undefined
      ? await startJoiner(cluster, memberName ?? '', view, terminal)
      : parseAddress(parseEndpoint(options.peerUrl));
  const { keepsPlaceFor } = options;
  const request = { type: 'add', host, port, ...(keepsPlaceFor === undefined ? {} : { keepsPlaceFor }) } as const;
  const id = await sendUntilKnown(() => sendMembershipRequest(cluster, request, CALL_TIMEOUT_MS), options.timeoutMs);
  const learner = (await fetchClusterView(locateCluster(options))).members.find((member) => member.id === id);
  if (learner === undefined)
    throw new CommandError(
      ExitCode.unknown,
      `Member ${id} was added, but is no longer in the cluster. Check: ${polderCommand()} member list`,
    );
  if (hasStarted(learner)) terminal.progress(`${learner.name} was added as a learner, with the number ${id}.`);
  return learner;
}

/**
 * Repeats an idempotent request after an unknown outcome. Until the time is up, it also waits for what that attempt may
 * have left behind: an uncommitted change, an election, or members that do not answer.
 */
export async function sendUntilKnown(send: () => Promise<number>, timeoutMs: number): Promise<number> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let unknownOutcome: UnknownMembershipOutcome | null = null; ;) {
    try {
      return await send();
    } catch (error) {
      if (error instanceof UnknownMembershipOutcome) unknownOutcome = error;
      if (unknownOutcome === null || !(error instanceof CommandError)) throw error;
      const isFinal = error instanceof MembershipRejection && !PASSING_REJECTIONS.includes(error.code);
      if (isFinal) throw new UnknownMembershipOutcome(`An answer was lost, and the retry failed: ${error.message}`);
      if (performance.now() >= deadlineMs) throw unknownOutcome;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Returns false for a member that has been added but whose process has not started yet, and so has no name. */
export function hasStarted({ name }: ConfiguredMember): boolean {
  return name !== '';
}

/**
 * Asks `polder up`, the supervisor of a local cluster, to start the new member's process. If an interrupted run of this
 * command has already started the process, it is reused.
 */
async function startJoiner(cluster: LocatedCluster, name: string, view: ClusterView, terminal: Terminal) {
  const { local } = cluster;
  if (local === null) {
    const advice = 'Start the member with "polder serve --join", then add it with --peer-url.';
    throw new CommandError(ExitCode.usage, `With --endpoints, this command does not start processes. ${advice}`);
  }
  const { file, directory } = local;
  const leftoverProcess = file.members.find((member) => member.name === name);
  // If another member has since taken the leftover process's ID, that process must start from scratch.
  if (leftoverProcess !== undefined && leftoverProcess.id !== view.nextMemberId)
    await sendControlRequest(local, { type: 'forget' }, name);
  await sendControlRequest(local, { type: 'join', id: view.nextMemberId }, name);
  const entry = readClusterFile(directory)?.members.find((member) => member.name === name);
  if (entry === undefined)
    throw new CommandError(ExitCode.failure, `"polder up" did not start ${name}. See the output of "polder up".`);
  await waitUntil(
    START_TIMEOUT_MS,
    async () => (await fetchStatus(clientUrl(file, entry))) !== null,
    () => {
      return `${name} was started, but does not answer. Check its log in ${directory}, then run the command again.`;
    },
  );
  terminal.progress(`${name} is running and waiting to be added.`);
  return { host: entry.peerHost, port: entry.peerPort };
}

/** Polls until `isDone`. After the time limit, throws an error with the message that `describeFailure` returns. */
export async function waitUntil(
  timeoutMs: number,
  isDone: () => Promise<boolean>,
  describeFailure: () => string,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!(await isDone())) {
    if (performance.now() > deadlineMs) throw new CommandError(ExitCode.failure, describeFailure());
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

export function parseAddress(url: string): { host: string; port: number } {
  const { hostname, port, protocol } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}
