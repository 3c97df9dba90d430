/**
 * A rescuer returns a job to the lane that its claim list names. So before an attempt stores what an older worker would
 * misread, that list must name a guarded lane (Q22 in SPEC.md). It costs one commit in a job's life.
 */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { get, put } from '../../store/operations.ts';
import { guardListedJobs } from '../layout/claims.ts';
import { isUnchanged, readAtomically } from '../layout/transactions.ts';
import { RequestBatcher } from '../request-batcher.ts';
import type { Claim, ClaimList } from './rounds.ts';

/** The jobs of a list share its rewrites, which would otherwise conflict. */
const batchers = new WeakMap<ClaimList, RequestBatcher<number, void>>();

export function guardClaim(context: RecipeContext, { claimList, position }: Claim): Promise<void> {
  const batcher = batchers.get(claimList) ?? new RequestBatcher((positions) => rewrite(context, claimList, positions));
  batchers.set(claimList, batcher);
  return batcher.submit(position, 0);
}

async function rewrite(context: RecipeContext, list: ClaimList, positions: readonly number[]): Promise<void[]> {
  const signal = list.registration.heldKey.leaseLostSignal;
  for (;;) {
    const stored = (await readAtomically(context, signal, [get(list.key)]))[0]?.entries[0];
    // Without its list, the attempt holds no job, and its next write fails.
    if (stored === undefined) return [];
    const write = put(list.key, guardListedJobs(stored, positions));
    const { succeeded } = await retryUntilAnswered(context, signal, (limits) =>
      context.store.txn([isUnchanged(list.key, stored)], [write], [], limits),
    );
    if (succeeded) return [];
  }
}
