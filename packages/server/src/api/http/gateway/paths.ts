/**
 * The paths of the JSON gateway in etcd 3.4 and 3.5. They are listed explicitly because they cannot be derived from the
 * method names.
 */
const PATHS: Readonly<Record<string, readonly (readonly [path: string, method: string])[]>> = {
  'etcdserverpb.KV': [
    ['kv/range', 'Range'],
    ['kv/put', 'Put'],
    ['kv/deleterange', 'DeleteRange'],
    ['kv/txn', 'Txn'],
    ['kv/compaction', 'Compact'],
  ],
  'etcdserverpb.Watch': [['watch', 'Watch']],
  'etcdserverpb.Lease': [
    ['lease/grant', 'LeaseGrant'],
    ['lease/revoke', 'LeaseRevoke'],
    ['kv/lease/revoke', 'LeaseRevoke'],
    ['lease/keepalive', 'LeaseKeepAlive'],
    ['lease/timetolive', 'LeaseTimeToLive'],
    ['kv/lease/timetolive', 'LeaseTimeToLive'],
    ['lease/leases', 'LeaseLeases'],
    ['kv/lease/leases', 'LeaseLeases'],
  ],
  'v3lockpb.Lock': [
    ['lock/lock', 'Lock'],
    ['lock/unlock', 'Unlock'],
  ],
  'v3electionpb.Election': [
    ['election/campaign', 'Campaign'],
    ['election/proclaim', 'Proclaim'],
    ['election/leader', 'Leader'],
    ['election/observe', 'Observe'],
    ['election/resign', 'Resign'],
  ],
  'etcdserverpb.Cluster': [
    ['cluster/member/add', 'MemberAdd'],
    ['cluster/member/remove', 'MemberRemove'],
    ['cluster/member/update', 'MemberUpdate'],
    ['cluster/member/list', 'MemberList'],
    ['cluster/member/promote', 'MemberPromote'],
  ],
  'etcdserverpb.Maintenance': [
    ['maintenance/alarm', 'Alarm'],
    ['maintenance/status', 'Status'],
    ['maintenance/defragment', 'Defragment'],
    ['maintenance/hash', 'Hash'],
    // etcd before 3.6 does not serve this method, because its path collides with that of Hash.
    ['maintenance/hashkv', 'HashKV'],
    ['maintenance/snapshot', 'Snapshot'],
    ['maintenance/transfer-leadership', 'MoveLeader'],
    ['maintenance/downgrade', 'Downgrade'],
  ],
  'etcdserverpb.Auth': [
    ['auth/enable', 'AuthEnable'],
    ['auth/disable', 'AuthDisable'],
    ['auth/status', 'AuthStatus'],
    ['auth/authenticate', 'Authenticate'],
    ['auth/user/add', 'UserAdd'],
    ['auth/user/get', 'UserGet'],
    ['auth/user/list', 'UserList'],
    ['auth/user/delete', 'UserDelete'],
    ['auth/user/changepw', 'UserChangePassword'],
    ['auth/user/grant', 'UserGrantRole'],
    ['auth/user/revoke', 'UserRevokeRole'],
    ['auth/role/add', 'RoleAdd'],
    ['auth/role/get', 'RoleGet'],
    ['auth/role/list', 'RoleList'],
    ['auth/role/delete', 'RoleDelete'],
    ['auth/role/grant', 'RoleGrantPermission'],
    ['auth/role/revoke', 'RoleRevokePermission'],
  ],
};

const METHODS: ReadonlyMap<string, string> = new Map(
  Object.entries(PATHS).flatMap(([service, paths]) =>
    paths.map(([path, method]) => [`/v3/${path}`, `/${service}/${method}`] as const),
  ),
);

/** Maps a gateway path to its gRPC method, such as `/etcdserverpb.KV/Range`. Clients of etcd 3.3 use `/v3beta/`. */
export function findMethod(path: string): string | undefined {
  return METHODS.get(path.replace(/^\/v3beta\//, '/v3/'));
}

export function gatewayMethods(): ReadonlySet<string> {
  return new Set(METHODS.values());
}
