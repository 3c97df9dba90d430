/** Explains what the members did just before a given event, using the simulator's `StoryRecorder`. */

import { type ProtocolTypes, StoryRecorder, type Timeline } from '@polder/core/simulation';
import { narrateStory } from '@polder/core/simulation/internal';
import { replaceIdsWithNames } from '../run/scene.ts';

/** Number of earlier events to replay, so that the recorder learns the members' states. */
const LOOKBACK_EVENTS = 120;
const MAX_SENTENCES = 3;

/**
 * Returns a few sentences about the steps before `event`. `timeline` must be a private copy. `changeEvents` lists the
 * events at which the user changed the run. Running forward from an earlier event does not reapply those changes, so
 * the recorder restarts at each of them.
 */
export function explain(timeline: Timeline<ProtocolTypes>, changeEvents: readonly number[], event: number): string[] {
  const firstEvent = Math.max(0, event - LOOKBACK_EVENTS);
  const segmentStarts = [firstEvent, ...new Set(changeEvents.filter((each) => each > firstEvent && each < event))];
  const sentences = segmentStarts.flatMap((start, i) => {
    // Seeking from event 0 makes the timeline load the checkpoint that was taken after the change.
    timeline.seek(0);
    timeline.seek(start);
    const { run } = timeline;
    const recorder = new StoryRecorder(run);
    // Skips what happened before `start`, which the recorder reports on its first observation.
    recorder.observe();
    const skippedSteps = recorder.steps.length;
    const end = segmentStarts[i + 1] ?? event;
    while (run.simulation.events < end && run.step());
    recorder.observe();
    return narrateStory(recorder.steps.slice(skippedSteps)).map(({ text }) => replaceIdsWithNames(text));
  });
  return sentences.slice(-MAX_SENTENCES);
}
