/**
 * Notes on how Polder compares with etcd 3.4 to 3.6. `test/docs/etcd-page.test.ts` generates docs/reference/etcd.md from them.
 * Tests fail if an RPC, a field or a flag is missing here.
 */
export type Verdict = 'same' | 'different' | 'absent' | 'only Polder';

/** Space-separated names, their verdict, and an optional note on how and why Polder differs. */
export type Note = readonly [names: string, verdict: Verdict, note?: string];

export function listNames(notes: readonly Note[]): string[] {
  return notes.flatMap(([names]) => names.split(' '));
}

/** Names are `Service.Method`. */
export const RPCS: readonly Note[] = [
  ['KV.Range KV.Put KV.DeleteRange KV.Txn', 'same'],
  ['KV.Compact', 'different', 'With authentication on, it needs the role `root`'],
  [
    'KV.RangeStream',
    'different',
    'As in etcd 3.7: only in key order, without revision filters, and not in the JSON gateway. A compaction does not interrupt it. The stream ends after ten minutes, or if the client reads nothing for a minute',
  ],
  ['Lease.LeaseGrant Lease.LeaseRevoke Lease.LeaseKeepAlive Lease.LeaseTimeToLive Lease.LeaseLeases', 'same'],
  ['Watch.Watch', 'same'],
  ['Cluster.MemberList Cluster.MemberPromote Cluster.MemberRemove', 'same'],
  [
    'Cluster.MemberAdd',
    'different',
    'A voter is first added as a learner, and votes once it has caught up ([why](../operations/membership.md))',
  ],
  ['Cluster.MemberUpdate', 'different', 'One peer URL per member. Its scheme must be that of the other members'],
  ['Maintenance.Status', 'same', 'With authentication on, clients must log in, as in etcd 3.5.28 and later'],
  ['Maintenance.MoveLeader', 'same'],
  [
    'Maintenance.HashKV',
    'different',
    'The hash differs from etcd’s for the same data. Compare it only between Polder members',
  ],
  [
    'Maintenance.Alarm',
    'different',
    'A `CORRUPT` alarm for damage to one member does not stop the other members. With authentication on, clients must log in to list alarms',
  ],
  [
    'Maintenance.Defragment',
    'different',
    'Frees disk space, but does not reduce quota usage. The member keeps serving',
  ],
  [
    'Maintenance.Hash',
    'different',
    'The hash includes the dedup table and the applied index. Compare members with `HashKV`',
  ],
  [
    'Maintenance.Snapshot',
    'different',
    'The backup has Polder’s format. `polder snapshot export` [converts it](../operations/backup.md#export-to-etcd) for etcd',
  ],
  ['Maintenance.Downgrade', 'different', 'Always rejected'],
  ['Auth.AuthEnable', 'different', 'Rejected unless `root` would be able to log in'],
  [
    'Auth.AuthDisable Auth.AuthStatus Auth.Authenticate Auth.UserAdd Auth.UserGet Auth.UserList Auth.UserDelete ' +
      'Auth.UserChangePassword Auth.UserGrantRole Auth.UserRevokeRole Auth.RoleAdd Auth.RoleGet Auth.RoleList ' +
      'Auth.RoleDelete Auth.RoleGrantPermission Auth.RoleRevokePermission',
    'same',
  ],
  ['Lock.Lock Lock.Unlock', 'same'],
  ['Election.Campaign Election.Proclaim Election.Leader Election.Observe Election.Resign', 'same'],
];

/** Names are `Message.field`. Fields that behave as in etcd are listed in `SAME_FIELDS`. */
export const FIELDS: readonly Note[] = [
  [
    'RangeRequest.skip_count',
    'only Polder',
    'Field 1000. The response’s `count` is then undefined, so a read with a `limit` costs the same in a range of any size',
  ],
  [
    'CompactionRequest.physical',
    'different',
    'The response is sent once the compaction is applied. Space is freed incrementally',
  ],
  ['StatusResponse.version', 'different', 'The newest version of etcd whose client features Polder supports'],
  ['StatusResponse.dbSize StatusResponse.dbSizeInUse', 'different', 'The size of the data, not of the file'],
  ['StatusResponse.downgradeInfo', 'different', 'Never enabled'],
  ['SnapshotResponse.remaining_bytes', 'different', 'An estimate; 0 at the end'],
  ['MemberAddRequest.peerURLs MemberUpdateRequest.peerURLs', 'different', 'Exactly one URL'],
];

