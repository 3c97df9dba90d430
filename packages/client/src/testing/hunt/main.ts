/**
 * `npm run hunt:client -- --seeds 1000 --from 1`: runs the recipes under many seeds and prints each seed that fails. With `--queue`, it
 * runs the job queue instead, and a single seed also prints its trace.
 */
import { parseArgs } from 'node:util';
import { MISTAKES } from './mistakes.ts';
import { QUEUE_MISTAKES } from './queue/mistakes.ts';
import { runQueueSeed } from './queue/run.ts';
import { runSeed } from './run.ts';

/** Lines of its trace that a violation prints when several seeds run. */
const TRACE_TAIL = 20;

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    queue: { type: 'boolean', default: false },
    mistake: { type: 'string' },
  },
});
const [seeds, from] = [Number(values.seeds), Number(values.from)];
if (!Number.isSafeInteger(seeds) || !Number.isSafeInteger(from) || seeds < 1 || from < 0) {
  console.error('--seeds and --from are whole numbers, such as --seeds 1000 --from 1.');
  process.exit(2);
}
const mistakes = [...MISTAKES, ...QUEUE_MISTAKES];
const mistake = mistakes.find(({ id }) => id === values.mistake);
if (values.mistake !== undefined && mistake === undefined) {
  console.error(`--mistake is one of these:\n${mistakes.map(({ id }) => id).join('\n')}`);
  process.exit(2);
}
const isQueue = mistake === undefined ? values.queue : 'invariant' in mistake;

/** Runs a seed, and prints what it violates. */
async function run(seed: number): Promise<{ readonly hash: string; readonly hasFailed: boolean }> {
  if (isQueue) {
    const { hash, scenario, violation, trace } = await runQueueSeed(seed, mistake?.sabotage);
    if (violation !== null || seeds === 1) {
      console.log([JSON.stringify(scenario), ...trace().slice(seeds === 1 ? 0 : -TRACE_TAIL)].join('\n'));
    }
    if (violation !== null)
      console.log(`seed ${seed} (hash ${hash}) violates ${violation.invariant}: ${violation.message}`);
    return { hash, hasFailed: violation !== null };
  }
  const { hash, violation } = await runSeed(seed, mistake?.sabotage);
  if (violation !== null)
    console.log(`seed ${seed} (hash ${hash}) breaks "${violation.invariant}": ${violation.message}`);
  return { hash, hasFailed: violation !== null };
}

// Stack traces take an eighth of the time. They are there when a single seed runs again.
if (seeds > 1) Error.stackTraceLimit = 0;
const begun = performance.now();
let [done, failures, lastHash] = [0, 0, ''];
for (let seed = from; seed < from + seeds; seed++) {
  const { hash, hasFailed } = await run(seed);
  done++;
  lastHash = hash;
  if (hasFailed) failures++;
  if (hasFailed && mistake !== undefined) break;
  if (done % 500 === 0 && done < seeds) console.log(`${done} seeds, ${failures} violations`);
}
const seconds = Math.round((performance.now() - begun) / 1_000);
const only = done === 1 ? `, hash ${lastHash}` : '';
console.log(`${done} seeds from ${from}, ${failures} violations, ${seconds} s${only}`);
process.exitCode = failures === 0 ? 0 : 1;
