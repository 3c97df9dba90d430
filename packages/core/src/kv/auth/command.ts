/** The commands of etcd's Auth service, and their encoding in the log. The field `do` is the command's name. */
import { defined } from '../../base/assert.ts';
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { PolderError } from '../../base/error.ts';
import { string, varint } from '../../consensus/codecs.ts';
import type { Codec } from '../../consensus/replica.ts';
import { type Caller, copiedBytesCodec, type Permission, passwordCodec, permissionCodec } from './auth.ts';

/** Commands that need an existing user. */
export type UserCommand =
  | { readonly do: 'getUser'; readonly user: string }
  | { readonly do: 'deleteUser'; readonly user: string }
  /** `password` is a hash, never the password itself. */
  | { readonly do: 'changePassword'; readonly user: string; readonly password: Uint8Array | null }
  | { readonly do: 'grantRole'; readonly user: string; readonly role: string }
  | { readonly do: 'revokeRole'; readonly user: string; readonly role: string };

/** Commands that need an existing role. */
export type RoleCommand =
  | { readonly do: 'getRole'; readonly role: string }
  | { readonly do: 'deleteRole'; readonly role: string }
  | { readonly do: 'grantPermission'; readonly role: string; readonly permission: Permission }
  | { readonly do: 'revokePermission'; readonly role: string; readonly key: Uint8Array; readonly rangeEnd: Uint8Array };

export type AuthCommand =
  | { readonly do: 'enable' | 'disable' | 'status' | 'listUsers' | 'listRoles' }
  | { readonly do: 'addUser'; readonly user: string; readonly password: Uint8Array | null }
  | { readonly do: 'addRole'; readonly role: string }
  | UserCommand
  | RoleCommand
  /**
   * Records a login: a member has verified the password that was set at log index `since`. `token` is a hash, never
   * the token itself.
   */
  | { readonly do: 'letIn'; readonly user: string; readonly since: number; readonly token: Uint8Array };

export type AuthResult =
  | { readonly type: 'done' }
  | { readonly type: 'status'; readonly enabled: boolean; readonly revision: number }
  /** A list of user names or role names. `hasPassword` is set only for `getUser`, which lists that user's roles. */
  | { readonly type: 'names'; readonly names: readonly string[]; readonly hasPassword?: boolean }
  | { readonly type: 'permissions'; readonly permissions: readonly Permission[] }
  /** The result of a successful login. */
  | { readonly type: 'letIn'; readonly caller: Caller; readonly token: Uint8Array };

type Field = 'user' | 'role' | 'password' | 'permission' | 'key' | 'rangeEnd' | 'since' | 'token';

/** A command's tag in the log is its index in this list. */
const COMMANDS: readonly (readonly [AuthCommand['do'], ...Field[]])[] = [
  ['enable'],
  ['disable'],
  ['status'],
  ['listUsers'],
  ['listRoles'],
  ['getUser', 'user'],
  ['deleteUser', 'user'],
  ['getRole', 'role'],
  ['addRole', 'role'],
  ['deleteRole', 'role'],
  ['grantRole', 'user', 'role'],
  ['revokeRole', 'user', 'role'],
  ['addUser', 'user', 'password'],
  ['changePassword', 'user', 'password'],
  ['grantPermission', 'role', 'permission'],
  ['revokePermission', 'role', 'key', 'rangeEnd'],
  ['letIn', 'user', 'since', 'token'],
];

const FIELD_CODECS: Readonly<Record<Field, Codec<unknown>>> = {
  user: string,
  role: string,
  password: passwordCodec,
  permission: permissionCodec,
  key: copiedBytesCodec,
  rangeEnd: copiedBytesCodec,
  since: varint,
  token: copiedBytesCodec,
};

export function writeCommand(writer: ByteWriter, command: AuthCommand): void {
  const tag = COMMANDS.findIndex(([name]) => name === command.do);
  const [, ...fields] = defined(COMMANDS[tag], 'every command has a tag');
  writer.u8(tag);
  const values = command as Readonly<Partial<Record<Field, unknown>>>;
  for (const field of fields) FIELD_CODECS[field].encode(writer, values[field]);
}

/** Throws `MalformedBytes` if the command cannot be decoded. */
export function readCommand(reader: ByteReader): AuthCommand {
  const definition = COMMANDS[reader.u8()];
  if (definition === undefined)
    throw new PolderError('MalformedBytes', 'Unknown auth command. Another version of Polder may have written it.');
  const [name, ...fields] = definition;
  return Object.fromEntries([
    ['do', name],
    ...fields.map((field) => [field, FIELD_CODECS[field].decode(reader)]),
  ]) as AuthCommand;
}

export function isAuthQuery({ do: name }: AuthCommand): boolean {
  return ['status', 'listUsers', 'listRoles', 'getUser', 'getRole'].includes(name);
}
