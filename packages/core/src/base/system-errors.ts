/** Decides what an error of the operating system or of a storage library means for a member. */

export type SystemErrorClass =
  /** Descriptors or memory have run out. The member waits and retries. */
  | 'noResources'
  /** The member hands over leadership, and resumes when there is room. */
  | 'noSpace'
  /** The read is repeated once. A second failure is reported with the code `Unreadable`, which is damage. */
  | 'failedRead'
  /** The member repairs itself from its peers. */
  | 'damage'
  /** The member stops. The kernel may have dropped the unwritten pages, so that a second sync would falsely succeed. */
  | 'failedSync'
  /** The member stops. */
  | 'other';

export type Shortage = Extract<SystemErrorClass, 'noResources' | 'noSpace'>;

const SYNC_OPERATIONS = ['sync', 'syncDirectory', 'fsync', 'fdatasync'];
const NO_RESOURCES_CODES = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'SQLITE_NOMEM'];
const NO_SPACE_CODES = ['ENOSPC', 'EDQUOT', 'SQLITE_FULL'];
const DAMAGE_CODES = ['Unreadable', 'CorruptStore', 'SQLITE_CORRUPT', 'SQLITE_NOTADB'];

/** `operation` is the type of a `DiskOperation`, or the name of a system call. */
export function classifySystemError(code: string, operation: string): SystemErrorClass {
  if (SYNC_OPERATIONS.includes(operation)) return 'failedSync';
  if (NO_RESOURCES_CODES.includes(code)) return 'noResources';
  if (NO_SPACE_CODES.includes(code)) return 'noSpace';
  if (DAMAGE_CODES.includes(code)) return 'damage';
  return code === 'EIO' && operation === 'read' ? 'failedRead' : 'other';
}

/** Whether the failed operation may succeed later. */
export function isShortage(errorClass: SystemErrorClass | null): errorClass is Shortage {
  return errorClass === 'noResources' || errorClass === 'noSpace';
}

/** Returns the code under which a member reports the error, and what its operator should do. */
export function explainSystemError(errorClass: SystemErrorClass | null): { code: string; remedy: string } {
  if (errorClass === 'noSpace') return { code: 'DiskFull', remedy: 'Free some space' };
  if (errorClass === 'noResources')
    return { code: 'OutOfResources', remedy: 'Raise the limit of open files or memory, or reduce the load' };
  return { code: 'DiskError', remedy: 'Check the disk' };
}
