/** What Polder's other packages need from this one. These names are not public, and may change in any release. */
export { type RegistersSummary, readRegistersSummary } from './storage/backup/registers-section.ts';
export { RoomChecker } from './storage/disk/free-space.ts';
export { syncDirectory, syncDirectorySync } from './storage/disk/sync-directory.ts';
export { withTemporaryFile } from './storage/disk/temporary-files.ts';
