import { PolderError } from '@polder/core';

const COPY_ADVICE =
  'with the version that wrote it, and copy the data to a cluster of this version with "polder copy" or "etcdctl make-mirror". ' +
  'Revisions restart there.';

/** Returns the error that explains how to migrate data of another format at `path`. */
export function unknownFormatError(path: string, found: number, current: number): PolderError {
  const advice = found < current ? `Start it ${COPY_ADVICE}` : 'A later version wrote it: use that one.';
  const what = `${path} has format ${found}, but this version of Polder reads ${current}.`;
  return new PolderError('UnknownFormat', `${what} ${advice}`);
}

export function olderBackupError(): PolderError {
  const what = 'This backup is complete, but in the format of an earlier version of Polder.';
  return new PolderError('UnknownFormat', `${what} Restore it ${COPY_ADVICE}`);
}
