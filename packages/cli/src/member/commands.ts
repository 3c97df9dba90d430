/** `polder member add`, `promote`, `remove`, `replace` and `update`, and `polder transfer`. */
import type { MemberChangeById } from '@polder/client/polder';
import { readClusterFile } from '../cluster/cluster-file.ts';
import { sendControlRequest } from '../cluster/control.ts';
import { type ClusterFlags, type LocatedCluster, locateCluster, parseEndpoint } from '../cluster/locate.ts';
import { type ConfiguredMember, fetchStatus } from '../cluster/member-http.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { shellQuote } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { type ClusterView, fetchClusterView, findMember } from './cluster-view.ts';
import { hasStarted, type JoinOptions, joinAsLearner, parseAddress, waitUntil } from './joining.ts';
import { MembershipRejection, sendMembershipRequest, UnknownMembershipOutcome } from './membership-call.ts';

/** The timeout of one attempt that waits for a learner to catch up. Progress is printed between attempts. */
const CATCH_UP_TIMEOUT_MS = 5_000;
/** No retry starts with less than this time left, because it would likely time out with an unknown outcome. */
const MIN_ATTEMPT_MS = 1_000;
const REQUEST_TIMEOUT_MS = 10_000;
const STOP_TIMEOUT_MS = 10_000;

export interface MemberOptions extends ClusterFlags {
  readonly json?: boolean;
  readonly timeoutMs: number;
}

export async function addMember(
  name: string | undefined,
  options: MemberOptions & JoinOptions & { readonly learner: boolean },
  terminal: Terminal,
): Promise<void> {
  const reservedRole = options.learner ? 'learner' : 'voter';
  const member = await joinAsLearner(name, { ...options, keepsPlaceFor: reservedRole }, terminal);
  if (!hasStarted(member)) return printNotStarted(name ?? `m${member.id}`, member, options, terminal);
  if (member.isLearner && !options.learner) {
    await promote(locateCluster(options), member, options, terminal);
    terminal.progress(`${member.name} is now a voter.`);
  }
  await printMember(member.name, options, terminal);
}

export async function promoteMember(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const cluster = locateCluster(options);
  const member = findMember(await fetchClusterView(cluster), name);
  if (!member.isLearner) throw new CommandError(ExitCode.failure, `${name} is already a voter.`);
  await promote(cluster, member, options, terminal);
  await printMember(name, options, terminal);
}

function promote(cluster: LocatedCluster, learner: ConfiguredMember, { timeoutMs }: MemberOptions, terminal: Terminal) {
  return changeWhenReady(cluster, [{ type: 'promote', member: learner.id }], { learner, timeoutMs }, terminal);
}

export async function removeMember(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const cluster = locateCluster(options);
  const view = await fetchClusterView(cluster);
  const hasLocalProcess = cluster.local?.file.members.some((entry) => entry.name === name) === true;
  if (hasLocalProcess && !view.members.some((member) => member.name === name)) {
    // The cluster file lists a process that is not a member. Either it never joined, or an earlier `member remove` was
    // interrupted before it cleaned up the process.
    await waitForExit(cluster, name, terminal);
    terminal.data(options.json === true ? JSON.stringify({ removed: name }) : `${name} removed`);
    return;
  }
  const member = findMember(view, name);
  const { id } = member;
  await changeWhenReady(cluster, [{ type: 'remove', member: id }], { timeoutMs: options.timeoutMs }, terminal);
  terminal.progress(`${name} is no longer a member.`);
  if (hasStarted(member)) await waitForExit(cluster, name, terminal);
  terminal.data(options.json === true ? JSON.stringify({ removed: name, id }) : `${name} removed`);
}

/** Promotes the new member and removes the old one in a single change, so the number of voters stays the same. */
export async function replaceMember(
  oldName: string,
  newName: string | undefined,
  options: MemberOptions & JoinOptions,
  terminal: Terminal,
): Promise<void> {
  if (newName === oldName) {
    const advice = `To keep the name and the address, start ${oldName} once with "polder serve --replace"`;
    throw new CommandError(ExitCode.usage, `${advice}, or its cluster with "polder up --auto-replace".`);
  }
  const cluster = locateCluster(options);
  const view = await fetchClusterView(cluster);
  const oldMember = view.members.find((member) => member.name === oldName);
  const isAlreadyReplaced =
    oldMember === undefined && view.members.some((member) => member.name === newName && !member.isLearner);
  if (!isAlreadyReplaced) {
    const { id } = findMember(view, oldName);
    const learner = await joinAsLearner(newName, options, terminal);
    const changes: MemberChangeById[] = learner.isLearner ? [{ type: 'promote', member: learner.id }] : [];
    changes.push({ type: 'remove', member: id });
    // Locate the cluster again: its file now lists the new member, which may become the next leader.
    await changeWhenReady(locateCluster(options), changes, { learner, timeoutMs: options.timeoutMs }, terminal);
    terminal.progress(`${learner.name} has replaced ${oldName} as a voter.`);
    await waitForExit(cluster, oldName, terminal);
    return printMember(learner.name, options, terminal);
  }
  await waitForExit(cluster, oldName, terminal);
  await printMember(newName ?? '', options, terminal);
}

/** Changes a member's peer address. The member's process may move to the new address before or after this call. */
export async function updateMember(
  name: string,
  options: MemberOptions & { readonly peerUrl: string },
  terminal: Terminal,
): Promise<void> {
  const cluster = locateCluster(options);
  const { id } = findMember(await fetchClusterView(cluster), name);
  const request = { type: 'readdress', member: id, ...parseAddress(parseEndpoint(options.peerUrl)) } as const;
  await sendMembershipRequest(cluster, request, REQUEST_TIMEOUT_MS);
  await printMember(name, options, terminal);
}

