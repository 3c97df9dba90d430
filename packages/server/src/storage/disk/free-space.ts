/** Measures free disk space, and keeps large temporary files from using all of it. */
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';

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
/** Limits on what is written between two measurements. Other writers use the same spare space meanwhile. */
const MAX_UNCHECKED_BYTES = 8 * 1024 * 1024;
const MAX_UNCHECKED_FRACTION = 1 / 64;

export async function readDiskSpace(directory: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}

export function computeReserveBytes({ totalBytes }: DiskSpace): number {
  return Math.min(RESERVE_BYTES, totalBytes / 20);
}

/**
 * Throws `ENOSPC` unless `bytes` more of a temporary file fit. With `keepsReserve`, they must also stay well clear of
 * the level at which a member rejects writes. Returns how many further bytes would fit.
 */
export async function checkRoom(directory: string, bytes: number, keepsReserve = false): Promise<number> {
  // Not all file systems report their size.
  const space = await readDiskSpace(directory).catch(() => null);
  if (space === null || space.totalBytes === 0) return Infinity;
  const neededBytes = bytes + MARGIN_BYTES + (keepsReserve ? Math.ceil(1.5 * computeReserveBytes(space)) : 0);
  if (space.freeBytes >= neededBytes) return space.freeBytes - neededBytes;
  throw new PolderError(
    'ENOSPC',
    `ENOSPC: no space left in ${directory} (${space.freeBytes} bytes free, at least ${neededBytes} needed)`,
  );
}

/** Throws unless a small file can be written. Free space does not show a user's quota, or a lack of inodes. */
export async function checkWritable(directory: string): Promise<void> {
  await checkRoom(directory, 0);
  const path = join(directory, 'write-probe.tmp');
  try {
    await writeFile(path, new Uint8Array(4_096), { flush: true });
  } finally {
    await rm(path, { force: true });
  }
}

/** `checkRoom` for the chunks of one file. It measures rarely on an empty disk, and for each chunk on a nearly full one. */
export class RoomChecker {
  readonly #directory: string;
  readonly #keepsReserve: boolean;
  #allowanceBytes = 0;

  constructor(directory: string, keepsReserve = false) {
    this.#directory = directory;
    this.#keepsReserve = keepsReserve;
  }

  async check(bytes: number): Promise<void> {
    this.#allowanceBytes -= bytes;
    if (this.#allowanceBytes >= 0) return;
    const spareBytes = await checkRoom(this.#directory, bytes, this.#keepsReserve);
    this.#allowanceBytes = Math.min(MAX_UNCHECKED_BYTES, spareBytes * MAX_UNCHECKED_FRACTION);
  }
}
