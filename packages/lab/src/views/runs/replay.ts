/** Runs a trace, a seed or what people did on the page again, and notes what happens. */
import { type ProtocolTypes, type Run, StoryRecorder, type StoryStep, Timeline } from '@polder/core/simulation';
import { beginning, engineOf } from '../../engine/beginning.ts';
import { Lane, type Listening, repeat } from '../../engine/lane.ts';
import type { TimedChange } from '../../run/changes.ts';
import type { Setup } from '../../run/setup.ts';
import type { Tell } from './opened.ts';
import type { Told } from './told.ts';

export interface Replayed {
  readonly setup: Setup;
  /** Where the code of people's own scenario is, or null. */
  readonly code: string | null;
  /** What people did in the run. */
  readonly changes: readonly TimedChange[];
  /** Where the run ends unless it ends by itself before, or null. */
  readonly untilUs: number | null;
}

const EVENTS_BETWEEN_NEWS = 500;

type AnyRun = Run<ProtocolTypes>;

export async function replay(
  { setup, code, changes, untilUs }: Replayed,
  tell: Tell,
): Promise<Omit<Told, 'name' | 'broken'>> {
  const engine = await engineOf(setup, code);
  const listening: Listening = { recorder: null };
  const { begin, language } = await beginning(setup, engine, () => listening.recorder);
  const lane = new Lane(new Timeline(begin), listening, language);
  for (const { atUs, change } of changes) {
    reach(lane, atUs);
    lane.change(atUs, change);
  }
  const run = begin();
  const account = new StoryRecorder(run);
  for (const deed of lane.deeds) {
    advance(run, tell, ({ simulation }) => simulation.events >= deed.event);
    repeat(run, deed);
  }
  advance(run, tell, ({ simulation }) => untilUs !== null && simulation.nowUs >= untilUs);
  account.observe();
  const { violation, clients, simulation } = run;
  const steps: readonly StoryStep[] = account.steps;
  return {
    members: simulation.size,
    steps,
    history: clients?.history ?? [],
    violation,
    unplayed: run.report().unplayed,
  };
}

/** The engine has made each change after the last event that was known at its time. */
function reach(lane: Lane, atUs: number): void {
  while (!lane.isOver && lane.endUs <= atUs) lane.run(atUs + 1, EVENTS_BETWEEN_NEWS);
}

function advance(run: AnyRun, tell: Tell, isReached: (run: AnyRun) => boolean): void {
  for (let events = 1; !isReached(run) && run.step(); events++) {
    if (events % EVENTS_BETWEEN_NEWS === 0) tell({ type: 'progress', text: 'Running it again', share: null });
  }
}
