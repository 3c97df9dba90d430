/**
 * The buttons of the Dare, the lab's opening challenge, in which the visitor tries to make a cluster lose a write. The
 * visitor can also inject a bug (`DARE_BUG`), with which the leader acknowledges writes before replicating them.
 */
import type { ActionButtonProps } from '../../page/action-button.tsx';
import { partitionGroups } from '../../ring/partition.ts';
import { DARE_BUG, DARE_SETUP, WRITERS } from '../../run/dare.ts';
import { findLeader, type Scene } from '../../run/scene.ts';
import type { RunStore } from '../../run/store.ts';
import { choosePartition } from './narration.ts';
import { findUnreplicatedAck } from './score.ts';

/** An action that the visitor can take, shown as a button. */
export interface Move extends ActionButtonProps {
  /** CSS classes. `main` marks the main button, and `idle` a disabled one. */
  readonly extraClasses: string;
}

const MOVES_BEFORE_BUG_BUTTON = 2;
/** If there is no leader this long after the last move, the main button offers a repair instead of waiting. */
const STALL_TIMEOUT_US = 700_000;

/** How many times the visitor has skipped ahead. A skip counts as a move, but does not change the run. */
const skipCounts = new WeakMap<RunStore, number>();

/** Returns the member that is scheduled to be stopped, or null. */
function findScheduledStop(run: RunStore): number | null {
  const lastChange = run.changes.value.at(-1);
  return lastChange?.change.type === 'stop' && run.isUpcoming(lastChange) ? lastChange.change.member : null;
}

/**
 * Stops a member. With the bug enabled, the stop is delayed until the leader has acknowledged an unreplicated write, so
 * that the visitor's first attempt loses data.
 */
export function stopMember(run: RunStore, member: number): void {
  const { recording } = run;
  if (findScheduledStop(run) === member) return;
  const shouldDelay = recording !== null && run.setup.value.bug === DARE_BUG;
  run.applyChange(
    { type: 'stop', member },
    (shouldDelay ? findUnreplicatedAck(recording, member, run.atUs.value) : null) ?? undefined,
  );
}

/** Starts a new run with the next seed. */
export function startNewRun(run: RunStore, hasBug: boolean): void {
  const seed = (run.setup.value.seed + 1) % 2 ** 32;
  run.openNewRun({ ...DARE_SETUP, seed, ...(hasBug ? { bug: DARE_BUG } : {}) });
}

/**
 * Returns the buttons under the caption. The first is the main button, and is never disabled. If a fault is blocking
 * writes, the main button offers to repair that fault. `hasSeenBug` says whether the visitor has already seen a run
 * with the bug.
 */
export function listMoves(run: RunStore, scene: Scene, hasSeenBug = false): Move[] {
  const { recording } = run;
  const isOver = recording?.endReason != null && scene.atUs >= recording.endUs;
  const bugMove = createBugToggleMove(run);
  if (isOver) return [{ ...bugMove, extraClasses: 'main' }];
  const [main, ...others] = listFaultMoves(run, scene);
  const offersBug = hasSeenBug || run.setup.value.bug !== undefined || countMoves(run) >= MOVES_BEFORE_BUG_BUTTON;
  return [{ ...main, extraClasses: 'main' }, ...others, ...(offersBug ? [bugMove] : [])];
}

/** Counts the visitor's skips and changes, including changes that were undone by going back in time. */
function countMoves(run: RunStore): number {
  const { changes, original: originalRun } = run.plan;
  return new Set([...changes, ...(originalRun?.changes ?? [])]).size + (skipCounts.get(run) ?? 0);
}

function createBugToggleMove(run: RunStore): Move {
  const hasBug = run.setup.value.bug !== undefined;
  const move = { shortcut: 'B', onClick: () => startNewRun(run, !hasBug) };
  return hasBug
    ? { ...move, icon: 'repeat', label: 'Take the bug out, in a new run', extraClasses: 'bug on' }
    : { ...move, icon: 'write', label: 'Add a bug: they say “saved” too early', extraClasses: 'bug' };
}

