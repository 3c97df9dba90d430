/** Replays a trace, a seed or the user's changes, and records the run's events for display. */
import { type ProtocolTypes, type Run, StoryRecorder, type StoryStep, Timeline } from '@polder/core/simulation';
import { loadEngine, prepareRun } from '../../engine/prepare-run.ts';
import { ONLY_ELECTION_SAFETY } from '../../engine/raft.ts';
import { RecordedRun, type RecorderSlot, reapply } from '../../engine/recorded-run.ts';
import type { TimedChange } from '../../run/changes.ts';
import type { Setup } from '../../run/setup.ts';
import type { PostToView } from './opened-file.ts';
import type { ReplayedRun } from './replayed-run.ts';

export interface ReplayRequest {
  readonly setup: Setup;
  /** The path of the user's own scenario, or null. */
  readonly scenarioPath: string | null;
  /** The user's changes to the run. */
  readonly changes: readonly TimedChange[];
  /** The time at which to stop if the run has not ended, or null. */
  readonly untilUs: number | null;
}

const EVENTS_PER_PROGRESS_UPDATE = 500;

type AnyRun = Run<ProtocolTypes>;

export async function replay(
  { setup, scenarioPath, changes, untilUs }: ReplayRequest,
  postToView: PostToView,
): Promise<Omit<ReplayedRun, 'name' | 'broken'>> {
  const engine = await loadEngine(setup, scenarioPath);
  const recorderSlot: RecorderSlot = { recorder: null };
  const { createRun, adapter } = await prepareRun(setup, engine, () => recorderSlot.recorder);
  const recordedRun = new RecordedRun(new Timeline(createRun), recorderSlot, adapter);
  for (const { atUs, change } of changes) {
    advanceToChange(recordedRun, atUs);
    recordedRun.applyChange(atUs, change);
  }
  const run = createRun();
  const storyRecorder = new StoryRecorder(run);
  for (const appliedChange of recordedRun.changes) {
    advance(run, postToView, ({ simulation }) => simulation.events >= appliedChange.eventIndex);
    reapply(run, appliedChange);
  }
  advance(run, postToView, ({ simulation }) => untilUs !== null && simulation.nowUs >= untilUs);
  storyRecorder.observe();
  const { violation, clients, simulation } = run;
  const steps: readonly StoryStep[] = storyRecorder.steps;
  return {
    members: simulation.size,
    steps,
    history: clients?.history ?? [],
    violation,
    unplayed: run.report().unplayed,
    ...(setup.variant === undefined ? {} : { checkedRules: [...ONLY_ELECTION_SAFETY] }),
  };
}

/**
 * Advances to the time of a user's change exactly as the original run did, so that the change is applied after the same
 * event.
 */
function advanceToChange(recordedRun: RecordedRun, atUs: number): void {
  while (!recordedRun.isOver && recordedRun.endUs <= atUs) recordedRun.run(atUs + 1, EVENTS_PER_PROGRESS_UPDATE);
}

function advance(run: AnyRun, postToView: PostToView, shouldStop: (run: AnyRun) => boolean): void {
  for (let events = 1; !shouldStop(run) && run.step(); events++) {
    if (events % EVENTS_PER_PROGRESS_UPDATE === 0) postToView({ type: 'progress', text: 'Replaying', fraction: null });
  }
}
