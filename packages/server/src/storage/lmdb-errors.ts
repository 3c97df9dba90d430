/** Translates LMDB's errors into actionable errors. */

import { dirname } from 'node:path';
import { type DiskResult, explainSystemError, PolderError } from '@polder/core/internal';
import { corruptStoreError, isCorruptStore } from '@polder/core/kv/internal';
import { abortError, isError, OperationError } from '../base/errors.ts';
import { classifyError, fatalSystemError, toStoreFailure } from '../base/system-errors.ts';
import { readDiskSpace } from './disk/free-space.ts';

/**
 * With less free space than this, a failed write counts as "disk full", because LMDB reports an incomplete write as an
 * I/O error.
 */
const MIN_FREE_BYTES = 16 * 1024 * 1024;
/**
 * Free space required to create a store. A new store needs about 30 KiB immediately, and the rest is a margin, because
 * the member's log may grow between the check and the creation.
 */
const NEW_STORE_BYTES = 256 * 1024;
const MDB_INVALID = -30_793;
const MDB_VERSION_MISMATCH = -30_794;
const MDB_MAP_FULL = -30_792;
/**
 * LMDB returns this code for a B-tree node with invalid flags, for an invalid free list, and for any operation in a
 * transaction that has already failed. A write transaction reports only its last error, so this code can also mask a
 * full disk.
 */
const MDB_BAD_TXN = -30_782;
const MDB_CORRUPTION_CODES: readonly number[] = Object.values({
  MDB_PAGE_NOTFOUND: -30_797,
  MDB_CORRUPTED: -30_796,
  MDB_CURSOR_FULL: -30_787,
  MDB_PAGE_FULL: -30_786,
  MDB_INCOMPATIBLE: -30_784,
  MDB_BAD_TXN,
  MDB_PROBLEM: -30_779,
  MDB_BAD_CHECKSUM: -30_778,
});
/** The message that the LMDB library throws if a stored key exceeds the maximum size. That error has no code. */
const INVALID_KEY_SIZE = 'Invalid key size';

/**
 * Classifies a failed commit as `ENOSPC` (nothing changed, and space may be freed later), `EIO` (the disk's content is
 * unknown) or `CorruptStore`. `wasNearlyFull` says whether the disk was nearly full when the transaction started.
 * Checking only now could miss a full disk, because space may have been freed in the meantime.
 */
export async function translateCommitError(
  path: string,
  error: unknown,
  wasNearlyFull: boolean,
): Promise<Extract<DiskResult, { type: 'error' }>> {
  const cause = await resolveCause(error);
  if (classifyError(cause) === 'noResources') return toStoreFailure(cause);
  const isFull = await isOutOfSpace(path, cause, wasNearlyFull);
  const translatedError = translateWriteError(path, cause, isFull);
  if (isCorruptStore(translatedError))
    return { type: 'error', code: translatedError.code, message: translatedError.message };
  return {
    type: 'error',
    code: isFull ? 'ENOSPC' : 'EIO',
    message: `a transaction of ${path} failed: ${cause.message}`,
  };
}

export async function translateOpenError(path: string, error: unknown): Promise<unknown> {
  if (error instanceof PolderError) return error;
  const cause = await resolveCause(error);
  const code = numericCode(cause);
  const isFull = await isOutOfSpace(path, cause);
  const translatedError = translateWriteError(path, cause, isFull);
  if (isCorruptStore(translatedError)) return translatedError;
  if (code === MDB_INVALID || cause.message.includes('MDB_INVALID')) {
    return new PolderError('ForeignStore', `${path} is not one of Polder’s stores. ${FOREIGN_STORE_ADVICE}`, { cause });
  }
  if (code === MDB_VERSION_MISMATCH || cause.message.includes('MDB_VERSION')) {
    return new PolderError('UnknownFormat', `${path} was written by another version of LMDB. Use that version.`, {
      cause,
    });
  }
  if (isFull) return diskFullError(path, { cause });
  if (classifyError(cause) === 'noResources') return fatalSystemError(`Cannot open ${path}`, cause);
  return new PolderError('DiskError', `Cannot open ${path}: ${cause.message}. Check the disk and its permissions.`, {
    cause,
  });
}

