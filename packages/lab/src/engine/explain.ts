/** Explains what the members did just before a moment, using the simulator's `Account`. */
import { type ProtocolTypes, StoryRecorder, type Timeline, tell } from '@polder/core/simulation';
import { withNames } from '../run/scene.ts';

/** Number of events that the account observes before the moment, to learn the members' states. */
const BEFORE = 120;
const SENTENCES = 3;

/**
 * `timeline` must be a private copy. `changed` lists the events at which the user changed the run. Running forward from
 * an earlier event does not reapply those changes, so the account restarts at each of them.
 */
export function explain(timeline: Timeline<ProtocolTypes>, changed: readonly number[], event: number): string[] {
  const first = Math.max(0, event - BEFORE);
  const starts = [first, ...new Set(changed.filter((each) => each > first && each < event))];
  const sentences = starts.flatMap((start, i) => {
    // Seeking from the start makes the timeline load the checkpoint from after the change.
    timeline.seek(0);
    timeline.seek(start);
    const { run } = timeline;
    const account = new StoryRecorder(run);
    // Skips what happened before `start`, which the account reports on its first observation.
    account.observe();
    const known = account.steps.length;
    const end = starts[i + 1] ?? event;
    while (run.simulation.events < end && run.step());
    account.observe();
    return tell(account.steps.slice(known)).map(({ text }) => withNames(text));
  });
  return sentences.slice(-SENTENCES);
}
