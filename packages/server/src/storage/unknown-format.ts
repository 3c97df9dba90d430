import { PolderError } from '@polder/core/internal';

/** The shared ending of two messages. It continues "Start the member" or "Restore it". */
const COPY_ADVICE =
  'with the version that wrote it, and copy the data to a cluster of this version with "polder copy" or "etcdctl make-mirror". ' +
  'The copy does not preserve revisions.';

/** Returns the error for data at `path` that has an unsupported format. The message explains how to migrate. */
export function unknownFormatError(path: string, storedFormat: number, currentFormat: number): PolderError {
  const advice =
    storedFormat < currentFormat ? `Start the member ${COPY_ADVICE}` : 'A later version wrote it: upgrade Polder.';
  const problem = `${path} has format ${storedFormat}, but this version of Polder reads ${currentFormat}.`;
  return new PolderError('UnknownFormat', `${problem} ${advice}`);
}

export function olderBackupError(): PolderError {
  const problem = 'This backup is complete, but in the format of an earlier version of Polder.';
  return new PolderError('UnknownFormat', `${problem} Restore it ${COPY_ADVICE}`);
}