/** Fields that behave as in etcd, one message type per line. */
export const SAME_FIELDS = `
UserAddOptions: no_password
Permission: permType key range_end
KeyValue: key create_revision mod_revision version value lease
Event: type kv prev_kv
ResponseHeader: cluster_id member_id revision raft_term
RangeRequest: key range_end limit revision sort_order sort_target serializable keys_only count_only min_mod_revision max_mod_revision min_create_revision max_create_revision
RangeResponse: header kvs more count
RangeStreamResponse: range_response
PutRequest: key value lease prev_kv ignore_value ignore_lease
PutResponse: header prev_kv
DeleteRangeRequest: key range_end prev_kv
DeleteRangeResponse: header deleted prev_kvs
RequestOp: request_range request_put request_delete_range request_txn
ResponseOp: response_range response_put response_delete_range response_txn
Compare: result target key version create_revision mod_revision value lease range_end
TxnRequest: compare success failure
TxnResponse: header succeeded responses
CompactionRequest: revision
CompactionResponse: header
WatchRequest: create_request cancel_request progress_request
WatchCreateRequest: key range_end start_revision progress_notify filters prev_kv watch_id fragment
WatchCancelRequest: watch_id
WatchResponse: header watch_id created canceled compact_revision cancel_reason fragment events
Member: ID name peerURLs clientURLs isLearner
MemberAddRequest: isLearner
MemberAddResponse: header member members
MemberRemoveRequest: ID
MemberRemoveResponse: header members
MemberUpdateRequest: ID
MemberUpdateResponse: header members
MemberPromoteRequest: ID
MemberPromoteResponse: header members
MoveLeaderRequest: targetID
MoveLeaderResponse: header
MemberListRequest: linearizable
MemberListResponse: header members
AlarmRequest: action memberID alarm
AlarmMember: memberID alarm
AlarmResponse: header alarms
DefragmentResponse: header
HashResponse: header hash
HashKVRequest: revision
HashKVResponse: header hash compact_revision hash_revision
SnapshotResponse: header blob version
DowngradeRequest: action version
DowngradeResponse: header version
StatusResponse: header leader raftIndex raftTerm raftAppliedIndex errors isLearner storageVersion dbSizeQuota
DowngradeInfo: enabled targetVersion
LeaseGrantRequest: TTL ID
LeaseGrantResponse: header ID TTL error
LeaseRevokeRequest: ID
LeaseRevokeResponse: header
LeaseKeepAliveRequest: ID
LeaseKeepAliveResponse: header ID TTL
LeaseTimeToLiveRequest: ID keys
LeaseTimeToLiveResponse: header ID TTL grantedTTL keys
LeaseStatus: ID
LeaseLeasesResponse: header leases
AuthEnableResponse: header
AuthDisableResponse: header
AuthStatusResponse: header enabled authRevision
AuthenticateRequest: name password
AuthenticateResponse: header token
AuthUserAddRequest: name password options
AuthUserAddResponse: header
AuthUserGetRequest: name
AuthUserGetResponse: header roles
AuthUserListResponse: header users
AuthUserDeleteRequest: name
AuthUserDeleteResponse: header
AuthUserChangePasswordRequest: name password
AuthUserChangePasswordResponse: header
AuthUserGrantRoleRequest: user role
AuthUserGrantRoleResponse: header
AuthUserRevokeRoleRequest: name role
AuthUserRevokeRoleResponse: header
AuthRoleAddRequest: name
AuthRoleAddResponse: header
AuthRoleGetRequest: role
AuthRoleGetResponse: header perm
AuthRoleListResponse: header roles
AuthRoleDeleteRequest: role
AuthRoleDeleteResponse: header
AuthRoleGrantPermissionRequest: name perm
AuthRoleGrantPermissionResponse: header
AuthRoleRevokePermissionRequest: role key range_end
AuthRoleRevokePermissionResponse: header
CampaignRequest: name lease value
CampaignResponse: header leader
LeaderKey: name key rev lease
LeaderRequest: name
LeaderResponse: header kv
ResignRequest: leader
ResignResponse: header
ProclaimRequest: leader value
ProclaimResponse: header
LockRequest: name lease
LockResponse: header key
UnlockRequest: key
UnlockResponse: header
`;

/**
 * Flags of `etcd` and `polder serve`, without `--`. Flags that etcd 3.5 prefixes with `experimental-` are listed
 * without the prefix.
 */
