/** How an attempt ends whose handler has met a failure (Q20 and Q21 in SPEC.md). */
import { errorText } from '../../recipes/shared/error-text.ts';
import { FinalError } from '../final-error.ts';
import type { Workflow } from '../layout/workflows.ts';
import type { AttemptEnd, FailedEnd } from './attempt-end.ts';
import type { Calls, StoredFailureError } from './calls.ts';

/** The first error that is not stored. The handler may catch it, but no step starts afterwards, and the attempt fails. */
export interface UnstoredFailure {
  readonly error: unknown;
  /** The call that has failed, if any. */
  readonly name: string | undefined;
  /** Whether the handler has gone on, instead of throwing the error. */
  isHidden: boolean;
}

export function explainFailure({ error, name, isHidden }: UnstoredFailure): FailedEnd {
  if (!isHidden || name === undefined || error instanceof FinalError) return { type: 'failed', error };
  const rule = `The step "${name}" threw, which fails the attempt and starts no further step, even if the handler catches the error`;
  const remedy = 'To go on, let the step return a refusal as a value, or give it the option attempts';
  return { type: 'failed', error, explanation: `${rule}. ${remedy}. Its error: ${errorText(error)}` };
}

/**
 * A handler that throws `Cancelled` removes its job. But if it had caught another failure before, the cancellation may have
 * cut short the `catch` that undoes its steps. The history looks the same if the handler had only ignored that failure, so
 * neither going on nor removing the job is safe, and an operator decides.
 */
export function endCancelled(error: StoredFailureError, { history }: Workflow, calls: Calls): AttemptEnd {
  const caught = history.findLast(({ failure }) => failure !== undefined && failure.code !== 'Cancelled');
  const cancelled = calls.listUnanswered('Cancelled');
  if (caught === undefined || cancelled.length === 0) return { type: 'abandoned', error };
  const names = cancelled.map(({ name }) => `"${name}"`).join(' and ');
  const problem = `The job was cancelled at ${names}, after it had caught the failure of "${caught.name}"`;
  // To make a `fanOut` again would repeat those of its children that have completed.
  const mayGoOn = cancelled.every(({ failure }) => failure?.missingChildren === undefined);
  const remedy = mayGoOn
    ? 'If so, retry the job, which goes on without the cancellation. Otherwise discard it'
    : 'Its children were cancelled, so finish their work yourself, and discard the job';
  const explanation = `${problem}. It may have been undoing its steps. ${remedy}. To decide that in the handler, catch Cancelled.`;
  return { type: 'failed', error, explanation, forgottenCalls: mayGoOn ? cancelled : [] };
}
