/** Damages the files of real members, one member at a time: a majority must keep its data. */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { isStoreName } from '@polder/server/internal';

/** In a smaller cluster, the undamaged members do not form a quorum. */
const MIN_MEMBERS = 3;

/**
 * Flips one bit in the store's file. `randomValue` selects the byte. Zero bytes are skipped, because most of them are
 * unused space. A running member sees the change, because the file is memory-mapped. Returns false if there is no store
 * yet.
 */
export function flipStoreBit(directory: string, randomValue: number): boolean {
  const name = existsSync(directory) ? readdirSync(directory).find(isStoreName) : undefined;
  const file = name === undefined ? null : openIfExists(join(directory, name));
  if (file === null) return false;
  try {
    const bytes = readFileSync(file);
    const startOffset = randomValue % Math.max(1, bytes.length);
    const distanceToNonZero = bytes.subarray(startOffset).findIndex((byte) => byte !== 0);
    const offset = distanceToNonZero >= 0 ? startOffset + distanceToNonZero : bytes.findLastIndex((byte) => byte !== 0);
    if (offset < 0) return false;
    writeSync(file, Uint8Array.of((bytes[offset] as number) ^ (1 << (randomValue % 8))), 0, 1, offset);
    return true;
  } finally {
    closeSync(file);
  }
}

/** Returns null if the file is gone: a member removes its store when it installs a snapshot. */
function openIfExists(path: string): number | null {
  try {
    return openSync(path, 'r+');
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
    throw error;
  }
}

/** Returns why a member must not be damaged now, or null. `damagedId` is the member that is still damaged, if any. */
export function findDamageBlocker(memberId: number, memberCount: number, damagedId: number | null): string | null {
  if (memberCount < MIN_MEMBERS) return `a cluster needs ${MIN_MEMBERS} members to repair one`;
  return damagedId === null || damagedId === memberId ? null : 'another member is still damaged';
}
