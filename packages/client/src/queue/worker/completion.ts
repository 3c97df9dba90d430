/** Builds the ack of a job whose handler has ended it. */
import { when } from '../../store/operations.ts';
import type { QueueScope } from '../call-scope.ts';
import { countAttempts, jobExists } from '../layout/entries.ts';
import { findAddOrder, parseRecord } from '../layout/payloads.ts';
import { putResult } from '../layout/results.ts';
import { abandonChildren, hasResult, reportRemoval, reportToParent } from '../waits/endings.ts';
import type { ClaimedJob, Outcome } from './rounds.ts';

export const REMOVE: Outcome = { type: 'remove' };

/** Ends a job without a result. `error` is the stored failure that its parent gets, if any. */
export function abandon(queue: QueueScope, { entry, payload }: ClaimedJob, error?: string): Outcome {
  const reports = reportRemoval(queue, payload, queue.context.clock.wallMs(), error);
  // A job that was removed meanwhile has reported that.
  return {
    type: 'remove',
    operations: [when([jobExists(queue.keys, entry)], reports)],
    bytes: 2 * (error?.length ?? 0),
  };
}

/** `job` has all steps of the attempt. If somebody reads `result`, it must be storable as JSON. */
export function complete(queue: QueueScope, job: ClaimedJob, result: unknown): Outcome {
  const { entry, payload, storedPayload } = job;
  const { id, key, priority, workflow } = payload;
  if (workflow === undefined) return REMOVE;
  const cleanup = abandonChildren(queue, payload);
  if (!hasResult(payload)) return { type: 'remove', operations: cleanup };
  const ending = { finishedMs: queue.context.clock.wallMs(), result };
  const { origin, history: steps, receipts, keepMs } = workflow;
  const bytes = (entry.bytes ?? storedPayload.bytes.length) + 2 * JSON.stringify(ending).length;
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
      const kept = { ...facts, ...ending, expiresMs: ending.finishedMs + keepMs, value, steps, receipts };
      reports.push(...putResult(queue.keys, queue.sortKeys, origin, kept));
    }
    // A job that was cancelled meanwhile has reported that.
    return { type: 'remove', operations: [when([jobExists(queue.keys, entry)], reports), ...cleanup], bytes };
  };
  // The payload is parsed again, because the handler may have changed its value.
  const value = keepMs === undefined ? undefined : parseRecord(storedPayload).value;
  return { ...build(value), shrink: () => build(undefined) };
}
