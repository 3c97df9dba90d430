/** Web Worker that runs the simulation for a seed, or shrinks its failing run. */

import { loadBugScenario } from './bug-scenario.ts';
import { findBug } from './bugs.ts';
import { serveSearch } from './serve-search.ts';
import { runTrial, shrinkRun } from './trials.ts';

serveSearch(async ({ type, target: bugId, seed }) => {
  const bug = findBug(bugId);
  if (bug === undefined) throw new Error(`There is no bug "${bugId}".`);
  const bugScenario = await loadBugScenario(bug);
  return type === 'try'
    ? { type: 'tried', trial: runTrial(bugScenario, bug, seed) }
    : { type: 'shrunk', shrunk: shrinkRun(bugScenario, bug, seed) };
});
