/**
 * The etcd 3.4 tests that Polder does not pass. Each entry has a regular expression for test names (without the `Test`
 * prefix) and the reason. `test/etcd/run.ts` reports any unlisted failure, and any listed test that passes.
 */
export const EXPECTED_FAILURES: readonly (readonly [tests: string, why: string])[] = [
  ['CtlV3Alarm', 'Expects a `/health` response without the `reason` field, which etcd 3.5 added'],
  ['CtlV3GetFormat', 'Expects the ids that etcd computes from its own flags'],
  [
    'CtlV3(Auth)?Snapshot(JWT|StatusBeforeRestore)?|Issue6361',
    'The tests open the backup as an etcd database, which requires `polder snapshot export`',
  ],
  [
    'CtlV3(Auth)?Member(Add|Update)(PeerTLS|ForLearner)?',
    'The tests add an `http://` peer, which members that use TLS could not reach. The variants without TLS pass',
  ],
  [
    'V3Curl_MaxStreams_ReachLimit_.*',
    'The tests expect all JSON API clients to share one `--max-concurrent-streams` limit',
  ],
  ['EtcdMultiPeer', 'Needs two peer URLs for one member'],
  ['EtcdUnixPeers', 'Needs peers on Unix sockets'],
  ['EtcdPeer(CN|Name)Auth', 'Needs two peer URLs for one member, and a log message from Go’s TLS library'],
  ['EtcdExampleConfig', 'Needs etcd’s YAML configuration file'],
  ['V3Metrics(In)?[sS]ecure|V3CurlCipherSuitesValid', 'Expects version 3.4 in the metric `etcd_server_version`'],
  [
    'Gateway|GrpcproxyAndCommonName',
    '`etcd gateway` and `etcd grpc-proxy` are separate programs; both can run in front of Polder',
  ],
  ['EtcdCorruptHash', 'Corrupts etcd’s database file, which Polder does not have'],
  ['CtlV3Migrate|CtlV2.*|V2Curl.*', 'Needs the v2 API'],
];
