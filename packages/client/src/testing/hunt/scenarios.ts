/**
 * The scenarios of `npm run hunt:client`: the recipes by default, and the job queue with `--export queue`. The
 * environment variable `POLDER_BUG` injects a bug, and selects the scenario that catches it.
 */
import { RECIPE_BUGS } from './bugs.ts';
import { QUEUE_BUGS } from './queue/bugs.ts';
import { queueScenario } from './queue/run.ts';
import { recipesScenario } from './run.ts';

const bugId = process.env['POLDER_BUG'];
const recipeBug = RECIPE_BUGS.find((bug) => bug.id === bugId);
const queueBug = QUEUE_BUGS.find((bug) => bug.id === bugId);
if (bugId !== undefined && (recipeBug ?? queueBug) === undefined) {
  const ids = [...RECIPE_BUGS, ...QUEUE_BUGS].map((bug) => bug.id);
  throw new RangeError(`Unknown bug "${bugId}" in POLDER_BUG. Use one of: ${ids.join(', ')}.`);
}

export const queue = queueScenario(queueBug?.injection);
export default queueBug === undefined ? recipesScenario(recipeBug?.injection) : queue;
