/**
 * The scenarios of `npm run hunt:client`: the recipes by default, and the job queue with `--export queue` or `workflows`.
 * Their faults heal. In `lasting` and `lastingQueue`, a slow link, a blocked event loop or a wrong clock lasts for the whole run. The
 * environment variable `POLDER_BUG` injects a bug, and selects the scenario that catches it.
 */
import { RECIPE_BUGS } from './bugs.ts';
import { LASTING_BUGS } from './lasting/bugs.ts';
import { lastingScenario } from './lasting/run.ts';
import { isWorkflowBug, QUEUE_BUGS } from './queue/bugs.ts';
import { lastingQueueScenario, queueScenario } from './queue/run.ts';
import { workflowScenario } from './queue/workflows/run.ts';
import { recipesScenario } from './run.ts';

const bugId = process.env['POLDER_BUG'];
const recipeBug = RECIPE_BUGS.find((bug) => bug.id === bugId);
const queueBug = QUEUE_BUGS.find((bug) => bug.id === bugId);
const lastingBug = LASTING_BUGS.find((bug) => bug.id === bugId);
if (bugId !== undefined && (recipeBug ?? queueBug ?? lastingBug) === undefined) {
  const ids = [...RECIPE_BUGS, ...LASTING_BUGS, ...QUEUE_BUGS].map((bug) => bug.id);
  throw new RangeError(`Unknown bug "${bugId}" in POLDER_BUG. Use one of: ${ids.join(', ')}.`);
}

export const queue = queueScenario(queueBug?.injection);
export const workflows = workflowScenario(queueBug?.injection);
export const lasting = lastingScenario(lastingBug?.injection);
export const lastingQueue = lastingQueueScenario();
const recipes = lastingBug === undefined ? recipesScenario(recipeBug?.injection) : lasting;
const jobs = queueBug !== undefined && isWorkflowBug(queueBug) ? workflows : queue;
export default queueBug === undefined ? recipes : jobs;
