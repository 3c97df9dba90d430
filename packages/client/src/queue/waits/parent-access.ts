/**
 * A child's ack writes into its parent's queue. Without that permission the whole round would fail, and end the worker
 * (Q10 in SPEC.md), so the worker asks before it runs the child.
 */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { put } from '../../store/operations.ts';
import { ClientError } from '../../support/error.ts';
import { QueueKeys } from '../layout/keys.ts';

export class ParentAccess {
  readonly #context: RecipeContext;
  readonly #writableQueues = new Set<string>();

  constructor(context: RecipeContext, ownQueue: string) {
    this.#context = context;
    this.#writableQueues.add(ownQueue);
  }

  isKnownWritable(queue: string): boolean {
    return this.#writableQueues.has(queue);
  }

  /** Resolves with the refusal, or with null if there is none. Any other failure is left for the ack to meet. */
  async findRefusal(queue: string, signal: AbortSignal): Promise<ClientError | null> {
    const { joins, checks, failedChildren, root } = new QueueKeys(queue);
    // These writes never run, but the store checks the permissions of both branches.
    const writes = [joins, checks, failedChildren].map((prefix) => put(`${prefix}probe`, ''));
    try {
      await retryUntilAnswered(this.#context, signal, (limits) => this.#context.store.txn([], [], writes, limits));
      this.#writableQueues.add(queue);
      return null;
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'PermissionDenied') return null;
      const problem = `This child has not run, because its worker may not write into its parent's queue ${JSON.stringify(queue)}`;
      const message = `${problem}. Grant it write permission under ${root}, and retry the job.`;
      return new ClientError('PermissionDenied', 'notApplied', message, { cause: error });
    }
  }
}
