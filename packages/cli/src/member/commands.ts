/** `polder member add`, `promote`, `remove`, `replace` and `update`, and `polder transfer`. */
import type { MembershipRequest, NumberedChange } from '@polder/client/polder';
import { readClusterFile } from '../cluster/cluster-file.ts';
import { askControl } from '../cluster/control.ts';
import { type ClusterFlags, locate, parseEndpoint } from '../cluster/locate.ts';
import { type ConfiguredMember, fetchStatus } from '../cluster/member-http.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { shellWord } from '../shell-word.ts';
import type { Terminal } from '../terminal.ts';
import { memberNamed, viewCluster } from './cluster-view.ts';
import { addressOf, hasStarted, type JoinOptions, joinedLearner, until } from './joining.ts';
import { MembershipRefusal, performMembership } from './membership-call.ts';

const STEP_TIMEOUT_MS = 5_000;
/** A shorter attempt would likely time out, which leaves its outcome unknown. */
const MIN_STEP_MS = 1_000;
const CALL_TIMEOUT_MS = 10_000;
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
  const keepsPlaceFor = options.learner ? 'learner' : 'voter';
  const member = await joinedLearner(name, { ...options, keepsPlaceFor }, terminal);
  if (!hasStarted(member)) return showNotStarted(name ?? `m${member.id}`, member, options, terminal);
  if (member.isLearner && !options.learner) {
    await caughtUp(member, [{ type: 'promote', member: member.id }], options, terminal);
    terminal.progress(`${member.name} is now a voter.`);
  }
  await show(member.name, options, terminal);
}

export async function promoteMember(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const member = memberNamed(await viewCluster(locate(options)), name);
  if (!member.isLearner) throw new CommandError(ExitCode.failure, `${name} is already a voter.`);
  await caughtUp(member, [{ type: 'promote', member: member.id }], options, terminal);
  await show(name, options, terminal);
}

export async function removeMember(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const located = locate(options);
  const view = await viewCluster(located);
  const isLeftBehind = located.local?.file.members.some((entry) => entry.name === name) === true;
  if (isLeftBehind && !view.members.some((member) => member.name === name)) {
    // The process was never added, or an interrupted run has removed the member but not the process.
    await ended(name, options, terminal);
    terminal.data(options.json === true ? JSON.stringify({ removed: name }) : `${name} removed`);
    return;
  }
  const member = memberNamed(view, name);
  const { id } = member;
  const request = { type: 'change', changes: [{ type: 'remove', member: id }], waits: false } as const;
  await performAfterEarlierChanges(request, CALL_TIMEOUT_MS, performance.now() + options.timeoutMs, options);
  terminal.progress(`${name} is no longer a member.`);
  if (hasStarted(member)) await ended(name, options, terminal);
  terminal.data(options.json === true ? JSON.stringify({ removed: name, id }) : `${name} removed`);
}

/** Promotes the new member and removes the old one in a single change, so the number of voters stays the same. */
export async function replaceMember(
  old: string,
  name: string | undefined,
  options: MemberOptions & JoinOptions,
  terminal: Terminal,
): Promise<void> {
  const view = await viewCluster(locate(options));
  const leaving = view.members.find((member) => member.name === old);
  const done = leaving === undefined && view.members.some((member) => member.name === name && !member.isLearner);
  if (!done) {
    const { id } = memberNamed(view, old);
    const learner = await joinedLearner(name, options, terminal);
    const promote: NumberedChange[] = learner.isLearner ? [{ type: 'promote', member: learner.id }] : [];
    await caughtUp(learner, [...promote, { type: 'remove', member: id }], options, terminal);
    terminal.progress(`${learner.name} has replaced ${old} as a voter.`);
    await ended(old, options, terminal);
    return show(learner.name, options, terminal);
  }
  await ended(old, options, terminal);
  await show(name ?? '', options, terminal);
}

/** Changes a member's peer address. The member may already listen there, or move later. */
export async function updateMember(
  name: string,
  options: MemberOptions & { readonly peerUrl: string },
  terminal: Terminal,
): Promise<void> {
  const located = locate(options);
  const { id } = memberNamed(await viewCluster(located), name);
  const request = { type: 'readdress', member: id, ...addressOf(parseEndpoint(options.peerUrl)) } as const;
  await performMembership(located, request, CALL_TIMEOUT_MS);
  await show(name, options, terminal);
}

