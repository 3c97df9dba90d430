/** Adds client avatars and lost-write markers to the scenes (snapshots of the cluster) that the zoo view draws. */

import type { Difference, RunPair } from '../../comparison/difference.ts';
import {
  assignAvatars,
  type ClientOperation,
  clientsAt,
  formatKeyValue,
  listOperations,
} from '../../run/client-operations.ts';
import type { Recording } from '../../run/recording.ts';
import { markLost, type Scene, type SceneClient } from '../../run/scene.ts';
import type { RunStep } from './steps.ts';

/** Adds the clients to a scene, and marks the lost write. The client avatars display the given `operations`. */
export function decorateScene(
  scene: Scene,
  highlightedSteps: readonly RunStep[],
  operations = listHighlightedOperations(highlightedSteps),
): Scene {
  const { lostWrite = '', lostAt, isEnd = false } = highlightedSteps.findLast(({ atUs }) => atUs <= scene.atUs) ?? {};
  const { members } = markLost(scene, lostWrite, lostAt);
  if (operations.length === 0) return { ...scene, members };
  const read = isEnd ? highlightedSteps.at(-1)?.operations.findLast(({ f }) => f === 'read') : undefined;
  const avatars = assignAvatars(operations, members.length);
  const readerAvatar = read === undefined ? -1 : avatars[operations.findIndex((each) => isSameOperation(each, read))];
  const clients = sceneClients(scene, operations, avatars).map((client, avatar): SceneClient => {
    if (avatar !== readerAvatar) return client;
    const bubbleText =
      lostWrite === '' ? `I get ${formatKeyValue(read?.value)}` : `You said ${lostWrite.slice('x='.length)} was saved!`;
    return { ...client, bubbleText, bubbleStyle: 'protests', member: read?.member ?? 0 };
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
  const { withRule, withoutRule } = scenes;
  const isBeforeDifference =
    withRule.atUs <= (difference?.atUs ?? 0) && difference?.atUs !== recordings.withoutRule.endUs;
  const differingRequest = isBeforeDifference ? requests[difference?.requestIndex ?? -1] : undefined;
  const operations = differingRequest === undefined ? listHighlightedOperations(highlightedSteps) : [differingRequest];
  const decorated = decorateScene(withoutRule, highlightedSteps, operations);
  if (operations.length === 0) return { withRule, withoutRule: decorated };
  const correctRunOperations = listOperations(recordings.withRule, []);
  const matchingOperations = operations.map((each): ClientOperation => {
    const { value = each.value, end = null } =
      correctRunOperations[requests.findIndex((other) => isSameOperation(each, other))] ?? {};
    return { ...each, value, end };
  });
  const clients = sceneClients(withRule, matchingOperations, assignAvatars(operations, withRule.members.length));
  return { withRule: { ...withRule, clients }, withoutRule: decorated };
}

function listHighlightedOperations(highlightedSteps: readonly RunStep[]): readonly ClientOperation[] {
  return [...new Set(highlightedSteps.flatMap((event) => event.operations))].sort(
    (a, b) => a.invokedAtUs - b.invokedAtUs,
  );
}

function isSameOperation(a: ClientOperation, b: ClientOperation): boolean {
  return a.invokedAtUs === b.invokedAtUs && a.member === b.member && a.f === b.f && a.value === b.value;
}

/**
 * Returns the scene's clients. During a partition, their lines to the replicas are hidden, because a line across the
 * partition would suggest that messages get through.
 */
function sceneClients(
  { members, atUs, cuts }: Scene,
  operations: readonly ClientOperation[],
  avatars: number[],
): SceneClient[] {
  const clients = clientsAt(operations, members.length, atUs, 0, avatars);
  return cuts.length > 0 ? clients.map((client) => ({ ...client, member: 0 })) : clients;
}
