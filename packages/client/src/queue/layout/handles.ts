/**
 * A handle names one job, although several may share an id. It holds the job's storage key and a revision of that key,
 * so that it never matches a later job under the same key. Handles are derived from the store, and never stored.
 */
import { checkName } from '../../recipes/shared/arguments.ts';
import type { JobReference } from '../../store/types.ts';
import { misuseError } from '../../support/error.ts';

export interface Handle {
  /** Whether the key is a dead letter, or the payload of a waiting or running job. */
  readonly type: 'failed' | 'payload';
  /** The create revision of the key, which steps and messages rewrite. */
  readonly revision: number;
  /** The key without its prefix. */
  readonly path: string;
}

export function formatHandle({ type, revision, path }: Handle): string {
  return `${type}:${revision}:${path}`;
}

/** Returns the id or the handle that a caller has passed. */
export function parseJobReference(job: JobReference): string | Handle {
  if (typeof job !== 'object' || job === null) {
    checkName(job, 'A job');
    return job;
  }
  const match = typeof job.handle === 'string' ? /^(failed|payload):(\d+):(.*)$/s.exec(job.handle) : null;
  if (match === null)
    throw misuseError(
      'The job has no valid handle. Pass an id, or a job that waiting(), running(), failed() or get() has returned.',
    );
  const [, type, revision, path = ''] = match;
  return { type: type as Handle['type'], revision: Number(revision), path };
}
