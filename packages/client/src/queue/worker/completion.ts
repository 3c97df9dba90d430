/** Builds the ack of a job whose handler has returned. */
import { toJson } from '../../recipes/shared/arguments.ts';
import { errorText } from '../../recipes/shared/error-text.ts';
import { misuseError } from '../../support/error.ts';
import { countAttempts, jobExists } from '../layout/entries.ts';
import { findAddOrder, MAX_WORKFLOW_LENGTH, parseRecord } from '../layout/payloads.ts';
import { putResult } from '../layout/results.ts';
import { when } from '../layout/transactions.ts';
import { abandonChildren, hasResult, reportToParent } from '../waits/endings.ts';
import type { Attempt } from './attempt.ts';
import type { ClaimedJob, Outcome } from './rounds.ts';

export const REMOVE: Outcome = { type: 'remove' };

/** `job` has all steps of the attempt. Throws if somebody needs the result, and it cannot be stored. */
export function complete(attempt: Attempt, job: ClaimedJob, returned: unknown): Outcome {
  const { queue } = attempt;
  const { entry, payload, storedPayload } = job;
  const { id, key, priority, workflow } = payload;
  if (workflow === undefined) return REMOVE;
  const cleanup = abandonChildren(queue, payload);
  if (!hasResult(payload)) return { type: 'remove', operations: cleanup };
  const json = returned === undefined ? undefined : formatResult(attempt, returned);
  const ending = { finishedMs: queue.context.clock.wallMs(), result: json && JSON.parse(json) };
  const { origin, steps, keepMs } = workflow;
  const build = (value: unknown): Outcome => {
    const reports = reportToParent(queue, payload, ending);
    if (keepMs !== undefined) {
      const facts = {
        id,
        key,
        priority,
        addOrder: findAddOrder(payload),
        attempts: countAttempts(entry) + 1,
      };
      const kept = { ...facts, ...ending, expiresMs: ending.finishedMs + keepMs, value, steps };
      reports.push(...putResult(queue.keys, queue.sortKeys, origin, kept));
    }
    const bytes = (entry.bytes ?? storedPayload.bytes.length) + 2 * (json?.length ?? 0);
    // A job that was cancelled meanwhile has reported that.
    return { type: 'remove', operations: [when([jobExists(queue.keys, entry)], reports), ...cleanup], bytes };
  };
  // The payload is parsed again, because the handler may have changed its value.
  const value = keepMs === undefined ? undefined : parseRecord(storedPayload).value;
  return { ...build(value), shrink: () => build(undefined) };
}

function formatResult(attempt: Attempt, result: unknown): string {
  try {
    const json = toJson(result);
    if (json.length <= MAX_WORKFLOW_LENGTH) return json;
    const problem = `It has ${json.length} characters as JSON, and the limit is ${MAX_WORKFLOW_LENGTH}`;
    throw misuseError(`${problem}. Store it elsewhere, and return a reference to it.`);
  } catch (error) {
    const problem = 'The handler has run to its end, but its result cannot be stored, so `retry` runs it again';
    throw attempt.failFinally(misuseError(`${problem}. ${errorText(error)}`));
  }
}
