/**
 * A directory lock that also works between containers, which have separate PID and network namespaces but may share a
 * volume. The holder listens on a socket in the directory, `lock-N.sock`. A successful connection proves that the
 * holder is alive; the kernel closes the socket when the holder exits or crashes.
 */
import { randomUUID } from 'node:crypto';
import { chmod, type FileHandle, link, open, readdir, unlink } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';

const SOCKET_NAME_PATTERN = /^lock-(\d{1,15})\.sock$/;
/** Maximum attempts while other processes contend for the lock. */
const MAX_ATTEMPTS = 10;

export interface SocketLock {
  release(): Promise<void>;
}

/**
 * Acquires the lock, or returns null if a live process holds it. Throws if the file system does not support sockets.
 */
export async function acquireSocketLock(directory: string): Promise<SocketLock | null> {
  const handle = await open(directory, 'r');
  try {
    return await new LockContender(directory, handle).acquire();
  } finally {
    await handle.close();
  }
}

class LockContender {
  readonly #directory: string;
  /** A short alias of the directory under /proc/self/fd, needed because socket addresses are limited to 107 bytes. */
  readonly #shortDirectoryPath: string;
  readonly #tempName = `lock-${randomUUID()}.draft`;

  constructor(directory: string, handle: FileHandle) {
    this.#directory = directory;
    this.#shortDirectoryPath = `/proc/self/fd/${handle.fd}`;
  }

  async acquire(): Promise<SocketLock | null> {
    // Listen under a temporary name first, and only then link the socket as `lock-N.sock`. That way, a `lock-N.sock`
    // that refuses connections always belongs to a dead process.
    const server = await listen(join(this.#shortDirectoryPath, this.#tempName));
    let ownNumber: number | null = null;
    try {
      await chmod(join(this.#directory, this.#tempName), 0o600);
      ownNumber = await this.#claimNumber();
    } finally {
      // A failure here must not leak the listening socket, which would hold the lock until the process ends.
      await unlink(join(this.#directory, this.#tempName)).catch(() => undefined);
      if (ownNumber === null) await closeServer(server);
    }
    if (ownNumber === null) return null;
    const lockPath = this.#path(ownNumber);
    return {
      release: async () => {
        await unlink(lockPath).catch(() => undefined); // The directory may be gone.
        await closeServer(server);
      },
    };
  }

  /** Links the socket under the next free number. Returns null if another process's socket is alive. */
  async #claimNumber(): Promise<number | null> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const numbersBefore = await this.#listNumbers();
      if (await this.#isHeldByOther(numbersBefore, 0)) return null;
      const ownNumber = Math.max(0, ...numbersBefore) + 1;
      try {
        await link(join(this.#directory, this.#tempName), this.#path(ownNumber));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EEXIST') continue;
        throw error;
      }
      // Check again: a process that listed the directory before this link existed may have claimed a different number.
      const numbersAfter = await this.#listNumbers();
      if (await this.#isHeldByOther(numbersAfter, ownNumber)) {
        await unlink(this.#path(ownNumber));
        return null;
      }
      for (const staleNumber of numbersAfter)
        if (staleNumber !== ownNumber) await unlink(this.#path(staleNumber)).catch(() => undefined);
      return ownNumber;
    }
    return null;
  }

  async #isHeldByOther(numbers: readonly number[], ownNumber: number): Promise<boolean> {
    for (const socketNumber of numbers)
      if (socketNumber !== ownNumber && (await this.#isAlive(socketNumber))) return true;
    return false;
  }

  #isAlive(socketNumber: number): Promise<boolean> {
    return new Promise((resolve) => {
      const socket = connect(join(this.#shortDirectoryPath, `lock-${socketNumber}.sock`));
      socket.once('connect', () => {
        socket.destroy();
        resolve(true);
      });
      // ECONNREFUSED means that the holder is dead, and ENOENT that it has just released the lock. Any other error,
      // such as a full accept backlog, means that the holder is alive.
      socket.once('error', ({ code }: NodeJS.ErrnoException) => resolve(code !== 'ECONNREFUSED' && code !== 'ENOENT'));
    });
  }

  async #listNumbers(): Promise<number[]> {
    const names = await readdir(this.#directory);
    return names.flatMap((name) => SOCKET_NAME_PATTERN.exec(name)?.[1] ?? []).map(Number);
  }

  #path(socketNumber: number): string {
    return join(this.#directory, `lock-${socketNumber}.sock`);
  }
}

function listen(path: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', reject);
    server.listen({ path }, () => resolve(server.unref()));
  });
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
