/** Reads how the children of a `fanOut` have ended. `endings.ts` writes that. */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { getWithLimits, type Operation } from '../../store/operations.ts';
import { ClientError, misuseError } from '../../support/error.ts';
import { assertInvariant } from '../invariant.ts';
import { prefixEnd, type QueueKeys } from '../layout/keys.ts';
import { MAX_WORKFLOW_LENGTH, type Wait } from '../layout/payloads.ts';
import { extractSortKey } from '../layout/sort-keys.ts';
import type { Ending } from './endings.ts';

/** A page of the largest results has 16 MB. */
const PAGE_SIZE = 250;

export function joinPrefix(keys: QueueKeys, origin: string, { children }: Wait): string {
  return `${keys.joins}${origin}/${children?.batch}/`;
}

export function countEndedChildren(keys: QueueKeys, origin: string, wait: Wait): Operation {
  return getWithLimits({ prefix: joinPrefix(keys, origin, wait) }, { limit: 1, keysOnly: true });
}

/**
 * Resolves with the results in the order of the children, or with the error that keeps the wait from ever finishing. All
 * children must have ended.
 */
export async function readJoin(
  { context, keys, signal }: { context: RecipeContext; keys: QueueKeys; signal: AbortSignal },
  origin: string,
  wait: Wait,
): Promise<{ readonly finishedMs: number; readonly results: unknown[] } | ClientError> {
  const prefix = joinPrefix(keys, origin, wait);
  const results: unknown[] = [];
  let finishedMs = wait.startedMs;
  let length = 0;
  for (let from = prefix, remaining = wait.children?.count ?? 0; remaining > 0;) {
    const span = { from, to: prefixEnd(prefix) };
    const { entries } = await retryUntilAnswered(context, signal, () =>
      context.store.range(span, { limit: PAGE_SIZE, signal }),
    );
    // The joins vanish if the job was removed, or if another attempt has finished the wait.
    if (entries.length === 0) throw new ClientError('Conflict', 'notApplied', 'This attempt no longer holds its job.');
    remaining -= entries.length;
    assertInvariant(remaining >= 0, 'Q18: each child ends once');
    for (const entry of entries) {
      const index = Number(extractSortKey(entry.key));
      const ending = entry.json<Ending>();
      if (ending.isRemoved) return removedChildError(wait, index);
      results[index] = ending.result ?? null;
      finishedMs = Math.max(finishedMs, ending.finishedMs);
      length += JSON.stringify(results[index]).length;
      from = `${entry.key}\0`;
    }
    if (length > MAX_WORKFLOW_LENGTH) return tooLargeJoinError(wait);
  }
  return { finishedMs, results };
}

export function tooLargeJoinError({ name, children }: Wait): ClientError {
  const problem = `All ${children?.count} children of "${name}" have run, but their results and the job's steps exceed ${MAX_WORKFLOW_LENGTH} characters as JSON`;
  const remedy =
    'Discard this job, because `retry` fails alike. Let children store large results, and return references';
  return misuseError(`${problem}. ${remedy}.`);
}

function removedChildError({ name, children }: Wait, index: number): ClientError {
  const problem = `The child ${children?.batch}.${index} of "${name}" was cancelled or discarded, so it has no result`;
  return new ClientError('NoResult', 'notApplied', `${problem}. Discard this job too.`);
}
