/**
 * Ensures that only one process uses a data directory. The lock file contains the holder's PID, and the kernel releases
 * the lock when the holder dies.
 *
 * On Linux, the lock consists of two sockets. The first is an abstract Unix socket named after the directory's inode.
 * Processes in other containers cannot see that socket, so the second is a socket file inside the directory. Outside
 * Linux, the lock file itself is locked.
 */

import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { assert, PolderError, text, utf8 } from '@polder/core/internal';
import { classifyError } from '../../base/system-errors.ts';
import type { FileSystem, OpenFile } from './file-system.ts';
import { acquireSocketLock, type SocketLock } from './socket-lock.ts';

export const LOCK_FILE = 'lock';

export class DirectoryLock {
  readonly #release: () => Promise<void>;
  #isHeld = true;

  private constructor(release: () => Promise<void>) {
    this.#release = release;
  }

  /** Acquires the lock. Throws `DirectoryLocked` or a file system error. */
  static async acquire(directory: string, fileSystem: FileSystem): Promise<DirectoryLock> {
    const lock = fileSystem.locksFiles ? lockWithFile : lockWithSockets;
    return new DirectoryLock(await lock(directory, fileSystem));
  }

  async release(): Promise<void> {
    assert(this.#isHeld, 'a lock is released once');
    this.#isHeld = false;
    await this.#release();
  }
}

/** Locks the lock file, and returns a function that releases the lock. */
async function lockWithFile(directory: string, fileSystem: FileSystem): Promise<() => Promise<void>> {
  const path = join(directory, LOCK_FILE);
  let file: OpenFile;
  try {
    file = await fileSystem.open(path, 'locked');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EAGAIN' && code !== 'EBUSY') throw error;
    throw lockedError(directory, await readHolderPid(path, fileSystem));
  }
  await file.truncate(0);
  await writePid(file);
  // Never remove the file: one process could then lock a new file of this name while another holds the old one.
  return async () => {
    await file.truncate(0);
    await file.close();
  };
}

async function lockWithSockets(directory: string, fileSystem: FileSystem): Promise<() => Promise<void>> {
  const path = join(directory, LOCK_FILE);
  const { dev, ino } = await fileSystem.stat(directory);
  const server = await listenAbstract(`\0polder-directory:${dev}:${ino}`);
  if (server === null) throw lockedError(directory, await readHolderPid(path, fileSystem));
  let socket: SocketLock | null = null;
  const release = async (): Promise<void> => {
    await socket?.release();
    await new Promise<void>((resolve) => server.close(() => resolve()));
  };
  try {
    socket = await lockAcrossContainers(directory);
    const file = await fileSystem.open(path, 'replace');
    try {
      await writePid(file);
    } finally {
      await file.close();
    }
  } catch (error) {
    await release();
    throw error;
  }
  return async () => {
    await fileSystem.unlink(path).catch(() => {}); // The directory may have been removed.
    await release();
  };
}

async function writePid(file: OpenFile): Promise<void> {
  const bytes = utf8(`${process.pid}\n`);
  // The process id only improves an error message, and the holder may be about to free space by deleting leftovers.
  await file.write(bytes, 0, bytes.length).catch((error: unknown) => {
    if (classifyError(error) !== 'noSpace') throw error;
  });
}

async function lockAcrossContainers(directory: string): Promise<SocketLock | null> {
  let lock: SocketLock | null;
  try {
    lock = await acquireSocketLock(directory);
  } catch (error) {
    if (classifyError(error) === 'noResources') throw error;
    return null; // Some network file systems do not support sockets.
  }
  if (lock === null) throw lockedError(directory, 'a process in another container');
  return lock;
}

/** Listens on an abstract Unix socket. Returns null if another process is already listening on it. */
function listenAbstract(name: string): Promise<Server | null> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(null);
      else reject(error);
    });
    server.listen({ path: name }, () => {
      server.unref();
      resolve(server);
    });
  });
}

async function readHolderPid(path: string, fileSystem: FileSystem): Promise<number | null> {
  try {
    const pid = Number.parseInt(text(await fileSystem.readFile(path)), 10);
    return Number.isSafeInteger(pid) && pid > 0 ? pid : null;
  } catch {
    return null; // The lock file is missing or being written.
  }
}

function lockedError(directory: string, holder: number | string | null): PolderError {
  const holderName = typeof holder === 'number' ? `process ${holder}` : (holder ?? 'another process');
  return new PolderError(
    'DirectoryLocked',
    `${directory} is in use by ${holderName}. Stop it, or give this member its own data directory.`,
  );
}
