/** `queue.result` (Q19 in SPEC.md). */
import type { Entry } from '../../store/types.ts';
import { abortError } from '../../support/deadline.ts';
import { ClientError } from '../../support/error.ts';
import { parseDeadLetter } from '../layout/dead-letters.ts';
import { type JobCall, readRecordsOf } from './records.ts';

export async function awaitResult(call: JobCall): Promise<unknown> {
  const subject = `The job ${JSON.stringify(call.id)}`;
  for (;;) {
    const { unfinished, kept, revision } = await readRecordsOf(call);
    if (kept !== undefined) return kept.result;
    const [job] = unfinished;
    if (job === undefined) {
      const reasons = 'It does not exist, was removed or added without keepResult, or its result has expired';
      throw new ClientError('NoResult', 'notApplied', `${subject} has no result. ${reasons}.`);
    }
    if (job.path === null) {
      const { error } = parseDeadLetter(job.stored);
      throw new ClientError('JobFailed', 'notApplied', `${subject} is dead-lettered, and can be retried: ${error}`);
    }
    if (job.workflow.keepMs === undefined)
      throw new ClientError('NoResult', 'notApplied', `${subject} keeps no result. Add it with the option keepResult.`);
    await awaitDeletion(call, job.stored, revision);
  }
}

/** Every end of a job deletes its payload. It also resolves if changes may have been missed. */
async function awaitDeletion({ context, signal }: JobCall, { key }: Entry, revision: number): Promise<void> {
  try {
    for await (const { type } of context.store.watch(key, { from: revision + 1, signal }))
      if (type === 'delete') return;
  } catch (error) {
    if (!signal.aborted && !(error instanceof ClientError && error.code === 'Compacted')) throw error;
  }
  if (signal.aborted) throw abortError(signal);
}
