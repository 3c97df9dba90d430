/** Applies core's `classifySystemError` to the exceptions of Node, LMDB and SQLite. */
import { constants } from 'node:os';
import {
  classifySystemError,
  type DiskResult,
  explainSystemError,
  isShortage,
  PolderError,
  type SystemErrorClass,
} from '@polder/core/internal';
import { asError } from './errors.ts';

/** The result codes of node:sqlite that depend on the machine, by number (https://www.sqlite.org/rescode.html). */
const SQLITE_CODES: Readonly<Record<number, string>> = {
  7: 'SQLITE_NOMEM',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  14: 'SQLITE_CANTOPEN',
  26: 'SQLITE_NOTADB',
  1034: 'SQLITE_IOERR_FSYNC',
  1290: 'SQLITE_IOERR_DIR_FSYNC',
};
const ERRNO_NAMES = new Map(Object.entries(constants.errno).map(([name, errno]) => [errno, name]));
/**
 * On Windows, LMDB reports the result of `GetLastError`, and a few errno values of its own. This table names those that
 * `classifySystemError` distinguishes.
 */
const WINDOWS_ERROR_NAMES: Readonly<Record<number, string>> = {
  4: 'EMFILE', // ERROR_TOO_MANY_OPEN_FILES
  8: 'ENOMEM', // ERROR_NOT_ENOUGH_MEMORY
  12: 'ENOMEM', // errno
  14: 'ENOMEM', // ERROR_OUTOFMEMORY
  23: 'EIO', // ERROR_CRC
  28: 'ENOSPC', // errno
  39: 'ENOSPC', // ERROR_HANDLE_DISK_FULL
  112: 'ENOSPC', // ERROR_DISK_FULL
  1117: 'EIO', // ERROR_IO_DEVICE
  1295: 'EDQUOT', // ERROR_DISK_QUOTA_EXCEEDED
  1450: 'ENOMEM', // ERROR_NO_SYSTEM_RESOURCES
  1455: 'ENOMEM', // ERROR_COMMITMENT_LIMIT
};
/** Bounds the search, because causes may form a cycle. */
const MAX_CAUSE_DEPTH = 8;

export type DiskFailure = Extract<DiskResult, { type: 'error' }>;

interface ErrorFields {
  readonly code?: unknown;
  readonly errno?: unknown;
  readonly errcode?: unknown;
  readonly syscall?: unknown;
  readonly cause?: unknown;
}

interface SystemError {
  readonly code: string;
  readonly errorClass: SystemErrorClass;
  readonly message: string;
}

function readSystemCode({ code, errno, errcode, syscall }: ErrorFields): string | undefined {
  if (typeof errcode === 'number') return SQLITE_CODES[errcode] ?? SQLITE_CODES[errcode & 0xff];
  // LMDB reports the system's error as a number.
  if (typeof code === 'number') return process.platform === 'win32' ? WINDOWS_ERROR_NAMES[code] : ERRNO_NAMES.get(code);
  if (typeof code !== 'string') return undefined;
  if (code === 'Unreadable' || Object.hasOwn(constants.errno, code)) return code;
  // Node has no name for some errors, such as EDQUOT.
  if (typeof syscall === 'string') return ERRNO_NAMES.get(-Number(errno)) ?? code;
  return Object.values(SQLITE_CODES).some((name) => code.startsWith(name)) ? code : undefined;
}

function findSystemError(error: unknown, depth = 0): SystemError | null {
  if (typeof error !== 'object' || error === null || depth > MAX_CAUSE_DEPTH) return null;
  const { syscall, cause }: ErrorFields = error;
  const code = readSystemCode(error);
  if (code === undefined) return findSystemError(cause, depth + 1);
  const operation = code.endsWith('_FSYNC') ? 'fsync' : String(syscall);
  return { code, errorClass: classifySystemError(code, operation), message: asError(error).message };
}

/** Returns the class of the system error that caused `error`, or null if there is none. */
export function classifyError(error: unknown): SystemErrorClass | null {
  return findSystemError(error)?.errorClass ?? null;
}

/** Converts the failure of a running store for the driver, which retries if the code means a shortage. */
export function toStoreFailure(error: unknown): DiskFailure {
  const found = findSystemError(error);
  if (found !== null && isShortage(found.errorClass))
    return { type: 'error', code: found.code, message: found.message };
  return {
    type: 'error',
    code: error instanceof PolderError ? error.code : 'DiskError',
    message: asError(error).message,
  };
}

/** Converts a store's failure that the driver cannot retry, such as one during startup. */
export function toFatalFailure(error: unknown): DiskFailure {
  // An error of the user's state machine keeps its code.
  const hasOwnCode = typeof Object(error).code === 'string' && findSystemError(error) === null;
  const { code, message } =
    error instanceof PolderError || hasOwnCode
      ? (error as PolderError)
      : fatalSystemError('Cannot use the store', error);
  return { type: 'error', code, message };
}

/** Returns the error with which a member stops, or fails to start, because of a system error. */
export function fatalSystemError(problem: string, cause: unknown): PolderError {
  const { code, remedy } = explainSystemError(classifyError(cause));
  return new PolderError(code, `${problem}: ${asError(cause).message}. ${remedy}, then restart this member.`, {
    cause,
  });
}

/** Repeats a read that fails with an I/O error. Throws `Unreadable` if it fails again. */
export async function retryRead<Value>(read: () => Promise<Value>): Promise<Value> {
  for (let isRepeated = false; ; isRepeated = true) {
    try {
      return await read();
    } catch (error) {
      throwUnlessRepeatable(error, isRepeated);
    }
  }
}

/** The blocking variant of `retryRead`. */
export function retryReadSync<Value>(read: () => Value): Value {
  for (let isRepeated = false; ; isRepeated = true) {
    try {
      return read();
    } catch (error) {
      throwUnlessRepeatable(error, isRepeated);
    }
  }
}

function throwUnlessRepeatable(cause: unknown, isRepeated: boolean): void {
  if (classifyError(cause) !== 'failedRead') throw cause;
  if (isRepeated) throw new PolderError('Unreadable', `a read failed twice (${asError(cause).message})`, { cause });
}
