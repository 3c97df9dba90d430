/** All reasons to reject a request, with etcd's gRPC codes and messages (etcd: api/v3rpc/rpctypes/error.go). */
export type KvErrorCode =
  | 'emptyKey'
  | 'keyNotFound'
  | 'valueProvided'
  | 'leaseProvided'
  | 'tooManyOps'
  | 'duplicateKey'
  | 'requestTooLarge'
  | 'leaseNotFound'
  | 'leaseExists'
  | 'leaseTtlTooLarge'
  | 'compacted'
  | 'futureRevision'
  | 'rootUserMissing'
  | 'rootRoleMissing'
  | 'userExists'
  | 'userEmpty'
  | 'userNotFound'
  | 'roleExists'
  | 'roleEmpty'
  | 'roleNotFound'
  | 'roleNotGranted'
  | 'permissionNotGranted'
  | 'permissionDenied'
  | 'authFailed'
  | 'authNotEnabled'
  | 'invalidAuthToken'
  | 'authOldRevision'
  | 'invalidAuthManagement'
  | 'authFull';

/** Clients compare these messages exactly. */
export const KV_ERRORS: Readonly<Record<KvErrorCode, { readonly grpc: number; readonly text: string }>> = {
  emptyKey: { grpc: 3, text: 'etcdserver: key is not provided' },
  keyNotFound: { grpc: 3, text: 'etcdserver: key not found' },
  valueProvided: { grpc: 3, text: 'etcdserver: value is provided' },
  leaseProvided: { grpc: 3, text: 'etcdserver: lease is provided' },
  tooManyOps: { grpc: 3, text: 'etcdserver: too many operations in txn request' },
  duplicateKey: { grpc: 3, text: 'etcdserver: duplicate key given in txn request' },
  requestTooLarge: { grpc: 3, text: 'etcdserver: request is too large' },
  leaseNotFound: { grpc: 5, text: 'etcdserver: requested lease not found' },
  leaseExists: { grpc: 9, text: 'etcdserver: lease already exists' },
  leaseTtlTooLarge: { grpc: 11, text: 'etcdserver: too large lease TTL' },
  compacted: { grpc: 11, text: 'etcdserver: mvcc: required revision has been compacted' },
  futureRevision: { grpc: 11, text: 'etcdserver: mvcc: required revision is a future revision' },
  rootUserMissing: { grpc: 9, text: 'etcdserver: root user does not exist' },
  rootRoleMissing: { grpc: 9, text: 'etcdserver: root user does not have root role' },
  userExists: { grpc: 9, text: 'etcdserver: user name already exists' },
  userEmpty: { grpc: 3, text: 'etcdserver: user name is empty' },
  userNotFound: { grpc: 9, text: 'etcdserver: user name not found' },
  roleExists: { grpc: 9, text: 'etcdserver: role name already exists' },
  roleEmpty: { grpc: 3, text: 'etcdserver: role name is empty' },
  roleNotFound: { grpc: 9, text: 'etcdserver: role name not found' },
  roleNotGranted: { grpc: 9, text: 'etcdserver: role is not granted to the user' },
  permissionNotGranted: { grpc: 9, text: 'etcdserver: permission is not granted to the role' },
  permissionDenied: { grpc: 7, text: 'etcdserver: permission denied' },
  authFailed: { grpc: 3, text: 'etcdserver: authentication failed, invalid user ID or password' },
  authNotEnabled: { grpc: 9, text: 'etcdserver: authentication is not enabled' },
  invalidAuthToken: { grpc: 16, text: 'etcdserver: invalid auth token' },
  authOldRevision: { grpc: 3, text: 'etcdserver: revision of auth store is old' },
  invalidAuthManagement: { grpc: 3, text: 'etcdserver: invalid auth management' },
  // etcd has no such limit, so this message is Polder's.
  authFull: { grpc: 8, text: 'etcdserver: users and roles take more than 1 MiB: delete some' },
};
