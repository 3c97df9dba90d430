/** The actions that the user can take now. Every button names its target. */
import type { IconName } from '../../page/icons.tsx';
import { cutBetween, groupsOf } from '../../ring/river.ts';
import type { Change } from '../../run/changes.ts';
import { leaderOf, type Scene, type SceneMember } from '../../run/scene.ts';
import { candidateOf } from './caption.ts';

export interface Action {
  readonly icon: IconName;
  readonly label: string;
  readonly shortcut: string;
  readonly change: Change;
}

/** `value` is the next value that nobody has written yet. */
export function actionsOf(scene: Scene, value: number): Action[] {
  return [stopAction(scene), networkAction(scene), ...writeActions(scene, value), ...startActions(scene)];
}

/** Returns the member that the caption is about. */
export function protagonist(scene: Scene): SceneMember {
  const { members } = scene;
  const running = members.filter(({ up }) => up);
  const anyLeader = running.find(({ role }) => role === 'leader');
  return leaderOf(scene) ?? anyLeader ?? candidateOf(scene) ?? running[0] ?? (members[0] as SceneMember);
}

function stopAction(scene: Scene): Action {
  const leader = leaderOf(scene);
  const isNew =
    leader !== null && scene.members.some(({ up, role, id }) => up && role === 'leader' && id !== leader.id);
  const { id, name } = protagonist(scene);
  const label = `Stop ${name}${isNew ? ', the new leader' : ''}`;
  return { icon: 'stop', label, shortcut: 'K', change: { type: 'stop', member: id } };
}

function networkAction(scene: Scene): Action {
  if (scene.cuts.length > 0) {
    return { icon: 'heal', label: 'Heal the network', shortcut: 'H', change: { type: 'cut', links: [] } };
  }
  const links = cutBetween(minorityOf(scene), scene.members.length);
  return { icon: 'cut', label: 'Cut the network', shortcut: 'P', change: { type: 'cut', links } };
}

/** Returns the largest minority of neighbours to which the leader belongs. */
function minorityOf(scene: Scene): number[] {
  const members = scene.members.length;
  const { id } = protagonist(scene);
  const size = Math.max(1, Math.ceil(members / 2) - 1);
  return Array.from({ length: size }, (_, i) => ((id - 1 - i + members) % members) + 1);
}

/** During a partition, the user can write on either side. The minority comes first, because its write must wait. */
function writeActions(scene: Scene, value: number): Action[] {
  const sides = groupsOf(scene.members.length, scene.cuts)
    .map((group) => scene.members.filter(({ id, up }) => up && group.includes(id)))
    .filter((members) => members.length > 0)
    .sort((a, b) => a.length - b.length);
  const shown = sides.length < 2 ? [scene.members] : [sides[0] ?? [], sides.at(-1) ?? []];
  return shown.map((members, i) => {
    // Candidates change often, so the button keeps a steadier target.
    const steady = members.find(({ role }) => role === 'leader') ?? members[0];
    const { id, name } = shown.length > 1 && steady !== undefined ? steady : protagonist(scene);
    const label = `Write x = ${value}${shown.length > 1 ? ` to ${name}` : ''}`;
    return { icon: 'write', label, shortcut: i === 0 ? 'W' : 'V', change: { type: 'write', member: id, value } };
  });
}

function startActions({ members }: Scene): Action[] {
  const stopped = members.find(({ up }) => !up);
  if (stopped === undefined) return [];
  const { id, name } = stopped;
  return [{ icon: 'start', label: `Bring back ${name}`, shortcut: 'R', change: { type: 'start', member: id } }];
}
