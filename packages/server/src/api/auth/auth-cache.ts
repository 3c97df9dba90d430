/**
 * Caches the newest users and roles that a member has seen, in a file next to the member's log. After a restart, an
 * in-memory state machine is empty, and an on-disk one may lag by about one second. The cache lets the member authorize
 * clients until the state machine has caught up.
 */

import { join } from 'node:path';
import { ByteWriter, PolderError } from '@polder/core/internal';
import { KnownUsers } from '@polder/core/kv/internal';
import { readSmallFile } from '../../storage/disk/small-files.ts';
import { replaceFileSync } from '../../storage/disk/temporary-files.ts';
import type { KvMachine } from '../../store/member-store.ts';

type Auth = KvMachine['auth'];

const FILE = 'access';

export class AuthCache {
  /** The data directory, or null if the member keeps everything in memory. */
  readonly #directory: string | null;
  /**
   * Whether `#cached` has been written to the file. `#cached` is updated even if the write fails, because it is needed
   * to authorize clients while a damaged store is being repaired.
   */
  #isPersisted = true;
  /** The newest auth state seen, or null if none is cached. `users` is null if the file is unreadable. */
  #cached: { readonly users: KnownUsers | null } | null;

  constructor(directory: string | null) {
    this.#directory = directory;
    const users = directory === null ? 'missing' : readSmallFile(join(directory, FILE), parseUsers);
    this.#cached = users === 'missing' ? null : { users: users === 'damaged' ? null : users };
  }

  /**
   * Returns the cached users if they are newer than the given state, otherwise null. Returns `unreadable` if the file
   * is damaged.
   */
  getUsersIfNewerThan({ enabled, revision }: Auth): KnownUsers | 'unreadable' | null {
    if (this.#cached === null) return null;
    const { users } = this.#cached;
    if (users === null) return 'unreadable';
    const { auth } = users;
    const isNewer = revision < auth.revision || (revision === auth.revision && auth.enabled && !enabled);
    return isNewer ? users : null;
  }

  /** Returns whether this auth state is already cached, or needs no caching. */
  isUpToDate({ enabled, revision }: Auth): boolean {
    if (this.#cached === null) return !enabled || this.#directory === null;
    const cached = this.#cached.users?.auth;
    return cached?.revision === revision && cached.enabled === enabled;
  }

  /**
   * Writes the auth state synchronously, so that it is durable before any client learns of the change. Clusters that
   * never enabled authentication have no file. File system errors propagate to the caller.
   */
  save(auth: Auth): void {
    if (this.#directory === null || (this.isUpToDate(auth) && this.#isPersisted)) return;
    const writer = new ByteWriter();
    auth.save(writer);
    const bytes = writer.finish();
    this.#cached = { users: new KnownUsers(bytes) };
    this.#isPersisted = false;
    replaceFileSync(join(this.#directory, FILE), bytes);
    this.#isPersisted = true;
  }
}

function parseUsers(bytes: Uint8Array): KnownUsers | null {
  try {
    return new KnownUsers(bytes);
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
