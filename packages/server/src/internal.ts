/** What Polder's other packages need. These names are not public, and may change in any release. */
export type { MemberConfig } from './embed/member/member.ts';
export { resetPassword } from './embed/member/reset-password.ts';
export { readBackup } from './storage/backup/backup.ts';
export { writeEtcdFile } from './storage/backup/etcd-file.ts';
export { type RegistersSummary, readRegistersSummary } from './storage/backup/registers-section.ts';
export { realFileSystem } from './storage/disk/file-system.ts';
export { RoomChecker } from './storage/disk/free-space.ts';
export { syncDirectory, syncDirectorySync } from './storage/disk/sync-directory.ts';
export { withTemporaryFile } from './storage/disk/temporary-files.ts';
export { LmdbStorage } from './storage/lmdb-storage.ts';
export { restoreMember } from './storage/restore/restore-member.ts';
export { isStoreName } from './storage/store-name.ts';
export type { LinkRule } from './transport/link-faults.ts';
