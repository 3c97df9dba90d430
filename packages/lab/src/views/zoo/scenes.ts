/** Adds client avatars and lost-write markers to the scenes (snapshots of the cluster) that the zoo view draws. */

import type { Difference, RunPair } from '../../comparison/difference.ts';
import { markLost, markNamedWrites, showEntryTerms } from '../../comparison/named-writes.ts';
import {
  assignAvatars,
  type ClientOperation,
  clientsAt,
  formatKeyValue,
  listOperations,
} from '../../run/client-operations.ts';
import { entryKey, type LogEntry, latestAt, type Recording } from '../../run/recording.ts';
import { isByzantineProtocol, type Scene, type SceneClient } from '../../run/scene.ts';
import { findStepIndex, type RunStep, stepText } from './steps.ts';

/** Adds the clients and terms that the steps mention to a scene, and marks the named and the lost writes. */
export function decorateScene(recording: Recording, scene: Scene, steps: readonly RunStep[]): Scene {
  const marked = markNamedWrites(
    addClocks(recording, addTerms(recording, scene, steps)),
    stepText(steps[findStepIndex(steps, scene.atUs)]),
  );
  return addClients(marked, steps, castOperations(scene, steps));
}

/**
 * Shows the replicas' terms in Raft and Paxos, whatever the bug, so that they do not give the answer away. Also shows
 * the entries whose terms the steps compare, including a no-op, which scenes otherwise omit.
 */
function addTerms(recording: Recording, scene: Scene, steps: readonly RunStep[]): Scene {
  const keys = steps.flatMap(({ comparedEntries = [] }) => comparedEntries.map(entryKey));
  const getLog = (id: number): readonly LogEntry[] => latestAt(recording.members[id] ?? [], scene.atUs)?.log ?? [];
  const isCommitted = (entry: LogEntry): boolean =>
    scene.members.some(
      ({ id, commitIndex }) => entry.index <= commitIndex && getLog(id).map(entryKey).includes(entryKey(entry)),
    );
  const members = scene.members.map((member) => {
    const noOps = getLog(member.id)
      .filter((entry) => entry.text === '' && keys.includes(entryKey(entry)))
      .map((entry) => ({ ...entry, isCommitted: isCommitted(entry) }));
    return { ...member, log: [...member.log, ...noOps].sort((a, b) => a.index - b.index) };
  });
  const withTerms = { ...scene, members, ...(!isByzantineProtocol(scene) && { showsTerms: true }) };
  return showEntryTerms(withTerms, (entry) => keys.includes(entryKey(entry)));
}

/** Labels each replica whose clock has jumped, because a log entry does not show its timestamp. */
function addClocks({ faults }: Recording, scene: Scene): Scene {
  const members = scene.members.map((member) => {
    const offsetMs = faults.reduce(
      (sum, { atUs, fault }) =>
        atUs <= scene.atUs && fault.type === 'clock' && fault.member === member.id ? sum + fault.stepMs : sum,
      0,
    );
    return offsetMs === 0 ? member : { ...member, roleLabel: offsetMs < 0 ? 'slow clock' : 'fast clock' };
  });
  return { ...scene, members };
}

/** An operation, and the avatar that displays it. */
interface CastOperation {
  readonly operation: ClientOperation;
  readonly avatar: number;
}

/** Returns all operations that the steps mention. The two that contradict each other at the end get different avatars. */
function castStory(steps: readonly RunStep[], memberCount: number): CastOperation[] {
  const operations = [...new Set(steps.flatMap((step) => step.operations))].sort(
    (a, b) => a.invokedAtUs - b.invokedAtUs,
  );
  const avatars = assignAvatars(operations, memberCount);
  const [earlier, read] = steps.at(-1)?.operations ?? [];
  if (earlier !== undefined && read !== undefined)
    avatars[operations.indexOf(read)] = 1 - (avatars[operations.indexOf(earlier)] ?? 0);
  return operations.map((operation, i) => ({ operation, avatar: avatars[i] ?? 0 }));
}

/** Returns one request with the avatar that it has in the story, if the story mentions it. */
function castRequest(request: ClientOperation, steps: readonly RunStep[], memberCount: number): CastOperation {
  const inStory = castStory(steps, memberCount).find(({ operation }) => isSameOperation(operation, request));
  return inStory ?? { operation: request, avatar: assignAvatars([request], memberCount)[0] ?? 0 };
}

