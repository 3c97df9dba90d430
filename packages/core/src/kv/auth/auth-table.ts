/**
 * The users and roles in the replicated state, and whether authentication is enabled. There are few users and roles, so
 * all are kept in memory.
 */
import type { ByteReader } from '../../base/bytes.ts';
import { bool, type FieldSerializer, list, SerializableState, varint } from '../../consensus/codecs.ts';
import { type Caller, type Role, roleCodec, type User, userCodec } from './auth.ts';
import { Rights } from './rights.ts';

/**
 * Maximum total size of all users and roles, enough for about 10,000 users. Each checkpoint rewrites the whole table.
 */
export const MAX_AUTH_BYTES = 1024 * 1024;
const FIRST_REVISION = 1;
/** Approximate size of an entry besides its names and keys. */
const ENTRY_OVERHEAD_BYTES = 16;

export class AuthTable extends SerializableState {
  #isEnabled = false;
  #revision = FIRST_REVISION;
  #users = new Map<string, User>();
  #roles = new Map<string, Role>();
  /** Effective permissions by user name. Filled on demand, and cleared whenever a user or role changes. */
  readonly #rightsCache = new Map<string, Rights>();
  /** The state machine version for which the cache was computed. */
  #cachedRulesVersion = 0;

  get enabled(): boolean {
    return this.#isEnabled;
  }

  /** etcd's auth revision, which increases by one with each change to users or roles. */
  get revision(): number {
    return this.#revision;
  }

  user(name: string): User | undefined {
    return this.#users.get(name);
  }

  role(name: string): Role | undefined {
    return this.#roles.get(name);
  }

  users(): User[] {
    return sortedByName(this.#users);
  }

  roles(): Role[] {
    return sortedByName(this.#roles);
  }

  /**
   * Returns the caller's permissions under the state machine version `rulesVersion`. Returns null if the user was
   * deleted, or if the password has changed after the caller logged in. `since` identifies a password by the index of
   * the log entry that set it.
   */
  rightsOf({ user: name, since }: Caller, rulesVersion: number): Rights | null {
    const user = this.#users.get(name);
    if (user === undefined || user.since !== since) return null;
    if (rulesVersion !== this.#cachedRulesVersion) this.#rightsCache.clear();
    this.#cachedRulesVersion = rulesVersion;
    let rights = this.#rightsCache.get(name);
    if (rights === undefined) {
      const permissions = user.roles.flatMap((role) => this.#roles.get(role)?.permissions ?? []);
      // From state machine version 1 on, a permission for the empty key grants nothing, because no key is empty.
      // Version 0 treats such a permission as covering all keys.
      rights = new Rights(user, rulesVersion >= 1 ? permissions.filter(({ key }) => key.length > 0) : permissions);
      this.#rightsCache.set(name, rights);
    }
    return rights;
  }

  /** Enables authentication. As in etcd, this does not change the revision. */
  enable(): void {
    this.#isEnabled = true;
  }

  disable(): void {
    this.#isEnabled = false;
    this.#onChanged();
  }

  /** Returns false, and changes nothing, if this would exceed `MAX_AUTH_BYTES`. */
  putUser(user: User): boolean {
    return this.#put(this.#users, user);
  }

  putRole(role: Role): boolean {
    return this.#put(this.#roles, role);
  }

  deleteUser(name: string): void {
    this.#users.delete(name);
    this.#onChanged();
  }

  /** Deletes the role, and revokes it from all users. */
  deleteRole(name: string): void {
    this.#roles.delete(name);
    for (const user of this.#users.values()) {
      if (!user.roles.includes(name)) continue;
      this.#users.set(user.name, { ...user, roles: user.roles.filter((role) => role !== name) });
    }
    this.#onChanged();
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#isEnabled = field(bool, this.#isEnabled);
    this.#revision = field(varint, this.#revision);
    this.#users = indexByName(field(list(userCodec), this.users()));
    this.#roles = indexByName(field(list(roleCodec), this.roles()));
  }

  /** Throws `MalformedBytes`. */
  override load(reader: ByteReader): void {
    super.load(reader);
    this.#rightsCache.clear();
  }

  /** Replaces all users and roles with those of `staged`. */
  adopt(staged: AuthTable): void {
    this.#isEnabled = staged.#isEnabled;
    this.#revision = staged.#revision;
    this.#users = staged.#users;
    this.#roles = staged.#roles;
    this.#rightsCache.clear();
  }

  #put<Entry extends User | Role>(entries: Map<string, Entry>, entry: Entry): boolean {
    const previous = entries.get(entry.name);
    const addedBytes = estimateSize(entry) - (previous === undefined ? 0 : estimateSize(previous));
    if (addedBytes > 0 && this.#sizeBytes() + addedBytes > MAX_AUTH_BYTES) return false;
    entries.set(entry.name, entry);
    this.#onChanged();
    return true;
  }

  #sizeBytes(): number {
    const entries = [...this.#users.values(), ...this.#roles.values()];
    return entries.reduce((sum, entry) => sum + estimateSize(entry), 0);
  }

  #onChanged(): void {
    this.#revision++;
    this.#rightsCache.clear();
  }
}

function indexByName<Entry extends User | Role>(entries: readonly Entry[]): Map<string, Entry> {
  return new Map(entries.map((entry) => [entry.name, entry]));
}

function sortedByName<Entry extends User | Role>(entries: ReadonlyMap<string, Entry>): Entry[] {
  return [...entries.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function estimateSize(entry: User | Role): number {
  const baseBytes = ENTRY_OVERHEAD_BYTES + entry.name.length;
  if ('roles' in entry) {
    return entry.roles.reduce(
      (sum, role) => sum + ENTRY_OVERHEAD_BYTES + role.length,
      baseBytes + (entry.password?.length ?? 0),
    );
  }
  return entry.permissions.reduce(
    (sum, { key, rangeEnd }) => sum + ENTRY_OVERHEAD_BYTES + key.length + rangeEnd.length,
    baseBytes,
  );
}