/** Maps an LMDB error that indicates corruption to `CorruptStore`, and returns any other error unchanged. */
export function translateReadError(path: string, error: unknown): unknown {
  const isCorruption =
    isError(error) && (MDB_CORRUPTION_CODES.includes(numericCode(error)) || error.message.startsWith(INVALID_KEY_SIZE));
  return isCorruption ? corruptStoreError(path, `LMDB reports "${error.message}"`, error) : error;
}

/** Like `translateReadError`, but never mistakes a full disk for corruption. */
function translateWriteError(path: string, cause: Error, isFull: boolean): unknown {
  return isFull && numericCode(cause) === MDB_BAD_TXN ? cause : translateReadError(path, cause);
}

export function stateReplacedError(): PolderError {
  const message =
    'The state that was being read is gone: a newer state has replaced it, or the member has stopped. Retry the read.';
  return new PolderError('StateReplaced', message);
}

/** Throws `NoSpace` unless the disk has room for `bytes` plus a reserve for the log. */
export async function checkSpaceToCopy(path: string, bytes: number): Promise<void> {
  if (await isNearlyFull(path, bytes + MIN_FREE_BYTES)) throw noSpaceToCopyError(path);
}

function noSpaceToCopyError(path: string, options?: ErrorOptions): PolderError {
  const message = `The disk has no space for a defragmented copy of ${path}, so nothing was changed. Free some space and retry.`;
  return new OperationError('NoSpace', 'notApplied', message, options);
}

/** Explains why a defragmentation has failed. */
export async function translateCopyError(path: string, error: unknown, signal: AbortSignal): Promise<unknown> {
  const cause = await resolveCause(error);
  const isFull = await isOutOfSpace(path, cause);
  const translatedError = translateWriteError(path, cause, isFull);
  if (translatedError instanceof PolderError) return translatedError;
  if (signal.aborted) return abortError(signal, false);
  if (isFull) return noSpaceToCopyError(path, { cause });
  const { code, remedy } = explainSystemError(classifyError(cause));
  return new PolderError(code, `Cannot defragment ${path}: ${cause.message}. ${remedy}.`, { cause });
}

function diskFullError(path: string, options?: ErrorOptions): PolderError {
  return new PolderError(
    'DiskFull',
    `The disk is too full to open ${path}. Free some space, then start the member.`,
    options,
  );
}

/**
 * Checks the free space before a store is created. Without space for its first pages, LMDB would crash the process.
 * Throws `DiskFull`.
 */
export async function checkSpaceForNewStore(path: string): Promise<void> {
  if (await isNearlyFull(path, NEW_STORE_BYTES)) throw diskFullError(path);
}

export const FOREIGN_STORE_ADVICE = 'Move it elsewhere, and start the member from its own data directory.';

/** Returns the underlying error. For a failed commit, the LMDB library delivers it later, through `commitError`. */
export async function resolveCause(error: unknown): Promise<Error> {
  if (!isError(error)) return new Error(String(error));
  if (!('commitError' in error)) return error;
  try {
    await error.commitError;
  } catch (cause) {
    if (isError(cause)) return cause;
  }
  return error;
}

async function isOutOfSpace(path: string, cause: Error, wasNearlyFull = false): Promise<boolean> {
  const errorClass = classifyError(cause);
  if (errorClass === 'failedSync' || errorClass === 'noResources' || cause instanceof PolderError) return false;
  return errorClass === 'noSpace' || numericCode(cause) === MDB_MAP_FULL || wasNearlyFull || isNearlyFull(path);
}

function numericCode(error: Error): number {
  return 'code' in error && typeof error.code === 'number' ? error.code : 0;
}

export async function isNearlyFull(path: string, minFreeBytes = MIN_FREE_BYTES): Promise<boolean> {
  try {
    return (await readDiskSpace(dirname(path))).freeBytes < minFreeBytes;
  } catch {
    return false;
  }
}
