/** Executes auth commands (etcd: server/auth/store.go). The caller has already checked permissions. */
import { unreachable } from '../../base/assert.ts';
import { compareBytes, EMPTY_BYTES, equalBytes } from '../../base/bytes.ts';
import type { KvErrorCode } from '../errors.ts';
import { type Permission, ROOT } from './auth.ts';
import type { AuthTable } from './auth-table.ts';
import type { AuthCommand, AuthResult, RoleCommand, UserCommand } from './command.ts';

type Outcome = AuthResult | KvErrorCode;

const DONE: AuthResult = { type: 'done' };
/** For the `root` role, etcd always reports just this permission, regardless of what was granted. */
const ROOT_PERMISSION: Permission = { access: 'readWrite', key: EMPTY_BYTES, rangeEnd: new Uint8Array([0]) };

interface State {
  readonly auth: AuthTable;
  /** The state machine version that the cluster has agreed on; see ../rules.ts. */
  readonly rulesVersion: number;
}

/** Executes the command of the log entry at `index`. A rejected command changes nothing. */
export function executeAuth({ auth }: State, command: AuthCommand, index: number): Outcome {
  switch (command.do) {
    case 'enable':
      return enable(auth);
    case 'disable':
      if (auth.enabled) auth.disable();
      return DONE;
    case 'status':
      return { type: 'status', enabled: auth.enabled, revision: auth.revision };
    case 'listUsers':
      return { type: 'names', names: auth.users().map(({ name }) => name) };
    case 'listRoles':
      return { type: 'names', names: auth.roles().map(({ name }) => name) };
    case 'letIn':
      return recordLogin(auth, command);
    case 'addUser':
      return addUser(auth, command, index);
    case 'addRole':
      if (command.role === '') return 'roleEmpty';
      if (auth.role(command.role) !== undefined) return 'roleExists';
      return toPutOutcome(auth.putRole({ name: command.role, permissions: [] }));
    case 'getUser':
    case 'deleteUser':
    case 'changePassword':
    case 'grantRole':
    case 'revokeRole':
      return executeUserCommand(auth, command, index);
    case 'getRole':
    case 'deleteRole':
    case 'grantPermission':
    case 'revokePermission':
      return executeRoleCommand(auth, command);
    default:
      return unreachable(command);
  }
}

function enable(auth: AuthTable): Outcome {
  const root = auth.user(ROOT);
  if (root === undefined) return 'rootUserMissing';
  if (!root.roles.includes(ROOT)) return 'rootRoleMissing';
  auth.enable();
  return DONE;
}

/**
 * Records a login (the `letIn` command), unless the password changed after a member verified it. `since` identifies the
 * verified password by the log index at which it was set.
 */
function recordLogin(auth: AuthTable, { user, since, token }: Extract<AuthCommand, { do: 'letIn' }>): Outcome {
  if (!auth.enabled) return 'authNotEnabled';
  return auth.user(user)?.since === since ? { type: 'letIn', caller: { user, since }, token } : 'authFailed';
}

function addUser(
  auth: AuthTable,
  { user: name, password }: Extract<AuthCommand, { do: 'addUser' }>,
  index: number,
): Outcome {
  if (name === '') return 'userEmpty';
  if (auth.user(name) !== undefined) return 'userExists';
  return toPutOutcome(auth.putUser({ name, password, roles: [], since: index }));
}

function executeUserCommand(auth: AuthTable, command: UserCommand, index: number): Outcome {
  const user = auth.user(command.user);
  if (user === undefined) return 'userNotFound';
  const { name, roles } = user;
  const isProtectedRoot = auth.enabled && name === ROOT;
  switch (command.do) {
    case 'getUser':
      return { type: 'names', names: roles, hasPassword: user.password !== null };
    case 'deleteUser':
      if (isProtectedRoot) return 'invalidAuthManagement';
      auth.deleteUser(name);
      return DONE;
    case 'changePassword':
      // A user that was created without a password cannot be given one.
      return toPutOutcome(auth.putUser({ ...user, password: user.password && command.password, since: index }));
    case 'grantRole':
      if (command.role !== ROOT && auth.role(command.role) === undefined) return 'roleNotFound';
      if (roles.includes(command.role)) return DONE;
      return toPutOutcome(auth.putUser({ ...user, roles: [...roles, command.role].sort() }));
    case 'revokeRole':
      if (isProtectedRoot && command.role === ROOT) return 'invalidAuthManagement';
      if (!roles.includes(command.role)) return 'roleNotGranted';
      return toPutOutcome(auth.putUser({ ...user, roles: roles.filter((role) => role !== command.role) }));
    default:
      return unreachable(command);
  }
}

function executeRoleCommand(auth: AuthTable, command: RoleCommand): Outcome {
  if (command.do === 'deleteRole' && auth.enabled && command.role === ROOT) return 'invalidAuthManagement';
  const role = auth.role(command.role);
  if (role === undefined) return 'roleNotFound';
  const permissionsWithout = ({ key, rangeEnd }: Pick<Permission, 'key' | 'rangeEnd'>): Permission[] =>
    role.permissions.filter((each) => !equalBytes(each.key, key) || !equalBytes(each.rangeEnd, rangeEnd));
  switch (command.do) {
    case 'getRole':
      return { type: 'permissions', permissions: role.name === ROOT ? [ROOT_PERMISSION] : role.permissions };
    case 'deleteRole':
      auth.deleteRole(role.name);
      return DONE;
    case 'grantPermission': {
      const permissions = [...permissionsWithout(command.permission), command.permission];
      permissions.sort((a, b) => compareBytes(a.key, b.key) || compareBytes(a.rangeEnd, b.rangeEnd));
      return toPutOutcome(auth.putRole({ ...role, permissions }));
    }
    case 'revokePermission': {
      const permissions = permissionsWithout(command);
      if (permissions.length === role.permissions.length) return 'permissionNotGranted';
      return toPutOutcome(auth.putRole({ ...role, permissions }));
    }
    default:
      return unreachable(command);
  }
}

function toPutOutcome(isWithinLimit: boolean): Outcome {
  return isWithinLimit ? DONE : 'authFull';
}
