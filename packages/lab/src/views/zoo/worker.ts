/** Web Worker that runs the simulation for a seed, or shrinks its failing run. It sends one response per request. */

import { loadBugScenario } from './bug-scenario.ts';
import { findBug } from './bugs.ts';
import type { SearchRequest, SearchResponse } from './search.ts';
import { runTrial, shrinkRun } from './trials.ts';

onmessage = async ({ data: { type, target: bugId, seed } }: MessageEvent<SearchRequest>): Promise<void> => {
  const bug = findBug(bugId);
  if (bug === undefined) throw new Error(`There is no bug "${bugId}".`);
  const bugScenario = await loadBugScenario(bug);
  const response: SearchResponse =
    type === 'try'
      ? { type: 'tried', trial: runTrial(bugScenario, bug, seed) }
      : { type: 'shrunk', shrunk: shrinkRun(bugScenario, bug, seed) };
  postMessage(response);
};
