/** Implements the `replace` option of a queue's `add`. Each such call needs several requests. */
import { type RecipeContext, retryUntilAnswered, unlessAborted } from '../recipes/shared/context.ts';
import { QueueControl } from './control.ts';
import { MAX_REMOVALS_PER_TXN, mergeRemovals } from './lookup.ts';
import { type AddRequest, groupKey, type Producer } from './producer.ts';
import type { SortKeyGenerator } from './sort-keys.ts';
import { isUnchanged } from './transactions.ts';

interface PendingReplacement {
  job: AddRequest;
  /** Whether a later call may still be coalesced into this one. */
  canCoalesce: boolean;
  /** The call's result: resolves with true if no waiting job was replaced. */
  readonly isNew: Promise<boolean>;
}

export class JobReplacer {
  readonly #context: RecipeContext;
  readonly #sortKeys: SortKeyGenerator;
  readonly #producer: Producer;
  /** The latest unfinished call for each job id, and for each group. */
  readonly #lastCalls = new Map<string, PendingReplacement>();

  constructor(context: RecipeContext, sortKeys: SortKeyGenerator, producer: Producer) {
    this.#context = context;
    this.#sortKeys = sortKeys;
    this.#producer = producer;
  }

  /**
   * Adds the job, replacing any waiting jobs with its id. Resolves with true if there were none. Calls for the same id
   * or group run in order. A burst of calls for one id is coalesced, so only its last job is stored. Coalesced calls
   * share one signal, so a call with its own signal or timeout must not be coalesced.
   */
  async run(job: AddRequest, signal: AbortSignal, mayCoalesce: boolean): Promise<boolean> {
    const orderingKeys = [job.idKey, groupKey(job)].filter((key) => key !== null);
    const earlierCalls = orderingKeys.map((key) => this.#lastCalls.get(key));
    const [lastCall] = earlierCalls;
    if (
      mayCoalesce &&
      lastCall?.canCoalesce === true &&
      lastCall.job.key === job.key &&
      earlierCalls.every((other) => other === lastCall)
    ) {
      lastCall.job = job;
      await lastCall.isNew;
      return false;
    }
    const isNew = Promise.allSettled(earlierCalls.flatMap((other) => other?.isNew ?? [])).then(() => {
      pending.canCoalesce = false;
      return this.#replace(pending.job, signal);
    });
    const pending: PendingReplacement = { job, canCoalesce: mayCoalesce, isNew };
    for (const key of orderingKeys) this.#lastCalls.set(key, pending);
    const result = isNew.finally(() => {
      for (const key of orderingKeys) if (this.#lastCalls.get(key) === pending) this.#lastCalls.delete(key);
    });
    return unlessAborted(result, signal);
  }

  async #replace(job: AddRequest, signal: AbortSignal): Promise<boolean> {
    const context = this.#context;
    const control = new QueueControl(context, job.keys, this.#sortKeys);
    const idKey = job.idKey as string;
    for (;;) {
      // Every `add` with this id writes its dedup key, and the commit requires that key to be unchanged. So two
      // concurrent calls cannot both conclude that no job is waiting.
      const { entry } = await retryUntilAnswered(context, signal, () => context.store.get(idKey, { signal }));
      const { waiting } = await retryUntilAnswered(context, signal, () =>
        unlessAborted(control.find(job.id, false), signal),
      );
      if (waiting.length > MAX_REMOVALS_PER_TXN) {
        // One transaction cannot remove them all. Remove the older jobs first, and keep the newest ones until the
        // replacement is stored.
        const { conditions, operations } = mergeRemovals(waiting.slice(MAX_REMOVALS_PER_TXN));
        await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits));
        continue;
      }
      const removal = mergeRemovals(waiting);
      const conditions = [isUnchanged(idKey, entry), ...removal.conditions];
      if (await this.#producer.replace(job, { ...removal, conditions }, signal)) return waiting.length === 0;
    }
  }
}