export async function transferLeadership(
  name: string | undefined,
  options: MemberOptions,
  terminal: Terminal,
): Promise<void> {
  const cluster = locateCluster(options);
  const view = await fetchClusterView(cluster);
  const to = name === undefined ? 0 : findMember(view, name).id;
  const id = await sendMembershipRequest(cluster, { type: 'transfer', to }, options.timeoutMs);
  const leader = view.members.find((member) => member.id === id)?.name ?? String(id);
  if (name !== undefined && leader !== name) {
    throw new CommandError(ExitCode.failure, `${leader} became leader instead of ${name}. Run the command again.`);
  }
  terminal.data(options.json === true ? JSON.stringify({ leader }) : `${leader} leads`);
}

/**
 * Applies the changes and prints progress. Retries, up to the time limit, while `learner` has not caught up with the
 * leader or an earlier change is in progress. A change is in progress until the leaderless registers, which track the
 * membership separately, have applied it too.
 */
async function changeWhenReady(
  cluster: LocatedCluster,
  changes: readonly MemberChangeById[],
  { learner, timeoutMs }: { readonly learner?: ConfiguredMember; readonly timeoutMs: number },
  terminal: Terminal,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  const remainingMs = (): number => Math.max(1, Math.ceil(deadlineMs - performance.now()));
  const request = { type: 'change', changes, waits: learner !== undefined } as const;
  const attemptMs = learner === undefined ? REQUEST_TIMEOUT_MS : CATCH_UP_TIMEOUT_MS;
  let mayHaveBeenApplied = false;
  for (;;) {
    try {
      await sendMembershipRequest(cluster, request, Math.min(attemptMs, remainingMs()));
      return;
    } catch (error) {
      // If the learner catches up just before the attempt times out, the outcome is unknown. Retrying is safe: the
      // change names members by ID, so it cannot take effect twice.
      const isOutcomeUnknown = error instanceof UnknownMembershipOutcome;
      mayHaveBeenApplied ||= isOutcomeUnknown;
      if (isOutcomeUnknown && learner !== undefined && remainingMs() >= MIN_ATTEMPT_MS) continue;
      if (mayHaveBeenApplied && !isOutcomeUnknown && isApplied(changes, await fetchClusterView(cluster))) return;
      const code = error instanceof MembershipRejection ? error.code : null;
      if (code === 'LearnerBehind' && learner !== undefined) {
        const [status, view] = await Promise.all([fetchStatus(learner.clientUrl), fetchClusterView(cluster)]);
        const progress = status === null ? 'does not answer' : `has ${status.lastIndex} of ${view.commitIndex} entries`;
        if (remainingMs() < MIN_ATTEMPT_MS) {
          const text = `${learner.name} is still a learner and ${progress}. Run the command again to continue.`;
          throw new CommandError(ExitCode.failure, text);
        }
        terminal.progress(`${learner.name} ${progress}.`);
      } else if (code !== 'ChangeUnderWay' || remainingMs() < MIN_ATTEMPT_MS) throw error;
    }
  }
}

function isApplied(changes: readonly MemberChangeById[], { members }: ClusterView): boolean {
  return changes.every((change) => {
    const member = members.find(({ id }) => 'member' in change && id === change.member);
    return change.type === 'remove' ? member === undefined : member?.isLearner === false;
  });
}

/** Waits until a removed member has stopped, and drops it from the cluster file. */
async function waitForExit({ local }: LocatedCluster, name: string, terminal: Terminal): Promise<void> {
  if (local === null) {
    terminal.progress(`The removed member exits automatically, with code ${ExitCode.removed}.`);
    return;
  }
  const { directory } = local;
  const findEntry = () => readClusterFile(directory)?.members.find((member) => member.name === name);
  const isRunning = findEntry()?.pid != null;
  if (isRunning) {
    const describeTimeout = (): string =>
      `${name} was removed, but its process is still running. Check its log in ${directory}.`;
    await waitUntil(STOP_TIMEOUT_MS, async () => findEntry()?.pid == null, describeTimeout).catch((error: unknown) => {
      terminal.progress(error instanceof Error ? error.message : String(error));
    });
  }
  if (findEntry() !== undefined) await sendControlRequest(local, { type: 'forget' }, name);
  terminal.progress(`${name} has stopped. Its data is still in ${directory}.`);
}

/** Explains how to start a member that was added before its process started. */
function printNotStarted(
  name: string,
  { id, peerUrl }: ConfiguredMember,
  options: MemberOptions,
  terminal: Terminal,
): void {
  const { host, port } = parseAddress(peerUrl);
  const address = host.includes(':') ? `[${host}]` : host;
  const members = `${name}=${id}@${address}:${port}/${address}:CLIENT_PORT`;
  const command = `polder serve --join --name ${shellQuote(name)} --cluster CLUSTER --data DIRECTORY --members ${shellQuote(members)}`;
  terminal.progress(
    `The member was added, but does not answer at ${peerUrl} yet, so it cannot vote. Start it with:\n  ${command}`,
  );
  terminal.data(
    options.json === true
      ? JSON.stringify({ id, peerUrl, started: false })
      : `number ${id}  not started  peers ${peerUrl}`,
  );
}

async function printMember(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const { id, isLearner, peerUrl, clientUrl } = findMember(await fetchClusterView(locateCluster(options)), name);
  const role = isLearner ? 'learner' : 'voter';
  terminal.data(
    options.json === true
      ? JSON.stringify({ name, id, isLearner, peerUrl, clientUrl })
      : `${name}  number ${id}  ${role}  peers ${peerUrl}  clients ${clientUrl}`,
  );
}
