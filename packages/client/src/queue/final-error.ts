import { ClientError } from '../support/error.ts';

/** An error that every further attempt would meet too. The attempt that fails with it dead-letters its job. */
export class FinalError extends ClientError {}

export function finalMisuseError(message: string): FinalError {
  return new FinalError('Misused', 'notApplied', message);
}