/**
 * Returns the operations to display in a scene. At the time of a step, an avatar displays nothing but the operation
 * that the step's text mentions.
 */
function castOperations({ atUs, members }: Scene, steps: readonly RunStep[]): CastOperation[] {
  const cast = castStory(steps, members.length);
  const mentioned = cast.filter(({ operation }) =>
    steps.some((step) => step.atUs === atUs && step.operations.includes(operation)),
  );
  return cast.filter((each) => mentioned.includes(each) || !mentioned.some(({ avatar }) => avatar === each.avatar));
}

function addClients(scene: Scene, steps: readonly RunStep[], cast: readonly CastOperation[]): Scene {
  const step = steps.findLast(({ atUs }) => atUs <= scene.atUs);
  const { lostWrite = '', lostAt } = step ?? {};
  const { members } = markLost(scene, lostWrite, lostAt);
  if (cast.length === 0) return { ...scene, members };
  const read = step?.isEnd === true ? step.operations.findLast(({ f }) => f === 'read') : undefined;
  const reader = cast.find(({ operation }) => read !== undefined && isSameOperation(operation, read));
  const clients = sceneClients(scene, cast).map((client, avatar): SceneClient => {
    if (avatar !== reader?.avatar) return client;
    const { value, member } = reader.operation;
    const bubbleText =
      lostWrite === '' ? `I get ${formatKeyValue(value)}` : `You said ${lostWrite.slice('x='.length)} was saved!`;
    return { ...client, bubbleText, bubbleStyle: 'protests', member };
  });
  return { ...scene, members, clients };
}

/** A failing run, and the same run without the bug. */
export interface ComparisonState {
  readonly recordings: RunPair<Recording>;
  readonly difference: Difference | null;
  /** All operations of the run with the bug. */
  readonly requests: readonly ClientOperation[];
}

/**
 * Decorates the scenes of the correct run and the buggy run, taken at the same time. Each client avatar makes the same
 * request in both.
 */
export function decorateRunPair(
  scenes: RunPair<Scene>,
  highlightedSteps: readonly RunStep[],
  comparison: ComparisonState,
): RunPair<Scene> {
  const { recordings, difference, requests } = comparison;
  const decorate = (run: keyof RunPair<Scene>): Scene =>
    markNamedWrites(
      addClocks(recordings[run], addTerms(recordings[run], scenes[run], highlightedSteps)),
      stepText(highlightedSteps.at(-1)),
    );
  const withRule = decorate('withRule');
  const withoutRule = decorate('withoutRule');
  const differingRequest = requests[difference?.requestIndex ?? -1];
  // At the end of the run, the steps already display the request, beside the one that it contradicts.
  const showsOnlyDifference =
    differingRequest !== undefined &&
    withRule.atUs <= (difference?.atUs ?? 0) &&
    differingRequest.end?.atUs !== recordings.withoutRule.endUs;
  const cast = showsOnlyDifference
    ? [castRequest(differingRequest, highlightedSteps, withRule.members.length)]
    : castOperations(withoutRule, highlightedSteps);
  const decorated = addClients(withoutRule, highlightedSteps, cast);
  if (cast.length === 0) return { withRule, withoutRule: decorated };
  const correctRunOperations = listOperations(recordings.withRule, []);
  const matchingCast = cast.map(({ operation, avatar }): CastOperation => {
    const { value = operation.value, end = null } =
      correctRunOperations[requests.findIndex((other) => isSameOperation(operation, other))] ?? {};
    return { operation: { ...operation, value, end }, avatar };
  });
  return { withRule: { ...withRule, clients: sceneClients(withRule, matchingCast) }, withoutRule: decorated };
}

export function isSameOperation(a: ClientOperation, b: ClientOperation): boolean {
  return a.invokedAtUs === b.invokedAtUs && a.member === b.member && a.f === b.f && a.value === b.value;
}

/**
 * Returns the scene's clients. During a partition, their lines to the replicas are hidden, because a line across the
 * partition would suggest that messages get through.
 */
function sceneClients({ members, atUs, cuts }: Scene, cast: readonly CastOperation[]): SceneClient[] {
  const operations = cast.map(({ operation }) => operation);
  const avatars = cast.map(({ avatar }) => avatar);
  const clients = clientsAt(operations, members.length, atUs, 0, avatars);
  return cuts.length > 0 ? clients.map((client) => ({ ...client, member: 0 })) : clients;
}
