/**
 * The client operations of a run. The lab shows them in the speech bubbles of two avatars, Ann and Ben, beside the
 * replicas.
 */
import type { HistoryEvent } from '@polder/core/checkers';
import type { Recording } from './recording.ts';
import type { SceneClient } from './scene.ts';

export interface ClientOperation {
  /** The client's process number in the history. */
  readonly process: number;
  /** The replica that received the request, or 0 if it is not known. */
  readonly member: number;
  /** The operation's name, such as `read`. */
  readonly f: string;
  readonly key: string;
  /** The value that was written or read. */
  readonly value: unknown;
  readonly invokedAtUs: number;
  /** null while the operation is pending. */
  readonly end: { readonly atUs: number; readonly type: HistoryEvent['type'] } | null;
}

/** Returns the operations in invocation order. `targetMembers[i]` is the replica that received operation `i`. */
export function listOperations({ history }: Recording, targetMembers: readonly number[]): readonly ClientOperation[] {
  const invocations = history.filter(({ type }) => type === 'invoke');
  return invocations.map(({ index, process, f, key, value, time }, i) => {
    const end = history.find((event) => event.index > index && event.process === process);
    return {
      process,
      member: targetMembers[i] ?? 0,
      f,
      key,
      value: f === 'read' ? end?.value : value,
      invokedAtUs: time,
      end: end === undefined ? null : { atUs: end.time, type: end.type },
    };
  });
}

/** Formats a value as `x = 1`, or as `nothing` for a missing key. */
export function formatKeyValue(value: unknown, key = 'x'): string {
  return value === null || value === undefined ? 'nothing' : `${key} = ${JSON.stringify(value)}`;
}

/** The avatars' names, from left to right. */
const AVATARS = ['Ann', 'Ben'] as const;

const endTime = ({ end }: ClientOperation): number => end?.atUs ?? Number.POSITIVE_INFINITY;

/**
 * Assigns each operation to an avatar, as an index into `AVATARS`. A client always keeps its avatar. A new client gets
 * the avatar nearest to its replica, unless that avatar is waiting for a response and the other one is idle.
 */
export function assignAvatars(operations: readonly ClientOperation[], memberCount: number): number[] {
  const avatars: number[] = [];
  const nearestAvatar = (member: number): number => (member > memberCount / 2 + 1 ? 0 : 1);
  for (const { process, member, invokedAtUs } of operations) {
    const isWaiting = (avatar: number): boolean =>
      operations.some((other, i) => avatars[i] === avatar && endTime(other) > invokedAtUs);
    // Replica 1 is drawn midway between the avatars, so either will do. If a request to another replica starts at the
    // same time, leave the avatar nearest to that replica free.
    const simultaneousOperation = operations.find((other) => other.invokedAtUs === invokedAtUs && other.member !== 1);
    const preferredAvatar =
      member !== 1
        ? nearestAvatar(member)
        : simultaneousOperation === undefined
          ? 0
          : 1 - nearestAvatar(simultaneousOperation.member);
    const assignedAvatar = avatars[operations.findIndex((other) => other.process === process)];
    avatars.push(
      assignedAvatar ??
        (isWaiting(preferredAvatar) && !isWaiting(1 - preferredAvatar) ? 1 - preferredAvatar : preferredAvatar),
    );
  }
  return avatars;
}

/** Returns the state of both avatars at `atUs`. Responses received at or before `sinceUs` are hidden. */
export function clientsAt(
  operations: readonly ClientOperation[],
  memberCount: number,
  atUs: number,
  sinceUs: number,
  avatars = assignAvatars(operations, memberCount),
): SceneClient[] {
  return AVATARS.map((name, avatar) => {
    const avatarOperations = operations.filter(
      (each, i) => avatars[i] === avatar && each.invokedAtUs <= atUs && endTime(each) > sinceUs,
    );
    const pending = avatarOperations.filter((each) => endTime(each) > atUs);
    const latestPending = pending.at(-1);
    if (latestPending === undefined)
      return { name, ...describeResponse(avatarOperations.toSorted((a, b) => endTime(a) - endTime(b)).at(-1)) };
    const { f, key } = latestPending;
    const values = pending.filter((each) => each.f === f && each.key === key).map(({ value }) => JSON.stringify(value));
    const bubbleText = f === 'read' ? `What is ${key}?` : `Save ${key} = ${values.slice(-3).join(', ')}`;
    return { name, bubbleText, bubbleStyle: 'pending', member: latestPending.member };
  });
}

function describeResponse(operation: ClientOperation | undefined): Omit<SceneClient, 'name'> {
  if (operation === undefined) return { bubbleText: '', bubbleStyle: 'response', member: 0 };
  const { f, key, value, member, end } = operation;
  if (end?.type === 'ok' && f === 'read')
    return { bubbleText: `I get ${formatKeyValue(value, key)}`, bubbleStyle: 'response', member };
  if (end?.type === 'ok') return { bubbleText: `${formatKeyValue(value, key)} is saved`, bubbleStyle: 'saved', member };
  const hasFailed = end?.type === 'fail' && f === 'write';
  return {
    bubbleText: hasFailed ? `${formatKeyValue(value, key)} has failed` : 'No answer',
    bubbleStyle: 'response',
    member: 0,
  };
}
