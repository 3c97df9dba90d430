/** The actions that the user can take now. Every button names its target. */
import type { IconName } from '../../page/icons.tsx';
import { linksIsolating, partitionGroups } from '../../ring/partition.ts';
import type { Change, TimedChange } from '../../run/changes.ts';
import { findLeader, type Scene, type SceneMember } from '../../run/scene.ts';
import { findTopCandidate } from './caption.ts';

export interface Action {
  readonly icon: IconName;
  readonly label: string;
  readonly shortcut: string;
  readonly isRepeatable?: boolean;
  readonly change: Change;
}

/** Lists the available actions. `value` is the next unused value to write. */
export function listActions(scene: Scene, value: number): Action[] {
  if (scene.members.every(({ up }) => !up)) return [createNetworkAction(scene), ...createStartActions(scene)];
  return [
    createStopAction(scene),
    createNetworkAction(scene),
    ...createWriteActions(scene, value),
    ...createStartActions(scene),
  ];
}

/** Returns a value that no write of the run has. A branch discards writes, so their number is no such value. */
export function findNextValue(changes: readonly TimedChange[]): number {
  return changes.reduce((highest, { change }) => Math.max(highest, change.type === 'write' ? change.value : 0), 0) + 1;
}

/** Returns the member that the caption is about. */
export function focusedMember(scene: Scene): SceneMember {
  const { members } = scene;
  const running = members.filter(({ up }) => up);
  const anyLeader = running.find(({ role }) => role === 'leader');
  return findLeader(scene) ?? anyLeader ?? findTopCandidate(scene) ?? running[0] ?? (members[0] as SceneMember);
}

function createStopAction(scene: Scene): Action {
  const leader = findLeader(scene);
  const isNewLeader =
    leader !== null && scene.members.some(({ up, role, id }) => up && role === 'leader' && id !== leader.id);
  const { id, name } = focusedMember(scene);
  const label = `Stop ${name}${isNewLeader ? ', the new leader' : ''}`;
  return { icon: 'stop', label, shortcut: 'K', change: { type: 'stop', member: id } };
}

function createNetworkAction(scene: Scene): Action {
  if (scene.cuts.length > 0) {
    return { icon: 'heal', label: 'Heal the network', shortcut: 'H', change: { type: 'cut', links: [] } };
  }
  const links = linksIsolating(pickMinority(scene), scene.members.length);
  return { icon: 'cut', label: 'Cut the network', shortcut: 'P', change: { type: 'cut', links } };
}

/** Returns the largest minority of adjacent members that includes the leader. */
function pickMinority(scene: Scene): number[] {
  const memberCount = scene.members.length;
  const { id } = focusedMember(scene);
  const size = Math.max(1, Math.ceil(memberCount / 2) - 1);
  return Array.from({ length: size }, (_, i) => ((id - 1 - i + memberCount) % memberCount) + 1);
}

/** During a partition, the user can write on either side. The minority side, where a write blocks, comes first. */
function createWriteActions(scene: Scene, value: number): Action[] {
  const sides = partitionGroups(scene.members.length, scene.cuts)
    .map((group) => scene.members.filter(({ id, up }) => up && group.includes(id)))
    .filter((members) => members.length > 0)
    .sort((a, b) => a.length - b.length);
  const targetGroups = sides.length < 2 ? [scene.members] : [sides[0] ?? [], sides.at(-1) ?? []];
  return targetGroups.map((members, i) => {
    // Target the leader or the first member. A candidate would be a poor target, because candidates change often.
    const target = members.find(({ role }) => role === 'leader') ?? members[0];
    const { id, name } = targetGroups.length > 1 && target !== undefined ? target : focusedMember(scene);
    const label = `Write x = ${value}${targetGroups.length > 1 ? ` to ${name}` : ''}`;
    return {
      icon: 'write',
      label,
      shortcut: i === 0 ? 'W' : 'V',
      isRepeatable: true,
      change: { type: 'write', member: id, value },
    };
  });
}

function createStartActions({ members }: Scene): Action[] {
  const stoppedMember = members.find(({ up }) => !up);
  if (stoppedMember === undefined) return [];
  const { id, name } = stoppedMember;
  return [{ icon: 'start', label: `Bring back ${name}`, shortcut: 'R', change: { type: 'start', member: id } }];
}
