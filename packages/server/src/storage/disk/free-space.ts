/** Measures free disk space, and keeps large temporary files from using all of it. */
import { statfs } from 'node:fs/promises';
import { PolderError } from '@polder/core';

export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/**
 * Writes are rejected when free space falls below this (or below 5% on a small disk). Elections, deletions and
 * compactions still need space.
 */
export const RESERVE_BYTES = 64 * 1024 * 1024;
/** The space that a temporary file always leaves for the log. */
const MARGIN_BYTES = 1024 * 1024;

export async function readDiskSpace(directory: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}

export function computeReserveBytes({ totalBytes }: DiskSpace): number {
  return Math.min(RESERVE_BYTES, totalBytes / 20);
}

/**
 * Throws `ENOSPC` unless `bytes` more of a temporary file fit. With `keepsReserve`, they must also stay well clear of
 * the level at which a member rejects writes.
 */
export async function checkRoom(directory: string, bytes: number, keepsReserve = false): Promise<void> {
  // Not all file systems report their size.
  const space = await readDiskSpace(directory).catch(() => null);
  if (space === null || space.totalBytes === 0) return;
  const neededBytes = bytes + MARGIN_BYTES + (keepsReserve ? Math.ceil(1.5 * computeReserveBytes(space)) : 0);
  if (space.freeBytes >= neededBytes) return;
  throw new PolderError(
    'ENOSPC',
    `ENOSPC: no space left in ${directory} (${space.freeBytes} bytes free, at least ${neededBytes} needed)`,
  );
}
