/** Tells what the members did just before a moment, in the words of the simulator's account. */
import { type ProtocolTypes, StoryRecorder, type Timeline, tell } from '@polder/core/simulation';
import { withNames } from '../run/scene.ts';

/** Number of events that the account watches before the moment. It needs some to know the members' states. */
const BEFORE = 120;
const SENTENCES = 3;

/**
 * `timeline` is a copy that nobody else uses. `changed` are the events at which people changed the run: running on from
 * an earlier event does not repeat their changes, so the account begins again there.
 */
export function explain(timeline: Timeline<ProtocolTypes>, changed: readonly number[], event: number): string[] {
  const first = Math.max(0, event - BEFORE);
  const starts = [first, ...new Set(changed.filter((each) => each > first && each < event))];
  const sentences = starts.flatMap((start, i) => {
    // Coming from the beginning, the timeline loads the run as it was after the change.
    timeline.seek(0);
    timeline.seek(start);
    const { run } = timeline;
    const account = new StoryRecorder(run);
    // What happened before is new to it, but not to us.
    account.observe();
    const known = account.steps.length;
    const end = starts[i + 1] ?? event;
    while (run.simulation.events < end && run.step());
    account.observe();
    return tell(account.steps.slice(known)).map(({ text }) => withNames(text));
  });
  return sentences.slice(-SENTENCES);
}