export const FLAGS: readonly Note[] = [
  ['name auto-compaction-mode auto-compaction-retention max-txn-ops watch-progress-notify-interval', 'same'],
  ['experimental-watch-progress-notify-interval', 'same'],
  ['cert-file key-file client-cert-auth peer-cert-file peer-key-file', 'same'],
  ['trusted-ca-file', 'different', 'Setting it is enough to require client certificates'],
  ['peer-trusted-ca-file', 'different', 'Required for TLS between members'],
  [
    'peer-client-cert-auth',
    'different',
    'Accepted without effect: members always require certificates from each other',
  ],
  ['max-request-bytes', 'different', 'At most 2.5 MiB'],
  ['listen-client-urls listen-peer-urls', 'different', 'One URL each'],
  ['listen-metrics-urls', 'different', 'Always without TLS'],
  ['cors', 'different', 'Allows no origin by default; etcd allows all'],
  ['log-level', 'different', 'Also `trace` and `silent`, but no `panic`'],
  ['data-dir', 'different', 'Use `--data`'],
  ['config-file', 'different', 'Use `--config`. The file is JSON, and flags take precedence over it'],
  [
    'initial-cluster initial-advertise-peer-urls advertise-client-urls',
    'different',
    'Use `--members`, which has both addresses of each member',
  ],
  ['initial-cluster-state', 'different', 'Use `--join` for `existing`'],
  ['initial-cluster-token', 'different', 'Use `--cluster`'],
  ['quota-backend-bytes', 'different', 'Use `--quota-bytes`'],
  [
    'heartbeat-interval election-timeout',
    'different',
    'Use [`timing`](configuration.md#timing) in the `--config` file',
  ],
  ['warning-unary-request-duration warning-apply-duration', 'different', 'Use `--slow-request-ms`'],
  ['pre-vote strict-reconfig-check enable-grpc-gateway', 'absent', 'These features are always enabled'],
  ['metrics', 'absent', 'All metrics are always exported'],
  [
    'auto-tls peer-auto-tls self-signed-cert-validity',
    'absent',
    'Nobody could verify such certificates. [Create a CA](../operations/security.md#tls)',
  ],
  ['client-crl-file peer-crl-file auth-token', 'same'],
  ['auth-token-ttl host-whitelist max-concurrent-streams', 'same'],
  ['client-cert-allowed-hostname peer-cert-allowed-cn peer-cert-allowed-hostname', 'same'],
  ['cipher-suites', 'different', 'Supported, except for suites removed from OpenSSL, such as those with RC4'],
  ['bcrypt-cost', 'absent', 'Passwords are hashed with scrypt'],
  [
    'client-cert-file client-key-file peer-client-cert-file peer-client-key-file peer-skip-client-san-verification ' +
      'tls-min-version tls-max-version',
    'absent',
  ],
  ['discovery discovery-srv discovery-srv-name discovery-proxy discovery-fallback', 'absent', 'Use `--members`'],
  ['force-new-cluster', 'absent', '[Restore a backup](../operations/backup.md#restore) into a new cluster'],
  ['enable-v2 v2-deprecation enable-v2v3 proxy', 'absent', 'They are for v2'],
  [
    'snapshot-count snapshot-catchup-entries max-snapshots max-wals wal-dir backend-batch-interval backend-batch-limit ' +
      'backend-bbolt-freelist-type compaction-batch-limit compaction-sleep-interval bootstrap-defrag-threshold-megabytes ' +
      'memory-mlock unsafe-no-fsync',
    'absent',
    'They tune etcd’s own files',
  ],
  [
    'initial-corrupt-check corrupt-check-time compact-hash-check-enabled compact-hash-check-time',
    'absent',
    'Members always [compare their hashes](../operations/disks.md#compare-members)',
  ],
  [
    'grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout socket-reuse-port ' +
      'socket-reuse-address raft-read-timeout raft-write-timeout listen-client-http-urls initial-election-tick-advance ' +
      'enable-lease-checkpoint max-learners downgrade-check-time feature-gates enable-pprof',
    'absent',
  ],
  [
    'logger log-outputs log-format enable-log-rotation log-rotation-config-json',
    'absent',
    'Logs are JSON lines on standard output',
  ],
  ['enable-distributed-tracing', 'absent', 'See [tracing](../operations/monitoring.md#tracing)'],
  [
    'config cluster members join data breakable consensus storage quota-bytes max-connections max-watches slow-request-ms ' +
      'auto-replace replace trust-log tunnels auto-transfer event-log stop-with-stdin signing-key-file public-keys-file ' +
      'peer-secret-file trust-network list-is-maintained',
    'only Polder',
  ],
];