function listFaultMoves(run: RunStore, scene: Scene): [Move, ...Move[]] {
  const stopped = scene.members.filter(({ up }) => !up);
  const restartMove: Move = {
    icon: 'start',
    label: stopped.length === 0 ? 'All computers are running' : `Bring back ${listNames(stopped)}`,
    shortcut: 'R',
    extraClasses: stopped.length === 0 ? 'idle' : '',
    onClick: () => stopped.forEach(({ id }) => run.start(id)),
  };
  const networkMove: Move =
    scene.cuts.length > 0
      ? { icon: 'heal', label: 'Heal the network', shortcut: 'H', extraClasses: '', onClick: () => run.setCutLinks([]) }
      : {
          icon: 'cut',
          label: 'Cut the network',
          shortcut: 'P',
          extraClasses: '',
          onClick: () => run.setCutLinks(choosePartition(scene)),
        };
  const stopLeader = createStopLeaderMove(run, scene);
  if (scene.members.length - stopped.length < scene.quorumSize) return [restartMove, networkMove, stopLeader];
  // Once the restart button has appeared it stays, so that the other buttons do not move.
  const showsRestart = stopped.length > 0 || run.changes.value.some(({ change }) => change.type === 'start');
  const trailingMoves = showsRestart ? [restartMove] : [];
  if (!canCommitWrites(scene)) return [networkMove, stopLeader, ...trailingMoves];
  if (isStalled(run, scene)) {
    if (scene.cuts.length > 0) return [networkMove, stopLeader, ...trailingMoves];
    if (stopped.length > 0) return [restartMove, networkMove, stopLeader];
  }
  return [stopLeader.extraClasses === 'idle' ? createSkipMove(run) : stopLeader, networkMove, ...trailingMoves];
}

/**
 * Whether some client can get a write committed. Its side of the partition needs a majority of running members that can
 * all reach each other.
 */
function canCommitWrites({ members, cuts, quorumSize }: Scene): boolean {
  return partitionGroups(members.length, cuts).some((side) => {
    const running = members.filter(({ id, up }) => up && side.includes(id));
    const hasClient = WRITERS.some(({ getHomeMember }) => side.includes(getHomeMember(members.length)));
    return (
      hasClient &&
      running.length >= quorumSize &&
      running.every(({ reachableIds }) => reachableIds.length === running.length)
    );
  });
}

/**
 * Whether the cluster has been leaderless for too long. A majority is not always enough: a new cluster needs four of
 * five members for its first election.
 */
function isStalled(run: RunStore, scene: Scene): boolean {
  const lastChangeUs = run.changes.value.findLast(({ atUs }) => atUs <= scene.atUs)?.atUs ?? 0;
  return findLeader(scene) === null && scene.atUs > lastChangeUs + STALL_TIMEOUT_US;
}

function createStopLeaderMove(run: RunStore, scene: Scene): Move {
  const leader = findLeader(scene);
  const disabled = { icon: 'stop', shortcut: 'K', extraClasses: 'idle', onClick: () => {} } as const;
  if (findScheduledStop(run) !== null) return { ...disabled, label: 'Waiting for the next “saved” …' };
  if (leader === null) return { ...disabled, label: 'No leader has a majority' };
  return {
    ...disabled,
    label: `Stop ${leader.name}, which leads`,
    extraClasses: '',
    onClick: () => stopMember(run, leader.id),
  };
}

/** Returns the button that skips ahead to a scheduled stop or to the next election. */
function createSkipMove(run: RunStore): Move {
  const scheduledStopUs = findScheduledStop(run) === null ? undefined : run.changes.value.at(-1)?.atUs;
  const onClick = (): void => {
    const { recording } = run;
    const nowUs = run.atUs.value;
    const nextElection = recording?.markers.find(({ type, atUs }) => type === 'elected' && atUs > nowUs);
    // Just after a change, the recording may end before the playback position.
    const toUs = Math.min(scheduledStopUs ?? nextElection?.atUs ?? Infinity, recording?.endUs ?? 0);
    skipCounts.set(run, (skipCounts.get(run) ?? 0) + 1);
    if (toUs > nowUs) run.seek(toUs);
    run.play();
  };
  const label = scheduledStopUs === undefined ? 'Skip to the next leader' : 'Skip to the stop, at the next “saved”';
  return { icon: 'rightMost', label, shortcut: 'N', extraClasses: '', onClick };
}

function listNames(members: Scene['members']): string {
  return new Intl.ListFormat('en-GB').format(members.map(({ name }) => name));
}
