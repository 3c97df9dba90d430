import {
  Account,
  type AccountStep,
  essenceOf,
  hasDeeds,
  type ProtocolTypes,
  type Run,
  type Scenario,
  type Trace,
} from '@polder/core/simulator';
import { play } from './run.ts';

/** The story of a run that was not shrunk can be as long as the run. Only its end is kept. */
const MAX_STEPS = 2_000;
/** Of longer runs, pages contain only the story. */
const MAX_STEPS_ON_PAGE = 20_000;

/** What happened in a run. */
export interface Told {
  /** What the violation depends on. Empty if there is none. */
  readonly story: readonly AccountStep[];
  /** Everything that happened, or the story if that is too much. */
  readonly steps: readonly AccountStep[];
}

/** Runs a seed or a trace again, and tells what happened. */
export async function tellRun<T extends ProtocolTypes>(
  scenario: Scenario<T>,
  seed: number,
  trace?: Trace,
): Promise<Told> {
  let account: Account<T> | null = null;
  const onBegin = (run: Run<T>): void => {
    account = new Account(run);
  };
  const { violation } = await play(scenario, seed, { onBegin, ...(trace === undefined ? {} : { trace }) });
  const told = account as Account<T> | null;
  if (violation === null || told === null) return { story: [], steps: [] };
  told.observe();
  const { steps } = told;
  // What a program repeats is only counted, and the beginning of an endless repetition has its cause.
  const story = essenceOf(steps).slice(hasDeeds(steps) ? -MAX_STEPS_ON_PAGE : -MAX_STEPS);
  return { story, steps: steps.length > MAX_STEPS_ON_PAGE ? story : steps };
}
