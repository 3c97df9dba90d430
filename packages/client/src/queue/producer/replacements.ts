/** Implements the `replace` option of a queue's `add`. Each batch of such calls needs several requests. */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { del, get } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import { createCallScope } from '../call-scope.ts';
import { type FoundJobs, JobLookup, MAX_REMOVALS_PER_TXN, mergeRemovals } from '../control/lookup.ts';
import { buildDeadLetterReads, findDeadLetterOrder, parseDeadLetter } from '../layout/dead-letters.ts';
import { findAddOrder, hasBegunSteps } from '../layout/payloads.ts';
import { resultPrefix } from '../layout/results.ts';
import type { SortKeyGenerator } from '../layout/sort-keys.ts';
import { isUnchanged, readAtomically, takeBatch } from '../layout/transactions.ts';
import type { AddRequest, Producer } from './producer.ts';

/** Leaves room for the nested operations within a transaction's limit of 128. */
const MAX_CONDITIONS = 84;
/** The conditions that `Producer` adds for a job with a group. */
const GROUP_CONDITIONS = 1;

/**
 * Adds jobs of one queue, which have different ids, in place of the earlier jobs with those ids. It commits as many of
 * the leading jobs as fit into one transaction, and at least one. The result has an item for each of those, which is
 * true if no job with its id was waiting.
 */
export async function replaceJobs(
  context: RecipeContext,
  sortKeys: SortKeyGenerator,
  producer: Producer,
  batch: readonly AddRequest[],
  signal: AbortSignal,
): Promise<boolean[]> {
  const { keys } = batch[0] as AddRequest;
  const lookup = new JobLookup(createCallScope({ context, keys, sortKeys }, { signal }));
  // Each conflict halves the batch, because one busy job must not hold up the others for ever.
  for (let jobs = batch; ; jobs = jobs.slice(0, Math.ceil(jobs.length / 2))) {
    // Every `add` with an id writes its dedup key, and the commit requires that key to be unchanged. So two concurrent
    // calls cannot both conclude that no job is waiting.
    const reads = jobs.flatMap(({ id, idKey }) => [get(idKey as string), ...buildDeadLetterReads(keys, id)]);
    const results = [...(await readAtomically(context, signal, reads))];
    const found = await retryUntilAnswered(context, signal, () =>
      lookup.findAll(
        jobs.map(({ id }) => id),
        true,
      ),
    );
    const plans = jobs.map((job) => {
      const [[idEntry] = [], ...deadLetters] = results
        .splice(0, reads.length / jobs.length)
        .map(({ entries }) => entries);
      const { replaced, isNew } = selectReplaced(found.get(job.id) as FoundJobs);
      const { conditions, operations } = mergeRemovals(replaced);
      const isIdUnchanged = isUnchanged(job.idKey as string, idEntry);
      const excess = replaced.slice(MAX_REMOVALS_PER_TXN);
      // An earlier job's result must not pass for that of the new job.
      const deleteResults = del({ prefix: resultPrefix(keys, job.id) });
      return {
        job: placeAfterSurvivors(job, found.get(job.id) as FoundJobs, deadLetters.flat()),
        isNew,
        excess,
        conditions: [isIdUnchanged, ...conditions],
        operations: [...operations, deleteResults],
      };
    });
    const crowded = plans.find(({ excess }) => excess.length > 0);
    if (crowded !== undefined) {
      // One transaction cannot remove them all. Remove the older jobs first, and keep the newest ones until the
      // replacement is stored.
      const { conditions, operations } = mergeRemovals(crowded.excess);
      await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits));
      continue;
    }
    const taken = takeBatch(plans, ({ conditions }) => conditions.length + GROUP_CONDITIONS, MAX_CONDITIONS);
    const replacement = {
      conditions: taken.flatMap(({ conditions }) => conditions),
      operations: taken.flatMap(({ operations }) => operations),
    };
    const ended = await producer.commit(
      taken.map(({ job }) => job),
      signal,
      replacement,
    );
    if (ended.size > 0) return taken.map(({ isNew }) => isNew);
  }
}

/** The new job must count as the newest, even if its producer's clock is behind, or an earlier job was due later. */
function placeAfterSurvivors(
  job: AddRequest,
  { waiting, running }: FoundJobs,
  deadLetters: readonly Entry[],
): AddRequest {
  const views = [...waiting.filter(({ view }) => hasBegunSteps(view)), ...running].map(({ view }) => view);
  const orders = [
    ...views.map((view) => findAddOrder(view)),
    ...deadLetters.map(parseDeadLetter).map(findDeadLetterOrder),
  ];
  const last = orders.sort().at(-1) ?? '';
  return last < job.sortKey ? job : { ...job, addOrder: `${last}+` };
}

/** A job that has begun a step runs to its end (Q15 in SPEC.md). */
function selectReplaced(found: FoundJobs): { replaced: Parameters<typeof mergeRemovals>[0]; isNew: boolean } {
  const waiting = found.waiting.filter(({ view }) => !hasBegunSteps(view));
  const running = found.running.flatMap(({ view, supersession }) =>
    supersession === null || hasBegunSteps(view) ? [] : { removal: supersession },
  );
  return { replaced: [...waiting, ...running], isNew: waiting.length === 0 };
}
