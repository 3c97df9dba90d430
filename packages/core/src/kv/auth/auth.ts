/**
 * Users, roles and permissions (etcd: https://etcd.io/docs/latest/op-guide/authentication/rbac/), and their encoding.
 */
import { list, oneOf, orNull, record, string, varint } from '../../consensus/codecs.ts';
import type { Codec } from '../../consensus/replica.ts';

/** The name of the role with all permissions, and of the user that must exist while authentication is on. */
export const ROOT = 'root';

export interface User {
  readonly name: string;
  /**
   * The password's hash, in whatever format the proposing member chose, or null if the user cannot log in with a
   * password.
   */
  readonly password: Uint8Array | null;
  /** Role names, sorted. */
  readonly roles: readonly string[];
  /** The password's version: the index of the log entry that set it. Logins under an earlier version are invalid. */
  readonly since: number;
}

const ACCESS_TYPES = ['read', 'write', 'readWrite'] as const;

export interface Permission {
  readonly access: (typeof ACCESS_TYPES)[number];
  /** The key range, as in a range request. */
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export interface Role {
  readonly name: string;
  /** Permissions, ordered by key. */
  readonly permissions: readonly Permission[];
}

/** The user that sent a request. The server's internal requests have no caller and need no permission. */
export interface Caller {
  readonly user: string;
  /** The value of `User.since` at login. It no longer matches once the password has changed. */
  readonly since: number;
}

/** A client that has not logged in. */
export const ANONYMOUS: Caller = { user: '', since: 0 };

/** A codec that copies on decoding, because the decoded bytes outlive the buffer that they are read from. */
export const copiedBytesCodec: Codec<Uint8Array> = {
  encode: (writer, value) => writer.bytes(value),
  decode: (reader) => reader.bytes().slice(),
};
export const passwordCodec = orNull(copiedBytesCodec);
export const permissionCodec = record<Permission>({
  access: oneOf(ACCESS_TYPES),
  key: copiedBytesCodec,
  rangeEnd: copiedBytesCodec,
});
export const userCodec = record<User>({ name: string, password: passwordCodec, roles: list(string), since: varint });
export const roleCodec = record<Role>({ name: string, permissions: list(permissionCodec) });
