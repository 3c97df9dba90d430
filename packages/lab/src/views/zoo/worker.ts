/** Web Worker that runs and shrinks seeds. It sends one response per request. */

import { loadBugScenario } from './bug-scenario.ts';
import { findBug } from './bugs.ts';
import type { ToSearch, ToSearcher } from './search.ts';
import { runTrial, shrinkRun } from './trials.ts';

onmessage = async ({ data: { type, bug: id, seed } }: MessageEvent<ToSearcher>): Promise<void> => {
  const bug = findBug(id);
  if (bug === undefined) throw new Error(`There is no bug "${id}".`);
  const bugScenario = await loadBugScenario(bug);
  const response: ToSearch =
    type === 'try'
      ? { type: 'tried', trial: runTrial(bugScenario, bug, seed) }
      : { type: 'shortened', short: shrinkRun(bugScenario, bug, seed) };
  postMessage(response);
};