export async function transferLeadership(
  name: string | undefined,
  options: MemberOptions,
  terminal: Terminal,
): Promise<void> {
  const located = locate(options);
  const view = await viewCluster(located);
  const to = name === undefined ? 0 : memberNamed(view, name).id;
  const id = await performMembership(located, { type: 'transfer', to }, options.timeoutMs);
  const leader = view.members.find((member) => member.id === id)?.name ?? String(id);
  if (name !== undefined && leader !== name) {
    throw new CommandError(ExitCode.failure, `${leader} became leader instead of ${name}. Run the command again.`);
  }
  terminal.data(options.json === true ? JSON.stringify({ leader }) : `${leader} leads`);
}

/** Retries until the deadline while an earlier change is in progress, or the registers still follow one. The leader waits `stepMs` each time. */
async function performAfterEarlierChanges(
  request: MembershipRequest,
  stepMs: number,
  deadlineMs: number,
  options: MemberOptions,
): Promise<void> {
  for (;;) {
    const leftMs = Math.max(1, Math.ceil(deadlineMs - performance.now()));
    try {
      await performMembership(locate(options), request, Math.min(stepMs, leftMs));
      return;
    } catch (error) {
      const isBlocked = error instanceof MembershipRefusal && error.code === 'ChangeUnderWay';
      if (!isBlocked || deadlineMs - performance.now() < MIN_STEP_MS) throw error;
    }
  }
}

/** Makes the changes when the learner has caught up with the leader. Prints its progress until then. */
async function caughtUp(
  learner: ConfiguredMember,
  changes: readonly NumberedChange[],
  options: MemberOptions,
  terminal: Terminal,
): Promise<void> {
  const deadlineMs = performance.now() + options.timeoutMs;
  for (;;) {
    try {
      return await performAfterEarlierChanges(
        { type: 'change', changes, waits: true },
        STEP_TIMEOUT_MS,
        deadlineMs,
        options,
      );
    } catch (error) {
      if (!(error instanceof MembershipRefusal) || error.code !== 'LearnerBehind') throw error;
      const [status, view] = await Promise.all([fetchStatus(learner.clientUrl), viewCluster(locate(options))]);
      const reached = status === null ? 'does not answer' : `has ${status.lastIndex} of ${view.commit} entries`;
      if (performance.now() >= deadlineMs) {
        const text = `${learner.name} is still a learner and ${reached}. Run the command again to continue.`;
        throw new CommandError(ExitCode.failure, text);
      }
      terminal.progress(`${learner.name} ${reached}.`);
    }
  }
}

/** Waits until a removed member has stopped, and drops it from the cluster file. */
async function ended(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const { local } = locate(options);
  if (local === null) {
    terminal.progress(`Its process stops by itself, with exit code ${ExitCode.removed}.`);
    return;
  }
  const { directory } = local;
  const entry = () => readClusterFile(directory)?.members.find((member) => member.name === name);
  const runs = entry()?.pid != null;
  if (runs) {
    const why = (): string => `${name} was removed, but its process still runs. Check its log in ${directory}.`;
    await until(STOP_TIMEOUT_MS, async () => entry()?.pid == null, why).catch((error: unknown) => {
      terminal.progress(error instanceof Error ? error.message : String(error));
    });
  }
  if (entry() !== undefined) await askControl(local, { type: 'forget' }, name);
  terminal.progress(`${name} has stopped. Its data is still in ${directory}.`);
}

/** Explains how to start a member that was added before its process runs. */
function showNotStarted(
  name: string,
  { id, peerUrl }: ConfiguredMember,
  options: MemberOptions,
  terminal: Terminal,
): void {
  const { host, port } = addressOf(peerUrl);
  const address = host.includes(':') ? `[${host}]` : host;
  const members = `${name}=${id}@${address}:${port}/${address}:CLIENT_PORT`;
  const command = `polder serve --join --name ${shellWord(name)} --cluster CLUSTER --data DIRECTORY --members ${shellWord(members)}`;
  terminal.progress(
    `The member was added, but does not answer at ${peerUrl} yet, and has no vote until it does. Start it with:\n  ${command}`,
  );
  terminal.data(
    options.json === true
      ? JSON.stringify({ id, peerUrl, started: false })
      : `number ${id}  not started  peers ${peerUrl}`,
  );
}

async function show(name: string, options: MemberOptions, terminal: Terminal): Promise<void> {
  const { id, isLearner, peerUrl, clientUrl } = memberNamed(await viewCluster(locate(options)), name);
  const role = isLearner ? 'learner' : 'voter';
  terminal.data(
    options.json === true
      ? JSON.stringify({ name, id, isLearner, peerUrl, clientUrl })
      : `${name}  number ${id}  ${role}  peers ${peerUrl}  clients ${clientUrl}`,
  );
}
