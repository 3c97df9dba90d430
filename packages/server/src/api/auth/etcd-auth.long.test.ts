import { hasEtcd, withEtcd } from '@polder/test-support/etcd-process';
import { expect, test } from 'vitest';
import { recordAuthTranscript } from '../../../test/auth-transcript.ts';
import { startMember } from '../../embed/member/member.ts';

/**
 * The responses of etcd 3.4.23. Each line has the caller (`nobody` if unauthenticated), the method and the result.
 * `some` is the name of a role.
 */
const ETCD_RESPONSES = `
nobody: Auth/AuthEnable 9 etcdserver: root user does not exist
nobody: Auth/UserAdd 3 etcdserver: user name is empty
nobody: Auth/UserAdd done
nobody: Auth/UserAdd 9 etcdserver: user name already exists
nobody: Auth/UserAdd done
nobody: Auth/AuthEnable 9 etcdserver: root user does not have root role
nobody: Auth/RoleAdd 3 etcdserver: role name is empty
nobody: Auth/RoleAdd done
nobody: Auth/RoleAdd done
nobody: Auth/RoleAdd 9 etcdserver: role name already exists
nobody: Auth/UserGrantRole done
nobody: Auth/UserGrantRole done
nobody: Auth/UserGrantRole done
nobody: Auth/UserGrantRole 9 etcdserver: role name not found
nobody: Auth/UserGrantRole 9 etcdserver: user name not found
nobody: Auth/RoleGrantPermission done
nobody: Auth/RoleGrantPermission done
nobody: Auth/RoleGrantPermission done
nobody: Auth/RoleGrantPermission done
nobody: Auth/RoleRevokePermission 9 etcdserver: permission is not granted to the role
nobody: Auth/Authenticate 9 etcdserver: authentication is not enabled
nobody: Auth/AuthEnable done
nobody: Auth/Authenticate token issued
nobody: Auth/Authenticate token issued
nobody: Auth/Authenticate 3 etcdserver: authentication failed, invalid user ID or password
nobody: Auth/Authenticate 3 etcdserver: authentication failed, invalid user ID or password
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Range 3 etcdserver: user name is empty
nobody: KV/Put 3 etcdserver: user name is empty
nobody: KV/DeleteRange 3 etcdserver: user name is empty
nobody: KV/Put 3 etcdserver: user name is empty
nobody: KV/DeleteRange 3 etcdserver: user name is empty
nobody: KV/Put 3 etcdserver: user name is empty
nobody: KV/DeleteRange 3 etcdserver: user name is empty
nobody: KV/Put 3 etcdserver: user name is empty
nobody: KV/DeleteRange 3 etcdserver: user name is empty
ann: KV/Range done
ann: KV/Range done
ann: KV/Range done
ann: KV/Range 7 etcdserver: permission denied
ann: KV/Range 7 etcdserver: permission denied
ann: KV/Range 7 etcdserver: permission denied
ann: KV/Put done
ann: KV/DeleteRange done
ann: KV/Put 7 etcdserver: permission denied
ann: KV/DeleteRange 7 etcdserver: permission denied
ann: KV/Put done
ann: KV/DeleteRange done
ann: KV/Put 7 etcdserver: permission denied
ann: KV/DeleteRange 7 etcdserver: permission denied
nobody: Auth/UserList 3 etcdserver: user name is empty
nobody: Auth/RoleList 3 etcdserver: user name is empty
nobody: Auth/UserGet 3 etcdserver: user name is empty
nobody: Auth/UserGet 3 etcdserver: user name is empty
nobody: Auth/UserGet 3 etcdserver: user name is empty
nobody: Auth/RoleGet 3 etcdserver: user name is empty
nobody: Auth/RoleGet 3 etcdserver: user name is empty
nobody: Auth/UserChangePassword 3 etcdserver: user name is empty
nobody: Auth/UserDelete 3 etcdserver: user name is empty
nobody: Auth/RoleDelete 3 etcdserver: user name is empty
nobody: Auth/UserRevokeRole 3 etcdserver: user name is empty
nobody: Auth/UserRevokeRole 3 etcdserver: user name is empty
ann: Auth/UserList 7 etcdserver: permission denied
ann: Auth/RoleList 7 etcdserver: permission denied
ann: Auth/UserGet some
ann: Auth/UserGet 7 etcdserver: permission denied
ann: Auth/UserGet 7 etcdserver: permission denied
ann: Auth/RoleGet done
ann: Auth/RoleGet 7 etcdserver: permission denied
ann: Auth/UserChangePassword 7 etcdserver: permission denied
ann: Auth/UserDelete 7 etcdserver: permission denied
ann: Auth/RoleDelete 7 etcdserver: permission denied
ann: Auth/UserRevokeRole 7 etcdserver: permission denied
ann: Auth/UserRevokeRole 7 etcdserver: permission denied
root: Auth/UserList ann,root
root: Auth/RoleList root,some
root: Auth/UserGet some
root: Auth/UserGet root
root: Auth/UserGet 9 etcdserver: user name not found
root: Auth/RoleGet done
root: Auth/RoleGet 9 etcdserver: role name not found
root: Auth/UserChangePassword 9 etcdserver: user name not found
root: Auth/UserDelete 3 etcdserver: invalid auth management
root: Auth/RoleDelete 3 etcdserver: invalid auth management
root: Auth/UserRevokeRole 3 etcdserver: invalid auth management
root: Auth/UserRevokeRole 9 etcdserver: role is not granted to the user
root: Auth/RoleDelete done
ann: KV/Put 7 etcdserver: permission denied
root: Auth/AuthDisable done
nobody: KV/Put done
`;

const joinLines = (responses: readonly string[]): string => `\n${responses.join('\n')}\n`;

test('users, roles and permissions give the same responses as in etcd', async () => {
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  try {
    const { hostname, port } = new URL(member.clientUrl ?? '');
    expect(joinLines(await recordAuthTranscript(hostname, Number(port)))).toBe(ETCD_RESPONSES);
  } finally {
    await member.close();
  }
});

test.skipIf(!(await hasEtcd()))('etcd itself gives the recorded responses', async () => {
  const responses = await withEtcd((address) => {
    const { hostname, port } = new URL(`http://${address}`);
    return recordAuthTranscript(hostname, Number(port));
  });
  expect(joinLines(responses)).toBe(ETCD_RESPONSES);
});
