import { PolderError } from '@polder/core';

const COPY_ADVICE =
  'with the version that wrote it, and copy the data to a cluster of this version with "polder copy" or "etcdctl make-mirror". ' +
  'Revisions restart there.';

/** Returns the error that explains how to migrate data of another format at `path`. */
export function unknownFormatError(path: string, storedFormat: number, currentFormat: number): PolderError {
  const advice = storedFormat < currentFormat ? `Start it ${COPY_ADVICE}` : 'A later version wrote it: use that one.';
  const problem = `${path} has format ${storedFormat}, but this version of Polder reads ${currentFormat}.`;
  return new PolderError('UnknownFormat', `${problem} ${advice}`);
}

export function olderBackupError(): PolderError {
  const problem = 'This backup is complete, but in the format of an earlier version of Polder.';
  return new PolderError('UnknownFormat', `${problem} Restore it ${COPY_ADVICE}`);
}
