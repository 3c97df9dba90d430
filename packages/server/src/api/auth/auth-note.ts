/**
 * Stores the newest users that a member has heard of in a file beside its log. After a restart a state in memory is
 * empty, and one on disk may be a second old. This file tells the member whom it may serve.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ByteWriter, PolderError } from '@polder/core';
import { KnownUsers } from '@polder/core/kv';
import { FILE_MODE } from '../../storage/disk/file-system.ts';
import { syncDirectorySync } from '../../storage/disk/sync-directory.ts';
import type { KvMachine } from '../../store/member-store.ts';

type Auth = KvMachine['auth'];

const FILE = 'access';
const DRAFT = 'access.new';

export class AuthNote {
  /** null: the member keeps everything in memory. */
  readonly #directory: string | null;
  /** Whether the file has `#noted`. A repair relies on `#noted` even if the disk has rejected it. */
  #isStored = true;
  /** The newest users; null: there are none. `users` null: the file is unreadable and could have said anything. */
  #noted: { readonly users: KnownUsers | null } | null;

  constructor(directory: string | null) {
    this.#directory = directory;
    this.#noted = directory === null ? null : read(join(directory, FILE));
  }

  /**
   * Returns the stored users if they are newer than this state, otherwise null. `unreadable`: nobody knows whether
   * there are newer ones.
   */
  newerThan({ enabled, revision }: Auth): KnownUsers | 'unreadable' | null {
    if (this.#noted === null) return null;
    const { users } = this.#noted;
    if (users === null) return 'unreadable';
    const { auth } = users;
    const isNewer = revision < auth.revision || (revision === auth.revision && auth.enabled && !enabled);
    return isNewer ? users : null;
  }

  /** Whether these users are noted, or need no note. */
  has({ enabled, revision }: Auth): boolean {
    if (this.#noted === null) return !enabled || this.#directory === null;
    const noted = this.#noted.users?.auth;
    return noted?.revision === revision && noted.enabled === enabled;
  }

  /**
   * Stores the users. The file is durable when this returns, before anybody learns of the change. Clusters that never
   * enabled authentication have no file. Throws the file system's error.
   */
  keep(auth: Auth): void {
    if (this.#directory === null || (this.has(auth) && this.#isStored)) return;
    const writer = new ByteWriter();
    auth.save(writer);
    const bytes = writer.finish();
    this.#noted = { users: new KnownUsers(bytes) };
    this.#isStored = false;
    const draft = join(this.#directory, DRAFT);
    writeFileSync(draft, bytes, { mode: FILE_MODE, flush: true });
    renameSync(draft, join(this.#directory, FILE));
    syncDirectorySync(this.#directory);
    this.#isStored = true;
  }
}

function read(path: string): { readonly users: KnownUsers | null } | null {
  try {
    return { users: new KnownUsers(readFileSync(path)) };
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
    if (error instanceof PolderError) return { users: null };
    throw error;
  }
}
