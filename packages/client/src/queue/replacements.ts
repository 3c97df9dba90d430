/** Implements the `replace` option of a queue's `add`. Each such call needs several requests. */
import { type RecipeContext, retryUntilAnswered } from '../recipes/shared/context.ts';
import { createCallScope } from './call-scope.ts';
import { hasBegunSteps } from './entries.ts';
import { JobLookup, MAX_REMOVALS_PER_TXN, mergeRemovals } from './lookup.ts';
import type { AddRequest, Producer } from './producer.ts';
import type { SortKeyGenerator } from './sort-keys.ts';
import { isUnchanged } from './transactions.ts';

/** Adds the job in place of the earlier jobs with its id. Resolves with true if none of them was waiting. */
export async function replaceJob(
  context: RecipeContext,
  sortKeys: SortKeyGenerator,
  producer: Producer,
  job: AddRequest,
  signal: AbortSignal,
): Promise<boolean> {
  const lookup = new JobLookup(createCallScope({ context, keys: job.keys, sortKeys }, { signal }));
  const idKey = job.idKey as string;
  for (;;) {
    // Every `add` with this id writes its dedup key, and the commit requires that key to be unchanged. So two
    // concurrent calls cannot both conclude that no job is waiting.
    const { entry } = await retryUntilAnswered(context, signal, () => context.store.get(idKey, { signal }));
    const found = await retryUntilAnswered(context, signal, () => lookup.find(job.id, true));
    // A job that has begun a step runs to its end (Q15 in SPEC.md).
    const waiting = found.waiting.filter(({ view }) => !hasBegunSteps(view.trace));
    const running = found.running.filter(({ view }) => !hasBegunSteps(view.trace));
    const jobs = [
      ...waiting,
      ...running.flatMap(({ supersession }) => (supersession === null ? [] : { removal: supersession })),
    ];
    if (jobs.length > MAX_REMOVALS_PER_TXN) {
      // One transaction cannot remove them all. Remove the older jobs first, and keep the newest ones until the
      // replacement is stored.
      const { conditions, operations } = mergeRemovals(jobs.slice(MAX_REMOVALS_PER_TXN));
      await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits));
      continue;
    }
    const removal = mergeRemovals(jobs);
    const conditions = [isUnchanged(idKey, entry), ...removal.conditions];
    if ((await producer.commit([job], signal, { ...removal, conditions })) === null) return waiting.length === 0;
  }
}
